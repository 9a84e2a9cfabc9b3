//! The rules of the default roles. Charts bind these roles by name, so they grant what those of
//! Kubernetes 1.37 grant. Only the roles of Xebec's own components differ.

use self::DefaultRule::{Kinds, Named, Paths};

/// A rule. Spaces separate the items of a list, and `core` is the API group `""`.
pub(super) enum DefaultRule {
    /// Verbs, API groups and resources.
    Kinds(&'static str, &'static str, &'static str),
    /// Verbs, an API group, a resource and the name of an object.
    Named(&'static str, &'static str, &'static str, &'static str),
    /// Verbs and paths.
    Paths(&'static str, &'static str),
}

const READ: &str = "get list watch";
const WRITE: &str = "create delete deletecollection patch update";
const READ_WRITE: &str = "create delete deletecollection get list patch update watch";

/// What an aggregated API server needs to read in `kube-system`.
pub(super) const AUTHENTICATION_READER: &[DefaultRule] =
    &[Named(READ, "core", "configmaps", "extension-apiserver-authentication")];

/// The roles for people: the name, the role that includes this one, and the rules.
pub(super) const USER_ROLES: &[(&str, Option<&str>, &[DefaultRule])] = &[
    (
        "view",
        Some("edit"),
        &[
            Kinds(
                READ,
                "core",
                "bindings configmaps endpoints limitranges namespaces namespaces/status \
                 persistentvolumeclaims persistentvolumeclaims/status pods pods/log pods/status \
                 replicationcontrollers replicationcontrollers/scale replicationcontrollers/status \
                 resourcequotas resourcequotas/status serviceaccounts services services/status",
            ),
            Kinds(READ, "core events.k8s.io", "events"),
            Kinds(READ, "discovery.k8s.io", "endpointslices"),
            Kinds(
                READ,
                "apps",
                "controllerrevisions daemonsets daemonsets/status deployments deployments/scale \
                 deployments/status replicasets replicasets/scale replicasets/status statefulsets \
                 statefulsets/scale statefulsets/status",
            ),
            Kinds(READ, "autoscaling", "horizontalpodautoscalers horizontalpodautoscalers/status"),
            Kinds(READ, "batch", "cronjobs cronjobs/status jobs jobs/status"),
            Kinds(
                READ,
                "extensions",
                "daemonsets daemonsets/status deployments deployments/scale deployments/status ingresses \
                 ingresses/status networkpolicies replicasets replicasets/scale replicasets/status \
                 replicationcontrollers/scale",
            ),
            Kinds(READ, "policy", "poddisruptionbudgets poddisruptionbudgets/status"),
            Kinds(READ, "networking.k8s.io", "ingresses ingresses/status networkpolicies"),
            Kinds(READ, "resource.k8s.io", "resourceclaims resourceclaims/status resourceclaimtemplates"),
        ],
    ),
    (
        "edit",
        Some("admin"),
        &[
            Kinds(READ, "core", "pods/attach pods/exec pods/portforward pods/proxy secrets services/proxy"),
            Kinds("impersonate", "core", "serviceaccounts"),
            Kinds(
                WRITE,
                "core",
                "configmaps persistentvolumeclaims pods pods/attach pods/exec pods/portforward pods/proxy \
                 replicationcontrollers replicationcontrollers/scale secrets serviceaccounts services \
                 services/proxy",
            ),
            Kinds("create", "core", "pods/eviction serviceaccounts/token"),
            Kinds(WRITE, "core events.k8s.io", "events"),
            Kinds(
                WRITE,
                "apps",
                "daemonsets deployments deployments/rollback deployments/scale replicasets \
                 replicasets/scale statefulsets statefulsets/scale",
            ),
            Kinds(WRITE, "autoscaling", "horizontalpodautoscalers"),
            Kinds(WRITE, "batch", "cronjobs jobs"),
            Kinds(
                WRITE,
                "extensions",
                "daemonsets deployments deployments/rollback deployments/scale ingresses networkpolicies \
                 replicasets replicasets/scale replicationcontrollers/scale",
            ),
            Kinds(WRITE, "policy", "poddisruptionbudgets"),
            Kinds(WRITE, "networking.k8s.io", "ingresses networkpolicies"),
            Kinds(READ_WRITE, "coordination.k8s.io", "leases"),
            Kinds(WRITE, "resource.k8s.io", "resourceclaims resourceclaimtemplates"),
        ],
    ),
    (
        "admin",
        None,
        &[
            Kinds("create", "authorization.k8s.io", "localsubjectaccessreviews"),
            Kinds(READ_WRITE, "rbac.authorization.k8s.io", "rolebindings roles"),
        ],
    ),
];

/// The other ClusterRoles, by name.
pub(super) const CLUSTER_ROLES: &[(&str, &[DefaultRule])] = &[
    ("cluster-admin", &[Kinds("*", "*", "*"), Paths("*", "*")]),
    (
        "system:auth-delegator",
        &[
            Kinds("create", "authentication.k8s.io", "tokenreviews"),
            Kinds("create", "authorization.k8s.io", "subjectaccessreviews"),
        ],
    ),
    (
        "system:basic-user",
        &[
            Kinds("create", "authorization.k8s.io", "selfsubjectaccessreviews selfsubjectrulesreviews"),
            Kinds("create", "authentication.k8s.io", "selfsubjectreviews"),
        ],
    ),
    (
        "system:certificates.k8s.io:certificatesigningrequests:nodeclient",
        &[Kinds("create", "certificates.k8s.io", "certificatesigningrequests/nodeclient")],
    ),
    (
        "system:certificates.k8s.io:certificatesigningrequests:selfnodeclient",
        &[Kinds("create", "certificates.k8s.io", "certificatesigningrequests/selfnodeclient")],
    ),
    (
        "system:certificates.k8s.io:kube-apiserver-client-approver",
        &[Named("approve", "certificates.k8s.io", "signers", "kubernetes.io/kube-apiserver-client")],
    ),
    (
        "system:certificates.k8s.io:kube-apiserver-client-kubelet-approver",
        &[Named("approve", "certificates.k8s.io", "signers", "kubernetes.io/kube-apiserver-client-kubelet")],
    ),
    (
        "system:certificates.k8s.io:kubelet-serving-approver",
        &[Named("approve", "certificates.k8s.io", "signers", "kubernetes.io/kubelet-serving")],
    ),
    ("system:cluster-trust-bundle-discovery", &[Kinds(READ, "certificates.k8s.io", "clustertrustbundles")]),
    (
        "system:discovery",
        &[Paths(
            "get",
            "/api /api/* /apis /apis/* /healthz /livez /openapi /openapi/* /readyz /version /version/",
        )],
    ),
    (
        "system:heapster",
        &[Kinds(READ, "core", "events namespaces nodes pods"), Kinds(READ, "extensions", "deployments")],
    ),
    (
        "system:kube-scheduler",
        &[
            Kinds("create patch update", "core events.k8s.io", "events"),
            Kinds("create", "coordination.k8s.io", "leases"),
            Named("get list update watch", "coordination.k8s.io", "leases", "kube-scheduler"),
            Kinds(READ_WRITE, "coordination.k8s.io", "leasecandidates"),
            Kinds(
                READ,
                "core",
                "namespaces nodes persistentvolumeclaims persistentvolumes replicationcontrollers \
                 services",
            ),
            Kinds("delete get list watch", "core", "pods"),
            Kinds("create", "core", "bindings pods/binding"),
            Kinds("patch update", "core", "pods/status"),
            Kinds(READ, "apps extensions", "replicasets"),
            Kinds(READ, "apps", "statefulsets"),
            Kinds(READ, "policy", "poddisruptionbudgets"),
            Kinds("create", "authentication.k8s.io", "tokenreviews"),
            Kinds("create", "authorization.k8s.io", "subjectaccessreviews"),
            Kinds(READ, "storage.k8s.io", "csidrivers csinodes csistoragecapacities volumeattachments"),
            Kinds(READ, "resource.k8s.io", "deviceclasses devicetaintrules resourceslices"),
            Kinds("get list patch update watch", "resource.k8s.io", "resourceclaims resourceclaims/status"),
            Kinds("update", "core", "pods/finalizers"),
            Kinds("create delete", "resource.k8s.io", "resourceclaims"),
            Kinds("patch update", "resource.k8s.io", "resourceclaims/binding"),
        ],
    ),
    (
        "system:kubelet-api-admin",
        &[
            Kinds(READ, "core", "nodes"),
            Kinds("proxy", "core", "nodes"),
            Kinds(
                "*",
                "core",
                "nodes/configz nodes/healthz nodes/log nodes/metrics nodes/pods nodes/proxy nodes/stats",
            ),
        ],
    ),
    (
        "system:monitoring",
        &[
            Paths(
                "get",
                "/flagz /healthz /healthz/* /livez /livez/* /metrics /metrics/slis /readyz /readyz/* \
                 /statusz",
            ),
            Kinds("get", "core", "nodes/metrics"),
        ],
    ),
    (
        "system:node-bootstrapper",
        &[Kinds("create get list watch", "certificates.k8s.io", "certificatesigningrequests")],
    ),
    (
        "system:node-problem-detector",
        &[
            Kinds("get", "core", "nodes"),
            Kinds("patch", "core", "nodes/status"),
            Kinds("create patch update", "core events.k8s.io", "events"),
        ],
    ),
    (
        "system:persistent-volume-provisioner",
        &[
            Kinds("create delete get list watch", "core", "persistentvolumes"),
            Kinds("get list update watch", "core", "persistentvolumeclaims"),
            Kinds(READ, "storage.k8s.io", "storageclasses"),
            Kinds("watch", "core", "events"),
            Kinds("create patch update", "core events.k8s.io", "events"),
        ],
    ),
    ("system:public-info-viewer", &[Paths("get", "/healthz /livez /readyz /version /version/")]),
    (
        "system:service-account-issuer-discovery",
        &[Paths(
            "get",
            "/.well-known/openid-configuration /.well-known/openid-configuration/ /openid/v1/jwks \
                 /openid/v1/jwks/",
        )],
    ),
    (
        "system:volume-scheduler",
        &[
            Kinds("get list patch update watch", "core", "persistentvolumeclaims persistentvolumes"),
            Kinds(READ, "storage.k8s.io", "storageclasses"),
        ],
    ),
    // Bound to nobody: the node authorizer decides for each object what an agent may do.
    (
        "system:node",
        &[
            Kinds(READ, "core", "configmaps nodes pods secrets services"),
            Kinds(READ, "discovery.k8s.io", "endpointslices"),
            Kinds(READ, "node.k8s.io", "runtimeclasses"),
            Kinds("create", "core", "nodes serviceaccounts/token"),
            Kinds("patch update", "core", "nodes nodes/status pods/status"),
            Kinds("delete", "core", "pods"),
            Kinds("create patch update", "core events.k8s.io", "events"),
            Kinds("create get patch update", "coordination.k8s.io", "leases"),
        ],
    ),
    (
        "system:node-proxier",
        &[Kinds(READ, "core", "services nodes"), Kinds(READ, "discovery.k8s.io", "endpointslices")],
    ),
    (
        "system:kube-dns",
        &[Kinds(READ, "core", "namespaces services"), Kinds(READ, "discovery.k8s.io", "endpointslices")],
    ),
    // The authorizer restricts which ConfigMaps and Secrets the ingress gets.
    (
        "system:ingress",
        &[
            Kinds(READ, "networking.k8s.io", "ingresses ingressclasses"),
            Kinds(READ, "gateway.networking.k8s.io", "*"),
            Kinds(READ, "core", "namespaces services"),
            Kinds("list watch", "core", "configmaps secrets"),
            Kinds(READ, "discovery.k8s.io", "endpointslices"),
        ],
    ),
];
