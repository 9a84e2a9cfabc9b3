//! Finds the settings of other programs that may keep packets from pods, to explain a failed test of the network.

use futures::future::BoxFuture;
use xebec_netlink::NetlinkError;
use xebec_netlink::nftables::{self, Hook};

use super::firewall::{RULE_COMMENT, run_netlink};
use super::host_routes;
use super::host_state::HostState;
use crate::RuntimeError;

/// What stands in the way of the cluster's packets, or may.
#[derive(Debug, Default)]
pub struct NetworkObstacles {
    /// The interface to which a routing rule sends packets for pods, instead of the node's own route.
    pub diverting_interface: Option<String>,
    /// The chains of other programs that can drop packets and have no exception for the cluster, as `TABLE/CHAIN`.
    pub chains: Vec<String>,
}

/// Looks at the host's routes and chains.
///
/// # Errors
/// The kernel does not list them.
pub fn find_obstacles() -> BoxFuture<'static, Result<NetworkObstacles, RuntimeError>> {
    Box::pin(async {
        let diverting_interface = find_diversion(&HostState::read().await?).await;
        Ok(NetworkObstacles { diverting_interface, chains: run_netlink(list_chains).await? })
    })
}

async fn find_diversion(host: &HostState) -> Option<String> {
    let leaves_host = |route| host.link_of(route).is_some_and(|link| !link.is_loopback);
    for own in host.routes.iter().filter(|route| route.leads_to_pods() && leaves_host(route)) {
        let taken = host_routes::lookup(&host.handle, own.destination.addr()).await;
        if let Some(taken) = taken.filter(|taken| taken.interface != own.interface) {
            return Some(host.link_of(&taken)?.name.clone());
        }
    }
    None
}

fn list_chains() -> Result<Vec<String>, NetlinkError> {
    let mut chains = nftables::list_base_chains()?;
    chains.retain(|chain| chain.kind != "nat" && !chain.table().name.starts_with("xebec"));
    // Those that the most packets pass come first.
    chains.sort_by_key(|chain| chain.hook != Hook::Prerouting);
    let mut names = Vec::new();
    for chain in chains {
        let rules = nftables::list_rules(chain.table(), Some(&chain.name))?;
        let name = format!("{}/{}", chain.table().name, chain.name);
        if rules.first().map_or(chain.drops_by_default, |first| !first.mentions(RULE_COMMENT))
            && !names.contains(&name)
        {
            names.push(name);
        }
    }
    Ok(names)
}
