//! Lets a node outside the masters' network reach them at their external addresses.
//!
//! A node is outside if its `masters` name such an address. Its agent then calls these addresses. The proxy and the
//! pods know only the masters' own, from the Service `kubernetes`, so the table `inet xebec-masters` translates those.

use std::collections::BTreeMap;
use std::net::{IpAddr, SocketAddr};
use std::time::Duration;

use tokio::net::lookup_host;
use tokio::sync::watch;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::nftables::matches::{TCP, destination, to_port, transport};
use xebec_netlink::nftables::{Chain, EXTERNAL_MASTERS_TABLE, Hook, NftTransaction, TableVersion};
use xebec_netlink::{NetlinkError, NetworkWatch};
use xebec_rpc::v1;

/// Heartbeats wait meanwhile.
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
const PREROUTING: Chain = Chain { name: "prerouting", kind: "nat", hook: Hook::Prerouting, priority: -100 };
const OUTPUT: Chain = Chain { name: "output", hook: Hook::Output, ..PREROUTING };

/// The external address of each master, by its own. Empty on a node in the masters' network.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ExternalMasters(BTreeMap<SocketAddr, SocketAddr>);

impl ExternalMasters {
    /// `configured` are the node's `masters`. Returns `None` if none of them can be resolved now.
    pub(crate) async fn select(announced: &[v1::ExternalMaster], configured: &[String]) -> Option<Self> {
        let parse = |master: &v1::ExternalMaster| {
            let own: SocketAddr = master.client_address.parse().ok()?;
            Some((own, SocketAddr::new(master.external_address.parse().ok()?, own.port())))
        };
        let all: BTreeMap<_, _> =
            announced.iter().filter_map(parse).filter(|(own, external)| own != external).collect();
        if all.is_empty() {
            return Some(Self::default());
        }
        let called = resolve(configured).await;
        let is_outside = all.values().any(|external| called.contains(&external.ip()));
        (!called.is_empty()).then(|| if is_outside { Self(all) } else { Self::default() })
    }

    pub(crate) fn is_node_outside(&self) -> bool {
        !self.0.is_empty()
    }

    /// The address at which this node reaches a master.
    pub(crate) fn translate(&self, client_address: String) -> String {
        let external = client_address.parse().ok().and_then(|own| self.0.get(&own));
        external.map_or(client_address, SocketAddr::to_string)
    }

    fn sync_table(&self, installed: Option<TableVersion>) -> Result<TableVersion, NetlinkError> {
        if let Some(version) = installed
            && version.is_intact()?
        {
            return Ok(version);
        }
        let chains = [PREROUTING, OUTPUT];
        let mut transaction = NftTransaction::new(EXTERNAL_MASTERS_TABLE);
        transaction.replace_table(&chains);
        for (own, external) in &self.0 {
            let to_master = destination(transport(IpFamily::of(own.ip()), TCP), own.ip().into());
            let rule = to_port(to_master, own.port()).dnat(*external).into_attributes();
            chains.iter().for_each(|chain| transaction.append_rule(chain.name, &rule));
        }
        transaction.commit()?;
        TableVersion::record(EXTERNAL_MASTERS_TABLE, chains.len() * self.0.len())
    }

    /// Never returns.
    async fn keep_table(self) {
        let mut host = NetworkWatch::start();
        let mut installed = None;
        loop {
            let masters = self.clone();
            installed = run_logged(move || masters.sync_table(installed)).await;
            host.check_due().await;
        }
    }
}

async fn resolve(masters: &[String]) -> Vec<IpAddr> {
    let lookups = masters.iter().map(|master| tokio::time::timeout(LOOKUP_TIMEOUT, lookup_host(master)));
    let answers = futures::future::join_all(lookups).await.into_iter().filter_map(|answer| answer.ok()?.ok());
    answers.flatten().map(|address| address.ip()).collect()
}

/// Follows what the session learns. Until it has learned anything, the table of an earlier agent stays.
pub(crate) async fn keep_translating(mut changes: watch::Receiver<Option<ExternalMasters>>) {
    loop {
        let masters = changes.borrow_and_update().clone();
        match masters {
            Some(masters) if masters.is_node_outside() => tokio::select! {
                () = masters.keep_table() => {}
                Ok(()) = changes.changed() => continue,
            },
            Some(_) => run_logged(|| EXTERNAL_MASTERS_TABLE.delete()).await.unwrap_or_default(),
            None => {}
        }
        if changes.changed().await.is_err() {
            return;
        }
    }
}

async fn run_logged<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NetlinkError> + Send + 'static,
) -> Option<T> {
    let outcome = tokio::task::spawn_blocking(work).await.ok()?;
    outcome
        .inspect_err(
            |error| tracing::warn!(%error, "cannot set the rules for the masters' external addresses"),
        )
        .ok()
}
