//! The Service in front of the ingress pods. Its annotations configure the ingress.

use xebec_model::built_in_ingress::{
    COMPRESSION, EXCLUSIVE_HOSTS, EXTERNAL_NAMES, HSTS, SERVICE_NAME, SERVICE_NAMESPACE, needs_true_peers,
};
use xebec_model::trusted_proxies::TRUSTED_PROXIES;
use xebec_service_routes::ServiceCatalog;

use crate::IngressTable;

/// The annotation with `NAMESPACE/NAME` of the Gateway that shares ports 80 and 443 with the Ingresses.
pub const SHARED_GATEWAY: &str = "ingress.xebec.io/gateway";

/// What an Ingress or a Gateway reports while the ingress is switched off.
pub const DISABLED_MESSAGE: &str = "the built-in ingress is switched off: use another class, or remove it from cluster.disable and run `xctl annotate -n kube-system service ingress ingress.xebec.io/disabled-`";

/// A table with the settings and no rules. An invalid list of proxies, which an earlier release may have stored,
/// trusts nobody.
pub(crate) fn configured_table(services: &ServiceCatalog) -> IngressTable {
    let service = services.service(SERVICE_NAMESPACE, SERVICE_NAME);
    let setting = |key| service?.annotation(key);
    IngressTable {
        trusted_proxies: setting(TRUSTED_PROXIES).and_then(|list| list.parse().ok()).unwrap_or_default(),
        has_true_peers: service.is_some_and(needs_true_peers),
        has_exclusive_hosts: setting(EXCLUSIVE_HOSTS) == Some("true"),
        omits_hsts: setting(HSTS) == Some("false"),
        allows_external_names: setting(EXTERNAL_NAMES) == Some("true"),
        compresses: setting(COMPRESSION) == Some("true"),
        ..IngressTable::default()
    }
}
