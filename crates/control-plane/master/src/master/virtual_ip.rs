//! Offers this master as the holder of the API's virtual IP, for as long as it reaches a majority.
//!
//! The table `inet xebec-api` leads the address to the client port. It outlives a master that is killed, and then drops new connections
//! instead of refusing them, so that clients repeat their SYN to the next holder.
//!
//! The table redirects only while the master renews a lease in it. Otherwise clients on this host would never reach
//! another holder. A datagram renews the lease, because a change by netlink would wake every watcher of nftables.

use std::io;
use std::net::{SocketAddr, UdpSocket};
use std::sync::Arc;
use std::time::Duration;

use tokio::task::spawn_blocking;
use tokio::time::timeout;
use xebec_announcer::AddressAnnouncer;
use xebec_apimachinery::ip::IpFamily;
use xebec_host::wakeups::next_tick;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::expression::Expressions;
use xebec_netlink::nftables::matches::{TCP, UDP, destination, has_host_socket, tcp_syn, to_port, transport};
use xebec_netlink::nftables::{
    Chain, Hook, NftSet, NftTransaction, PacketField, TableVersion, VIRTUAL_IP_TABLE,
};

use crate::master::MasterContext;

const CHECK_INTERVAL: Duration = Duration::from_millis(500);
const LEASE_TIME: Duration = Duration::from_secs(2);
/// Holds the client port during the lease.
const LEASE: NftSet<'static> = NftSet { name: "lease", key: &[PacketField::DestinationPort] };
const PREROUTING: Chain = Chain { name: "prerouting", kind: "nat", hook: Hook::Prerouting, priority: -100 };
const OUTPUT: Chain = Chain { name: "output", hook: Hook::Output, ..PREROUTING };
const INPUT: Chain = Chain { name: "input", kind: "filter", hook: Hook::Input, ..PREROUTING };
const RENEWALS: Chain = Chain { name: "renewals", hook: Hook::Output, ..INPUT };

/// Runs until the master stops.
pub(super) async fn run(shared: Arc<MasterContext>) {
    let Some((shared_address, own)) =
        shared.config.virtual_address().zip(shared.config.client_address.parse().ok())
    else {
        return;
    };
    let announcer = AddressAnnouncer::start();
    let mut table = None;
    let mut has_failed = false;
    while !shared.stop.is_cancelled() {
        let Ok(synced) = spawn_blocking(move || sync_table(table, shared_address, own)).await else { break };
        if let Err(error) = &synced
            && !has_failed
        {
            tracing::error!(%error, "cannot serve cluster.virtual_ip: it needs root and nftables");
        }
        has_failed = synced.is_err();
        table = synced.ok();
        let is_healthy =
            table.is_some() && timeout(CHECK_INTERVAL, shared.majority_contact().confirmed()).await.is_ok();
        // A firewall may refuse the datagram, but only after the table has seen it.
        if is_healthy && let Err(error) = renew_lease(own) {
            tracing::debug!(%error, "failed to send the renewal of the virtual IP's lease");
        }
        announcer.set_addresses(is_healthy.then_some(shared_address.ip()).into_iter().collect());
        shared.stop.run_until_cancelled(next_tick(CHECK_INTERVAL)).await;
    }
    if let Ok(Err(error)) = spawn_blocking(|| VIRTUAL_IP_TABLE.delete()).await {
        tracing::warn!(%error, "cannot remove the table of the virtual IP");
    }
}

fn renew_lease(own: SocketAddr) -> io::Result<()> {
    UdpSocket::bind((own.ip(), 0))?.send_to(&[], own).map(drop)
}

fn sync_table(
    installed: Option<TableVersion>,
    shared: SocketAddr,
    own: SocketAddr,
) -> Result<TableVersion, NetlinkError> {
    if let Some(version) = installed
        && version.is_intact()?
    {
        return Ok(version);
    }
    let family = IpFamily::of(own.ip());
    let to = |rule: Expressions, address: SocketAddr| {
        to_port(destination(rule, address.ip().into()), address.port())
    };
    let redirect = to(transport(family, TCP), shared).lookup(LEASE).dnat(own);
    let redirected = to(tcp_syn(family), own).has_dnat();
    let rules = [
        (PREROUTING, redirect.clone()),
        (OUTPUT, redirect),
        (INPUT, has_host_socket(redirected.clone()).accept()),
        (INPUT, redirected.drop()),
        (RENEWALS, to(transport(family, UDP), own).renew_in_set(LEASE)),
    ];
    let mut transaction = NftTransaction::new(VIRTUAL_IP_TABLE);
    let rule_count = rules.len();
    transaction.replace_table(&[PREROUTING, OUTPUT, INPUT, RENEWALS]);
    transaction.add_expiring_set(LEASE, family, LEASE_TIME);
    for (chain, rule) in rules {
        transaction.append_rule(chain.name, &rule.into_attributes());
    }
    transaction.commit()?;
    TableVersion::record(VIRTUAL_IP_TABLE, rule_count)
}
