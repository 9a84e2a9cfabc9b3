//! PersistentVolumeClaims.

use std::collections::BTreeSet;

use serde_json::{Map, Value, json};
use xebec_api::error::FieldError;
use xebec_api::object::{Object, list};
use xebec_api::quantity::Quantity;
use xebec_model::untyped::storage::{CLAIM_PROTECTION, capacity_bytes, class_name, requested_bytes};

use super::defaults::{set_default, spec};
use super::persistent_volume::add_finalizer;
use super::pod_template::validate_label_selector;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The access modes and their short forms, in display order.
const MODES: [(&str, &str); 4] = [
    ("ReadWriteOnce", "RWO"),
    ("ReadOnlyMany", "ROX"),
    ("ReadWriteMany", "RWX"),
    ("ReadWriteOncePod", "RWOP"),
];

/// The strategy of PersistentVolumeClaims.
pub(crate) struct PersistentVolumeClaim;

impl Strategy for PersistentVolumeClaim {
    fn prepare_create(&self, object: &mut Object) {
        object.set(&["status"], json!({"phase": "Pending"}));
        add_finalizer(object, CLAIM_PROTECTION);
        mirror_data_source(object);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            set_default(spec, "volumeMode", "Filesystem");
        }
        if object.text(&["status", "phase"]).is_empty() {
            object.set(&["status", "phase"], "Pending");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        validate_spec(&FieldRef::field(object, "spec"))
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(new, "spec");
        let is_reclassified = class_name(old).is_some() && class_name(new) != class_name(old);
        if is_reclassified || immutable_part(new, old) != immutable_part(old, old) {
            let why = "spec is immutable after creation except resources.requests and volumeAttributesClassName for bound claims";
            return vec![spec.forbidden(why)];
        }
        let mut errors = Vec::new();
        // An expansion that has not succeeded may be reduced.
        if requested_bytes(new) < requested_bytes(old) && requested_bytes(new) <= capacity_bytes(old) {
            let storage = spec.key("resources").key("requests").key("storage");
            errors.push(storage.forbidden("field can not be less than status.capacity"));
        }
        let attributes = spec.key("volumeAttributesClassName");
        let is_removed =
            attributes.is_empty() && !old.text(&["spec", "volumeAttributesClassName"]).is_empty();
        if is_removed && !old.text(&["status", "currentVolumeAttributesClassName"]).is_empty() {
            errors.push(attributes.forbidden("may not be removed once the volume has a class"));
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("STATUS"),
                Column::new("VOLUME"),
                Column::new("CAPACITY"),
                Column::new("ACCESS MODES"),
                Column::new("STORAGECLASS"),
                Column::new("VOLUMEATTRIBUTESCLASS"),
                Column::wide("VOLUMEMODE"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let volume = object.text(&["spec", "volumeName"]);
        let if_bound = |text: String| if volume.is_empty() { String::new() } else { text };
        let or = |text: &str, none: &str| if text.is_empty() { none.to_owned() } else { text.to_owned() };
        let phase = object.text(&["status", "phase"]);
        vec![
            if object.is_terminating() { "Terminating" } else { phase }.to_owned(),
            volume.to_owned(),
            if_bound(object.text(&["status", "capacity", "storage"]).to_owned()),
            if_bound(modes(object)),
            object.text(&["spec", "storageClassName"]).to_owned(),
            or(object.text(&["spec", "volumeAttributesClassName"]), "<unset>"),
            or(object.text(&["spec", "volumeMode"]), "<unset>"),
        ]
    }
}

/// Validates the spec of a claim or of a claim template.
pub(super) fn validate_spec(spec: &FieldRef<'_>) -> Vec<FieldError> {
    let mut errors = Vec::new();
    validate_access_modes(spec, &mut errors);
    spec.key("volumeMode").validate_one_of(&["Block", "Filesystem"], &mut errors);
    validate_label_selector(&spec.key("selector"), &mut errors);
    validate_storage(spec, &mut errors);
    errors
}

/// Validates the claim template of an ephemeral volume.
pub(super) fn validate_template(template: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if template.is_set() {
        errors.extend(validate_spec(&template.key("spec")));
    } else {
        errors.push(template.required(""));
    }
}

fn modes(claim: &Object) -> String {
    let has = |mode: &str| list(claim, &["status", "accessModes"]).any(|it| it.as_str() == Some(mode));
    let abbreviations = MODES.iter().filter(|(mode, _)| has(mode)).map(|(_, short)| *short);
    abbreviations.collect::<Vec<_>>().join(",")
}

pub(super) fn validate_access_modes(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let modes = spec.items("accessModes");
    if modes.is_empty() {
        errors.push(spec.key("accessModes").required("at least 1 access mode is required"));
    }
    for mode in &modes {
        if !MODES.iter().any(|(known, _)| *known == mode.text()) {
            errors.push(mode.not_supported(&[
                "ReadOnlyMany",
                "ReadWriteMany",
                "ReadWriteOnce",
                "ReadWriteOncePod",
            ]));
        }
    }
    let distinct: BTreeSet<&str> = modes.iter().map(FieldRef::text).collect();
    if distinct.len() > 1 && distinct.contains("ReadWriteOncePod") {
        let why = "may not use ReadWriteOncePod with other access modes";
        errors.push(spec.key("accessModes").forbidden(why));
    }
}

fn validate_storage(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let storage = spec.key("resources").key("requests").key("storage");
    let field = <FieldRef>::new(format!("{}.resources[storage]", spec.path), Some(storage.value));
    let Some(text) = storage.value.as_str() else {
        errors.push(field.required(""));
        return;
    };
    let is_positive = Quantity::parse(text).is_ok_and(|amount| !amount.is_zero() && !amount.is_negative());
    if !is_positive {
        errors.push(field.invalid("must be greater than zero"));
    }
}

/// The part of a claim's spec that may not differ from `old`. An unbound claim may get a volume, and a bound
/// claim may grow. The class is compared apart, because an annotation can name it too.
fn immutable_part(claim: &Object, old: &Object) -> Map<String, Value> {
    let mut spec = claim.get(&["spec"]).and_then(Value::as_object).cloned().unwrap_or_default();
    spec.remove("storageClassName");
    if old.text(&["spec", "volumeName"]).is_empty() {
        spec.remove("volumeName");
    }
    if old.text(&["status", "phase"]) == "Bound" {
        spec.remove("volumeAttributesClassName");
        if let Some(resources) = spec.get_mut("resources").and_then(Value::as_object_mut) {
            resources.remove("requests");
        }
    }
    spec
}

/// Drivers read either `dataSource` or `dataSourceRef`, so a claim with one gets the other too.
fn mirror_data_source(claim: &mut Object) {
    let Some(spec) = spec(claim) else { return };
    let source = spec.get("dataSource").or(spec.get("dataSourceRef"));
    if let Some(source) = source.filter(|source| source.get("namespace").is_none()).cloned() {
        set_default(spec, "dataSource", source.clone());
        set_default(spec, "dataSourceRef", source);
    }
}
