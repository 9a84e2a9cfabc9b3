//! Registers the Node object and keeps its status current.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use serde_json::{Value, json};
use xebec_api::node_labels::is_set_by_agents;
use xebec_api::object::Object;
use xebec_api::resource_table;
use xebec_api::time::rfc3339;
use xebec_client::{Patch, Reason};
use xebec_runtime::NodeNetwork;

use super::capacity::NodeResources;
use super::eviction_signal::Signal;
use super::pressure::NodePressure;
use crate::pod::admission::runtime_class;
use crate::pod::references::downward_api::NodeCapacity;
use crate::run::Agent;

/// How often the status is checked without a change.
const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The pause between two attempts while no master accepts the status.
const RETRY: Duration = Duration::from_millis(500);

/// Registers the node and updates its status until the agent stops.
pub(crate) async fn run(agent: Arc<Agent>) {
    let mut pressure = agent.pressure.subscribe();
    for (key, value) in split_labels(&agent.config.labels).1 {
        let (node, fix) =
            (&agent.config.name, format!("xctl label node {} {key}={value}", agent.config.name));
        tracing::warn!(
            node,
            key,
            "a node may not give itself this label of its configuration: an admin may: `{fix}`"
        );
    }
    loop {
        pressure.mark_unchanged();
        let wait = match report(&agent).await {
            Ok(()) => CHECK_INTERVAL,
            Err(error) => {
                tracing::warn!(%error, "the node's status was not taken");
                RETRY
            }
        };
        tokio::select! {
            () = tokio::time::sleep(wait) => {}
            // Pressure is reported at once: the scheduler may be about to send more pods.
            Ok(()) = pressure.changed() => {}
            () = agent.stop.cancelled() => return,
        }
    }
}

/// Writes the agent's own fields if they differ. Other fields stay.
async fn report(agent: &Agent) -> Result<(), xebec_client::ApiError> {
    let row = resource_table::find("", "nodes").expect("a built-in kind");
    let name = &agent.config.name;
    let present = match agent.client.get(row, "", name).await {
        Ok(node) => node,
        Err(error) if error.reason == Reason::NotFound => agent.client.create(row, &new_node(agent)).await?,
        Err(error) => return Err(error),
    };
    let outdated = outdated(&present, labels(agent));
    if !outdated.is_empty() {
        let patch = Patch::Merge(json!({"metadata": {"labels": outdated}}));
        match agent.client.patch(row, "", name, &patch).await {
            Ok(_) => tracing::info!(node = name, labels = ?outdated, "the node's labels are told"),
            // The status does not depend on the labels.
            Err(error) if matches!(error.reason, Reason::Forbidden | Reason::Invalid) => {
                tracing::warn!(node = name, labels = ?outdated, %error, "labels of the configuration are refused");
            }
            Err(error) => return Err(error),
        }
    }
    let expected = status(agent, &present, agent.clock.now());
    if is_current(&present, &expected) {
        return Ok(());
    }
    agent
        .client
        .patch_subresource(row, "", name, "status", &Patch::Merge(json!({"status": expected})))
        .await?;
    tracing::info!(node = name, "the node's status is told");
    Ok(())
}

/// The standard labels, and those of the configuration.
fn labels(agent: &Agent) -> BTreeMap<String, String> {
    let name = agent.config.name.as_str();
    let own =
        [("kubernetes.io/hostname", name), ("kubernetes.io/os", "linux"), ("kubernetes.io/arch", "amd64")];
    let mut labels = BTreeMap::from(own.map(|(key, value)| (key.to_owned(), value.to_owned())));
    let (mine, _) = split_labels(&agent.config.labels);
    labels.extend(mine);
    labels
}

/// Splits the labels of the configuration into those that a node may set on itself, and those that masters
/// refuse.
fn split_labels(labels: &BTreeMap<String, String>) -> (BTreeMap<String, String>, BTreeMap<String, String>) {
    labels.clone().into_iter().partition(|(key, _)| is_set_by_agents(key))
}

/// The labels that are missing or different in the API. Other labels stay, even those that were removed from
/// the configuration: they may belong to somebody else.
fn outdated(present: &Object, mut expected: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let said: BTreeMap<&str, &str> = present.labels().collect();
    expected.retain(|key, value| said.get(key.as_str()) != Some(&value.as_str()));
    expected
}

fn new_node(agent: &Agent) -> Object {
    let mut node = Object::default();
    node.set(&["apiVersion"], "v1");
    node.set(&["kind"], "Node");
    node.set(&["metadata"], json!({"name": agent.config.name, "labels": labels(agent)}));
    node.set(&["spec"], json!({}));
    node
}

fn status(agent: &Agent, present: &Object, now: Timestamp) -> Value {
    let resources = resources(agent);
    json!({
        "capacity": resources.to_json(),
        "allocatable": resources.allocatable(&agent.config.eviction).to_json(),
        "addresses": [
            {"type": "InternalIP", "address": agent.config.address},
            {"type": "Hostname", "address": agent.config.name},
        ],
        "nodeInfo": node_info(agent),
        "features": {"supplementalGroupsPolicy": true},
        "runtimeHandlers": runtime_handlers(),
        "conditions": conditions(present, *agent.pressure.borrow(), &rfc3339(now)),
    })
}

/// The default handler, and the same one under its name.
fn runtime_handlers() -> Value {
    let features = json!({"recursiveReadOnlyMounts": true, "userNamespaces": false});
    ["", runtime_class::HANDLER].map(|name| json!({"name": name, "features": features})).into_iter().collect()
}

fn node_info(agent: &Agent) -> Value {
    let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
    let release = read("/etc/os-release");
    let pretty = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
    let version = env!("CARGO_PKG_VERSION");
    json!({
        "architecture": "amd64", "operatingSystem": "linux",
        "bootID": read("/proc/sys/kernel/random/boot_id"), "machineID": agent.config.name, "systemUUID": agent.config.name,
        "kernelVersion": read("/proc/sys/kernel/osrelease"),
        "osImage": pretty.unwrap_or("Linux").trim_matches('"'),
        "containerRuntimeVersion": format!("xebec://{version}"),
        "kubeletVersion": format!("v{version}"), "kubeProxyVersion": "",
    })
}

/// The agent's conditions merged with those of others. A transition time changes only with its status.
fn conditions(present: &Object, pressure: NodePressure, now: &str) -> Vec<Value> {
    let mine = pressure.conditions();
    let old = present.get(&["status", "conditions"]).and_then(Value::as_array).cloned().unwrap_or_default();
    let mut all: Vec<Value> =
        old.iter().filter(|c| !mine.iter().any(|(kind, ..)| c["type"] == *kind)).cloned().collect();
    for (kind, status, reason, message) in mine {
        let before = old.iter().find(|c| c["type"] == kind && c["status"] == status);
        let since = before.and_then(|c| c["lastTransitionTime"].as_str()).unwrap_or(now);
        all.push(json!({
            "type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": since,
        }));
    }
    all
}

/// Whether the API has every field of this status.
fn is_current(present: &Object, expected: &Value) -> bool {
    let mut merged = present.get(&["status"]).cloned().unwrap_or(json!({}));
    let before = merged.clone();
    for (key, value) in expected.as_object().into_iter().flatten() {
        merged[key] = value.clone();
    }
    merged == before
}

fn resources(agent: &Agent) -> NodeResources {
    NodeResources {
        cpus: std::thread::available_parallelism().map_or(1, usize::from),
        memory_bytes: memory_bytes(),
        disk_bytes: agent.host.measure().get(&Signal::NodeFs).map(|disk| disk.capacity),
    }
}

/// The resources that containers without limits may use.
pub(crate) fn allocatable(agent: &Agent) -> NodeCapacity {
    let NodeResources { cpus, memory_bytes, .. } = resources(agent).allocatable(&agent.config.eviction);
    let signed = |value: u64| i64::try_from(value).unwrap_or(i64::MAX);
    NodeCapacity { cpu_millis: signed(cpus as u64 * 1000), memory_bytes: signed(memory_bytes) }
}

/// The total memory of the host.
pub(crate) fn memory_bytes() -> u64 {
    let text = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix("MemTotal:"));
    line.and_then(|line| line.trim().trim_end_matches(" kB").parse::<u64>().ok()).unwrap_or(1 << 20) << 10
}

/// Derives the pod network of this node from the Node objects. `cluster_cidr` is "" until a master sends it.
pub(crate) fn network(own: &str, cluster_cidr: &str, nodes: &[Arc<Object>]) -> NodeNetwork {
    let cluster_cidr = Some(cluster_cidr.to_owned()).filter(|range| !range.is_empty());
    let mut network = NodeNetwork { cluster_cidr, ..NodeNetwork::default() };
    // Oldest first: if two Nodes have the same range, the older one keeps it.
    let mut nodes: Vec<&Arc<Object>> = nodes.iter().collect();
    nodes.sort_by_key(|node| (node.text(&["metadata", "creationTimestamp"]), node.name()));
    for node in nodes {
        let cidrs = node.get(&["spec", "podCIDRs"]).and_then(Value::as_array);
        let cidrs = cidrs.into_iter().flatten().filter_map(Value::as_str).map(str::to_owned);
        if node.name() == own {
            network.pod_cidrs = cidrs.collect();
        } else if let Some(address) = internal_ip(node) {
            network.peers.extend(cidrs.map(|cidr| (cidr, address)));
        }
    }
    network
}

fn internal_ip(node: &Object) -> Option<IpAddr> {
    let addresses = node.get(&["status", "addresses"])?.as_array()?;
    addresses.iter().find(|a| a["type"] == "InternalIP")?["address"].as_str()?.parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_node_keeps_a_duplicate_range() {
        let node = |name: &str, created: &str, address: &str| {
            let mut node = Object::default();
            node.set(&["metadata"], json!({"name": name, "creationTimestamp": created}));
            node.set(
                &["spec", "podCIDRs"],
                json!([if name == "n1" { "10.42.1.0/24" } else { "10.42.2.0/24" }]),
            );
            node.set(&["status", "addresses"], json!([{"type": "InternalIP", "address": address}]));
            Arc::new(node)
        };
        let nodes = [
            node("n1", "2026-01-01T00:00:00Z", "192.0.2.1"),
            node("n2", "2026-01-03T00:00:00Z", "192.0.2.2"),
            node("n3", "2026-01-02T00:00:00Z", "192.0.2.3"),
        ];
        let peers = ["192.0.2.3", "192.0.2.2"]
            .map(|address| ("10.42.2.0/24".to_owned(), address.parse().expect("an address")));
        let expected = NodeNetwork {
            pod_cidrs: vec!["10.42.1.0/24".to_owned()],
            peers: peers.to_vec(),
            cluster_cidr: Some("10.42.0.0/16".to_owned()),
        };
        assert_eq!(network("n1", "10.42.0.0/16", &nodes), expected);
        assert_eq!(network("n1", "", &nodes), NodeNetwork { cluster_cidr: None, ..expected });
    }

    #[test]
    fn labels_reserved_for_admins_are_left_out() {
        let labels = ["tier", "node-role.kubernetes.io/x"].map(|key| (key.to_owned(), "a".to_owned()));
        let (mine, others) = split_labels(&labels.into());
        assert_eq!((mine.into_keys().collect::<Vec<_>>(), others.len()), (vec!["tier".to_owned()], 1));
    }
}
