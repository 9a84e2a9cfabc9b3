//! All that an engine owns besides its threads. The kernel queues what arrives while no engine runs on it.

use std::io;
use std::net::{SocketAddr, TcpListener};
use std::os::fd::OwnedFd;

use xebec_announcer::AddressLeases;
use xebec_apimachinery::ip::IpFamily;

use crate::affinity::AffinityEntry;
use crate::connection::DetachedConnection;
use crate::udp::{self, DetachedFlow};
use crate::workers::open_listeners;

/// How many ports to try. The TCP and UDP sockets need the same port number.
const MAX_PORT_ATTEMPTS: usize = 16;

pub(crate) struct EngineState {
    /// The address of the TCP and UDP listeners.
    pub(crate) address: SocketAddr,
    pub(crate) udp_listener: OwnedFd,
    pub(crate) tcp_listeners: Vec<TcpListener>,
    pub(crate) syn_log: Option<OwnedFd>,
    pub(crate) connections: Vec<DetachedConnection>,
    pub(crate) flows: Vec<DetachedFlow>,
    pub(crate) affinities: Vec<AffinityEntry>,
    pub(crate) leases: AddressLeases,
    pub(crate) has_changed_port_reuse: bool,
}

impl EngineState {
    pub(crate) fn new(address: SocketAddr, udp_listener: OwnedFd, tcp_listeners: Vec<TcpListener>) -> Self {
        Self {
            address,
            udp_listener,
            tcp_listeners,
            syn_log: None,
            connections: Vec::new(),
            flows: Vec::new(),
            affinities: Vec::new(),
            leases: AddressLeases::new(),
            has_changed_port_reuse: false,
        }
    }

    /// Opens the TCP and UDP sockets on one port, so that one nftables rule serves both.
    pub(super) fn open(family: IpFamily) -> io::Result<Self> {
        let mut failure = io::Error::other("no port was tried");
        for _ in 0..MAX_PORT_ATTEMPTS {
            let tcp_listeners = open_listeners(family)?;
            let address = tcp_listeners[0].local_addr()?;
            match udp::listener(address) {
                Ok(udp_listener) => return Ok(Self::new(address, udp_listener, tcp_listeners)),
                Err(error) => failure = error,
            }
        }
        Err(failure)
    }
}
