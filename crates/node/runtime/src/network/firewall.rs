//! Lets the cluster's packets through the host's firewalls, and masquerades pods.
//!
//! A packet must pass every base chain of its hook, so an "accept" in a table of our own overrides
//! nobody's "drop". The node's table therefore only marks the cluster's packets, and each foreign
//! chain gets one constant rule that accepts the mark. That rule is simple enough for `iptables` to
//! list, save and restore, and a saved copy never becomes outdated.

mod firewalld;
mod foreign_chains;
mod host_program;
mod legacy_iptables;
mod node_table;

use futures::future::BoxFuture;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::{EXTERNAL_MASTERS_TABLE, NftTable, VIRTUAL_IP_TABLE, policy_table};

use self::node_table::InstalledTable;
pub(super) use self::node_table::TableSettings;
use crate::RuntimeError;
use crate::blocking::run_blocking;

/// The bit of the packet mark that foreign chains accept.
const ACCEPT_MARK: u32 = 0x0100_0000;
/// Identifies our rule in a foreign chain.
pub(super) const RULE_COMMENT: &str = "xebec-cluster-traffic";

/// The node's part of the host's firewall.
#[derive(Default)]
pub(super) struct HostFirewall {
    tables: [Option<InstalledTable>; 2],
}

impl HostFirewall {
    /// Writes what is missing. Adds to `warnings` what an administrator must do.
    pub(super) async fn sync(
        &mut self,
        settings: [TableSettings; 2],
        warnings: &mut Vec<String>,
    ) -> Result<(), RuntimeError> {
        if !settings.iter().any(TableSettings::is_needed) {
            return Ok(());
        }
        let mut accepted = Vec::new();
        for (table, settings) in
            self.tables.iter_mut().zip(settings).filter(|(_, settings)| settings.is_needed())
        {
            accepted.extend(settings.manage_firewall.then_some(settings.family));
            let installed = table.take();
            *table = Some(run_netlink(move || node_table::sync(installed, settings)).await?);
        }
        sync_foreign_rules(&accepted, warnings).await
    }
}

/// Removes the node's tables, and its rules from the host's firewalls. A running agent restores them.
///
/// # Errors
/// The kernel or a firewall's program refused.
pub fn remove_firewall_rules() -> BoxFuture<'static, Result<(), RuntimeError>> {
    Box::pin(async move {
        let all = [node_table::table, policy_table].into_iter().flat_map(|table| IpFamily::BOTH.map(table));
        let tables = run_netlink(|| {
            all.chain([VIRTUAL_IP_TABLE, EXTERNAL_MASTERS_TABLE])
                .map(NftTable::delete)
                .fold(Ok(()), Result::and)
        })
        .await;
        tables.and(sync_foreign_rules(&[], &mut Vec::new()).await)
    })
}

/// Adds the accepts to every firewall of these families, and removes them from the others.
async fn sync_foreign_rules(accepted: &[IpFamily], warnings: &mut Vec<String>) -> Result<(), RuntimeError> {
    let families = accepted.to_vec();
    let nftables =
        run_netlink(move || foreign_chains::sync(&families)).await.map(|locked| warnings.extend(locked));
    let mut outcome = nftables.and(firewalld::sync(!accepted.is_empty(), warnings).await);
    for family in IpFamily::BOTH {
        outcome = outcome.and(legacy_iptables::sync(family, accepted.contains(&family), warnings).await);
    }
    outcome
}

/// Runs netlink requests outside of the async tasks: a commit may wait for the kernel.
pub(super) async fn run_netlink<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NetlinkError> + Send + 'static,
) -> Result<T, RuntimeError> {
    run_blocking(|| work().map_err(|error| RuntimeError::Network(error.to_string()))).await
}
