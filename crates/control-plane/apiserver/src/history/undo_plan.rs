//! Plans the writes that take an object or a namespace back.

use std::collections::BTreeSet;

use bytes::Bytes;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_history::answers::{FinishedWork, UndoPlan};
use xebec_history::sealed_secrets::sealed_since;
use xebec_history::undo::{self, UndoDecision};
use xebec_history::{
    ClaimUsers, HistoryQuery, KindStorage, Moment, NAMESPACES, RecordSelection, ReferenceTargets, Remains,
    is_replaced_by_controller,
};
use xebec_state::Key;

use super::reader::{HistoryReader, describe_key};
use super::{check_size, claim_folders, deleted_claims, owned_secrets};
use crate::object_rules::allocation;
use crate::store::codec;

pub(super) async fn plan(mut reader: HistoryReader<'_>) -> Result<UndoPlan, ApiError> {
    if reader.query.namespace.is_none() {
        return Err(bad_request("an undo needs a namespace or the name of an object"));
    }
    let moment = match reader.query.after {
        Some(moment) => moment,
        None => before_last_change(&reader).await?,
    };
    reader.query.after = Some(moment);
    check_namespace_existed(&reader).await?;
    let mut past = reader.rewind(undo::revert).await?;
    past.known.retain(|key, _| reader.state.get(key).is_some() || !past.deletions.is_of_later_namespace(key));
    let users = ClaimUsers::new(&reader.state, &past.known);
    let mut claims = Box::pin(deleted_claims::complete(&reader, &mut past, &users, moment)).await?;
    let sealed_since = sealed_since(&reader.state, reader.server.settings().clock.now());
    Box::pin(owned_secrets::add(&reader, &mut past, &users, sealed_since)).await?;
    let mut plan = UndoPlan::default();
    let mut bytes = 0;
    if reader.target.is_none() && reader.query.resources.is_some() {
        plan.notes.push("the plan has only the kinds that you may list and update".to_owned());
    }
    plan.notes.extend(
        past.unknown
            .iter()
            .map(|key| format!("{} stays: the history lacks changes of it", describe_key(key))),
    );
    let older = past.known.iter().filter(|(_, wanted)| wanted.is_some()).map(|(key, _)| key);
    let namespace = reader.query.namespace.as_deref().unwrap_or_default();
    let indispensable = undo::indispensable_owners(&reader.state, namespace, older);
    let folders = Box::pin(claim_folders::find(&reader, &past)).await;
    for (key, wanted) in past.known {
        tokio::task::consume_budget().await;
        let remains = Remains {
            deletion: past.deletions.get(&key),
            folder: folders.get(&key),
            backup: claims.backups.get(&key).map(String::as_str),
            sealed_since,
        };
        match decide(&reader, &key, wanted, &indispensable, &remains).await {
            Ok(UndoDecision::Unchanged) => {}
            Ok(UndoDecision::Refused(why)) => plan.notes.push(format!("{} {why}", describe_key(&key))),
            // The conversion webhook of one kind must not keep the others from coming back.
            Err(error) => plan.notes.push(format!("{} stays: {}", describe_key(&key), error.message)),
            Ok(UndoDecision::Write(mut step)) => match claims.obstacles.get(&key) {
                Some(why) => plan.notes.push(format!("{} {why}", describe_key(&key))),
                None => {
                    bytes += step.object.get().len();
                    step.needed_claims = claims.needs.remove(&key).unwrap_or_default();
                    plan.steps.push(*step);
                }
            },
            Ok(UndoDecision::Finished(step, why)) => {
                bytes += step.object.get().len();
                let note = format!("{} {why}", describe_key(&key));
                plan.notes.push(note.clone());
                plan.finished.push(FinishedWork { note, step: *step });
            }
        }
        check_size(bytes)?;
    }
    undo::sort_steps(&mut plan.steps);
    Ok(plan)
}

/// Refuses a moment before the namespace was created. That plan would delete all its objects, even those that an undo
/// of the namespace's deletion has just brought back.
async fn check_namespace_existed(reader: &HistoryReader<'_>) -> Result<(), ApiError> {
    let query =
        HistoryQuery { resources: Some(vec![NAMESPACES.to_owned()]), name: None, ..reader.query.clone() };
    let changes = reader.read_page(query).await?.records;
    match changes
        .iter()
        .find(|it| it.before.is_none() && reader.only_namespace.as_ref() == Some(&it.namespace_uid))
    {
        Some(creation) => Err(bad_request(format!(
            "namespace {} exists only since revision {}: choose a later point, or add --earlier-namespaces",
            creation.name, creation.revision
        ))),
        None => Ok(()),
    }
}

async fn before_last_change(reader: &HistoryReader<'_>) -> Result<Moment, ApiError> {
    let named = reader.target.as_ref().filter(|target| !target.name.is_empty());
    let name = describe_key(
        &named.ok_or_else(|| bad_request("name an object, or a revision or a time in `at`"))?.key(),
    );
    match reader.newest(RecordSelection::Changes).await? {
        None => Err(ApiError::new(Reason::NotFound, format!("the history has no change of {name}"))),
        Some(change) if change.before.is_none() => Err(bad_request(format!(
            "{name} has not changed since it was created: delete it, or name an earlier revision"
        ))),
        Some(change) => Ok(Moment::Revision(change.revision - 1)),
    }
}

async fn decide(
    reader: &HistoryReader<'_>,
    key: &Key,
    wanted: Option<Bytes>,
    indispensable: &BTreeSet<String>,
    remains: &Remains<'_>,
) -> Result<UndoDecision, ApiError> {
    let mut present = reader.state.get(key).map(codec::decode).transpose()?;
    let mut wanted = wanted.map(|json| codec::decode_at(&json, 0)).transpose()?;
    // An undo of a namespace skips controlled objects: their controllers adjust them once the owners are back.
    let is_controlled = |object: &Object| reader.target.is_none() && object.controller_uid().is_some();
    let is_lost = present.is_none() && wanted.as_ref().is_some_and(|it| !is_replaced_by_controller(it));
    if !is_lost && present.iter().chain(&wanted).all(is_controlled) {
        return Ok(UndoDecision::Unchanged);
    }
    if wanted.is_none() && present.as_ref().is_some_and(|it| indispensable.contains(it.uid())) {
        return Ok(UndoDecision::Refused(
            "is newer, but stays: it owns a claim, a volume or an older object",
        ));
    }
    let kinds = reader.server.kinds(&reader.state);
    let (group, plural) = key.resource.split_once('/').unwrap_or(("", &key.resource));
    // The plan for one kind may have claims too.
    let asked = reader.target.as_ref().filter(|it| *it.stored().row.storage_name() == *key.resource);
    let Some(row) = asked.map(|it| &it.row).or_else(|| kinds.find_version(group, "", plural)) else {
        return Ok(UndoDecision::Refused("has no definition: bring its CustomResourceDefinition back first"));
    };
    for object in present.iter_mut().chain(&mut wanted) {
        *object = reader.server.served_kinds().convert_one(row, std::mem::take(object)).await?;
    }
    let is_new_service = present.is_none() && row.built_in_kind() == Some("Service");
    let is_moved =
        is_new_service && wanted.as_mut().is_some_and(|it| allocation::give_up_taken(&reader.state, it));
    let find_kind = |api_version: &str, kind: &str| {
        let row = kinds.stored_by_kind(api_version, kind)?;
        Some(KindStorage { resource: row.storage_name().to_owned(), is_namespaced: row.namespaced })
    };
    let targets = ReferenceTargets { state: &reader.state, find_kind: &find_kind };
    let mut decision = undo::decide(&targets, key, present, wanted, remains);
    if is_moved && let UndoDecision::Write(step) = &mut decision {
        step.warnings
            .push("another Service has its address or a node port now, so it gets a new one".to_owned());
    }
    Ok(decision)
}
