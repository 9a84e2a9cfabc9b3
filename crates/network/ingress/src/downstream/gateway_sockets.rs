//! Keeps a socket open for each port of a Gateway in the table. Closing one leaves its connections alone.

use std::collections::BTreeMap;
use std::io;
use std::net::{IpAddr, SocketAddr};

use tokio_util::task::AbortOnDropHandle;
use xebec_ingress_routes::gateway::is_shared_port;
use xebec_service_routes::Protocol;
use xebec_service_routes::load_balancer::TransportPort;
use xebec_shares::{SharedLimit, TenantShare};

use super::listener::{Listener, bind};
use crate::relay::datagrams::{DatagramRelay, MAX_FLOWS};

pub(crate) struct GatewaySockets {
    address: IpAddr,
    listener: Listener,
    flow_slots: SharedLimit,
    /// The task that serves each open port of the pod.
    tasks: BTreeMap<TransportPort, AbortOnDropHandle<()>>,
}

impl GatewaySockets {
    pub(crate) fn new(address: IpAddr, listener: Listener) -> Self {
        let flow_slots = SharedLimit::new("UDP flows", MAX_FLOWS, TenantShare::ThreeQuarters);
        Self { address, listener, flow_slots, tasks: BTreeMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// Opens and closes sockets to match the table. One that cannot be opened is tried again with the next
    /// table.
    pub(crate) fn follow_table(&mut self) {
        let table = self.listener.context.handler.table.load();
        let mut old = std::mem::take(&mut self.tasks);
        for (&number, port) in table.gateway_ports.iter().filter(|(number, _)| !is_shared_port(**number)) {
            let key = port.protocol.port(number);
            match old.remove(&key).map_or_else(|| self.open(key), Ok) {
                Ok(task) => {
                    self.tasks.insert(key, task);
                }
                Err(error) => tracing::warn!(port = number, %error, "cannot open a port for a Gateway"),
            }
        }
    }

    fn open(&self, port: TransportPort) -> io::Result<AbortOnDropHandle<()>> {
        let address = SocketAddr::new(self.address, port.number);
        let listener = self.listener.clone();
        let task = match port.protocol {
            Protocol::Tcp => tokio::spawn(listener.run(bind(address)?, port.number)),
            Protocol::Udp => {
                let slots = self.flow_slots.clone();
                tokio::spawn(DatagramRelay::bind(address, listener.context.handler, slots)?.run())
            }
        };
        Ok(AbortOnDropHandle::new(task))
    }
}
