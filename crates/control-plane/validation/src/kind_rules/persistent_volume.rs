//! PersistentVolumes.

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::field::{Field, Map, Parent};
use xebec_model::persistent_volume::{self, spec};
use xebec_model::{
    PersistentVolumeSpec, SecretReference, node_selector_term, persistent_volume_spec, secret_reference,
    volume_node_affinity,
};
use xebec_volume_records::local_path::folder_node;
use xebec_volume_records::replicated::is_replicated;
use xebec_volume_records::replication::{REPLICATION, ReplicatedVolume};
use xebec_volume_records::volume_move::closed_for;
use xebec_volume_records::volume_restore::RestoreOrder;

use super::csi::driver_name;
use super::persistent_volume_claim::validate_access_modes;
use super::pod_spec::validate_node_requirement;
use super::volume_source::{self, without_parent_steps};
use crate::Validation;
use crate::field_ref::{FieldRef, validate_unchanged};

/// The fields of the spec that are maps, but not a volume source.
const OTHER_MAPS: [&str; 3] = [spec::CAPACITY.name(), spec::CLAIM_REF.name(), spec::NODE_AFFINITY.name()];
const CSI_SECRETS: [Field<PersistentVolumeSpec, SecretReference>; 5] = [
    persistent_volume_spec::csi::CONTROLLER_EXPAND_SECRET_REF,
    persistent_volume_spec::csi::CONTROLLER_PUBLISH_SECRET_REF,
    persistent_volume_spec::csi::NODE_EXPAND_SECRET_REF,
    persistent_volume_spec::csi::NODE_PUBLISH_SECRET_REF,
    persistent_volume_spec::csi::NODE_STAGE_SECRET_REF,
];

/// The validation of PersistentVolumes.
pub(crate) struct PersistentVolume;

impl Validation for PersistentVolume {
    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, persistent_volume::SPEC);
        let mut errors = Vec::new();
        validate_access_modes(&spec.at(persistent_volume_spec::ACCESS_MODES), &mut errors);
        validate_capacity(&spec.at(persistent_volume_spec::CAPACITY), &mut errors);
        spec.at(persistent_volume_spec::PERSISTENT_VOLUME_RECLAIM_POLICY).validate_choice(&mut errors);
        spec.at(persistent_volume_spec::VOLUME_MODE).validate_choice(&mut errors);
        spec.at(persistent_volume_spec::STORAGE_CLASS_NAME)
            .validate_unless_empty(name::dns_subdomain, &mut errors);
        validate_node_affinity(&spec, &mut errors);
        validate_source(&spec, &mut errors);
        if is_replicated(object) && ReplicatedVolume::from_volume(object).is_none() {
            let why = "Forbidden: a replicated volume needs the record that its provisioner has written";
            errors.push(FieldError::forbidden(format!("metadata.annotations[{REPLICATION}]"), why));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        if is_replicated(old) {
            // Its node and its path follow from its record.
            return validate_unchanged(new, old, &[spec::VOLUME_MODE]);
        }
        if let Some(error) = refuse_new_record(new, old) {
            return vec![error];
        }
        let restored_on = RestoreOrder::find_active(old).and_then(|order| order.node);
        if closed_for(old).or(restored_on.as_deref()).is_some_and(|target| folder_node(new) == Some(target)) {
            // The last step of a move, or the first of a restore, gives the volume its new node and path.
            return validate_unchanged(new, old, &[spec::VOLUME_MODE]);
        }
        let mut errors = Vec::new();
        let new_spec = persistent_volume::SPEC.get(new);
        let old_spec = persistent_volume::SPEC.get(old);
        if immutable_source(new_spec, old_spec) != immutable_source(old_spec, old_spec) {
            let why = "Forbidden: spec.persistentvolumesource is immutable after creation";
            errors.push(FieldError::forbidden("spec.persistentvolumesource", why));
        }
        errors.extend(validate_unchanged(new, old, &[spec::VOLUME_MODE]));
        if spec::NODE_AFFINITY.is_set(old) {
            errors.extend(validate_unchanged(new, old, &[spec::NODE_AFFINITY]));
        }
        errors
    }

    fn validate_status(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        Vec::from_iter(refuse_new_record(new, old))
    }
}

/// Only a new object's record is distrusted.
fn refuse_new_record(new: &Object, old: &Object) -> Option<FieldError> {
    let has_record = |volume: &Object| volume.annotation(REPLICATION).is_some() || is_replicated(volume);
    let why = "Forbidden: a volume cannot become replicated: use `xctl volume replicate`";
    (has_record(new) && !has_record(old))
        .then(|| FieldError::forbidden(format!("metadata.annotations[{REPLICATION}]"), why))
}

fn validate_capacity(capacity: &FieldRef<'_, Map<Quantity>>, errors: &mut Vec<FieldError>) {
    capacity.require_value(errors);
    for (resource, amount) in capacity.entries() {
        if resource != "storage" {
            errors.push(FieldError::not_supported(&capacity.path, resource, &["storage"]));
        } else if amount.quantity().is_some_and(|amount| amount.is_zero() || amount.is_negative()) {
            errors.push(amount.invalid("must be greater than zero"));
        }
    }
}

fn validate_node_affinity(spec: &FieldRef<'_, PersistentVolumeSpec>, errors: &mut Vec<FieldError>) {
    let affinity = spec.at(persistent_volume_spec::NODE_AFFINITY);
    let terms = affinity.at(volume_node_affinity::required::NODE_SELECTOR_TERMS);
    if affinity.is_set() && terms.is_empty() {
        errors.push(terms.required("must have at least one node selector term"));
    } else if spec.has(persistent_volume_spec::LOCAL) && !affinity.is_set() {
        errors.push(affinity.required("Local volume requires node affinity"));
    }
    for expression in
        terms.elements().iter().flat_map(|term| term.items(node_selector_term::MATCH_EXPRESSIONS))
    {
        validate_node_requirement(&expression, errors);
    }
}

fn sources(spec: &PersistentVolumeSpec) -> impl Iterator<Item = (&str, &Value)> {
    let fields = spec.entries().into_iter().flatten().map(|(name, value)| (name.as_str(), value));
    fields.filter(|(name, value)| value.is_object() && !OTHER_MAPS.contains(name))
}

fn validate_source(spec: &FieldRef<'_, PersistentVolumeSpec>, errors: &mut Vec<FieldError>) {
    let names = sources(spec.part()).map(|(name, _)| name);
    let Some(kind) = volume_source::require_one(spec, names, errors) else { return };
    if kind == spec::HOST_PATH.name() {
        spec.at(persistent_volume_spec::host_path::PATH).require(without_parent_steps, errors);
    } else if kind == spec::LOCAL.name() {
        spec.at(persistent_volume_spec::local::PATH).require(without_parent_steps, errors);
    } else if kind == spec::NFS.name() {
        spec.at(persistent_volume_spec::nfs::SERVER).require_value(errors);
        spec.at(persistent_volume_spec::nfs::PATH).require(absolute_path, errors);
    } else if kind == spec::CSI.name() {
        spec.at(persistent_volume_spec::csi::DRIVER).require(driver_name, errors);
        spec.at(persistent_volume_spec::csi::VOLUME_HANDLE).require_value(errors);
        for secret in CSI_SECRETS.into_iter().filter_map(|field| spec.find(field)) {
            secret.at(secret_reference::NAME).require(name::dns_subdomain, errors);
            secret.at(secret_reference::NAMESPACE).require(name::dns_label, errors);
        }
    }
}

fn absolute_path(path: &str) -> RuleResult {
    if path.starts_with('/') { Ok(()) } else { Err("must be an absolute path".into()) }
}

/// The volume source without the one field that may be added later.
fn immutable_source(spec: &PersistentVolumeSpec, old: &PersistentVolumeSpec) -> PersistentVolumeSpec {
    let late_field = persistent_volume_spec::csi::CONTROLLER_EXPAND_SECRET_REF;
    let mut source = sources(spec).map(|(name, value)| (name, value.clone())).collect::<Value>().into();
    if !late_field.is_set(old) {
        late_field.remove(&mut source);
    }
    source
}
