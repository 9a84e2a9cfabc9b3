//! Names the pod behind an address, also if it has ended since its connections were counted.

use std::collections::HashMap;
use std::net::IpAddr;

use xebec_client::Cache;
use xebec_model::pod;
use xebec_runtime::Sandbox;
use xebec_traffic::{Caller, ClientAddress, Workload};

#[derive(Clone)]
pub(super) struct KnownPod {
    pub(super) workload: Workload,
    pub(super) sandbox_uid: String,
}

/// An address may be in several of the maps, because a new pod can get that of an old one.
#[derive(Default)]
pub(super) struct AddressBook {
    running: HashMap<IpAddr, KnownPod>,
    /// Those that were running at the previous update.
    previous: HashMap<IpAddr, KnownPod>,
    /// Those that have ended and still exist. The pod of a Job may begin and end between two updates.
    ended: HashMap<IpAddr, KnownPod>,
}

impl AddressBook {
    pub(super) fn update(&mut self, sandboxes: &[Sandbox], pods: &Cache) {
        self.previous = std::mem::take(&mut self.running);
        for sandbox in sandboxes.iter().filter(|sandbox| !sandbox.stopped) {
            let Some(pod) = pods.get(&sandbox.namespace, &sandbox.name) else { continue };
            let known = KnownPod { workload: Workload::from_pod(&pod), sandbox_uid: sandbox.pod_uid.clone() };
            self.running.extend(sandbox.ips.iter().map(|address| (*address, known.clone())));
        }
        self.ended.clear();
        for pod in pods.list().iter().filter(|pod| pod::is_terminal(pod) && !pod::is_host_network(pod)) {
            let known = KnownPod { workload: Workload::from_pod(pod), sandbox_uid: pod.uid().to_owned() };
            self.ended.extend(pod::addresses(pod).map(|address| (address, known.clone())));
        }
    }

    pub(super) fn find(&self, address: IpAddr) -> Option<&KnownPod> {
        [&self.running, &self.previous, &self.ended].into_iter().find_map(|pods| pods.get(&address))
    }

    pub(super) fn caller(&self, client: ClientAddress) -> Caller {
        match client {
            ClientAddress::Pod(address) => {
                self.find(address).map_or(Caller::UnknownPod, |pod| Caller::Workload(pod.workload.clone()))
            }
            ClientAddress::Node => Caller::Node,
            ClientAddress::Outside => Caller::Outside,
        }
    }
}
