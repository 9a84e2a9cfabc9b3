//! Keeps a socket open for each port of a Gateway in the table. Closing one leaves its connections alone.

use std::collections::HashMap;
use std::io;
use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use tokio::sync::Semaphore;
use tokio_util::task::AbortOnDropHandle;
use xebec_ingress_routes::gateway::{PortProtocol, is_shared_port};

use super::listener::{Listener, bind};
use crate::relay::datagrams::{DatagramRelay, MAX_FLOWS};

pub(crate) struct GatewaySockets {
    address: IpAddr,
    listener: Listener,
    flow_slots: Arc<Semaphore>,
    /// By the port, and whether it is one of UDP.
    tasks: HashMap<(u16, bool), AbortOnDropHandle<()>>,
}

impl GatewaySockets {
    pub(crate) fn new(address: IpAddr, listener: Listener) -> Self {
        Self { address, listener, flow_slots: Arc::new(Semaphore::new(MAX_FLOWS)), tasks: HashMap::new() }
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.tasks.is_empty()
    }

    /// A socket that cannot be opened is tried again with the next table.
    pub(crate) fn follow_table(&mut self) {
        let table = self.listener.context.handler.table.load();
        let mut old = std::mem::take(&mut self.tasks);
        for (&number, port) in table.gateway_ports.iter().filter(|(number, _)| !is_shared_port(**number)) {
            let key = (number, port.protocol == PortProtocol::Udp);
            match old.remove(&key).map_or_else(|| self.open(key), Ok) {
                Ok(task) => drop(self.tasks.insert(key, task)),
                Err(error) => tracing::warn!(port = number, %error, "cannot open a port for a Gateway"),
            }
        }
    }

    fn open(&self, (number, is_udp): (u16, bool)) -> io::Result<AbortOnDropHandle<()>> {
        let address = SocketAddr::new(self.address, number);
        let listener = self.listener.clone();
        Ok(AbortOnDropHandle::new(if is_udp {
            tokio::spawn(
                DatagramRelay::bind(address, listener.context.handler, Arc::clone(&self.flow_slots))?.run(),
            )
        } else {
            tokio::spawn(listener.run(bind(address)?, number))
        }))
    }
}
