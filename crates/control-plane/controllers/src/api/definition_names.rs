//! Accepts the names of CustomResourceDefinitions and establishes them, which makes every master serve
//! their kinds.
//!
//! The key is a whole group, so that two definitions never get the same name at once. A definition
//! stays established, under its earlier names if new ones are in use.

mod name_claims;

use std::collections::BTreeSet;

use jiff::Timestamp;
use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::object::Object;
use xebec_kinds::custom::{CustomKind, DEFINITIONS, is_established};
use xebec_model::ConditionStatus::{False, True};
use xebec_model::custom_resource_definition as crd;
use xebec_model::field::Part;

use self::name_claims::NameClaims;
use crate::conditions::{self, NewCondition};
use crate::controller::{Controller, ObjectKey};
use crate::plan::Plan;
use crate::view::ClusterView;

const ESTABLISHED: &str = "Established";
const NAMES_ACCEPTED: &str = "NamesAccepted";

/// The controller of the conditions `NamesAccepted` and `Established`.
pub(crate) struct DefinitionNames;

impl Controller for DefinitionNames {
    fn name(&self) -> &'static str {
        "crd-naming"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        (resource == DEFINITIONS).then(|| group_key(crd::spec::GROUP.get(object))).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan {
        let (mut claims, pending) = read_group(view, &key.name);
        let mut plan = Plan::empty();
        for old in pending {
            let mut new = old.clone();
            write_status(view, &mut new, &mut claims, now);
            plan.update_status(&old, new);
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        let names = view.names(DEFINITIONS);
        let groups: BTreeSet<&str> = names.iter().map(|name| group_of(name)).collect();
        groups.into_iter().map(group_key).collect()
    }
}

fn group_key(group: &str) -> ObjectKey {
    ObjectKey::new(DEFINITIONS, "", group)
}

fn group_of(definition_name: &str) -> &str {
    definition_name.split_once('.').map_or("", |(_, group)| group)
}

/// The names in use, and the definitions that wait for some. Only those are decoded, since definitions
/// are large.
fn read_group(view: &dyn ClusterView, group: &str) -> (NameClaims, Vec<Object>) {
    let kinds = view.kinds();
    let mut claims = NameClaims::built_in(group);
    let mut pending = Vec::new();
    for name in view.names(DEFINITIONS).iter().filter(|name| group_of(name) == group) {
        if let Some(settled) =
            kinds.by_definition(name).map(CustomKind::definition).filter(|it| it.has_all_names)
        {
            claims.add(name, Part::from_json(&settled.accepted_names));
        } else if let Some(object) = view.get(DEFINITIONS, "", name) {
            claims.add(name, crd::status::ACCEPTED_NAMES.get(&object));
            pending.push(object);
        }
    }
    (claims, pending)
}

fn write_status(view: &dyn ClusterView, object: &mut Object, claims: &mut NameClaims, now: Timestamp) {
    let set = |object: &mut Object, kind: &str, status, reason: &str, message: &str| {
        conditions::replace(object, &NewCondition { kind, status, reason, message: message.to_owned() }, now);
    };
    let was_established = is_established(object);
    if !was_established && let Some(FieldError { field, message, .. }) = first_violation(view, object) {
        return set(object, ESTABLISHED, False, "InvalidDefinition", &format!("{field}: {message}"));
    }
    let requested = crd::spec::NAMES.find(object).cloned().unwrap_or_default();
    if let Some((reason, name)) = claims.find_conflict(object.name(), &requested) {
        set(object, NAMES_ACCEPTED, False, reason, &format!("{name:?} is already in use"));
        if !was_established {
            set(object, ESTABLISHED, False, "NotAccepted", "not all names are accepted");
        }
        return;
    }
    claims.add(object.name(), &requested);
    crd::status::ACCEPTED_NAMES.set(object, requested);
    set(object, NAMES_ACCEPTED, True, "NoConflicts", "no conflicts found");
    set(object, ESTABLISHED, True, "InitialNamesAccepted", "the initial names have been accepted");
}

/// Earlier releases stored definitions that are refused today.
fn first_violation(view: &dyn ClusterView, object: &Object) -> Option<FieldError> {
    view.validate_definition(object).into_iter().next()
}
