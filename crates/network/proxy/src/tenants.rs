//! Decides whose share a connection or a flow counts for.
//!
//! A pod of this node counts for its own namespace, whichever Service it calls. All other clients count as the outside
//! clients of the namespace that they call, because they can have any number of addresses.

use std::convert::Infallible;
use std::net::IpAddr;
use std::sync::Arc;

use tokio::sync::watch;
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::pod;
use xebec_service_routes::{NamespacesByAddress, PodAddresses};
use xebec_shares::{ShareExceeded, SharePermit, SharedLimit, TenantShare};

use crate::routes::Route;

pub(crate) struct ClientTenant {
    pub(crate) name: Arc<str>,
    client: IpAddr,
    kind: ClientKind,
}

#[derive(PartialEq, Eq)]
enum ClientKind {
    Pod,
    /// A pod of this node whose status has not arrived. Until then, it is a tenant of its own.
    UnlistedPod,
    Outside,
}

/// The namespaces of this node's pods. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct TenantDirectory(watch::Sender<NamespacesByAddress>);

impl TenantDirectory {
    /// Nothing waits for the list, because Services must work while no master answers. Until it arrives, each pod is
    /// limited to one share as a tenant of its own.
    pub(crate) async fn follow_pods(&self, client: Client, node_name: &str) -> Infallible {
        let selection = CacheSelection {
            field_selector: format!("{}={node_name}", pod::spec::NODE_NAME),
            fields: PodAddresses::fields(),
            ..CacheSelection::all(pod::KIND)
        };
        let (pods, _) = Cache::start_with(client, selection, |it| PodAddresses::from_object(&it));
        loop {
            let mut changes = pods.changes();
            self.0.send_replace(PodAddresses::index(&pods.list()));
            let _ = changes.recv().await;
        }
    }

    pub(crate) fn tenant_of_pod(&self, client: IpAddr) -> ClientTenant {
        match self.namespace_of(client) {
            Some(name) => ClientTenant { name, client, kind: ClientKind::Pod },
            None => ClientTenant { name: client.to_string().into(), client, kind: ClientKind::UnlistedPod },
        }
    }

    pub(crate) fn tenant_of_outside_client(&self, client: IpAddr, route: Option<&Route>) -> ClientTenant {
        let namespace = route.and_then(|route| match &*route.namespace {
            // A host port belongs to its pod.
            "" => self.namespace_of(route.backends.first()?.endpoint.address.ip()),
            _ => Some(route.namespace.clone()),
        });
        let name = format!("outside clients of {}", namespace.as_deref().unwrap_or("the node"));
        ClientTenant { name: name.into(), client, kind: ClientKind::Outside }
    }

    fn namespace_of(&self, pod: IpAddr) -> Option<Arc<str>> {
        self.0.borrow().get(&pod).cloned()
    }
}

/// The limit on an engine's TCP connections.
pub(crate) struct ConnectionShares {
    pub(crate) tenants: TenantDirectory,
    pub(crate) total: usize,
    pub(crate) by_tenant: SharedLimit,
    /// Keeps one outside client from taking a share at each namespace.
    by_address: SharedLimit,
}

/// Counts a connection until it is dropped.
pub(crate) struct ConnectionPermit {
    tenant: ClientTenant,
    is_inherited: bool,
    _of_tenant: SharePermit,
    _of_address: Option<SharePermit>,
}

impl ConnectionShares {
    pub(crate) fn new(total: usize, tenants: TenantDirectory) -> Self {
        let limit = |subject| SharedLimit::new(subject, total, TenantShare::ThreeQuarters);
        Self {
            tenants,
            total,
            by_tenant: limit("proxy's connections"),
            by_address: limit("proxy's connections from outside"),
        }
    }

    pub(crate) fn admit(&self, tenant: ClientTenant) -> Result<ConnectionPermit, ShareExceeded> {
        let of_address = (tenant.kind == ClientKind::Outside)
            .then(|| self.by_address.try_take(&tenant.client.to_string(), 1));
        let _of_address = of_address.transpose()?;
        let _of_tenant = self.by_tenant.try_take(&tenant.name, 1)?;
        Ok(ConnectionPermit { tenant, is_inherited: false, _of_tenant, _of_address })
    }

    /// Whether less than an eighth of the total is left for this tenant.
    pub(crate) fn is_nearly_used_up(&self, tenant: &ClientTenant) -> bool {
        !self.by_tenant.has_room(&tenant.name, self.total.div_ceil(8))
    }

    /// Counts a connection of the previous proxy, even beyond the share.
    pub(crate) fn inherit(&self, tenant: ClientTenant) -> ConnectionPermit {
        let _of_address = (tenant.kind == ClientKind::Outside)
            .then(|| self.by_address.adopt(&tenant.client.to_string(), 1));
        let _of_tenant = self.by_tenant.adopt(&tenant.name, 1);
        ConnectionPermit { tenant, is_inherited: true, _of_tenant, _of_address }
    }

    /// Keeps a permit, and moves that of an unlisted pod to its namespace once that is known. Returns only if it does not
    /// fit there. Otherwise each new pod of a tenant would bring it another share.
    pub(crate) async fn hold(&self, mut permit: ConnectionPermit) -> Result<Infallible, ShareExceeded> {
        while permit.tenant.kind == ClientKind::UnlistedPod {
            let client = permit.tenant.client;
            let is_inherited = permit.is_inherited;
            drop(self.tenants.0.subscribe().wait_for(|pods| pods.contains_key(&client)).await);
            drop(permit);
            let tenant = self.tenants.tenant_of_pod(client);
            permit = if is_inherited { self.inherit(tenant) } else { self.admit(tenant)? };
        }
        std::future::pending().await
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt as _;

    use super::*;

    #[test]
    fn a_new_pod_brings_its_namespace_no_second_share() {
        let shares = ConnectionShares::new(100, TenantDirectory::default());
        let [old, new] = [2, 3].map(|host| IpAddr::from([10, 42, 0, host]));
        let list = |pod| shares.tenants.0.send_modify(|pods| pods.extend([(pod, "shop".into())]));
        let admit = |pod| shares.admit(shares.tenants.tenant_of_pod(pod));
        list(old);
        let leaked = Vec::from_iter(std::iter::from_fn(|| admit(old).ok()));
        assert_eq!(leaked.len(), 75);
        let mut early = Box::pin(shares.hold(admit(new).expect("its namespace is not known")));
        let mut inherited = Box::pin(shares.hold(shares.inherit(shares.tenants.tenant_of_pod(new))));
        assert!(early.as_mut().now_or_never().is_none());
        list(new);
        assert!(early.now_or_never().is_some() && admit(new).is_err());
        assert!(inherited.as_mut().now_or_never().is_none());
        assert_eq!(shares.by_tenant.held(), 76);
    }
}
