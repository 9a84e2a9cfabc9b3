//! Labels, annotations and other names that several parts of the cluster read.

use std::net::Ipv4Addr;
use std::time::Duration;

use xebec_apimachinery::ip::DualStackCidr;

/// The label of an EndpointSlice with the name of its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
/// The annotation with the user's reason for a rollout.
pub const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";
/// The annotation of a Deployment and its ReplicaSets with the revision of the template.
pub const REVISION: &str = "deployment.kubernetes.io/revision";
/// The label by which a Deployment tells its ReplicaSets and their pods apart. Their names end with its value.
pub const POD_TEMPLATE_HASH: &str = "pod-template-hash";
/// The label with the hash of a DaemonSet's template. On a StatefulSet's pod, it has the revision's whole name.
pub const CONTROLLER_REVISION_HASH: &str = "controller-revision-hash";
/// The deprecated annotation with the class of an Ingress.
pub const INGRESS_CLASS: &str = "kubernetes.io/ingress.class";
/// The annotation of the default IngressClass.
pub const IS_DEFAULT_INGRESS_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";
/// The group of the Gateway API.
pub const GATEWAY_GROUP: &str = "gateway.networking.k8s.io";

/// The condition of a Node whose own test of a Service, another node or DNS fails.
pub const NETWORK_TEST_FAILED: &str = "NetworkTestFailed";
/// The annotation of a Node with the folder that contains its volumes of the StorageClass `local-path`.
pub const LOCAL_PATH_ROOT: &str = "xebec.io/local-path-root";
/// The annotation of a Node with the time until which its agent may be silent while its pods run.
pub const AGENT_RESTARTS_UNTIL: &str = "xebec.io/agent-restarts-until";
/// How far that time may lie after the agent's last heartbeat.
pub const AGENT_RESTART_TIME: Duration = Duration::from_secs(60);

/// The annotation by which a Service asks for automatic hints of zones.
pub const TOPOLOGY_MODE: &str = "service.kubernetes.io/topology-mode";
/// Its deprecated name, which takes precedence.
pub const TOPOLOGY_HINTS: &str = "service.kubernetes.io/topology-aware-hints";

/// The type of Secrets with a ServiceAccount token.
pub const ACCOUNT_TOKEN_SECRET: &str = "kubernetes.io/service-account-token";
/// The annotation of such a Secret with the name of its ServiceAccount.
pub const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
/// The annotation of such a Secret with the uid of its ServiceAccount.
pub const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// The condition of a Service whose load balancer does not serve all of its ports.
pub const LOAD_BALANCER_PORTS_ERROR: &str = "LoadBalancerPortsError";

/// The default network of pods.
pub const DEFAULT_POD_CIDR: DualStackCidr = DualStackCidr::from_ipv4(Ipv4Addr::new(10, 42, 0, 0), 16);
/// The node ports of a cluster that sets no others.
pub const DEFAULT_NODE_PORTS: std::ops::RangeInclusive<u16> = 30_000..=32_767;
/// The DNS domain of a cluster that sets no other.
pub const DEFAULT_CLUSTER_DOMAIN: &str = "cluster.local";
/// The default network of Services.
pub const DEFAULT_SERVICE_CIDR: DualStackCidr = DualStackCidr::from_ipv4(Ipv4Addr::new(10, 43, 0, 0), 16);

/// The label of an IPAddress that names who keeps it.
pub const IP_MANAGED_BY: &str = "ipaddress.kubernetes.io/managed-by";
/// Its value for the address of a Service.
pub const IP_ALLOCATOR: &str = "ipallocator.k8s.io";

/// The finalizer of a ResourceClaim that the scheduler has allocated.
pub const DEVICE_CLAIM_FINALIZER: &str = "resource.kubernetes.io/delete-protection";
/// The most devices that a ResourceClaim can get, as in Kubernetes.
pub const MAX_DEVICES_PER_CLAIM: usize = 32;

/// What precedes the tag in the name of the system image.
pub const SYSTEM_IMAGE_PREFIX: &str = "xebec.local/system:";
/// The tag of the image that each node makes from its own binary. It is the same in every release: stored pod
/// templates name it, and a change would replace all system pods.
pub const SYSTEM_IMAGE_TAG: &str = "0.1.0";

/// The `PATH` of a container whose image and pod set none.
pub const DEFAULT_CONTAINER_PATH: &str = "/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin";

/// The annotation of a pod that mirrors a static pod of its node.
pub const MIRROR_POD: &str = "kubernetes.io/config.mirror";

/// The ConfigMap with the cluster's CA, in every namespace.
pub const ROOT_CA_CONFIG_MAP: &str = "kube-root-ca.crt";
/// How the name of a pod's token volume starts.
pub const TOKEN_VOLUME_PREFIX: &str = "kube-api-access-";
/// Where containers find that volume.
pub const TOKEN_MOUNT_PATH: &str = "/var/run/secrets/kubernetes.io/serviceaccount";
/// The life of its token as in Kubernetes: an hour, plus a few seconds that mark these tokens.
pub const TOKEN_SECONDS: i64 = 3607;

/// The label of an EndpointSlice that proxies do not need.
pub const HEADLESS_SERVICE: &str = "service.kubernetes.io/headless";
/// The label of a Service that another proxy serves.
pub const SERVICE_PROXY_NAME: &str = "service.kubernetes.io/service-proxy-name";

/// The annotation that came before `loadBalancerSourceRanges`: ranges with commas between them.
pub const SOURCE_RANGES: &str = "service.beta.kubernetes.io/load-balancer-source-ranges";
