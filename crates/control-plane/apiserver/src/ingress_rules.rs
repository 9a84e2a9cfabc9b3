//! [`IngressRules`]: the questions that only the compiler of the ingress can answer.
//!
//! The master supplies the answers, so that this crate does not depend on that compiler.

use std::collections::BTreeSet;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_model::ingress_class::IngressDialect;
use xebec_state::State;

/// The resources of the Gateway API that decide which Secrets are in use.
pub const GATEWAY_RESOURCES: [&str; 4] = [
    "gateway.networking.k8s.io/gatewayclasses",
    "gateway.networking.k8s.io/gateways",
    "gateway.networking.k8s.io/listenersets",
    "gateway.networking.k8s.io/referencegrants",
];

/// How the built-in ingress reads its objects.
pub trait IngressRules: Send + Sync {
    /// The warnings for the writer of a served Ingress.
    fn annotation_warnings(&self, ingress: &Object, dialect: IngressDialect) -> Vec<String>;

    /// The warnings for the writer of a Service that Ingresses of this dialect may lead to.
    fn service_warnings(&self, service: &Object, dialect: IngressDialect) -> Vec<String>;

    /// The Secrets that the served Gateways present, and that the ingress may therefore read. The answer is
    /// cached, and must depend only on Namespaces and [`GATEWAY_RESOURCES`].
    fn gateway_certificates(&self, state: &State) -> BTreeSet<NamespacedName>;
}
