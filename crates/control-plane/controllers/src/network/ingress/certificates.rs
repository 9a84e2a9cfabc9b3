//! Reports the TLS Secrets that the ingress cannot use. Loading a key is slow, so a key of this controller is a
//! namespace: only its own Ingresses and Secrets make it load them again.

use std::collections::{BTreeMap, BTreeSet};

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::ingress_class::is_served;
use xebec_model::tls_secret::tls_secret_names;
use xebec_user_certificates::key_pair_of_secret;

use super::{COMPONENT, is_tls_secret};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::resources::{INGRESS_CLASSES, INGRESSES, NAMESPACES, SECRETS};
use crate::view::ClusterView;

/// How many unusable Secrets of one Ingress are reported.
const MAX_PROBLEMS: usize = 16;

/// The controller of the event `InvalidCertificate`.
pub(crate) struct IngressCertificates;

impl Controller for IngressCertificates {
    fn name(&self) -> &'static str {
        "ingress-certificates"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            INGRESS_CLASSES => self.initial_keys(view),
            INGRESSES if !is_status_write(view, object) => vec![namespace_key(object.namespace())],
            SECRETS if is_tls_secret(object) => vec![namespace_key(object.namespace())],
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let classes = view.list(INGRESS_CLASSES, None);
        // Each Secret is checked once, however many Ingresses name it.
        let mut problems = BTreeMap::new();
        for ingress in view.scan(INGRESSES, Some(&key.name)).filter(|ingress| is_served(ingress, &classes)) {
            let check = |(namespace, name): (&str, &str)| {
                problems.entry(name.to_owned()).or_insert_with(|| find_problem(view, namespace, name)).clone()
            };
            for message in tls_secret_names(&ingress).into_iter().filter_map(check).take(MAX_PROBLEMS) {
                plan.warn_once(view, COMPONENT, &ingress, "InvalidCertificate", message);
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let namespaces: BTreeSet<_> =
            view.object_keys(INGRESSES).into_iter().map(|key| key.namespace).collect();
        namespaces.iter().map(|namespace| namespace_key(namespace)).collect()
    }
}

pub(super) fn namespace_key(namespace: &str) -> ObjectKey {
    ObjectKey::new(NAMESPACES, "", namespace)
}

pub(super) fn is_status_write(view: &dyn ClusterView, ingress: &Object) -> bool {
    let exists = view.get(INGRESSES, ingress.namespace(), ingress.name()).is_some();
    exists
        && view.previous(INGRESSES, ingress.namespace(), ingress.name()).is_some_and(|previous| {
            (previous.uid(), previous.generation()) == (ingress.uid(), ingress.generation())
                && previous.annotations().eq(ingress.annotations())
        })
}

fn find_problem(view: &dyn ClusterView, namespace: &str, name: &str) -> Option<String> {
    let error = key_pair_of_secret(&view.get(SECRETS, namespace, name).filter(is_tls_secret)?).err()?;
    Some(format!(
        "tls: secret {name:?} has no usable certificate: {error}; its hosts get the default certificate: {}",
        error.cure()
    ))
}
