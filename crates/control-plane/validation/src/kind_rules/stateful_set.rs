//! StatefulSets.

use std::collections::HashMap;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::{self, RuleResult};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_kinds::strategy::stateful_set::default_claim;
use xebec_model::field::{Field, Json};
use xebec_model::stateful_set::spec::{
    persistent_volume_claim_retention_policy as retention_policy, update_strategy,
};
use xebec_model::stateful_set::{self, spec};
use xebec_model::{
    StatefulSetUpdateType, Volume, persistent_volume_claim_template as claim_template, pod_spec, volume,
};
use xebec_schema::equality::without_zeros;

use super::{persistent_volume_claim, pod_template};
use crate::Validation;
use crate::field_ref::FieldRef;

/// Mutable fields. Changes of the selector have their own error.
const MUTABLE: [Field<Object, Json>; 8] = [
    spec::MIN_READY_SECONDS.untyped(),
    spec::ORDINALS.untyped(),
    spec::PERSISTENT_VOLUME_CLAIM_RETENTION_POLICY.untyped(),
    spec::REPLICAS.untyped(),
    spec::REVISION_HISTORY_LIMIT.untyped(),
    spec::SELECTOR.untyped(),
    spec::TEMPLATE.untyped(),
    spec::UPDATE_STRATEGY.untyped(),
];

/// The validation of StatefulSets.
pub(crate) struct StatefulSet;

impl Validation for StatefulSet {
    /// The name is part of the pods' host names.
    fn validate_name(&self, name: &str) -> RuleResult {
        name::dns_label(name)
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        FieldRef::in_object(object, spec::REPLICAS).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::MIN_READY_SECONDS).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::POD_MANAGEMENT_POLICY).require_choice(&mut errors);
        FieldRef::in_object(object, spec::ordinals::START).validate_not_negative(&mut errors);
        FieldRef::in_object(object, spec::SERVICE_NAME).validate_unless_empty(name::dns_label, &mut errors);
        validate_update_strategy(object, &mut errors);
        for event in [retention_policy::WHEN_DELETED, retention_policy::WHEN_SCALED] {
            FieldRef::in_object(object, event).validate_one_of(&["Retain", "Delete"], &mut errors);
        }
        pod_template::validate_sleep_after(object, &mut errors);
        errors.extend(pod_template::validate_workload(&with_spec_of_pods(object)));
        errors
    }

    /// Claim templates are immutable, so they are checked only once.
    fn validate_create(&self, object: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        for claim in FieldRef::in_object(object, spec::VOLUME_CLAIM_TEMPLATES).elements() {
            claim.at(claim_template::metadata::NAME).require(name::dns_label, &mut errors);
            errors.extend(persistent_volume_claim::validate_spec(&claim.at(claim_template::SPEC)));
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = pod_template::validate_selector_unchanged(new, old);
        let immutable_part = |object: &Object| {
            let mut set = copy_of_spec(object);
            MUTABLE.iter().for_each(|field| drop(field.remove(&mut set)));
            // Earlier versions stored the templates without defaults.
            spec::VOLUME_CLAIM_TEMPLATES.items_mut(&mut set).for_each(default_claim);
            without_zeros("api.apps.v1.StatefulSetSpec", stateful_set::SPEC.get(&set).json())
        };
        if immutable_part(new) != immutable_part(old) {
            errors.push(FieldRef::in_object(new, stateful_set::SPEC).forbidden("updates to statefulset spec for fields other than 'replicas', 'ordinals', 'template', 'updateStrategy', 'revisionHistoryLimit', 'persistentVolumeClaimRetentionPolicy' and 'minReadySeconds' are forbidden"));
        }
        errors
    }
}

fn validate_update_strategy(set: &Object, errors: &mut Vec<FieldError>) {
    let kind = FieldRef::in_object(set, update_strategy::TYPE);
    let rolling = FieldRef::in_object(set, update_strategy::ROLLING_UPDATE);
    kind.require_one_of(&["OnDelete", "RollingUpdate"], errors);
    if kind.is(StatefulSetUpdateType::OnDelete) && rolling.is_set() {
        return errors.push(rolling.invalid("only allowed for updateStrategy 'RollingUpdate'"));
    }
    FieldRef::in_object(set, update_strategy::rolling_update::PARTITION).validate_not_negative(errors);
    let unavailable = FieldRef::in_object(set, update_strategy::rolling_update::MAX_UNAVAILABLE);
    pod_template::validate_count_or_percent(&unavailable, errors);
    pod_template::validate_at_most_all(&unavailable, errors);
    if pod_template::is_zero(&unavailable) {
        errors.push(unavailable.invalid("cannot be 0"));
    }
}

fn copy_of_spec(set: &Object) -> Object {
    let mut copy = Object::default();
    stateful_set::SPEC.copy(set, &mut copy);
    copy
}

/// The set with its template as the controller completes it. Each claim template adds a volume or replaces
/// one of the same name. The hostname and the subdomain are left out, since the controller sets them.
fn with_spec_of_pods(set: &Object) -> Object {
    let mut copy = copy_of_spec(set);
    let Some(pod) = spec::template::SPEC.find_mut(&mut copy) else { return copy };
    pod_spec::HOSTNAME.remove(pod);
    pod_spec::SUBDOMAIN.remove(pod);
    let mut volumes: Vec<Volume> = pod_spec::VOLUMES.items_mut(pod).map(std::mem::take).collect();
    let mut positions = HashMap::new();
    for (position, volume) in spec::template::spec::VOLUMES.get(set).enumerate() {
        positions.entry(volume::NAME.find(volume)).or_insert(position);
    }
    let claims = spec::VOLUME_CLAIM_TEMPLATES.get(set);
    for name in claims.filter_map(|claim| claim_template::metadata::NAME.find(claim)) {
        let volume = json!({"name": name, "persistentVolumeClaim": {"claimName": name}}).into();
        let position = *positions.entry(Some(name)).or_insert(volumes.len());
        match volumes.get_mut(position) {
            Some(slot) => *slot = volume,
            None => volumes.push(volume),
        }
    }
    pod_spec::VOLUMES.set(pod, volumes);
    copy
}
