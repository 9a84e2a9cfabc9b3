//! StorageVersionMigration: rewrites the objects of a resource that are stored in an earlier version.
//!
//! Each object names its version, so the progress needs no record. Only custom kinds have several
//! stored versions; the migration of a built-in kind succeeds at once.

use std::time::Duration;

use jiff::{SignedDuration, Timestamp};
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::DEFINITIONS;
use xebec_kinds::resource::Resource;
use xebec_model::ConditionStatus::{False, True};
use xebec_model::object::metadata;
use xebec_model::storage_version_migration::spec::resource;
use xebec_model::{condition, custom_resource_definition as crd};

use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::plan::{Action, Plan};
use crate::view::ClusterView;

const MIGRATIONS: &str = "storagemigration.k8s.io/storageversionmigrations";
/// The number of objects that one plan rewrites.
const BATCH_OBJECTS: usize = 500;
/// How long a migration waits for the definition of an unknown resource.
const DEFINITION_WAIT: SignedDuration = SignedDuration::from_secs(60);
const DEFINITION_POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The pause after a refused update. A webhook may be down only for a moment.
const RETRY_INTERVAL: Duration = Duration::from_secs(10);

/// The StorageVersionMigration controller.
pub(crate) struct StorageMigration;

impl Controller for StorageMigration {
    fn name(&self) -> &'static str {
        "storage-version-migrator"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        (resource == MIGRATIONS).then(|| ObjectKey::from_object(MIGRATIONS, object)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let mut plan = Plan::empty();
        let has_ended = |it: &Object| ["Succeeded", "Failed"].iter().any(|end| condition::is_true(it, end));
        let Some(migration) = view.get(MIGRATIONS, "", &key.name).filter(|it| !has_ended(it)) else {
            return plan;
        };
        let group = resource::GROUP.get(&migration);
        let plural = resource::RESOURCE.get(&migration);
        let row = view.kinds().stored().find(|row| row.group() == group && row.plural() == plural).cloned();
        let is_new = metadata::CREATION_TIMESTAMP
            .find(&migration)
            .is_some_and(|at| now.duration_since(at) < DEFINITION_WAIT);
        let mut new = migration.clone();
        match (row, view.last_rejection(key)) {
            (None, _) if is_new => plan.requeue(DEFINITION_POLL_INTERVAL),
            (None, _) => {
                end(&mut new, "Failed", format!("resource {plural} does not exist in group \"{group}\""), now)
            }
            (Some(_), Some(message)) => {
                let refused =
                    NewCondition { kind: "Running", status: True, reason: "UpdateRefused", message };
                conditions::set(&mut new, &refused, now);
                plan.requeue(RETRY_INTERVAL);
            }
            (Some(row), None) => migrate(view, &row, &mut new, now, &mut plan),
        }
        plan.update_status(&migration, new);
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.object_keys(MIGRATIONS)
    }
}

fn migrate(view: &dyn ClusterView, row: &Resource, migration: &mut Object, now: Timestamp, plan: &mut Plan) {
    if row.custom.is_none() {
        return end(migration, "Succeeded", String::new(), now);
    }
    let mut outdated = view.list(row.storage_name(), None);
    let current = row.api_version();
    outdated.retain(|stored| stored.api_version() != current);
    if outdated.is_empty() {
        forget_earlier_versions(view, row, plan);
        return end(migration, "Succeeded", String::new(), now);
    }
    let message = format!("objects are being rewritten as {current}");
    conditions::set(
        migration,
        &NewCondition { kind: "Running", status: True, reason: "MigrationRunning", message },
        now,
    );
    // An update stores the object in the current version, even if it changes nothing else.
    outdated.into_iter().take(BATCH_OBJECTS).for_each(|object| plan.push(Action::Update(object)));
    plan.requeue(Duration::ZERO);
}

/// Lets the user remove the earlier versions from the definition.
fn forget_earlier_versions(view: &dyn ClusterView, row: &Resource, plan: &mut Plan) {
    if let Some(stored) = view.get(DEFINITIONS, "", &row.qualified_name()) {
        let mut new = stored.clone();
        crd::status::STORED_VERSIONS.set(&mut new, vec![row.version()]);
        plan.update_status(&stored, new);
    }
}

fn end(migration: &mut Object, kind: &str, message: String, now: Timestamp) {
    let reason = &format!("StorageVersionMigration{kind}");
    conditions::set(
        migration,
        &NewCondition { kind: "Running", status: False, reason, message: String::new() },
        now,
    );
    conditions::set(migration, &NewCondition { kind, status: True, reason, message }, now);
}
