//! Nodes.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_model::field::{Field, Text};
use xebec_model::node::status::node_info as info;
use xebec_model::{ConditionStatus, condition, node, node_address, node_spec, taint_spec};

use crate::address;
use crate::field_ref::{FieldRef, validate_unchanged};
use crate::resource::{Column, Strategy};
use crate::table_view::age;

const ROLE_LABEL: &str = "node-role.kubernetes.io/";
const OLD_ROLE_LABEL: &str = "kubernetes.io/role";

/// The strategy of Nodes.
pub(crate) struct Node;

impl Strategy for Node {
    fn default_fields(&self, object: &mut Object) {
        sync_pod_ranges(object);
        // `allocatable` defaults to the whole capacity.
        if !node::status::ALLOCATABLE.is_set(object)
            && let Some(capacity) = node::status::CAPACITY.json(object).cloned()
        {
            node::status::ALLOCATABLE.set(object, capacity);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::in_object(object, node::SPEC);
        let mut errors = Vec::new();
        let mut seen = BTreeSet::new();
        for taint in spec.items(node_spec::TAINTS) {
            taint.at(taint_spec::KEY).require(name::qualified, &mut errors);
            taint.at(taint_spec::VALUE).validate(name::label_value, &mut errors);
            let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
            taint.at(taint_spec::EFFECT).require_one_of(&effects, &mut errors);
            let identity = (taint.get(taint_spec::KEY), taint.text_of(taint_spec::EFFECT));
            if !seen.insert(identity) {
                errors.push(taint.duplicate());
            }
        }
        // All agents create routes to these ranges.
        for range in spec
            .items(node_spec::POD_CIDRS)
            .iter()
            .chain([&spec.at(node_spec::POD_CIDR)])
            .filter(|range| !range.is_empty())
        {
            range.validate(address::network, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = validate_unchanged(new, old, &[node::spec::EXTERNAL_ID]);
        for field in [
            node::spec::POD_CIDR.untyped(),
            node::spec::POD_CIDRS.untyped(),
            node::spec::PROVIDER_ID.untyped(),
        ] {
            let new = FieldRef::in_object(new, field);
            let old = FieldRef::in_object(old, field);
            if !old.is_empty() && new.value != old.value && !gains_family(new.value, old.value) {
                let why = "node updates may not change it except from \"\" to valid";
                errors.push(new.forbidden(why));
            }
        }
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        (field == "spec.unschedulable").then(|| node::spec::UNSCHEDULABLE.get(object).to_string())
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let info = |field: Field<Object, Text>| field.non_empty(object).unwrap_or("<unknown>").to_owned();
        vec![
            Column::new("NAME", object.name()),
            Column::new("STATUS", status(object)),
            Column::new("ROLES", roles(object)),
            Column::new("AGE", age(object, now)),
            Column::new("VERSION", info::KUBELET_VERSION.get(object)),
            Column::wide("INTERNAL-IP", address(object, "InternalIP")),
            Column::wide("EXTERNAL-IP", address(object, "ExternalIP")),
            Column::wide("OS-IMAGE", info(info::OS_IMAGE)),
            Column::wide("KERNEL-VERSION", info(info::KERNEL_VERSION)),
            Column::wide("CONTAINER-RUNTIME", info(info::CONTAINER_RUNTIME_VERSION)),
        ]
    }
}

/// Keeps `podCIDR` equal to the first of `podCIDRs`. If they differ, `podCIDR` is from a client that knows only that.
fn sync_pod_ranges(node: &mut Object) {
    match (node::spec::POD_CIDR.non_empty(node), node::spec::POD_CIDRS.get(node).next()) {
        (Some(range), first) if first != Some(range) => node::spec::POD_CIDRS.set(node, [range.to_owned()]),
        (None, Some(first)) => node::spec::POD_CIDR.set(node, first.to_owned()),
        _ => {}
    }
}

/// Unlike in Kubernetes, a node may get a range of the other IP family later.
fn gains_family(new: &Value, old: &Value) -> bool {
    let is_ipv6 = |range: &Value| range.as_str().is_some_and(|text| text.contains(':'));
    let [new, old] = [new, old].map(|ranges| ranges.as_array().map(Vec::as_slice));
    matches!((new, old), (Some([kept, added]), Some([first])) if kept == first && is_ipv6(added) != is_ipv6(first))
}

fn status(node: &Object) -> String {
    let ready = condition::get(node, "Ready");
    let mut status = match condition::STATUS.find(ready) {
        Some(ConditionStatus::True) => "Ready",
        _ if condition::STATUS.is_set(ready) => "NotReady",
        _ => "Unknown",
    }
    .to_owned();
    if node::spec::UNSCHEDULABLE.get(node) {
        status.push_str(",SchedulingDisabled");
    }
    status
}

fn roles(node: &Object) -> String {
    let mut roles: Vec<&str> = node
        .labels()
        .filter_map(|(key, value)| match key.strip_prefix(ROLE_LABEL) {
            Some(role) if !role.is_empty() => Some(role),
            _ if key == OLD_ROLE_LABEL && !value.is_empty() => Some(value),
            _ => None,
        })
        .collect();
    roles.sort_unstable();
    roles.dedup();
    if roles.is_empty() { "<none>".to_owned() } else { roles.join(",") }
}

fn address(node: &Object, kind: &str) -> String {
    let found = node::status::ADDRESSES.get(node).find(|address| node_address::TYPE.get(address) == kind);
    let text = found.and_then(|address| node_address::ADDRESS.find(address));
    text.unwrap_or("<none>").to_owned()
}
