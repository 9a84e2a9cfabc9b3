//! Fills in Secrets of the type `kubernetes.io/service-account-token`, and deletes them with their
//! ServiceAccount. The API server signs the token itself when the Secret is written, since only it
//! has the key.
//!
//! A new Secret may be created before its ServiceAccount. If the account does not appear within
//! ten seconds, the Secret is deleted.

use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_model::object::metadata;
use xebec_model::secret;
use xebec_model::well_known::{ACCOUNT_NAME, ACCOUNT_TOKEN_SECRET, ACCOUNT_UID};

use crate::api::namespace::is_namespace_terminating;
use crate::controller::{Controller, ObjectKey};
use crate::plan::{Action, Plan};
use crate::resources::{SECRETS, SERVICE_ACCOUNTS};
use crate::view::ClusterView;

const COMPONENT: &str = "serviceaccount-token-controller";
/// How long a new Secret waits for its ServiceAccount.
const ACCOUNT_WAIT: Duration = Duration::from_secs(10);

/// The controller of service account token Secrets.
pub(crate) struct AccountSecrets;

impl Controller for AccountSecrets {
    fn name(&self) -> &'static str {
        "serviceaccount-token"
    }

    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        match resource {
            SECRETS if is_token_secret(object) => vec![ObjectKey::from_object(SECRETS, object)],
            SERVICE_ACCOUNTS => {
                let mut secrets = view.list(SECRETS, Some(object.namespace()));
                secrets.retain(|secret| {
                    is_token_secret(secret) && secret.annotation(ACCOUNT_NAME) == Some(object.name())
                });
                secrets.iter().map(|secret| ObjectKey::from_object(SECRETS, secret)).collect()
            }
            _ => Vec::new(),
        }
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        if is_namespace_terminating(view, &key.namespace) {
            return plan;
        }
        let secret = view.get(SECRETS, &key.namespace, &key.name);
        if let Some(secret) = secret.filter(|secret| is_token_secret(secret) && !secret.is_terminating()) {
            match named_account(view, &secret) {
                Some(account) => fill_in_token_data(view, &secret, &account, &mut plan),
                None => delete_without_account(&secret, now, &mut plan),
            }
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let secrets = view.scan(SECRETS, None).filter(is_token_secret);
        secrets.map(|secret| ObjectKey::from_object(SECRETS, &secret)).collect()
    }
}

fn is_token_secret(secret: &Object) -> bool {
    secret::TYPE.get(secret) == ACCOUNT_TOKEN_SECRET
}

/// The ServiceAccount that a Secret names. If the Secret has a uid annotation, the account must
/// have that uid.
fn named_account(view: &dyn ClusterView, secret: &Object) -> Option<Object> {
    let name = secret.annotation(ACCOUNT_NAME).filter(|name| !name.is_empty())?;
    let account = view.get(SERVICE_ACCOUNTS, secret.namespace(), name)?;
    let uid = secret.annotation(ACCOUNT_UID).unwrap_or_default();
    (!account.is_terminating() && (uid.is_empty() || uid == account.uid())).then_some(account)
}

fn fill_in_token_data(view: &dyn ClusterView, secret: &Object, account: &Object, plan: &mut Plan) {
    if secret::IMMUTABLE.get(secret) {
        return;
    }
    let mut new = secret.clone();
    metadata::ANNOTATIONS.insert(&mut new, ACCOUNT_UID, account.uid());
    let pem = view.settings().ca_pem.as_str();
    if !pem.is_empty() {
        secret::DATA.insert(&mut new, "ca.crt", pem.as_bytes());
    }
    if secret::DATA.get(secret).text("namespace").is_empty() {
        secret::DATA.insert(&mut new, "namespace", secret.namespace().as_bytes());
    }
    if secret::DATA.get(secret).text("token").is_empty() {
        // Written even without other changes: the API server adds the token on this write.
        plan.push(Action::Update(new));
    } else {
        plan.update(secret, new);
    }
}

fn delete_without_account(secret: &Object, now: Timestamp, plan: &mut Plan) {
    let created = metadata::CREATION_TIMESTAMP.find(secret).unwrap_or(now);
    let age = Duration::try_from(now.duration_since(created)).unwrap_or_default();
    let had_account = secret.annotation(ACCOUNT_UID).is_some_and(|uid| !uid.is_empty());
    if !had_account && age < ACCOUNT_WAIT {
        return plan.requeue(ACCOUNT_WAIT.saturating_sub(age));
    }
    plan.delete(SECRETS, secret);
    let name = secret.annotation(ACCOUNT_NAME).unwrap_or_default();
    let message = format!("Deleted because ServiceAccount {name:?} does not exist: create it first");
    plan.warn(COMPONENT, secret, "ServiceAccountNotFound", message);
}

#[cfg(test)]
mod tests;
