//! Removes all that a node and its proxy added to the host's network. It finds everything by names
//! and protocol numbers, so it needs no configuration.

use futures::future::BoxFuture;
use xebec_apimachinery::ip::IpFamily;
use xebec_netlink::local_routes;
use xebec_netlink::nftables::proxy_table;

use super::firewall::{remove_firewall_rules, run_netlink};
use super::host_state::HostState;
use super::{forwarding, host_links, routes};
use crate::RuntimeError;

/// Removes every table, firewall rule, routing rule, route and interface of Xebec. Sysctls stay,
/// since other programs may rely on them. Stop the agent and the proxy first: both restore what is
/// missing.
///
/// # Errors
/// The first failure. The other steps still run.
pub fn remove_host_network() -> BoxFuture<'static, Result<(), RuntimeError>> {
    Box::pin(remove_network())
}

async fn remove_network() -> Result<(), RuntimeError> {
    // A kernel without IPv6 refuses every request about it.
    let families =
        IpFamily::BOTH.into_iter().filter(|family| *family == IpFamily::V4 || forwarding::kernel_has_ipv6());
    let proxy = run_netlink(|| {
        families
            .map(|family| proxy_table(family).delete().and(local_routes::remove_mark_routing(family)))
            .fold(Ok(()), Result::and)
    });
    let mut outcome = proxy.await.and(remove_firewall_rules().await);
    let host = HostState::read().await?;
    for route in host.routes.iter().filter(|route| route.leads_to_pods() || route.leads_to_services()) {
        outcome = outcome.and(routes::delete(&host.handle, route).await);
    }
    for (index, _) in host.links.iter().filter(|(_, link)| link.leads_to_pods()) {
        outcome = outcome.and(host_links::delete(&host.handle, *index).await);
    }
    outcome
}
