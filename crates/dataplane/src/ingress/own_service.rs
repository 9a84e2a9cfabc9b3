//! The Service in front of the ingress pods. Its annotations configure the ingress.

use std::borrow::Borrow;

use xebec_api::object::Object;
use xebec_api::trusted_proxies::{TRUSTED_PROXIES, TrustedProxies};

/// The annotation with `NAMESPACE/NAME` of the Gateway that shares ports 80 and 443 with the Ingresses.
pub const SHARED_GATEWAY: &str = "ingress.xebec.io/gateway";

/// Whether this is the Service `kube-system/ingress`.
#[must_use]
pub fn is_ingress_service(service: &Object) -> bool {
    service.name() == "ingress" && service.namespace() == "kube-system"
}

/// Whether this Service's pods trust forwarded headers depending on the client's address. A connection from
/// outside must then stay on its node, because forwarding it to another node would replace that address.
#[must_use]
pub fn needs_true_peers(service: &Object) -> bool {
    is_ingress_service(service) && service.annotation(TRUSTED_PROXIES).is_some()
}

/// The configured load balancers. An invalid list, which only an older master accepts, has none.
pub(super) fn trusted_proxies<O: Borrow<Object>>(services: &[O]) -> TrustedProxies {
    let service = services.iter().map(Borrow::borrow).find(|service| is_ingress_service(service));
    service.and_then(|service| service.annotation(TRUSTED_PROXIES)?.parse().ok()).unwrap_or_default()
}
