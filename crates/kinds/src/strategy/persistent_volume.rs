//! PersistentVolumes.

use serde_json::{Map, Value, json};
use xebec_api::error::FieldError;
use xebec_api::name::{self, RuleResult};
use xebec_api::object::{Object, list};
use xebec_model::untyped::storage::{VOLUME_PROTECTION, class_name};

use super::cell_format::cell;
use super::csi::driver_name;
use super::defaults::{set_default, spec};
use super::persistent_volume_claim::validate_access_modes;
use super::pod_spec::validate_node_requirement;
use super::volume_source;
use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};

/// The fields of the spec that are maps, but not a volume source.
const OTHER_MAPS: [&str; 3] = ["capacity", "claimRef", "nodeAffinity"];

/// The strategy of PersistentVolumes.
pub(crate) struct PersistentVolume;

impl Strategy for PersistentVolume {
    fn prepare_create(&self, object: &mut Object) {
        object.set(&["status"], json!({"phase": "Pending"}));
        add_finalizer(object, VOLUME_PROTECTION);
    }

    fn default_fields(&self, object: &mut Object) {
        if let Some(spec) = spec(object) {
            set_default(spec, "persistentVolumeReclaimPolicy", "Retain");
            set_default(spec, "volumeMode", "Filesystem");
            volume_source::default_fields(spec);
        }
        if object.text(&["status", "phase"]).is_empty() {
            object.set(&["status", "phase"], "Pending");
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let (spec, mut errors) = (FieldRef::field(object, "spec"), Vec::new());
        validate_access_modes(&spec, &mut errors);
        validate_capacity(&spec.key("capacity"), &mut errors);
        validate_reclaim_policy(&spec.key("persistentVolumeReclaimPolicy"), &mut errors);
        spec.key("volumeMode").validate_one_of(&["Block", "Filesystem"], &mut errors);
        spec.key("storageClassName").validate_unless_empty(name::dns_subdomain, &mut errors);
        validate_node_affinity(&spec, &mut errors);
        validate_source(&spec, &mut errors);
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let (new, old, mut errors) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"), Vec::new());
        if immutable_source(&new, &old) != immutable_source(&old, &old) {
            let why = "spec.persistentvolumesource is immutable after creation";
            errors.push(new.key("persistentvolumesource").forbidden(why));
        }
        new.key("volumeMode").validate_immutable(&old.key("volumeMode"), &mut errors);
        if old.key("nodeAffinity").is_set() {
            new.key("nodeAffinity").validate_immutable(&old.key("nodeAffinity"), &mut errors);
        }
        errors
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("CAPACITY"),
                Column::new("ACCESS MODES"),
                Column::new("RECLAIM POLICY"),
                Column::new("STATUS"),
                Column::new("CLAIM"),
                Column::new("STORAGECLASS"),
                Column::new("VOLUMEATTRIBUTESCLASS"),
                Column::new("REASON"),
            ]
        }
    }

    fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
        let claim = ["namespace", "name"].map(|key| object.text(&["spec", "claimRef", key]));
        let attributes = object.text(&["spec", "volumeAttributesClassName"]);
        vec![
            cell(object, &["spec", "capacity", "storage"]),
            cell(object, &["spec", "accessModes"]),
            cell(object, &["spec", "persistentVolumeReclaimPolicy"]),
            if object.is_terminating() {
                "Terminating".to_owned()
            } else {
                cell(object, &["status", "phase"])
            },
            if claim[1].is_empty() { String::new() } else { claim.join("/") },
            class_name(object).unwrap_or_default().to_owned(),
            if attributes.is_empty() { "<unset>" } else { attributes }.to_owned(),
            object.text(&["status", "reason"]).to_owned(),
        ]
    }
}

/// Gives a new object the finalizer that keeps it while it is in use.
pub(super) fn add_finalizer(object: &mut Object, finalizer: &str) {
    let mut finalizers: Vec<Value> = list(object, &["metadata", "finalizers"]).cloned().collect();
    if !finalizers.iter().any(|other| other == finalizer) {
        finalizers.push(finalizer.into());
        object.set(&["metadata", "finalizers"], finalizers);
    }
}

fn validate_capacity(capacity: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if capacity.is_empty() {
        errors.push(capacity.required(""));
    }
    for (resource, amount) in capacity.entries() {
        if resource != "storage" {
            errors.push(FieldError::not_supported(capacity.path.clone(), resource, &["storage"]));
        } else if amount.quantity().is_some_and(|amount| amount.is_zero() || amount.is_negative()) {
            errors.push(amount.invalid("must be greater than zero"));
        }
    }
}

fn validate_reclaim_policy(policy: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if policy.text() == "Recycle" {
        errors
            .push(policy.forbidden("Recycle is deprecated and not supported: use Retain, or a StorageClass"));
    } else {
        policy.validate_one_of(&["Delete", "Retain"], errors);
    }
}

fn validate_node_affinity(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let affinity = spec.key("nodeAffinity");
    let terms = affinity.key("required").key("nodeSelectorTerms");
    if affinity.is_set() && terms.is_empty() {
        errors.push(terms.required("must have at least one node selector term"));
    } else if spec.key("local").is_set() && !affinity.is_set() {
        errors.push(affinity.required("Local volume requires node affinity"));
    }
    for expression in terms.elements().iter().flat_map(|term| term.items("matchExpressions")) {
        validate_node_requirement(&expression, errors);
    }
}

fn sources<'a>(spec: &FieldRef<'a>) -> impl Iterator<Item = (&'a String, &'a Value)> + use<'a> {
    spec.map()
        .into_iter()
        .flatten()
        .filter(|(key, value)| value.is_object() && !OTHER_MAPS.contains(&key.as_str()))
}

fn validate_source(spec: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let mut kinds = sources(spec).map(|(kind, _)| kind.as_str());
    let Some(kind) = kinds.next() else { return errors.push(spec.required("must specify a volume type")) };
    errors.extend(kinds.map(|extra| spec.key(extra).forbidden("may not specify more than 1 volume type")));
    let source = spec.key(kind);
    match kind {
        "hostPath" | "local" => source.key("path").require(without_parent_steps, errors),
        "nfs" => {
            source.key("server").require(|_| Ok(()), errors);
            source.key("path").require(absolute_path, errors);
        }
        "csi" => {
            source.key("driver").require(driver_name, errors);
            source.key("volumeHandle").require(|_| Ok(()), errors);
            for (field, _) in source.entries().iter().filter(|(field, _)| field.ends_with("SecretRef")) {
                source.key(field).key("name").require(name::dns_subdomain, errors);
                source.key(field).key("namespace").require(name::dns_label, errors);
            }
        }
        _ => {}
    }
}

fn without_parent_steps(path: &str) -> RuleResult {
    if path.split('/').any(|part| part == "..") { Err("must not contain '..'".into()) } else { Ok(()) }
}

fn absolute_path(path: &str) -> RuleResult {
    if path.starts_with('/') { Ok(()) } else { Err("must be an absolute path".into()) }
}

/// The volume source without the one field that may be added later.
fn immutable_source(spec: &FieldRef<'_>, old: &FieldRef<'_>) -> Map<String, Value> {
    const LATE_FIELD: &str = "controllerExpandSecretRef";
    let mut source: Map<String, Value> =
        sources(spec).map(|(key, value)| (key.clone(), value.clone())).collect();
    if let Some(Value::Object(csi)) = source.get_mut("csi")
        && !old.key("csi").key(LATE_FIELD).is_set()
    {
        csi.remove(LATE_FIELD);
    }
    source
}
