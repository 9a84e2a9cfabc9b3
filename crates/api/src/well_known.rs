//! Labels, annotations and other names that several parts of the cluster read.

/// The label of an EndpointSlice with the name of its Service.
pub const SERVICE_NAME: &str = "kubernetes.io/service-name";
/// The annotation with the user's reason for a rollout.
pub const CHANGE_CAUSE: &str = "kubernetes.io/change-cause";
/// The annotation of a Deployment and its ReplicaSets with the revision of the template.
pub const REVISION: &str = "deployment.kubernetes.io/revision";
/// The deprecated annotation with the class of an Ingress.
pub const INGRESS_CLASS: &str = "kubernetes.io/ingress.class";
/// The annotation of the default IngressClass.
pub const IS_DEFAULT_INGRESS_CLASS: &str = "ingressclass.kubernetes.io/is-default-class";

/// The type of Secrets with a ServiceAccount token.
pub const ACCOUNT_TOKEN_SECRET: &str = "kubernetes.io/service-account-token";
/// The annotation of such a Secret with the name of its ServiceAccount.
pub const ACCOUNT_NAME: &str = "kubernetes.io/service-account.name";
/// The annotation of such a Secret with the uid of its ServiceAccount.
pub const ACCOUNT_UID: &str = "kubernetes.io/service-account.uid";

/// The condition of a Service whose load balancer does not serve all of its ports.
pub const LOAD_BALANCER_PORTS_ERROR: &str = "LoadBalancerPortsError";

/// The tag of the image that each node makes from its own binary. It stays that of the first release, so that
/// nodes of every release have the image that the masters ask for.
pub const SYSTEM_IMAGE_TAG: &str = "0.1.0";
