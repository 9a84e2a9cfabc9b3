//! Describes Deployments, ReplicaSets, DaemonSets and StatefulSets: replica counts and the pod template.

use anyhow::Result;
use serde_json::Value;
use xebec_api::object::{Object, list};
use xebec_client::ListParams;
use xebec_model::well_known::REVISION;

use super::page::{DescriptionPage, pairs, scalar};
use super::pod;
use crate::selection::resource_arg;
use crate::session::Session;

/// Lists the ReplicaSets of a Deployment. Other kinds have none.
pub(super) async fn list_replica_sets(session: &Session, owner: &Object) -> Result<Vec<Object>> {
    if owner.kind() != "Deployment" {
        return Ok(Vec::new());
    }
    let resource = resource_arg::resolve_kind("replicasets.apps")?;
    let mut sets = session.client.list(resource, owner.namespace(), &ListParams::default()).await?.items;
    sets.retain(|set| set.controller_uid() == Some(owner.uid()));
    Ok(sets)
}

/// Describes a workload.
pub(super) fn describe(object: &Object, sets: &[Object], page: &mut DescriptionPage) {
    page.metadata(object);
    page.field("Selector", pairs(object.text_map(&["spec", "selector", "matchLabels"])));
    page.field("Replicas", format_replicas(object));
    let strategy = object.get(&["spec", "strategy"]).or_else(|| object.get(&["spec", "updateStrategy"]));
    if let Some(strategy) = strategy {
        let rolling_update = |key: &str| scalar(strategy.pointer(&format!("/rollingUpdate/{key}")));
        let mut text = scalar(strategy.get("type"));
        for (key, name) in [("maxUnavailable", "max unavailable"), ("maxSurge", "max surge")] {
            if !rolling_update(key).is_empty() {
                text.push_str(&format!(", {} {name}", rolling_update(key)));
            }
        }
        let partition = rolling_update("partition");
        if !partition.is_empty() && partition != "0" {
            text.push_str(&format!(", partition {partition}"));
        }
        page.field("Strategy", text);
    }
    let spec_field = |field: &str| scalar(object.get(&["spec", field]));
    for (name, field) in [
        ("Min Ready Seconds", "minReadySeconds"),
        ("Progress Deadline", "progressDeadlineSeconds"),
        ("Paused", "paused"),
        ("Service Name", "serviceName"),
        ("Pod Management", "podManagementPolicy"),
    ] {
        page.optional(
            name,
            Some(spec_field(field)).filter(|it| it != "0" && it != "false").unwrap_or_default(),
        );
    }
    if let Some(template) = object.get(&["spec", "template"]) {
        page.section("Pod Template", |page| pod::template(template, page));
    }
    let claims: Vec<_> = list(object, &["spec", "volumeClaimTemplates"]).map(claim_row).collect();
    page.table("Volume Claims", &["NAME", "CAPACITY", "ACCESS MODES", "STORAGE CLASS"], &claims);
    page.conditions(object);
    let rows: Vec<Vec<String>> = sets
        .iter()
        .map(|set| {
            let revision = set.annotation(REVISION).unwrap_or_default();
            let [desired, ready] =
                [["spec", "replicas"], ["status", "readyReplicas"]].map(|path| scalar(set.get(&path)));
            let ready = if ready.is_empty() { "0".to_owned() } else { ready };
            vec![set.name().to_owned(), revision.to_owned(), desired, ready]
        })
        .collect();
    page.table("Replica Sets", &["NAME", "REVISION", "DESIRED", "READY"], &rows);
}

fn claim_row(template: &Value) -> Vec<String> {
    let spec = &template["spec"];
    let modes = spec["accessModes"].as_array().into_iter().flatten().filter_map(Value::as_str);
    vec![
        scalar(template.pointer("/metadata/name")),
        scalar(spec.pointer("/resources/requests/storage")),
        modes.collect::<Vec<_>>().join(","),
        spec["storageClassName"].as_str().unwrap_or("<default>").to_owned(),
    ]
}

fn format_replicas(object: &Object) -> String {
    let status = |key: &str| object.get(&["status", key]).and_then(Value::as_i64).unwrap_or_default();
    if object.kind() == "DaemonSet" {
        return format!(
            "{} desired, {} current, {} updated, {} available, {} misscheduled",
            status("desiredNumberScheduled"),
            status("currentNumberScheduled"),
            status("updatedNumberScheduled"),
            status("numberAvailable"),
            status("numberMisscheduled")
        );
    }
    let desired = object.get(&["spec", "replicas"]).and_then(Value::as_i64).unwrap_or(1);
    let updated = if object.kind() == "ReplicaSet" {
        String::new()
    } else {
        format!("{} updated, ", status("updatedReplicas"))
    };
    format!(
        "{desired} desired, {updated}{} total, {} ready, {} available",
        status("replicas"),
        status("readyReplicas"),
        status("availableReplicas")
    )
}
