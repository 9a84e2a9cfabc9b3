//! Describes nodes: conditions, capacity and pods.

use anyhow::Result;
use serde_json::Value;
use xebec_api::object::Object;
use xebec_client::ListParams;
use xebec_model::taint;
use xebec_model::untyped::pod::{self, Resources};

use super::page::{DescriptionPage, scalar};
use crate::selection::resource_arg;
use crate::session::Session;

/// Lists the pods that are bound to the node.
pub(super) async fn list_pods(session: &Session, node: &Object) -> Result<Vec<Object>> {
    let field_selector = format!("spec.nodeName={}", node.name());
    let params = ListParams { field_selector, ..ListParams::default() };
    let mut pods = session.client.list(resource_arg::resolve_kind("pods")?, "", &params).await?.items;
    pods.retain(|pod| !pod::is_terminal(pod));
    Ok(pods)
}

/// Describes a node.
pub(super) fn describe(node: &Object, pods: &[Object], page: &mut DescriptionPage) {
    page.metadata(node);
    let roles = node.labels().filter_map(|(key, _)| key.strip_prefix("node-role.kubernetes.io/"));
    page.field("Roles", roles.collect::<Vec<_>>().join(", "));
    let taints: Vec<String> = taint::taints(node)
        .into_iter()
        .map(|taint| {
            let equals = if taint.value.is_empty() { String::new() } else { format!("={}", taint.value) };
            format!("{}{equals}:{}", taint.key, taint.effect)
        })
        .collect();
    page.field("Taints", taints.join("\n"));
    let unschedulable = scalar(node.get(&["spec", "unschedulable"]));
    page.field("Unschedulable", if unschedulable.is_empty() { "false" } else { &unschedulable });
    page.conditions(node);
    let addresses = node.get(&["status", "addresses"]).and_then(Value::as_array);
    let addresses = addresses.into_iter().flatten();
    let addresses = addresses.map(|a| format!("{}: {}", scalar(a.get("type")), scalar(a.get("address"))));
    page.field("Addresses", addresses.collect::<Vec<_>>().join("\n"));
    for (name, field) in [("Capacity", "capacity"), ("Allocatable", "allocatable")] {
        page.field(name, format_entries(node.get(&["status", field])));
    }
    page.table("Allocated", &["RESOURCE", "REQUESTS", "LIMITS"], &allocated_resources(node, pods));
    page.optional("System Info", format_entries(node.get(&["status", "nodeInfo"])));
    let ranges = node.get(&["spec", "podCIDRs"]).and_then(Value::as_array).into_iter().flatten();
    let ranges: Vec<String> = ranges.map(|range| scalar(Some(range))).collect();
    let range =
        if ranges.is_empty() { node.text(&["spec", "podCIDR"]).to_owned() } else { ranges.join(", ") };
    page.optional("Pod CIDR", range);
    page.optional("Provider ID", node.text(&["spec", "providerID"]));
    let rows: Vec<Vec<String>> = pods
        .iter()
        .map(|pod| {
            let [cpu, memory] = ["cpu", "memory"].map(|resource| declared_amounts(pod, "requests", resource));
            let [cpu_limit, memory_limit] =
                ["cpu", "memory"].map(|resource| declared_amounts(pod, "limits", resource));
            let status = pod::phase(pod).to_owned();
            vec![
                pod.namespace().to_owned(),
                pod.name().to_owned(),
                status,
                cpu,
                cpu_limit,
                memory,
                memory_limit,
            ]
        })
        .collect();
    let headers =
        ["NAMESPACE", "NAME", "STATUS", "CPU REQUESTS", "CPU LIMITS", "MEMORY REQUESTS", "MEMORY LIMITS"];
    page.table("Pods", &headers, &rows);
}

/// The sum of the pods' requests and limits, also as a share of the node's allocatable resources.
fn allocated_resources(node: &Object, pods: &[Object]) -> Vec<Vec<String>> {
    let allocatable = Resources::from_untyped(node.get(&["status", "allocatable"]));
    let (mut requests, mut limits) = (Resources::default(), Resources::default());
    for pod in pods {
        requests.add(&pod::requests(pod));
        let containers = pod.get(&["spec", "containers"]).and_then(Value::as_array);
        for container in containers.into_iter().flatten() {
            limits.add(&Resources::from_untyped(container.pointer("/resources/limits")));
        }
    }
    let share = |used: i128, total: i128| {
        if total > 0 { format!(" ({}%)", used * 100 / total) } else { String::new() }
    };
    let cpu = |it: &Resources| format!("{}m{}", it.cpu_millis, share(it.cpu_millis, allocatable.cpu_millis));
    let memory = |it: &Resources| {
        format!("{}Mi{}", it.memory_bytes >> 20, share(it.memory_bytes, allocatable.memory_bytes))
    };
    let mut rows = vec![
        vec!["cpu".to_owned(), cpu(&requests), cpu(&limits)],
        vec!["memory".to_owned(), memory(&requests), memory(&limits)],
    ];
    for (name, all) in allocatable.other.iter().filter(|(name, _)| *name != "pods") {
        let amount = |it: &Resources| {
            let amount = it.other.get(name).copied().unwrap_or_default();
            format!("{amount}{}", share(amount, *all))
        };
        rows.push(vec![name.clone(), amount(&requests), amount(&limits)]);
    }
    rows
}

fn format_entries(map: Option<&Value>) -> String {
    let amounts = map.and_then(Value::as_object).into_iter().flatten();
    amounts.map(|(key, value)| format!("{key}: {}", scalar(Some(value)))).collect::<Vec<_>>().join("\n")
}

/// The requests or limits of a pod's containers, as written in the spec.
fn declared_amounts(pod: &Object, field: &str, resource: &str) -> String {
    let containers = pod.get(&["spec", "containers"]).and_then(Value::as_array);
    let pointer = format!("/resources/{field}/{resource}");
    let amounts = containers.into_iter().flatten().map(|container| scalar(container.pointer(&pointer)));
    let amounts: Vec<String> = amounts.filter(|amount| !amount.is_empty()).collect();
    if amounts.is_empty() { "0".to_owned() } else { amounts.join("+") }
}
