//! Finds the deleted claims of an undo: those that it was asked for, and those that its other objects need.
//!
//! An object whose claim cannot come back is not taken back either, because it would get an empty one.

use std::collections::BTreeMap;
use std::ops::ControlFlow;

use prost::Message as _;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_history::{ClaimLineage, ClaimUsers, HistoryQuery, HistoryRecord, Moment, RecordSelection};
use xebec_model::persistent_volume_claim::KIND as CLAIMS;
use xebec_state::Key;

use super::reader::{HistoryReader, RewoundObjects};
use super::{check_size, visit_records};

/// What the plan must know beyond the objects.
#[derive(Default)]
pub(super) struct ClaimFindings {
    /// The newest backup of each claim that comes back.
    pub(super) backups: BTreeMap<Key, String>,
    /// The names of the claims that must be back before an object.
    pub(super) needs: BTreeMap<Key, Vec<String>>,
    /// Why an object must stay as it is. The text follows its name.
    pub(super) obstacles: BTreeMap<Key, String>,
}

/// The deleted claims of one name, and the object that needs one.
struct ClaimSearch<'a> {
    lineage: ClaimLineage,
    user: Option<&'a Key>,
}

/// Puts each claim into `past` as it was when it last had its data.
pub(super) async fn complete(
    reader: &HistoryReader<'_>,
    past: &mut RewoundObjects,
    users: &ClaimUsers,
    moment: Moment,
) -> Result<ClaimFindings, ApiError> {
    let state = &*reader.state;
    let namespace = reader.query.namespace.as_deref().unwrap_or_default();
    let mut findings = ClaimFindings::default();
    // The plan creates no object, so no claim either, and adds no pod to a set.
    if users.is_empty() {
        return Ok(findings);
    }
    for (_, name, entry) in state.list(CLAIMS.plural, Some(namespace)) {
        tokio::task::consume_budget().await;
        if let Some(user) = users.find_loser(state, &Object::from_json_lossy(&entry.value)) {
            let obstacle =
                format!("stays: its claim {name} is still being deleted; try again when that is gone");
            findings.obstacles.insert(user.clone(), obstacle);
        }
    }
    for name in find_forgotten(reader).await? {
        if let Some(set) = users.find_set(&name) {
            let obstacle = format!("stays: the history lacks changes of its claim {name}; create that first");
            findings.obstacles.insert(set.clone(), obstacle);
        }
    }
    for (key, ClaimSearch { lineage, user }) in read_lineages(reader, past, users, moment).await? {
        let namespace_uid = past.deletions.first_namespace_uid();
        let holder = match lineage.follow(namespace_uid) {
            None if users.find_set(&key.name).is_some() => lineage.follow_earlier(namespace_uid),
            holder => holder,
        };
        let Some(holder) = holder else { continue };
        if let Some(user) = user {
            if !past.known.contains_key(&key) && !reader.may_see_values(CLAIMS.plural, &key.name) {
                let obstacle =
                    format!("stays: its claim {} must come back first, and you may not read that", key.name);
                findings.obstacles.insert(user.clone(), obstacle);
                continue;
            }
            findings.needs.entry(user.clone()).or_default().push(key.name.to_string());
        }
        findings.backups.extend(holder.backup.map(|backup| (key.clone(), backup)));
        past.known.insert(key, Some(holder.claim));
    }
    Ok(findings)
}

fn claims_query(reader: &HistoryReader<'_>) -> HistoryQuery {
    HistoryQuery { resources: Some(vec![CLAIMS.plural.to_owned()]), name: None, ..reader.query.clone() }
}

/// The names of the missing claims of which the history lacks a later change.
async fn find_forgotten(reader: &HistoryReader<'_>) -> Result<Vec<String>, ApiError> {
    let revisions = 0..reader.server.state().revision() + 1;
    let query = HistoryQuery { selection: RecordSelection::Gaps, revisions, ..claims_query(reader) };
    let mut names = Vec::new();
    let note = |gap: HistoryRecord| {
        if reader.state.get(&gap.key()).is_none() {
            names.push(gap.name);
        }
        ControlFlow::Continue(())
    };
    visit_records(&**reader.server.store(), query, reader.only_namespace.as_deref(), note).await?;
    Ok(names)
}

/// Reads the whole history of the missing claims that the plan has or needs.
async fn read_lineages<'a>(
    reader: &HistoryReader<'_>,
    past: &RewoundObjects,
    users: &'a ClaimUsers,
    moment: Moment,
) -> Result<BTreeMap<Key, ClaimSearch<'a>>, ApiError> {
    let mut searches = BTreeMap::new();
    let mut bytes = 0;
    let observe = |change: HistoryRecord| {
        let key = change.key();
        if reader.state.get(&key).is_some() {
            return ControlFlow::Continue(());
        }
        let is_deletion = change.after.is_none();
        let find_owner = || users.find_owner(&Object::from_json_lossy(change.before.as_ref()?));
        let user = match users.find_set(&change.name) {
            None if is_deletion && change.is_after(moment) => find_owner(),
            set => set,
        };
        if user.is_some() || past.known.get(&key).is_some_and(Option::is_some) || searches.contains_key(&key)
        {
            let search =
                searches.entry(key).or_insert_with(|| ClaimSearch { lineage: ClaimLineage::default(), user });
            search.user = search.user.or(user);
            search.lineage.observe(&change, moment);
            bytes += if is_deletion { change.encoded_len() } else { 0 };
        }
        if check_size(bytes).is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    };
    let query = HistoryQuery { after: None, ..claims_query(reader) };
    visit_records(&**reader.server.store(), query, reader.only_namespace.as_deref(), observe).await?;
    check_size(bytes)?;
    Ok(searches)
}
