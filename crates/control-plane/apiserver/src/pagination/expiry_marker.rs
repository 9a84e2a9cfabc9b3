//! Advances the revision of an idle cluster when a `continue` token expires.
//!
//! In Kubernetes, a list that goes on after an expired token always shows a later revision, and
//! conformance requires it. An idle cluster here writes nothing, so this takes one small write.

use jiff::Timestamp;
use xebec_apimachinery::error::ApiError;
use xebec_state::{Key, Operation, Transaction};

use super::continue_token::LIFETIME;
use crate::Store;

/// Moves the cluster past a revision. Readers cause at most one such write in the lifetime of a token.
pub(crate) async fn advance_past(store: &dyn Store, revision: u64, now: Timestamp) -> Result<(), ApiError> {
    let state = store.state();
    let now = now.as_second();
    let key = Key::new("xebec/lists", "", "expired-at");
    let last = state.get(&key).and_then(|entry| serde_json::from_slice::<i64>(&entry.value).ok());
    if state.revision() != revision || last.is_some_and(|last| now - last < LIFETIME.as_secs()) {
        return Ok(());
    }
    let operations = vec![Operation::Put(key, now.to_string().into())];
    store.propose(Transaction { operations, ..Transaction::default() }).await?;
    Ok(())
}
