//! Adds the Secrets that went with their owner to the undo of that owner.
//!
//! Otherwise its operator would generate a new key, which does not open the data in the claims that come back.

use std::ops::ControlFlow;

use jiff::Timestamp;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_history::{ClaimUsers, HistoryQuery, HistoryRecord, SECRETS};

use super::reader::{HistoryReader, RewoundObjects};
use super::visit_records;

/// Adds only those that are still kept, and that the user may read.
pub(super) async fn add(
    reader: &HistoryReader<'_>,
    past: &mut RewoundObjects,
    owners: &ClaimUsers,
    sealed_since: Timestamp,
) -> Result<(), ApiError> {
    // The plan for a whole namespace has its Secrets already.
    if reader.target.is_none() || owners.is_empty() {
        return Ok(());
    }
    let query =
        HistoryQuery { resources: Some(vec![SECRETS.to_owned()]), name: None, ..reader.query.clone() };
    let add = |change: HistoryRecord| {
        let key = change.key();
        if let Some(secret) = &change.before
            && !change.author.sealed_secret.is_empty()
            && change.time() >= sealed_since
            && change.namespace_uid == past.deletions.first_namespace_uid()
            && reader.state.get(&key).is_none()
            && !past.known.contains_key(&key)
            && owners.find_owner(&Object::from_json_lossy(secret)).is_some()
            && reader.may_see_values(SECRETS, &change.name)
        {
            past.known.insert(key, Some(secret.clone()));
            past.deletions.observe(&change, false);
        }
        ControlFlow::Continue(())
    };
    visit_records(&**reader.server.store(), query, reader.only_namespace.as_deref(), add).await.map(drop)
}
