//! Carries out the plan of an undo, as ordinary writes.
//!
//! Each write holds only for the version that the plan has seen, so a change in the meantime is never overwritten.

use std::collections::BTreeMap;

use anyhow::{Result, bail};
use futures::future::BoxFuture;
use xebec_apimachinery::object::Object;
use xebec_client::{DeleteParams, Reason, ResourceName};
use xebec_history::answers::{ObjectName, UndoPlan, UndoStep, WriteAction};

use crate::Session;

/// One generation of one object. Unlike the resource version, it stays the same when only the status changes.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct SpecVersion {
    uid: String,
    generation: i64,
}

/// Replaces each step by that of a newer plan, if only the status of its object has changed.
///
/// A workload in trouble gets a new status while the user reads the plan, which would make its write conflict.
///
/// # Errors
/// An update is no longer planned like that, perhaps because an owner that it restores is gone by now. Its
/// precondition would not notice that.
pub fn renew_preconditions(plan: &mut UndoPlan, newer: UndoPlan) -> Result<()> {
    let by_target: BTreeMap<_, _> = newer.steps.iter().map(|step| (&step.target, step)).collect();
    for step in plan.steps.iter().filter(|step| step.action == WriteAction::Update) {
        if by_target
            .get(&step.target)
            .is_none_or(|same| same.warnings != step.warnings || same.needed_claims != step.needed_claims)
        {
            bail!(
                "nothing was changed: {} or what it refers to has changed since the plan was made; try again",
                object_reference(&step.target)
            );
        }
    }
    let spec_version = |step: &UndoStep| {
        let object = Object::from_json(step.object.get().as_bytes()).ok().filter(|it| it.generation() > 0)?;
        Some(SpecVersion { uid: object.uid().to_owned(), generation: object.generation() })
    };
    let mut newer: BTreeMap<_, _> =
        newer.steps.into_iter().filter_map(|step| Some((spec_version(&step)?, step))).collect();
    for step in &mut plan.steps {
        if let Some(same) = spec_version(step).and_then(|version| newer.remove(&version))
            && same.action == step.action
            && same.diff == step.diff
        {
            *step = same;
        }
    }
    Ok(())
}

/// Refuses a step that depends on one of the `failed` steps.
///
/// # Errors
/// Its namespace was not created, so one of that name is somebody else's. Or it would get an empty claim.
pub fn check_needs(step: &UndoStep, failed: &[&UndoStep]) -> Result<()> {
    let is_needed = |other: &ObjectName| match (other.group.as_str(), other.resource.as_str()) {
        ("", "namespaces") => other.name == step.target.namespace,
        ("", "persistentvolumeclaims") => step.needed_claims.contains(&other.name),
        _ => false,
    };
    match failed.iter().find(|other| other.action == WriteAction::Create && is_needed(&other.target)) {
        Some(other) => bail!("left out, because {} has not come back", object_reference(&other.target)),
        None => Ok(()),
    }
}

/// Sends the write of one step. It fails if the object has changed since the plan was made.
pub fn execute<'a>(session: &'a Session, step: &'a UndoStep) -> BoxFuture<'a, Result<()>> {
    Box::pin(async move {
        let client = &session.client;
        let target = &step.target;
        let object = Object::from_json(step.object.get().as_bytes())?;
        let version = object.api_version().rsplit('/').next().unwrap_or_default();
        let resource = &ResourceName {
            group: target.group.clone().into(),
            plural: target.resource.clone().into(),
            version: version.to_owned().into(),
        };
        let outcome = match step.action {
            WriteAction::Create => match client.create(resource, &object).await {
                // A controller creates the default ServiceAccount as soon as its namespace is back, so overwrite it.
                Err(error)
                    if error.reason == Reason::AlreadyExists
                        && object_reference(target) == "serviceaccount/default" =>
                {
                    client.update(resource, &object).await
                }
                created => created,
            },
            WriteAction::Update => client.update(resource, &object).await,
            WriteAction::Delete => {
                let params = DeleteParams {
                    uid: object.uid().to_owned(),
                    resource_version: object.resource_version().to_owned(),
                    ..DeleteParams::default()
                };
                client.delete(resource, &target.namespace, &target.name, &params).await
            }
        };
        match outcome {
            Err(error) if matches!(error.reason, Reason::Conflict | Reason::AlreadyExists) => {
                bail!("the object has changed since the plan was made: look at its history, and try again")
            }
            outcome => Ok(outcome.map(drop)?),
        }
    })
}

/// Formats an object's name as kubectl does: `deployment.apps/web`.
pub fn object_reference(ObjectName { group, kind, name, .. }: &ObjectName) -> String {
    format!("{}{}{group}/{name}", kind.to_ascii_lowercase(), if group.is_empty() { "" } else { "." })
}
