//! The WireGuard device, which takes the place of the VXLAN tunnel for some or all nodes. It is the kernel's if that has one, and
//! otherwise a TUN device that this process serves.
//!
//! The device and its routes outlive the process. A range that needs it never takes another way, whatever fails.

mod sessions;
mod tun_worker;

use std::collections::BTreeSet;
use std::fmt;

use boringtun::x25519::{PublicKey, StaticSecret};
use ipnet::IpNet;
use rtnetlink::{LinkUnspec, LinkWireguard};
pub use xebec_netlink::pod_tunnel::WIREGUARD_PORT;
use xebec_netlink::wireguard::{self, WireGuardPeers};

use self::tun_worker::TunWorker;
use super::firewall::run_netlink;
use super::host_links::{self, WIREGUARD_NAME};
use super::host_state::HostState;
use super::{ignore_errno, network_error};
use crate::RuntimeError;

/// A private key. Any 32 random bytes are one.
#[derive(Clone, PartialEq, Eq)]
pub struct WireGuardKey(pub [u8; 32]);

impl WireGuardKey {
    /// The key that peers know this node by.
    #[must_use]
    pub fn public_key(&self) -> [u8; 32] {
        PublicKey::from(&StaticSecret::from(self.0)).to_bytes()
    }

    /// The X25519 secret that only this key and that of a peer can compute.
    #[must_use]
    pub fn shared_secret(&self, peer: [u8; 32]) -> [u8; 32] {
        StaticSecret::from(self.0).diffie_hellman(&PublicKey::from(peer)).to_bytes()
    }
}

impl fmt::Debug for WireGuardKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("WireGuardKey(..)")
    }
}

/// The part of a node's network that goes through WireGuard.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WireGuardNetwork {
    /// This node's key.
    pub key: WireGuardKey,
    /// The pod CIDRs that are reached this way or not at all.
    pub ranges: BTreeSet<IpNet>,
    /// The nodes that carry them.
    pub peers: WireGuardPeers,
}

impl WireGuardNetwork {
    /// Leaves out the ranges that were rejected, and the peers that have no others.
    pub(super) fn within(mut self, ranges: BTreeSet<IpNet>) -> Self {
        self.peers.values_mut().for_each(|peer| peer.ranges.retain(|range| ranges.contains(range)));
        self.peers.retain(|_, peer| !peer.ranges.is_empty());
        Self { ranges, ..self }
    }
}

#[derive(Default)]
pub(super) struct WireGuardDevice {
    /// The device's index, and what it was given last. `None` at the start and after a failure.
    configured: Option<(u32, WireGuardNetwork)>,
    worker: Option<TunWorker>,
}

impl WireGuardDevice {
    /// Returns the index of the device, if one is needed.
    pub(super) async fn set(
        &mut self,
        host: &HostState,
        network: Option<&WireGuardNetwork>,
        own: &[IpNet],
        mtu: u32,
    ) -> Result<Option<u32>, RuntimeError> {
        let present = host_links::find(&host.links, WIREGUARD_NAME);
        let Some(network) = network else {
            *self = Self::default();
            return Ok(None);
        };
        let is_same_device =
            |(index, _): &(u32, WireGuardNetwork)| present.is_some_and(|(present, _)| present == *index);
        if self.worker.as_ref().is_some_and(|worker| !worker.is_running()) {
            self.configured = None;
        }
        let last = self.configured.take().filter(is_same_device);
        let index = match &last {
            Some((index, _)) => *index,
            None => self.open(host).await?,
        };
        if last.as_ref().is_none_or(|(_, last)| last != network) {
            self.configure(index, last.map(|(_, last)| last), network.clone()).await?;
        }
        self.configured = Some((index, network.clone()));
        if !present.is_some_and(|(_, link)| link.is_up && link.mtu == mtu) {
            let up =
                host.handle.link().set(LinkUnspec::new_with_ifindex(index).mtu(mtu).up().build()).execute();
            up.await.map_err(network_error(&format!("starting WireGuard on UDP port {WIREGUARD_PORT}")))?;
        }
        for range in own {
            host_links::add_address(&host.handle, index, range.network())
                .await
                .map_err(network_error("adding WireGuard's address"))?;
        }
        Ok(Some(index))
    }

    async fn open(&mut self, host: &HostState) -> Result<u32, RuntimeError> {
        self.worker = None;
        let added = host.handle.link().add(LinkWireguard::new(WIREGUARD_NAME).build()).execute().await;
        ignore_errno(ignore_errno(added, libc::EEXIST), libc::EOPNOTSUPP)
            .map_err(network_error("creating the WireGuard device"))?;
        let links = host_links::list().await?;
        if host_links::find(&links, WIREGUARD_NAME).is_none_or(|(_, link)| !link.is_wireguard) {
            let action = format!("serving WireGuard with /dev/net/tun on UDP port {WIREGUARD_PORT}");
            self.worker = Some(
                TunWorker::start().map_err(|error| RuntimeError::Network(format!("{action}: {error}")))?,
            );
        }
        tracing::info!(in_kernel = self.worker.is_none(), "using WireGuard");
        host_links::index_by_name(WIREGUARD_NAME)
    }

    async fn configure(
        &self,
        index: u32,
        last: Option<WireGuardNetwork>,
        new: WireGuardNetwork,
    ) -> Result<(), RuntimeError> {
        if let Some(worker) = &self.worker {
            worker.configure(new);
            return Ok(());
        }
        run_netlink(move || {
            let old = last.filter(|last| last.key == new.key).map(|last| last.peers);
            if old.is_none() {
                wireguard::reset_device(index, &new.key.0, WIREGUARD_PORT)?;
            }
            wireguard::change_peers(index, &old.unwrap_or_default(), &new.peers)
        })
        .await
    }
}
