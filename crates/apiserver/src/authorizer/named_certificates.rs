//! Finds the Secrets that the served Ingresses and Gateways name as their certificates.

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::sync::Arc;

use xebec_api::object::Object;
use xebec_dataplane::ingress::gateway::{GatewayObjects, GatewayResource, ReferenceLookup};
use xebec_model::ingress_class::is_served;
use xebec_model::tls_secret::{SecretName, tls_secret_names};
use xebec_state::{Key, State};

use super::decoded_objects::DecodedObjects;
use crate::store::codec;

const INGRESSES: &str = "networking.k8s.io/ingresses";
const CLASSES: &str = "networking.k8s.io/ingressclasses";
const NAMESPACES: &str = "namespaces";
/// The resources that decide which Secrets are named.
pub(crate) const NAMING_RESOURCES: [&str; 7] = [
    INGRESSES,
    CLASSES,
    NAMESPACES,
    "gateway.networking.k8s.io/gatewayclasses",
    "gateway.networking.k8s.io/gateways",
    "gateway.networking.k8s.io/listenersets",
    "gateway.networking.k8s.io/referencegrants",
];

pub(crate) type SecretNames = Arc<BTreeSet<SecretName>>;

#[derive(Clone, Default)]
pub(super) struct NamedCertificates {
    /// The pointer changes only with the content.
    pub(super) names: SecretNames,
    classes: DecodedObjects<Arc<Object>>,
    /// The Secrets of each Ingress, if it is served.
    ingresses: DecodedObjects<Arc<[SecretName]>>,
    gateway_kinds: [DecodedObjects<Option<Arc<GatewayResource>>>; 4],
}

impl NamedCertificates {
    pub(super) fn updated(mut self, state: &State) -> Self {
        let mut names = self.update_gateways(state);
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

    /// Runs the compiler of the ingress without routes, and returns the Secrets that it asks for.
    fn update_gateways(&mut self, state: &State) -> BTreeSet<SecretName> {
        let [_, _, _, resources @ ..] = NAMING_RESOURCES;
        for (objects, resource) in self.gateway_kinds.iter_mut().zip(resources) {
            objects.update(state, resource, |object| GatewayResource::from_object(object).map(Arc::new));
        }
        let lookup = RecordingLookup { state, secrets: RefCell::default() };
        let resources =
            self.gateway_kinds.iter().flat_map(DecodedObjects::values).filter_map(Option::as_deref);
        GatewayObjects::new(resources).compile::<Object>(&[], &[], &lookup);
        lookup.secrets.into_inner()
    }
}

/// Calls every Secret and bundle usable, so that the compiler skips no reference.
struct RecordingLookup<'a> {
    state: &'a State,
    secrets: RefCell<BTreeSet<SecretName>>,
}

impl ReferenceLookup for RecordingLookup<'_> {
    fn certificate_problem(&self, secret: &SecretName) -> Option<String> {
        self.secrets.borrow_mut().insert(secret.clone());
        None
    }

    fn ca_bundle(&self, _config_map: &(String, String)) -> Option<Arc<str>> {
        Some(Arc::default())
    }

    fn namespace(&self, name: &str) -> Option<Object> {
        codec::decode(self.state.get(&Key::new(NAMESPACES, "", name))?).ok()
    }
}
