//! Applies the master's folder of manifests, and keeps it applied. It never deletes an object, so a folder that is
//! missing or half written destroys nothing.
//!
//! Any master may have a folder, whether it leads or not. Each object names the file that it came from. Of the files
//! of several masters the newest counts, so masters that differ do not undo each other's writes. That holds after
//! a master's removal too, which must not roll objects back. Nobody keeps them applied then, so that is reported.

mod folder;
mod placeholders;
mod restore_streak;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::time::Instant;
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{ApiServer, RequestContext, Target};
use xebec_controllers::{EventRecord, EventType, InvolvedObject};
use xebec_model::object::metadata;

use self::folder::{ApplyFailure, ManifestDocument, ManifestFolder};
use crate::events::EventRecorder;

const COMPONENT: &str = "manifests";
/// `MASTER TIME` of the file that an object came from.
const SOURCE: &str = "xebec.io/manifest-source";
const INTERVAL: Duration = Duration::from_secs(5);
const MAX_RETRY_DELAY: Duration = Duration::from_secs(60);
/// Events expire after an hour.
const REMINDER_INTERVAL: Duration = Duration::from_secs(30 * 60);

/// Whether the cluster has a master of this name.
pub(crate) type IsMember = Box<dyn Fn(&str) -> bool + Send + Sync>;

/// Runs until it is dropped.
pub(crate) async fn run(api: Arc<ApiServer>, master: String, dir: PathBuf, is_member: IsMember) {
    let mut folder = ManifestFolder::new(dir);
    let mut due = BTreeMap::new();
    let applier = ManifestApplier { events: EventRecorder::new(api.clone()), api, master, is_member };
    while let Ok(current) = tokio::task::spawn_blocking(|| folder.refresh()).await {
        folder = current;
        let problems = applier.apply_all(&mut folder).await;
        let now = Instant::now();
        due.retain(|problem, _| problems.contains(problem));
        for problem in problems {
            // The first pass may fail for a namespace or a definition that comes later in it.
            let time = due.entry(problem.clone()).or_insert(now + INTERVAL);
            if *time <= now {
                *time = now + REMINDER_INTERVAL;
                applier.report(problem).await;
            }
        }
        tokio::time::sleep(INTERVAL).await;
    }
}

struct ManifestApplier {
    api: Arc<ApiServer>,
    events: EventRecorder,
    master: String,
    is_member: IsMember,
}

impl ManifestApplier {
    /// Returns what is wrong. One document's problem does not hold up the others.
    async fn apply_all(&self, folder: &mut ManifestFolder) -> BTreeSet<String> {
        let mut problems = folder.problems().cloned().collect::<BTreeSet<_>>();
        let mut seen = BTreeSet::new();
        for document in folder.documents() {
            let applied = match self.find_target(document) {
                Ok(target) if seen.insert(target.key()) => self.apply_if_due(&target, document).await,
                Ok(_) => Err(bad_request("an earlier document has this object too: remove one of them")),
                Err(error) => Err(error),
            };
            problems.extend(applied.err().map(|error| format!("{}: {}", document.position, error.message)));
            if let Some(gone) = document.overruled_by.as_ref().filter(|master| !(self.is_member)(master)) {
                problems.insert(format!(
                    "{}: the object comes from a newer file of the master {gone}, which has left the cluster: \
                     update or `touch` this file to apply it",
                    document.position
                ));
            }
        }
        problems
    }

    fn find_target(&self, document: &ManifestDocument) -> Result<Target, ApiError> {
        let ManifestDocument { api_version, kind, namespace, name, .. } = document;
        let kinds = self.api.kinds(&self.api.state());
        let row = kinds.by_kind(api_version, kind).ok_or_else(|| {
            let cure = match api_version.as_str() {
                "helm.cattle.io/v1" => "put the output of `helm template` here instead",
                _ => "correct it, or add its CustomResourceDefinition",
            };
            bad_request(format!("unknown kind {kind:?} in {api_version:?}: {cure}"))
        })?;
        Ok(Target::object(row, if namespace.is_empty() { "default" } else { namespace }, name))
    }

    /// A document that keeps failing, perhaps at a slow webhook, must not delay every pass.
    async fn apply_if_due(&self, target: &Target, document: &mut ManifestDocument) -> Result<(), ApiError> {
        let since = match document.failure.as_ref() {
            Some(failure) if Instant::now() < failure.retry_at => return Err(failure.error.clone()),
            failure => failure.map_or_else(Instant::now, |it| it.since),
        };
        let outcome = Box::pin(self.apply(target, document)).await;
        let retry_at = Instant::now() + (since.elapsed() / 2).min(MAX_RETRY_DELAY);
        document.failure = outcome.clone().err().map(|error| ApplyFailure { since, retry_at, error });
        outcome
    }

    /// Does nothing while neither the file nor the object has changed.
    async fn apply(&self, target: &Target, document: &mut ManifestDocument) -> Result<(), ApiError> {
        let stored = self.api.state().get(&target.key()).cloned();
        let revision = stored.as_ref().map(|entry| entry.revision);
        if revision.is_some() && revision == document.settled_at {
            return Ok(());
        }
        let stored = stored.as_ref().and_then(decode_entry);
        document.overruled_by =
            stored.as_ref().and_then(|stored| self.newer_source(stored, document.modified));
        if document.overruled_by.is_some() {
            if document.settled_at.is_none() {
                tracing::info!(
                    manifest = document.position,
                    "another master has a newer file for this object"
                );
            }
            document.settled_at = revision;
            return Ok(());
        }
        if stored.is_some() && document.restores.is_paused(Instant::now()) {
            return Err(bad_request(
                "something keeps changing the object back, so it is left alone for an hour: remove the fields \
                 that `xctl diff -f` shows from this file",
            ));
        }
        let mut object = read_configuration(document)?;
        placeholders::leave_to_others(&mut object, stored.as_ref());
        metadata::NAMESPACE.set_or_omit(&mut object, &target.namespace);
        metadata::ANNOTATIONS.insert(&mut object, SOURCE, format!("{} {}", self.master, document.modified));
        // A master that lags must not overwrite what a newer file has set.
        metadata::RESOURCE_VERSION
            .set_or_omit(&mut object, stored.as_ref().map_or("", Object::resource_version));
        let context = RequestContext { is_internal: false, ..RequestContext::internal(COMPONENT) };
        let applied = self.api.force_apply(&context, target, object).await?;
        if document.settled_at.is_none() {
            for warning in context.warnings.take() {
                tracing::warn!(manifest = document.position, warning, "applied a manifest with a warning");
            }
        }
        let was_settled =
            std::mem::replace(&mut document.settled_at, applied.resource_version().parse().ok()).is_some();
        if was_settled && document.settled_at != revision && !has_same_content(stored, applied.clone()) {
            document.restores.count(Instant::now());
            let message =
                format!("set back to {} on the master {}: change it there", document.position, self.master);
            self.events
                .record(
                    &context,
                    &EventRecord::new(&applied, COMPONENT, EventType::Warning, "ManifestRestored", message),
                )
                .await;
        }
        Ok(())
    }

    /// The other master whose file counts for this object, if any.
    fn newer_source(&self, stored: &Object, own_time: Timestamp) -> Option<String> {
        let (master, time) = stored.annotation(SOURCE)?.split_once(' ')?;
        (master != self.master && time.parse::<Timestamp>().ok()? >= own_time).then(|| master.to_owned())
    }

    async fn report(&self, message: String) {
        tracing::warn!(problem = message, "cannot apply a manifest");
        let involved = InvolvedObject {
            api_version: String::new(),
            kind: "Master".into(),
            namespace: "kube-system".into(),
            name: self.master.clone(),
            uid: String::new(),
        };
        let event = EventRecord {
            involved,
            reason: "ManifestFailed".into(),
            message,
            kind: EventType::Warning,
            component: COMPONENT,
        };
        self.events.record(&RequestContext::internal(COMPONENT), &event).await;
    }
}

/// Whether a write has changed only who owns the fields.
fn has_same_content(before: Option<Object>, mut after: Object) -> bool {
    before.is_some_and(|before| {
        metadata::MANAGED_FIELDS.copy(&before, &mut after);
        metadata::RESOURCE_VERSION.copy(&before, &mut after);
        before == after
    })
}

fn read_configuration(document: &ManifestDocument) -> Result<Object, ApiError> {
    let mut object = Object::from_json(&document.json).map_err(|error| bad_request(error.to_string()))?;
    if object.api_version() == "batch/v1"
        && xebec_model::job::spec::TTL_SECONDS_AFTER_FINISHED.is_set(&object)
    {
        return Err(bad_request(
            "spec.ttlSecondsAfterFinished: the Job would run again and again: remove the field",
        ));
    }
    // A file may be an export of another cluster.
    metadata::UID.remove(&mut object);
    metadata::MANAGED_FIELDS.remove(&mut object);
    metadata::CREATION_TIMESTAMP.remove(&mut object);
    Ok(object)
}

#[cfg(test)]
mod tests;
