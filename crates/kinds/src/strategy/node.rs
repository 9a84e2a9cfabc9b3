//! Nodes.

use std::net::IpAddr;

use serde_json::Value;
use xebec_api::error::FieldError;
use xebec_api::name;
use xebec_api::object::{Object, list};
use xebec_model::untyped::pod::condition;

use crate::field_ref::FieldRef;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

const ROLE_LABEL: &str = "node-role.kubernetes.io/";
const OLD_ROLE_LABEL: &str = "kubernetes.io/role";

/// The strategy of Nodes.
pub(crate) struct Node;

impl Strategy for Node {
    fn default_fields(&self, object: &mut Object) {
        // `allocatable` defaults to the whole capacity.
        let capacity = object.get(&["status", "capacity"]).cloned();
        if let (Some(capacity), None) = (capacity, object.get(&["status", "allocatable"])) {
            object.set(&["status", "allocatable"], capacity);
        }
    }

    fn validate(&self, object: &Object) -> Vec<FieldError> {
        let spec = FieldRef::field(object, "spec");
        let mut errors = Vec::new();
        let mut seen = Vec::new();
        for taint in spec.items("taints") {
            taint.key("key").require(name::qualified, &mut errors);
            taint.key("value").validate(name::label_value, &mut errors);
            let effects = ["NoSchedule", "PreferNoSchedule", "NoExecute"];
            taint.key("effect").require_one_of(&effects, &mut errors);
            let identity = (taint.text_of("key"), taint.text_of("effect"));
            if seen.contains(&identity) {
                errors.push(taint.duplicate());
            }
            seen.push(identity);
        }
        // All agents create routes to these ranges.
        for range in
            spec.items("podCIDRs").iter().chain([&spec.key("podCIDR")]).filter(|range| !range.is_empty())
        {
            range.validate(canonical_cidr, &mut errors);
        }
        errors
    }

    fn validate_update(&self, new: &Object, old: &Object) -> Vec<FieldError> {
        let mut errors = Vec::new();
        let (new, old) = (FieldRef::field(new, "spec"), FieldRef::field(old, "spec"));
        for field in ["podCIDR", "podCIDRs", "providerID"] {
            if !old.key(field).is_empty() && new.key(field).value != old.key(field).value {
                let why = "node updates may not change it except from \"\" to valid";
                errors.push(new.key(field).forbidden(why));
            }
        }
        errors
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        let unschedulable = object.get(&["spec", "unschedulable"]) == Some(&Value::Bool(true));
        (field == "spec.unschedulable").then(|| unschedulable.to_string())
    }

    fn columns(&self) -> &'static [Column] {
        const {
            &[
                Column::new("NAME"),
                Column::new("STATUS"),
                Column::new("ROLES"),
                Column::new("AGE"),
                Column::new("VERSION"),
                Column::wide("INTERNAL-IP"),
                Column::wide("EXTERNAL-IP"),
                Column::wide("OS-IMAGE"),
                Column::wide("KERNEL-VERSION"),
                Column::wide("CONTAINER-RUNTIME"),
            ]
        }
    }

    fn cells(&self, object: &Object, now: i64) -> Vec<String> {
        let info = |field| match object.text(&["status", "nodeInfo", field]) {
            "" => "<unknown>".to_owned(),
            text => text.to_owned(),
        };
        vec![
            object.name().to_owned(),
            status(object),
            roles(object),
            age(object, now),
            object.text(&["status", "nodeInfo", "kubeletVersion"]).to_owned(),
            address(object, "InternalIP"),
            address(object, "ExternalIP"),
            info("osImage"),
            info("kernelVersion"),
            info("containerRuntimeVersion"),
        ]
    }
}

/// Validates that an IP range is in canonical form.
fn canonical_cidr(text: &str) -> name::RuleResult {
    let range =
        text.split_once('/').filter(|(_, length)| !length.starts_with('+')).and_then(|(address, length)| {
            let (address, length) = (address.parse::<IpAddr>().ok()?, length.parse::<u32>().ok()?);
            let (bits, size) = match address {
                IpAddr::V4(address) => (u128::from(u32::from(address)) << 96, 32),
                IpAddr::V6(address) => (u128::from(address), 128),
            };
            (length <= size).then_some((bits, length))
        });
    let (bits, length) = range.ok_or("must be a valid CIDR value, (e.g. 10.9.8.0/24 or 2001:db8::/64)")?;
    if bits.checked_shl(length).unwrap_or_default() != 0 {
        return Err("must not have bits set beyond the prefix length".to_owned());
    }
    Ok(())
}

fn status(node: &Object) -> String {
    let ready = condition(node, "Ready").and_then(|c| c.get("status")).and_then(Value::as_str);
    let mut status = match ready {
        Some("True") => "Ready",
        Some(_) => "NotReady",
        None => "Unknown",
    }
    .to_owned();
    if node.get(&["spec", "unschedulable"]) == Some(&Value::Bool(true)) {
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
    let found = list(node, &["status", "addresses"]).find(|a| a.get("type") == Some(&kind.into()));
    let text = found.and_then(|address| address.get("address")?.as_str());
    text.unwrap_or("<none>").to_owned()
}
