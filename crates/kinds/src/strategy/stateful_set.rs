//! StatefulSets.

use std::collections::HashMap;

use serde_json::{Map, Value, json};
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::Object;
use xebec_schema::equality::without_zeros;

use super::defaults::{ensure_map, items_mut, map_mut, set_default, spec};
use super::persistent_volume_claim;
use super::pod_template::{self, number, wide_cells};
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// Mutable fields. Changes of the selector have their own error.
const MUTABLE: [&str; 8] = [
    "minReadySeconds",
    "ordinals",
    "persistentVolumeClaimRetentionPolicy",
    "replicas",
    "revisionHistoryLimit",
    "selector",
    "template",
    "updateStrategy",
];

/// The strategy of StatefulSets.
pub(crate) struct StatefulSet;

impl Strategy for StatefulSet {
    /// The name is part of the pods' host names.
    fn validate_name(&self, name: &str) -> Result<(), String> {
        name::dns_label(name)
    }

    fn default_fields(&self, object: &mut Object) {
        let Some(spec) = spec(object) else { return };
        set_default(spec, "replicas", 1);
        set_default(spec, "podManagementPolicy", "OrderedReady");
        set_default(spec, "revisionHistoryLimit", 10);
        set_default(spec, "serviceName", "");
        if let Some(policy) = ensure_map(spec, "persistentVolumeClaimRetentionPolicy") {
            set_default(policy, "whenDeleted", "Retain");
            set_default(policy, "whenScaled", "Retain");
        }
        default_update(spec);
        pod_template::default_fields(spec);
        items_mut(spec, "volumeClaimTemplates").for_each(default_claim);
    }

    fn ruled_out_field(&self, object: &Object) -> Option<&'static [&'static str]> {
        (object.text(&["spec", "updateStrategy", "type"]) == "OnDelete").then_some(&[
            "spec",
            "updateStrategy",
            "rollingUpdate",
        ])
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        spec.key("replicas").validate_not_negative(&mut errors);
        spec.key("minReadySeconds").validate_not_negative(&mut errors);
        spec.key("podManagementPolicy").require_one_of(&["OrderedReady", "Parallel"], &mut errors);
        spec.key("ordinals").key("start").validate_not_negative(&mut errors);
        spec.key("serviceName").validate_unless_empty(name::dns_label, &mut errors);
        validate_update_strategy(&spec.key("updateStrategy"), &mut errors);
        for event in ["whenDeleted", "whenScaled"] {
            let policy = spec.key("persistentVolumeClaimRetentionPolicy").key(event);
            policy.validate_one_of(&["Retain", "Delete"], &mut errors);
        }
        let value = spec_of_pods(spec.value);
        errors.extend(pod_template::validate_workload(&<FieldRef>::new(spec.path, Some(&value))));
        errors
    }

    /// Claim templates are immutable, so they are checked only once.
    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for claim in FieldRef::field(object, "spec").items("volumeClaimTemplates") {
            claim.key("metadata").key("name").require(name::dns_label, &mut errors);
            errors.extend(persistent_volume_claim::validate_spec(&claim.key("spec")));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = pod_template::validate_selector_unchanged(new, old);
        let immutable_part = |object: &Object| {
            let mut spec = object.get(&["spec"]).and_then(Value::as_object).cloned().unwrap_or_default();
            MUTABLE.iter().for_each(|field| drop(spec.remove(*field)));
            // Earlier versions stored the templates without defaults.
            items_mut(&mut spec, "volumeClaimTemplates").for_each(default_claim);
            without_zeros("api.apps.v1.StatefulSetSpec", &Value::Object(spec))
        };
        if immutable_part(new) != immutable_part(old) {
            errors.push(FieldRef::field(new, "spec").forbidden("updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden"));
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const { &[Column::new("READY"), Column::wide("CONTAINERS"), Column::wide("IMAGES")] }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let (ready, desired) = (["status", "readyReplicas"], ["spec", "replicas"]);
        let [names, images, _] = wide_cells(object);
        vec![format!("{}/{}", number(object, &ready), number(object, &desired)), names, images]
    }
}

fn validate_update_strategy(strategy: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    strategy.key("type").require_one_of(&["OnDelete", "RollingUpdate"], errors);
    let rolling = strategy.key("rollingUpdate");
    if strategy.text_of("type") == "OnDelete" && rolling.is_set() {
        return errors.push(rolling.invalid("only allowed for updateStrategy 'RollingUpdate'"));
    }
    rolling.key("partition").validate_not_negative(errors);
    let unavailable = rolling.key("maxUnavailable");
    pod_template::validate_count_or_percent(&unavailable, errors);
    pod_template::validate_at_most_all(&unavailable, errors);
    if pod_template::is_zero(&unavailable) {
        errors.push(unavailable.invalid("cannot be 0"));
    }
}

/// Sets the defaults of a claim template, as for a PersistentVolumeClaim.
fn default_claim(claim: &mut Map<String, Value>) {
    set_default(claim, "apiVersion", "v1");
    set_default(claim, "kind", "PersistentVolumeClaim");
    if let Some(spec) = ensure_map(claim, "spec") {
        set_default(spec, "volumeMode", "Filesystem");
    }
    if let Some(status) = ensure_map(claim, "status") {
        set_default(status, "phase", "Pending");
    }
}

/// The spec of the set's pods: with a volume for each claim template, which replaces one of the same
/// name, and the hostname and subdomain that the controller sets.
fn spec_of_pods(spec: &Value) -> Value {
    let mut spec = spec.clone();
    let names: Vec<Value> = spec["volumeClaimTemplates"]
        .as_array()
        .into_iter()
        .flatten()
        .filter_map(|claim| claim.pointer("/metadata/name").cloned())
        .collect();
    let Some(pod) = spec.pointer_mut("/template/spec").and_then(Value::as_object_mut) else { return spec };
    pod.remove("hostname");
    pod.remove("subdomain");
    let volumes = pod.entry("volumes").or_insert_with(|| json!([]));
    let Some(volumes) = volumes.as_array_mut() else { return spec };
    let positions =
        volumes.iter().enumerate().rev().map(|(position, volume)| (volume["name"].clone(), position));
    let mut positions: HashMap<Value, usize> = positions.collect();
    for name in names {
        let volume = json!({"name": name, "persistentVolumeClaim": {"claimName": name}});
        let position = *positions.entry(name).or_insert(volumes.len());
        match volumes.get_mut(position) {
            Some(slot) => *slot = volume,
            None => volumes.push(volume),
        }
    }
    spec
}

/// Sets the default update strategy. A strategy that is set without parameters gets none.
fn default_update(spec: &mut Map<String, Value>) {
    let Some(strategy) = ensure_map(spec, "updateStrategy") else { return };
    if strategy.get("type").is_none_or(|kind| kind == "") {
        ensure_map(strategy, "rollingUpdate");
    }
    set_default(strategy, "type", "RollingUpdate");
    if strategy.get("type") != Some(&Value::from("RollingUpdate")) {
        return;
    }
    if let Some(rolling) = map_mut(strategy, "rollingUpdate") {
        set_default(rolling, "partition", 0);
        set_default(rolling, "maxUnavailable", 1);
    }
}
