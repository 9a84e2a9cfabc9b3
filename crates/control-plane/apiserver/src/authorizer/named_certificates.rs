//! Finds the Secrets that the served Ingresses and Gateways name as their certificates.

use std::collections::BTreeSet;
use std::sync::Arc;

use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_model::ingress_class::is_served;
use xebec_model::tls_secret::tls_secret_names;
use xebec_state::State;

use super::decoded_objects::DecodedObjects;
use crate::ingress_rules::{GATEWAY_RESOURCES, IngressRules};

const INGRESSES: &str = "networking.k8s.io/ingresses";
const CLASSES: &str = "networking.k8s.io/ingressclasses";
const NAMESPACES: &str = "namespaces";
/// The resources that decide which Secrets are named.
pub(crate) const NAMING_RESOURCES: [&str; 7] = {
    let [gateway_classes, gateways, listener_sets, grants] = GATEWAY_RESOURCES;
    [INGRESSES, CLASSES, NAMESPACES, gateway_classes, gateways, listener_sets, grants]
};

pub(crate) type SecretNames = Arc<BTreeSet<NamespacedName>>;

#[derive(Clone, Default)]
pub(super) struct NamedCertificates {
    /// The pointer changes only with the content.
    pub(super) names: SecretNames,
    classes: DecodedObjects<Arc<Object>>,
    /// The Secrets of each Ingress, if it is served.
    ingresses: DecodedObjects<Arc<[NamespacedName]>>,
}

impl NamedCertificates {
    pub(super) fn updated(mut self, state: &State, rules: Option<&dyn IngressRules>) -> Self {
        let mut names = rules.map(|rules| rules.gateway_certificates(state)).unwrap_or_default();
        self.update_ingresses(state);
        names.extend(self.ingresses.values().flat_map(|names| names.iter().cloned()));
        if names != *self.names {
            self.names = Arc::new(names);
        }
        self
    }

    fn update_ingresses(&mut self, state: &State) {
        if !self.classes.update(state, CLASSES, |class| Arc::new(class.clone())).is_empty() {
            self.ingresses = DecodedObjects::default();
        }
        let classes: Vec<_> = self.classes.values().cloned().collect();
        self.ingresses.update(state, INGRESSES, |ingress| {
            let names = is_served(ingress, &classes).then(|| tls_secret_names(ingress));
            names
                .into_iter()
                .flatten()
                .map(|(namespace, name)| (namespace.to_owned(), name.to_owned()))
                .collect()
        });
    }
}
