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

use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::POLICY_TABLE;

use self::node_table::InstalledTable;
pub(super) use self::node_table::TableSettings;
use crate::RuntimeError;
use crate::blocking::run_blocking;

/// The bit of the packet mark that foreign chains accept.
const ACCEPT_MARK: u32 = 0x0100_0000;
/// Identifies our rule in a foreign chain.
const RULE_COMMENT: &str = "xebec-cluster-traffic";

/// The node's part of the host's firewall.
#[derive(Default)]
pub(super) struct HostFirewall {
    table: Option<InstalledTable>,
}

impl HostFirewall {
    /// Writes what is missing. Adds to `warnings` what an administrator must do.
    pub(super) async fn sync(
        &mut self,
        settings: TableSettings,
        warnings: &mut Vec<String>,
    ) -> Result<(), RuntimeError> {
        let (installed, accept) = (self.table.take(), settings.manage_firewall);
        self.table = run_netlink(move || node_table::sync(installed, settings)).await?;
        sync_foreign_rules(accept, warnings).await
    }
}

/// Removes the node's tables, and its rules from the host's firewalls. A running agent restores them.
///
/// # Errors
/// The kernel or a firewall's program refused.
pub async fn remove_firewall_rules() -> Result<(), RuntimeError> {
    let tables = run_netlink(|| node_table::remove().and(POLICY_TABLE.delete())).await;
    tables.and(sync_foreign_rules(false, &mut Vec::new()).await)
}

/// Adds the accepts to every firewall, or removes them.
async fn sync_foreign_rules(accept: bool, warnings: &mut Vec<String>) -> Result<(), RuntimeError> {
    let nftables =
        run_netlink(move || foreign_chains::sync(accept)).await.map(|locked| warnings.extend(locked));
    nftables.and(firewalld::sync(accept, warnings).await).and(legacy_iptables::sync(accept, warnings).await)
}

/// Runs netlink requests outside of the async tasks: a commit may wait for the kernel.
pub(super) async fn run_netlink<T: Send + 'static>(
    work: impl FnOnce() -> Result<T, NetlinkError> + Send + 'static,
) -> Result<T, RuntimeError> {
    run_blocking(|| work().map_err(|error| RuntimeError::Network(error.to_string()))).await
}
