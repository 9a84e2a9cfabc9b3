//! Nodes.

use xebec_apimachinery::object::Object;
use xebec_model::field::{Field, Text};
use xebec_model::node::status::node_info as info;
use xebec_model::{ConditionStatus, condition, node, node_address};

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
