//! Copies the password hashes and CAs that the Ingresses of a namespace name to where the ingress may read them. A
//! key is a namespace.

use std::collections::BTreeMap;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_ingress_routes::access::{CREDENTIALS_PREFIX, CredentialError, CredentialKind, find_locked_user};
use xebec_ingress_routes::access_policy;
use xebec_json::json;
use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};
use xebec_model::ingress_class::is_served;
use xebec_model::secret;
use xebec_user_certificates::ca_certificates;

use super::COMPONENT;
use super::certificates::{IngressCertificates, is_status_write, namespace_key};
use crate::controller::{Controller, ObjectKey};
use crate::ensure::{merged, object};
use crate::plan::Plan;
use crate::resources::{INGRESS_CLASSES, INGRESSES, SECRETS};
use crate::view::ClusterView;

const MAX_COPY_BYTES: usize = 512 << 10;

/// The controller of these copies.
pub(crate) struct IngressCredentials;

impl Controller for IngressCredentials {
    fn name(&self) -> &'static str {
        "ingress-credentials"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            INGRESS_CLASSES => self.initial_keys(view),
            INGRESSES if !is_status_write(view, object) => vec![namespace_key(object.namespace())],
            // A namespace that names any Secret has a copy, if only an empty one.
            SECRETS => Vec::from_iter(key_of_copy(object.namespace(), object.name()).or_else(|| {
                stored_copy(view, object.namespace()).map(|_| namespace_key(object.namespace()))
            })),
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let classes = view.list(INGRESS_CLASSES, None);
        let mut texts = BTreeMap::new();
        let mut room = MAX_COPY_BYTES;
        for ingress in view.scan(INGRESSES, Some(&key.name)).filter(|ingress| is_served(ingress, &classes)) {
            for source in access_policy(&ingress).unwrap_or_default().credential_sources() {
                let text = texts.entry(source.key.clone()).or_insert_with(|| {
                    let text = source.extract(view.get(SECRETS, &key.name, &source.secret).as_ref())?;
                    if source.kind == CredentialKind::Issuers && ca_certificates(&text).next().is_none() {
                        return Err(CredentialError::NoCertificate);
                    }
                    room =
                        room.checked_sub(source.key.len() + text.len()).ok_or(CredentialError::TooLarge)?;
                    Ok::<_, CredentialError>(text)
                });
                let (effect, error) = match text {
                    Ok(text) => ("a user cannot log in", find_locked_user(text)),
                    Err(error) => ("this Ingress answers 503", Some(error.clone())),
                };
                if let Some(error) = error {
                    let message = format!("{effect} because of secret {:?}: {error}", source.secret);
                    plan.warn_once(view, COMPONENT, &ingress, "InvalidCredentials", message);
                }
            }
        }
        let metadata = json!({"namespace": INPUT_NAMESPACE, "name": copy_name(&key.name), "labels": {INPUT_LABEL: "true"}});
        let stored = stored_copy(view, &key.name);
        let mut copy = merged(
            &stored.clone().unwrap_or_default(),
            object(json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})),
        );
        secret::DATA.remove(&mut copy);
        for (key, text) in texts.iter().filter_map(|(key, text)| Some((key, text.as_ref().ok()?))) {
            secret::DATA.insert(&mut copy, key, text.as_bytes());
        }
        match (stored, texts.is_empty()) {
            (Some(stored), true) => plan.delete(SECRETS, &stored),
            (Some(stored), false) => plan.update(&stored, copy),
            (None, false) => plan.create(copy),
            (None, true) => {}
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let copies =
            view.object_keys(SECRETS).into_iter().filter_map(|key| key_of_copy(&key.namespace, &key.name));
        copies.chain(IngressCertificates.initial_keys(view)).collect()
    }
}

fn copy_name(namespace: &str) -> String {
    [CREDENTIALS_PREFIX, namespace].concat()
}

/// A Secret of that name without the label is somebody else's.
fn stored_copy(view: &dyn ClusterView, namespace: &str) -> Option<Object> {
    view.get(SECRETS, INPUT_NAMESPACE, &copy_name(namespace))
        .filter(|it| it.labels().any(|(key, _)| key == INPUT_LABEL))
}

fn key_of_copy(namespace: &str, name: &str) -> Option<ObjectKey> {
    if namespace != INPUT_NAMESPACE {
        return None;
    }
    name.strip_prefix(CREDENTIALS_PREFIX).map(namespace_key)
}
