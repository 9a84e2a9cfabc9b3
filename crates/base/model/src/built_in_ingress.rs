//! What other components know of the built-in ingress: its Service, the annotations of that Service that switch
//! its features with `true` or `false`, and the objects that the leader writes for it.

use xebec_apimachinery::object::Object;

use crate::trusted_proxies::TRUSTED_PROXIES;

/// The namespace of the Service in front of the ingress pods.
pub const SERVICE_NAMESPACE: &str = "kube-system";
/// The name of that Service.
pub const SERVICE_NAME: &str = "ingress";

/// Removes the ingress's pods and its class, and frees ports 80 and 443.
pub const DISABLED: &str = "ingress.xebec.io/disabled";
/// Acts like [`DISABLED`]. The leader sets it while `cluster.disable` names the ingress.
pub const DISABLED_BY_CONFIG: &str = "ingress.xebec.io/disabled-by-config";
/// Gives each host to one namespace.
pub const EXCLUSIVE_HOSTS: &str = "ingress.xebec.io/exclusive-hosts";
/// Compresses responses with gzip.
pub const COMPRESSION: &str = "ingress.xebec.io/compression";
/// Lets Ingresses lead to Services of type `ExternalName`, and so to whatever the ingress can reach.
pub const EXTERNAL_NAMES: &str = "ingress.xebec.io/external-names";
/// With `false`, Ingresses for ingress-nginx get no `Strict-Transport-Security`.
pub const HSTS: &str = "ingress.xebec.io/hsts";
/// The switches that users set.
pub const USER_SWITCHES: [&str; 5] = [DISABLED, EXCLUSIVE_HOSTS, COMPRESSION, EXTERNAL_NAMES, HSTS];

/// The annotation of a Service with the other namespaces whose `auth-url` may name it, or `*`.
pub const AUTH_NAMESPACES: &str = "ingress.xebec.io/auth-for-namespaces";
/// What the annotations start with that Traefik reads of a Service.
pub const TRAEFIK_SERVICE_PREFIX: &str = "traefik.ingress.kubernetes.io/service.";

/// The label of the ConfigMaps and Secrets that the leader writes for the ingress.
pub const INPUT_LABEL: &str = "ingress.xebec.io/input";
/// Their namespace.
pub const INPUT_NAMESPACE: &str = "kube-system";

/// Whether this is the Service `kube-system/ingress`.
#[must_use]
pub fn is_ingress_service(service: &Object) -> bool {
    service.name() == SERVICE_NAME && service.namespace() == SERVICE_NAMESPACE
}

/// Whether this Service's pods trust forwarded headers depending on the client's address. A connection from
/// outside must then stay on its node, because forwarding it to another node would replace that address.
#[must_use]
pub fn needs_true_peers(service: &Object) -> bool {
    is_ingress_service(service) && service.annotation(TRUSTED_PROXIES).is_some()
}

/// Whether the ingress's Service says that it is switched off.
#[must_use]
pub fn is_disabled(service: &Object) -> bool {
    [DISABLED, DISABLED_BY_CONFIG].iter().any(|key| service.annotation(key) == Some("true"))
}
