//! The objects that orders read and write. Each write is fenced by the leader's term.

use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_controllers::Action;
use xebec_ingress_routes::acme::{AcmeChallenge, CHALLENGES, WantedCertificate};
use xebec_json::json;
use xebec_model::built_in_ingress::{INPUT_LABEL, INPUT_NAMESPACE};
use xebec_model::object::metadata;
use xebec_model::{config_map, secret};
use xebec_state::Key;

use super::ledger::OrderLedger;
use super::{COMPONENT, secret_text};
use crate::leader::LeaderTerm;
use crate::leader::execute::{dry_run, execute};

pub(super) const SECRETS: &str = "secrets";
/// The Secret with the ledger, and its key.
const LEDGER: &str = "acme-ledger";

#[derive(Clone, Copy)]
pub(super) struct AcmeStorage<'a>(pub(super) &'a LeaderTerm);

impl AcmeStorage<'_> {
    pub(super) fn settings(self) -> Option<Object> {
        self.read(SECRETS, INPUT_NAMESPACE, "acme")
    }

    pub(super) fn secret_of(self, certificate: &WantedCertificate) -> Option<Object> {
        self.read(SECRETS, certificate.owner.namespace(), &certificate.secret)
    }

    pub(super) fn ledger(self) -> OrderLedger {
        self.read(SECRETS, INPUT_NAMESPACE, LEDGER)
            .and_then(|it| serde_json::from_str(&secret_text(&it, LEDGER)).ok())
            .unwrap_or_default()
    }

    pub(super) async fn save_ledger(self, ledger: &OrderLedger) -> Result<(), ApiError> {
        let fill =
            |object: &mut Object| secret::DATA.insert(object, LEDGER, json!(ledger).to_string().as_bytes());
        self.write(self.read(SECRETS, INPUT_NAMESPACE, LEDGER), ["Secret", INPUT_NAMESPACE, LEDGER], fill)
            .await
    }

    /// Replaces the challenges that the ingress answers.
    pub(super) async fn publish(self, challenges: &[AcmeChallenge]) -> Result<(), ApiError> {
        let fill = |object: &mut Object| {
            metadata::LABELS.insert(object, INPUT_LABEL, "true");
            config_map::DATA.insert(object, CHALLENGES, json!(challenges).to_string());
        };
        self.write(
            self.read("configmaps", INPUT_NAMESPACE, CHALLENGES),
            ["ConfigMap", INPUT_NAMESPACE, CHALLENGES],
            fill,
        )
        .await
    }

    /// Fails if the object has changed since `stored` was read.
    pub(super) async fn write(
        self,
        stored: Option<Object>,
        name: [&str; 3],
        fill: impl FnOnce(&mut Object),
    ) -> Result<(), ApiError> {
        let Some(action) = plan_write(stored, name, fill) else { return Ok(()) };
        Box::pin(execute(self.0, COMPONENT, vec![action])).await
    }

    /// Fails if a quota, a policy or anything else would refuse the Secret of a certificate.
    pub(super) async fn check_write(
        self,
        certificate: &WantedCertificate,
        fill: impl FnOnce(&mut Object),
    ) -> Result<(), ApiError> {
        let name = ["Secret", certificate.owner.namespace(), &certificate.secret];
        let Some(action) = plan_write(self.secret_of(certificate), name, fill) else { return Ok(()) };
        dry_run(self.0, COMPONENT, action).await
    }

    fn read(self, resource: &str, namespace: &str, name: &str) -> Option<Object> {
        decode_entry(self.0.context.api.state().get(&Key::new(resource, namespace, name))?)
    }
}

/// `None` if nothing changes.
fn plan_write(
    stored: Option<Object>,
    [kind, namespace, name]: [&str; 3],
    fill: impl FnOnce(&mut Object),
) -> Option<Action> {
    let empty = json!({"apiVersion": "v1", "kind": kind, "metadata": {"namespace": namespace, "name": name}});
    let mut new = stored.clone().unwrap_or_else(|| Object::from_typed(&empty));
    fill(&mut new);
    match stored {
        Some(stored) if stored == new => None,
        Some(_) => Some(Action::Update(new)),
        None => Some(Action::Create(new)),
    }
}
