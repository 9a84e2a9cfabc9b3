//! The pod network of a node. It is routed and has no bridge.
//!
//! A pod has a /32 address on a veth pair, and a default route through 169.254.1.1. No interface
//! has this address: a permanent neighbor entry maps it to the host end of the pair. The host has
//! a /32 route to each pod, and a route to the pod CIDR of each other node, either through that
//! node's address if it is on-link, or else through a VXLAN tunnel. All changes use rtnetlink in
//! the agent's network namespace. Existing interfaces are found by name, and routes by their
//! protocol number.

mod addresses;
mod peer_ranges;
mod pod_range;
mod routes;
mod tunnel;
mod veth;

use std::collections::BTreeMap;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Mutex;

use self::addresses::PodAddresses;
use crate::{NodeNetwork, RuntimeError};

/// The fix for a Node with an unusable pod CIDR.
const INVALID_CIDR_ADVICE: &str = "delete the Node, so that its agent registers it again with a new CIDR";

/// The node's pod network and the addresses of its pods.
pub(crate) struct PodNetwork {
    addresses: Mutex<PodAddresses>,
}

impl PodNetwork {
    /// Reads the stored address assignments from `data_dir`.
    pub(crate) fn open(data_dir: &Path) -> PodNetwork {
        PodNetwork { addresses: Mutex::new(PodAddresses::open(&data_dir.join("addresses.json"))) }
    }

    /// Sets the routes for the pod CIDRs of this node and of the others. Logs and skips invalid
    /// CIDRs.
    pub(crate) async fn set(&self, network: &NodeNetwork) -> Result<(), RuntimeError> {
        let mut own = Vec::new();
        for text in network.pod_cidrs.iter().filter(|range| !range.contains(':')) {
            match pod_range::parse(text) {
                Ok(range) => own.push(range),
                Err(reason) => {
                    tracing::error!(reason, "this node's pod CIDR is invalid: {INVALID_CIDR_ADVICE}")
                }
            }
        }
        let cluster = network.cluster_cidr.as_ref().and_then(|text| pod_range::parse(text).ok());
        let peers = peer_ranges::select_routable(&own, cluster, &network.peers);
        for reason in &peers.rejected {
            tracing::error!(reason, "cannot route to the pods of another node: {INVALID_CIDR_ADVICE}");
        }
        self.lock().set_ranges(own.clone());
        routes::enable_forwarding();
        routes::set(&own, &peers.routed).await
    }

    /// Returns the pod's address, or assigns one.
    pub(crate) fn allocate(&self, pod_uid: &str) -> Result<Ipv4Addr, RuntimeError> {
        self.lock().allocate(pod_uid)
    }

    /// Connects the network namespace of a process to the pod network.
    pub(crate) async fn attach(&self, pod_uid: &str, pid: i32, ip: Ipv4Addr) -> Result<(), RuntimeError> {
        veth::attach(&veth::host_name(pod_uid), pid, ip).await
    }

    /// Disconnects a pod and releases its address. Idempotent.
    pub(crate) async fn detach(&self, pod_uid: &str) -> Result<(), RuntimeError> {
        veth::detach(&veth::host_name(pod_uid)).await?;
        self.lock().release(pod_uid)
    }

    /// Replaces the address assignments with those of the existing sandboxes.
    pub(crate) fn adopt(&self, sandboxes: &BTreeMap<String, Option<Ipv4Addr>>) -> Result<(), RuntimeError> {
        self.lock().adopt(sandboxes)
    }

    fn lock(&self) -> std::sync::MutexGuard<'_, PodAddresses> {
        self.addresses.lock().expect("lock is not poisoned")
    }
}

/// Opens an rtnetlink connection and runs it in a task.
fn connect() -> Result<(rtnetlink::Handle, tokio::task::JoinHandle<()>), RuntimeError> {
    let (connection, handle, _) = rtnetlink::new_connection()
        .map_err(|error| RuntimeError::Network(format!("opening rtnetlink: {error}")))?;
    Ok((handle, tokio::spawn(connection)))
}

/// Adds the failed operation to an error.
fn network_error(operation: &str) -> impl Fn(rtnetlink::Error) -> RuntimeError + '_ {
    move |error| RuntimeError::Network(format!("{operation}: {error}"))
}

/// The errno of a netlink error, as a positive number.
fn errno(error: &rtnetlink::Error) -> Option<i32> {
    match error {
        rtnetlink::Error::NetlinkError(message) => Some(message.raw_code().abs()),
        _ => None,
    }
}
