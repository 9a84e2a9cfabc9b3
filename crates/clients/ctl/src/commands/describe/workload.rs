//! Describes Deployments, ReplicaSets, DaemonSets and StatefulSets: replica counts and the pod template.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_model::well_known::REVISION;
use xebec_model::workload::{spec, status};
use xebec_model::{
    PersistentVolumeClaimTemplate, daemon_set, deployment, persistent_volume_claim_template as claim,
    replica_set, stateful_set,
};

use super::page::{DescriptionPage, join, pairs, scalar};
use super::pod;
use crate::session::Session;

/// Lists the ReplicaSets of a Deployment. Other kinds have none.
pub(super) async fn list_replica_sets(session: &Session, owner: &Object) -> Result<Vec<Object>> {
    if owner.kind() != "Deployment" {
        return Ok(Vec::new());
    }
    let mut sets = session.list(replica_set::KIND, owner.namespace()).await?;
    sets.retain(|set| set.controller_uid() == Some(owner.uid()));
    Ok(sets)
}

/// Describes a workload.
pub(super) fn describe(object: &Object, sets: &[Object], page: &mut DescriptionPage) {
    page.metadata(object);
    page.field("Selector", pairs(spec::selector::MATCH_LABELS.get(object)));
    page.field("Replicas", format_replicas(object));
    describe_strategy(object, page);
    for (name, field) in [
        ("Min Ready Seconds", spec::MIN_READY_SECONDS.untyped()),
        ("Progress Deadline", deployment::spec::PROGRESS_DEADLINE_SECONDS.untyped()),
        ("Paused", deployment::spec::PAUSED.untyped()),
        ("Service Name", stateful_set::spec::SERVICE_NAME.untyped()),
        ("Pod Management", stateful_set::spec::POD_MANAGEMENT_POLICY.untyped()),
    ] {
        let value = scalar(field.json(object));
        if value != "0" && value != "false" {
            page.optional(name, value);
        }
    }
    if let Some(template) = spec::TEMPLATE.find(object) {
        page.section("Pod Template", |page| pod::template(template, page));
    }
    let claims: Vec<_> = stateful_set::spec::VOLUME_CLAIM_TEMPLATES.get(object).map(claim_row).collect();
    page.table("Volume Claims", &["NAME", "CAPACITY", "ACCESS MODES", "STORAGE CLASS"], &claims);
    page.conditions(object);
    let rows: Vec<Vec<String>> = sets
        .iter()
        .map(|set| {
            let revision = set.annotation(REVISION).unwrap_or_default();
            let desired = scalar(spec::REPLICAS.json(set));
            let ready = status::READY_REPLICAS.get(set);
            vec![set.name().to_owned(), revision.to_owned(), desired, ready.to_string()]
        })
        .collect();
    page.table("Replica Sets", &["NAME", "REVISION", "DESIRED", "READY"], &rows);
}

fn describe_strategy(object: &Object, page: &mut DescriptionPage) {
    let (mut text, limits) = if deployment::spec::STRATEGY.is_set(object) {
        use deployment::spec::strategy::{TYPE, rolling_update};
        (TYPE.text(object).to_owned(), [rolling_update::MAX_UNAVAILABLE, rolling_update::MAX_SURGE])
    } else if daemon_set::spec::UPDATE_STRATEGY.is_set(object) {
        // A StatefulSet has its strategy at the same path.
        use daemon_set::spec::update_strategy::{TYPE, rolling_update};
        (TYPE.text(object).to_owned(), [rolling_update::MAX_UNAVAILABLE, rolling_update::MAX_SURGE])
    } else {
        return;
    };
    for (limit, name) in limits.into_iter().zip(["max unavailable", "max surge"]) {
        if let Some(amount) = limit.find(object) {
            text.push_str(&format!(", {amount} {name}"));
        }
    }
    let partition = stateful_set::spec::update_strategy::rolling_update::PARTITION.get(object);
    if partition != 0 {
        text.push_str(&format!(", partition {partition}"));
    }
    page.field("Strategy", text);
}

fn claim_row(template: &PersistentVolumeClaimTemplate) -> Vec<String> {
    vec![
        claim::metadata::NAME.get(template).to_owned(),
        scalar(claim::spec::resources::REQUESTS.get(template).json("storage")),
        join(claim::spec::ACCESS_MODES.get(template).texts(), ","),
        claim::spec::STORAGE_CLASS_NAME.find(template).unwrap_or("<default>").to_owned(),
    ]
}

fn format_replicas(object: &Object) -> String {
    if object.kind() == "DaemonSet" {
        return format!(
            "{} desired, {} current, {} updated, {} available, {} misscheduled",
            daemon_set::status::DESIRED_NUMBER_SCHEDULED.get(object),
            daemon_set::status::CURRENT_NUMBER_SCHEDULED.get(object),
            daemon_set::status::UPDATED_NUMBER_SCHEDULED.get(object),
            daemon_set::status::NUMBER_AVAILABLE.get(object),
            daemon_set::status::NUMBER_MISSCHEDULED.get(object)
        );
    }
    let desired = spec::REPLICAS.find(object).unwrap_or(1);
    let updated = if object.kind() == "ReplicaSet" {
        String::new()
    } else {
        format!("{} updated, ", status::UPDATED_REPLICAS.get(object))
    };
    format!(
        "{desired} desired, {updated}{} total, {} ready, {} available",
        status::REPLICAS.get(object),
        status::READY_REPLICAS.get(object),
        status::AVAILABLE_REPLICAS.get(object)
    )
}
