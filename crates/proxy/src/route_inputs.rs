//! The objects that routes are built from, and their copy in a file. A proxy that restarts while no master
//! answers serves that copy.

use std::collections::BTreeSet;
use std::net::Ipv4Addr;
use std::path::Path;
use std::sync::Arc;
use std::{fs, io};

use serde_json::{Map, Value, json};
use xebec_api::object::Object;
use xebec_dataplane::{HOST_PORTS, NodeNetwork};

type Fields = Map<String, Value>;

/// What the proxy knows of the cluster at one moment.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct RouteInputs {
    pub(crate) services: Vec<Arc<Object>>,
    pub(crate) slices: Vec<Arc<Object>>,
    /// The pod range and host ports of this node, with the addresses of all nodes.
    pub(crate) network: NodeNetwork,
}

impl RouteInputs {
    /// Replaces the file. After an error there is no file, so that no older copy is served.
    pub(crate) fn save(&self, path: &Path) -> io::Result<()> {
        let parts = (self.network_as_node(), fields(&self.services), fields(&self.slices));
        xebec_durable::write_without_sync(path, &serde_json::to_vec(&parts)?).inspect_err(|_| {
            let _ = fs::remove_file(path);
        })
    }

    pub(crate) fn load(path: &Path) -> io::Result<Self> {
        let (node, services, slices): (Fields, Vec<Fields>, Vec<Fields>) =
            serde_json::from_slice(&fs::read(path)?)?;
        let network = NodeNetwork::from_node(&Object::from_map(node));
        Ok(Self { services: objects(services), slices: objects(slices), network })
    }

    fn network_as_node(&self) -> Value {
        let NodeNetwork { addresses, pod_range, host_ports } = &self.network;
        let host_ports: Vec<String> = host_ports.iter().map(ToString::to_string).collect();
        json!({
            "metadata": {"annotations": {HOST_PORTS: host_ports.join(",")}},
            "spec": {"podCIDR": pod_range.map(|range| range.to_string())},
            "status": {"addresses": address_entries(addresses)},
        })
    }
}

fn address_entries(addresses: &BTreeSet<Ipv4Addr>) -> Value {
    addresses.iter().map(|address| json!({"address": address})).collect()
}

fn fields(objects: &[Arc<Object>]) -> Vec<&Fields> {
    objects.iter().map(|object| object.as_map()).collect()
}

fn objects(fields: Vec<Fields>) -> Vec<Arc<Object>> {
    fields.into_iter().map(|fields| Arc::new(Object::from_map(fields))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn object(value: &Value) -> Arc<Object> {
        Arc::new(Object::from_typed(value))
    }

    #[test]
    fn saved_inputs_load_unchanged() {
        let node = object(&json!({
            "metadata": {"annotations": {HOST_PORTS: "TCP 0.0.0.0:80 10.42.0.2:8080,UDP 10.0.0.1:53 10.42.0.3:53"}},
            "spec": {"podCIDR": "10.42.0.0/24"},
            "status": {"addresses": [{"address": "10.0.0.1"}, {"address": "10.0.0.2"}]},
        }));
        let full = RouteInputs {
            services: vec![object(
                &json!({"metadata": {"name": "shop"}, "spec": {"clusterIP": "10.43.0.7"}}),
            )],
            slices: vec![object(&json!({"metadata": {"name": "shop-1"}, "endpoints": []}))],
            network: NodeNetwork::from_node(&node),
        };
        assert_eq!((full.network.host_ports.len(), full.network.addresses.len()), (2, 2));
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("routes.json");
        for inputs in [full, RouteInputs::default()] {
            inputs.save(&path).expect("the file is written");
            assert_eq!(RouteInputs::load(&path).expect("the file is read"), inputs);
        }
    }
}
