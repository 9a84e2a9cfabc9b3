//! Describes nodes: conditions, capacity and pods.

use anyhow::Result;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_client::ListParams;
use xebec_json::Value;
use xebec_model::field::{Field, Map};
use xebec_model::node::{spec, status};
use xebec_model::resources::{self, Resources};
use xebec_model::{Container, container, node_address, pod, taint};

use super::page::{DescriptionPage, join, scalar};
use crate::session::Session;

/// Lists the pods that are bound to the node.
pub(super) async fn list_pods(session: &Session, node: &Object) -> Result<Vec<Object>> {
    let field_selector = format!("spec.nodeName={}", node.name());
    let params = ListParams { field_selector, ..ListParams::default() };
    let mut pods = session.client.list(pod::KIND, "", &params).await?.items;
    pods.retain(|pod| !pod::is_terminal(pod));
    Ok(pods)
}

/// Describes a node.
pub(super) fn describe(node: &Object, pods: &[Object], page: &mut DescriptionPage) {
    page.metadata(node);
    let roles = node.labels().filter_map(|(key, _)| key.strip_prefix("node-role.kubernetes.io/"));
    page.field("Roles", roles.collect::<Vec<_>>().join(", "));
    let taints = taint::taints(node).into_iter().map(|taint| {
        let equals = if taint.value.is_empty() { "" } else { "=" };
        format!("{}{equals}{}:{}", taint.key, taint.value, taint.effect)
    });
    page.field("Taints", join(taints, "\n"));
    page.field("Unschedulable", spec::UNSCHEDULABLE.get(node).to_string());
    page.conditions(node);
    let address = |it| format!("{}: {}", node_address::TYPE.get(it), node_address::ADDRESS.get(it));
    page.field("Addresses", join(status::ADDRESSES.get(node).map(address), "\n"));
    page.field("Capacity", format_entries(status::CAPACITY.json(node)));
    page.field("Allocatable", format_entries(status::ALLOCATABLE.json(node)));
    page.table("Allocated", &["RESOURCE", "REQUESTS", "LIMITS"], &allocated_resources(node, pods));
    page.optional("System Info", format_entries(status::NODE_INFO.json(node)));
    let ranges = join(spec::POD_CIDRS.get(node), ", ");
    page.optional("Pod CIDR", if ranges.is_empty() { spec::POD_CIDR.get(node) } else { &ranges });
    page.optional("Provider ID", spec::PROVIDER_ID.get(node));
    let rows: Vec<Vec<String>> = pods
        .iter()
        .map(|pod| {
            let mut row =
                vec![pod.namespace().to_owned(), pod.name().to_owned(), pod::phase(pod).to_string()];
            for resource in ["cpu", "memory"] {
                let fields = [container::resources::REQUESTS, container::resources::LIMITS];
                row.extend(fields.map(|field| declared_amounts(pod, field, resource)));
            }
            row
        })
        .collect();
    let headers =
        ["NAMESPACE", "NAME", "STATUS", "CPU REQUESTS", "CPU LIMITS", "MEMORY REQUESTS", "MEMORY LIMITS"];
    page.table("Pods", &headers, &rows);
}

/// The sum of the pods' requests and limits, also as a share of the node's allocatable resources.
fn allocated_resources(node: &Object, pods: &[Object]) -> Vec<Vec<String>> {
    let allocatable = Resources::from_quantities(status::ALLOCATABLE.get(node));
    let mut requests = Resources::default();
    let mut limits = Resources::default();
    for pod in pods {
        requests.add(&resources::requests(pod));
        for container in pod::spec::CONTAINERS.get(pod) {
            limits.add(&resources::container_limits(container));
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
fn declared_amounts(pod: &Object, field: Field<Container, Map<Quantity>>, resource: &str) -> String {
    let amounts = pod::spec::CONTAINERS.get(pod).map(|container| scalar(field.get(container).json(resource)));
    let amounts: Vec<String> = amounts.filter(|amount| !amount.is_empty()).collect();
    if amounts.is_empty() { "0".to_owned() } else { amounts.join("+") }
}
