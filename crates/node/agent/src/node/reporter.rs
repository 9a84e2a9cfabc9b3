//! Registers the Node object and keeps its status current.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::watch;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_client::{Cache, Client, Patch, Reason};
use xebec_files::boot_id;
use xebec_json::{Value, json};
use xebec_messages::oversized_claim::OversizedClaim;
use xebec_model::abilities::{self, ABILITIES_ANNOTATION, RUNTIME_VERSION};
use xebec_model::node_labels::is_set_by_agents;
use xebec_model::taint::taints;
use xebec_model::well_known::LOCAL_PATH_ROOT;
use xebec_model::{ConditionStatus, TaintSpec, condition, node, object};
use xebec_service_routes::host_resolver::HOST_RESOLVER;
use xebec_service_routes::ipv6_edge::PUBLISHES_IPV6;
use xebec_service_routes::load_balancer::LINK_NETWORKS;
use xebec_volume_records::local_disk::LOCAL_DISK_ROOM;
use xebec_volume_records::local_path::KEPT_HOURS;
use xebec_volume_records::replicated::{REPLICATION_SUPPORT, ReplicationSupport};

use super::RUNTIME_HANDLER;
use super::addresses::{describe_link_networks, find_secondary, internal_ips};
use super::capacity::{CapacityReader, MAX_PODS, POD_COUNT_RESOURCE};
use super::disk_room::DiskRoom;
use super::dns;
use super::drain_order::DrainOrder;
use super::kernel::kernel_release;
use super::network_check::NetworkFinding;
use super::pressure::{NodeCondition, NodePressure};
use super::required_lists::RequiredLists;
use crate::clock::Clock;
use crate::config::network::{NetworkConfig, ROUTING_ANNOTATION};
use crate::device_plugins::inventory::DeviceInventory;

/// How often the status is checked without a change.
pub(crate) const CHECK_INTERVAL: Duration = Duration::from_secs(10);
/// The pause between two attempts while no master accepts the status.
const RETRY_INTERVAL: Duration = Duration::from_millis(500);

/// Writes the Node object of this node.
pub(crate) struct NodeReporter {
    pub(crate) name: String,
    pub(crate) address: IpAddr,
    pub(crate) external_address: Option<IpAddr>,
    /// The kubelet port, if it is open.
    pub(crate) kubelet_port: Option<u16>,
    pub(crate) network: NetworkConfig,
    pub(crate) local_path_root: PathBuf,
    pub(crate) deleted_volume_hours: u16,
    pub(crate) configured_labels: BTreeMap<String, String>,
    pub(crate) first_taints: Vec<TaintSpec>,
    pub(crate) client: Client,
    pub(crate) clock: Clock,
    pub(crate) resources: CapacityReader,
    /// Asked for each report, because an administrator may install DRBD while the node runs.
    pub(crate) find_replication_support: fn() -> ReplicationSupport,
    pub(crate) health: NodeHealth,
    pub(crate) check_interval: Duration,
}

/// What the node's status follows.
#[derive(Clone)]
pub(crate) struct NodeHealth {
    /// The node pressure that the eviction task measures.
    pub(crate) pressure: watch::Receiver<NodePressure>,
    pub(crate) oversized_claim: watch::Receiver<Option<OversizedClaim>>,
    pub(crate) disk_room: watch::Receiver<DiskRoom>,
    pub(crate) drain_orders: watch::Receiver<Option<DrainOrder>>,
    pub(crate) lists: RequiredLists,
    pub(crate) own_node: Arc<Cache>,
    pub(crate) devices: DeviceInventory,
    /// `None` until the network is tested. The stored condition stays until then.
    pub(crate) network: watch::Sender<Option<NetworkFinding>>,
}

impl NodeReporter {
    /// Registers the node and updates its status. Never returns.
    pub(crate) async fn run(self) {
        for (key, value) in split_labels(&self.configured_labels).1 {
            let node = &self.name;
            let command = format!("xctl label node {} {key}={value}", self.name);
            tracing::warn!(
                node,
                key,
                "a node may not set this configured label on itself; an administrator can run `{command}`"
            );
        }
        self.warn_of_missing_taints().await;
        let mut pressure = self.health.pressure.clone();
        let mut oversized_claim = self.health.oversized_claim.clone();
        let mut disk_room = self.health.disk_room.clone();
        let mut drain_orders = self.health.drain_orders.clone();
        let mut devices = self.health.devices.changes();
        let mut network = self.health.network.subscribe();
        loop {
            pressure.mark_unchanged();
            oversized_claim.mark_unchanged();
            disk_room.mark_unchanged();
            devices.mark_unchanged();
            network.mark_unchanged();
            drain_orders.mark_unchanged();
            let reported = self
                .report()
                .await
                .inspect_err(|error| tracing::warn!(%error, "failed to update node status"));
            let due = async {
                if reported.is_ok() {
                    self.wait_until_outdated().await
                } else {
                    tokio::time::sleep(RETRY_INTERVAL).await
                }
            };
            tokio::select! {
                () = due => {}
                // Pressure is reported at once: the scheduler may be about to send more pods.
                Ok(()) = pressure.changed() => {}
                Ok(()) = oversized_claim.changed() => {}
                Ok(()) = disk_room.changed() => {}
                Ok(()) = drain_orders.changed() => {}
                Ok(()) = devices.changed() => {}
                Ok(()) = network.changed() => {}
            }
        }
    }

    async fn warn_of_missing_taints(&self) {
        if self.first_taints.is_empty() {
            return;
        }
        let Ok(Some(stored)) = self.client.find(node::KIND, "", &self.name).await else { return };
        for taint in self.first_taints.iter().filter_map(TaintSpec::to_taint) {
            if taints(&stored).iter().all(|it| it.key != taint.key) {
                tracing::warn!(
                    key = taint.key,
                    "only a new Node gets a configured taint: add it with `xctl taint`"
                );
            }
        }
    }

    /// Compares the watched Node from time to time, so that an idle node makes no request.
    async fn wait_until_outdated(&self) {
        let is_up_to_date = |stored: Arc<Object>| {
            outdated_labels(&stored, self.labels()).is_empty()
                && is_current(object::metadata::ANNOTATIONS.untyped().get(&stored), &self.annotations())
                && is_current(node::STATUS.get(&stored).json(), &self.status(&stored, self.clock.now()))
        };
        let has_new_address =
            |stored: Arc<Object>| find_secondary(self.address, &stored) != internal_ips(&stored).nth(1);
        let mut changes = self.health.own_node.changes();
        loop {
            // Pods should not start long without the address that follows from a new range.
            let new_address = async {
                while !self.health.own_node.get("", &self.name).is_some_and(has_new_address) {
                    let _ = changes.recv().await;
                }
                tokio::time::sleep(RETRY_INTERVAL).await;
            };
            let _ = tokio::time::timeout(self.check_interval, new_address).await;
            if !self.health.own_node.get("", &self.name).is_some_and(is_up_to_date) {
                return;
            }
        }
    }

    /// Writes the agent's own fields if they differ. Other fields stay.
    async fn report(&self) -> Result<(), xebec_client::ApiError> {
        let name = &self.name;
        let mut stored = match self.client.find(node::KIND, "", name).await? {
            Some(node) => node,
            None => self.client.create(node::KIND, &self.new_node()).await?,
        };
        // During a drain the node is unready anyway, and must say so at once.
        if self.health.lists.describe_missing().is_some() && self.health.drain_orders.borrow().is_none() {
            self.health.lists.wait().await;
            stored = self.client.get(node::KIND, "", name).await?;
        }
        let outdated_labels = outdated_labels(&stored, self.labels());
        if !outdated_labels.is_empty() {
            let patch = Patch::Merge(json!({"metadata": {"labels": outdated_labels}}));
            match self.client.patch(node::KIND, "", name, &patch).await {
                Ok(_) => tracing::info!(node = name, labels = ?outdated_labels, "updated node labels"),
                // The status does not depend on the labels.
                Err(error) if matches!(error.reason, Reason::Forbidden | Reason::Invalid) => {
                    tracing::warn!(node = name, labels = ?outdated_labels, %error, "the API rejected the configured labels");
                }
                Err(error) => return Err(error),
            }
        }
        let annotations = self.annotations();
        if !is_current(object::metadata::ANNOTATIONS.untyped().get(&stored), &annotations) {
            self.client.patch(node::KIND, "", name, &Patch::annotations(&annotations)).await?;
        }
        let expected = self.status(&stored, self.clock.now());
        if is_current(node::STATUS.get(&stored).json(), &expected) {
            return Ok(());
        }
        self.client
            .patch_subresource(node::KIND, "", name, "status", &Patch::Merge(json!({"status": expected})))
            .await?;
        tracing::info!(node = name, "updated node status");
        Ok(())
    }

    /// The standard labels, and those of the configuration.
    fn labels(&self) -> BTreeMap<String, String> {
        let name = self.name.as_str();
        let standard = [
            ("kubernetes.io/hostname", name),
            ("kubernetes.io/os", "linux"),
            ("kubernetes.io/arch", xebec_apimachinery::release::ARCHITECTURE),
        ];
        let mut labels = BTreeMap::from(standard.map(|(key, value)| (key.to_owned(), value.to_owned())));
        let (agent_owned, _) = split_labels(&self.configured_labels);
        labels.extend(agent_owned);
        labels
    }

    /// A merge patch: one that the node does not have is null.
    fn annotations(&self) -> Value {
        let mut annotations = json!({
            ABILITIES_ANNOTATION: abilities::declaration(),
            ROUTING_ANNOTATION: self.network.routing.as_str(),
            PUBLISHES_IPV6: self.network.publish_ipv6.then_some("true"),
            LOCAL_PATH_ROOT: self.local_path_root.to_string_lossy(),
            KEPT_HOURS: self.deleted_volume_hours.to_string(),
            REPLICATION_SUPPORT: (self.find_replication_support)().annotation(),
            LINK_NETWORKS: describe_link_networks(),
            HOST_RESOLVER: dns::parse(&xebec_runtime::host_resolv_conf()).loopback_resolver(),
        });
        if let (Value::Object(all), Some(room)) =
            (&mut annotations, self.health.disk_room.borrow().annotation())
        {
            all.insert(LOCAL_DISK_ROOM.to_owned(), room);
        }
        annotations
    }

    fn new_node(&self) -> Object {
        let mut annotations = self.annotations();
        if let Value::Object(all) = &mut annotations {
            all.retain(|_, value| !value.is_null());
        }
        let metadata = json!({"name": self.name, "labels": self.labels(), "annotations": annotations});
        let mut new = Object::from_typed(
            &json!({"apiVersion": "v1", "kind": "Node", "metadata": metadata, "spec": {}}),
        );
        node::spec::TAINTS.set_or_omit(&mut new, self.first_taints.clone());
        new
    }

    fn status(&self, stored: &Object, now: Timestamp) -> Value {
        let [mut capacity, allocatable] =
            self.resources.status_lists().map(|list| within_pod_range(list, stored));
        let mut allocatable = with_extended_resources(allocatable, stored);
        self.health.devices.report(&mut capacity, &mut allocatable);
        let missing_list = self.health.lists.describe_missing();
        let drain = self.health.drain_orders.borrow().map(DrainOrder::ready_condition);
        let not_ready = |cause| NodeCondition {
            kind: "Ready",
            status: ConditionStatus::False,
            reason: "KubeletNotReady",
            message: cause,
        };
        let unready = drain.or(missing_list.as_deref().map(not_ready));
        let oversized = self.health.oversized_claim.borrow().as_ref().map(OversizedClaim::to_string);
        let network = self.health.network.borrow();
        let mut own_conditions = Vec::from_iter(network.as_ref().map(NetworkFinding::condition));
        own_conditions.extend(self.health.pressure.borrow().conditions().map(|condition| match unready {
            Some(unready) if condition.kind == unready.kind => unready,
            _ if condition.kind == "DiskPressure" && condition.status == ConditionStatus::True => {
                NodeCondition { message: oversized.as_deref().unwrap_or(condition.message), ..condition }
            }
            _ => condition,
        }));
        let addresses = std::iter::once(self.address).chain(find_secondary(self.address, stored));
        let addresses = addresses.map(|address| json!({"type": "InternalIP", "address": address}));
        let addresses =
            addresses.chain(self.external_address.map(|it| json!({"type": "ExternalIP", "address": it})));
        json!({
            "capacity": capacity,
            "allocatable": allocatable,
            "addresses": Value::from_iter(addresses.chain([json!({"type": "Hostname", "address": self.name})])),
            "daemonEndpoints": self.kubelet_port.map(|port| json!({"kubeletEndpoint": {"Port": port}})),
            "nodeInfo": Self::node_info(),
            "features": {"supplementalGroupsPolicy": true},
            "runtimeHandlers": runtime_handlers(),
            "conditions": conditions(stored, &own_conditions, &rfc3339(now)),
        })
    }

    fn node_info() -> Value {
        let read = |path: &str| std::fs::read_to_string(path).unwrap_or_default().trim().to_owned();
        let release = read("/etc/os-release");
        let pretty = release.lines().find_map(|line| line.strip_prefix("PRETTY_NAME="));
        let first_of = |paths: &[&str]| paths.iter().copied().map(read).find(|id| !id.is_empty());
        let machine_id = first_of(&["/etc/machine-id", "/var/lib/dbus/machine-id"]).unwrap_or_default();
        // As with the kubelet, a host whose firmware has no UUID reports that of its installation.
        let system_uuid = first_of(&["/sys/class/dmi/id/product_uuid"]).unwrap_or_else(|| machine_id.clone());
        json!({
            "architecture": xebec_apimachinery::release::ARCHITECTURE, "operatingSystem": "linux",
            "bootID": boot_id(), "machineID": machine_id, "systemUUID": system_uuid,
            "kernelVersion": kernel_release(),
            "osImage": pretty.unwrap_or("Linux").trim_matches('"'),
            "containerRuntimeVersion": RUNTIME_VERSION,
            "kubeletVersion": xebec_apimachinery::release::version(), "kubeProxyVersion": "",
        })
    }
}

/// Splits the labels of the configuration into those that a node may set on itself, and those that masters
/// refuse.
fn split_labels(labels: &BTreeMap<String, String>) -> (BTreeMap<String, String>, BTreeMap<String, String>) {
    labels.clone().into_iter().partition(|(key, _)| is_set_by_agents(key))
}

/// The labels that are missing or different in the API. Other labels stay, even those that were removed from
/// the configuration: they may belong to somebody else.
fn outdated_labels(stored: &Object, mut expected: BTreeMap<String, String>) -> BTreeMap<String, String> {
    let stored_labels: BTreeMap<&str, &str> = stored.labels().collect();
    expected.retain(|key, value| stored_labels.get(key.as_str()) != Some(&value.as_str()));
    expected
}

/// The default handler, and the same one under its name.
fn runtime_handlers() -> Value {
    let features = json!({"recursiveReadOnlyMounts": true, "userNamespaces": true});
    ["", RUNTIME_HANDLER].map(|name| json!({"name": name, "features": features})).into_iter().collect()
}

/// The agent's conditions merged with those of others. A transition time changes only with its status.
fn conditions(stored: &Object, agent_owned: &[NodeCondition<'_>], now: &str) -> Vec<Value> {
    let old = node::status::CONDITIONS.get(stored);
    let others =
        old.clone().filter(|it| !agent_owned.iter().any(|owned| condition::TYPE.get(it) == owned.kind));
    let mut all: Vec<Value> = others.map(|it| it.json().clone()).collect();
    for &NodeCondition { kind, status, reason, message } in agent_owned {
        let before =
            old.clone().find(|it| condition::TYPE.get(it) == kind && condition::STATUS.is(it, status));
        let since = before.and_then(|it| condition::LAST_TRANSITION_TIME.json(it)?.as_str()).unwrap_or(now);
        all.push(json!({
            "type": kind, "status": status, "reason": reason, "message": message, "lastTransitionTime": since,
        }));
    }
    all
}

/// A node with a small pod range has room for fewer pods than usual.
fn within_pod_range(mut resources: Value, stored: &Object) -> Value {
    if let Some(addresses) = xebec_runtime::count_pod_addresses(node::spec::POD_CIDR.get(stored)) {
        resources[POD_COUNT_RESOURCE] = addresses.min(MAX_PODS as usize).to_string().into();
    }
    resources
}

/// Completes a merge patch of `allocatable`: it follows the extended resources that others put into the
/// capacity, such as `example.com/dongle`.
fn with_extended_resources(mut allocatable: Value, stored: &Object) -> Value {
    let capacity = node::status::CAPACITY.get(stored);
    let names = capacity.keys().chain(node::status::ALLOCATABLE.get(stored).keys());
    for name in names.filter(|name| name.contains('/')) {
        allocatable[name] = capacity.json(name).cloned().unwrap_or_default();
    }
    allocatable
}

/// Whether a merge patch would change nothing.
fn is_current(stored: &Value, patch: &Value) -> bool {
    match patch {
        Value::Object(fields) => fields.iter().all(|(name, value)| is_current(&stored[name], value)),
        _ => stored == patch,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_pod_range_limits_the_pods() {
        let pods =
            ["", "10.0.0.0/24", "10.0.0.0/25", "10.0.0.0/26", "10.0.0.0/28", "fd00::/64"].map(|range| {
                let node = Object::from_typed(&json!({"spec": {"podCIDR": range}}));
                within_pod_range(json!({"pods": "110"}), &node)["pods"].take()
            });
        assert_eq!(pods, ["110", "110", "110", "61", "13", "110"]);
    }

    #[test]
    fn labels_reserved_for_admins_are_left_out() {
        let labels = ["tier", "node-role.kubernetes.io/x"].map(|key| (key.to_owned(), "a".to_owned()));
        let (agent_owned, others) = split_labels(&labels.into());
        assert_eq!((agent_owned.into_keys().collect::<Vec<_>>(), others.len()), (vec!["tier".to_owned()], 1));
    }
}
