//! Names the tenant of a client: the namespace of a pod, or else its address.
//!
//! Every node may have a server, and a watch on all pods from each would burden the masters. So a server watches pods
//! only while it is busy. What clients took under their addresses before that ends within seconds.

use std::net::IpAddr;
use std::sync::Arc;
use std::time::Duration;

use arc_swap::ArcSwap;
use tokio::sync::Notify;
use tokio::time::{sleep, timeout};
use xebec_client::{Cache, CacheSelection, Client};
use xebec_model::pod;
use xebec_service_routes::{NamespacesByAddress, PodAddresses};

/// From this many waiting queries, or this many connections, a server is busy.
const BUSY_CLIENTS: usize = 64;
/// How long the watch outlasts the load.
const WATCH_TIME: Duration = Duration::from_secs(600);
/// Bounds how often the pods are indexed.
const INDEX_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Default)]
pub(crate) struct TenantDirectory {
    namespaces: ArcSwap<NamespacesByAddress>,
    busy: Notify,
}

impl TenantDirectory {
    /// `competitors` is the number of clients that already hold what this one asks for.
    pub(crate) fn tenant_of(&self, client: IpAddr, competitors: usize) -> Arc<str> {
        if competitors >= BUSY_CLIENTS {
            self.busy.notify_one();
        }
        let client = client.to_canonical();
        self.namespaces.load().get(&client).cloned().unwrap_or_else(|| client.to_string().into())
    }

    /// Never returns.
    pub(crate) async fn follow_pods_while_busy(&self, client: &Client) {
        loop {
            self.busy.notified().await;
            tracing::debug!("many clients wait; watching the addresses of pods");
            tokio::select! {
                () = self.follow_pods(client) => {}
                () = async { while timeout(WATCH_TIME, self.busy.notified()).await.is_ok() {} } => {}
            }
            self.namespaces.store(Arc::default());
        }
    }

    async fn follow_pods(&self, client: &Client) {
        let selection = CacheSelection { fields: PodAddresses::fields(), ..CacheSelection::all(pod::KIND) };
        let (pods, _) = Cache::start_with(client.clone(), selection, |it| PodAddresses::from_object(&it));
        pods.synced().await;
        loop {
            let mut changes = pods.changes();
            self.namespaces.store(Arc::new(PodAddresses::index(&pods.list())));
            sleep(INDEX_INTERVAL).await;
            let _ = changes.recv().await;
        }
    }
}

#[cfg(test)]
mod tests {
    use xebec_apimachinery::object::Object;
    use xebec_client::fake::{FakeMaster, client_for};
    use xebec_json::json;

    use super::*;

    #[tokio::test]
    async fn a_busy_server_learns_the_namespaces_of_its_clients() {
        let master = FakeMaster::start().await;
        master.store.put(Object::from_typed(&json!({"apiVersion": "v1", "kind": "Pod",
            "metadata": {"namespace": "shop", "name": "a"}, "status": {"podIP": "10.42.0.2"}})));
        let client = client_for(&[&master]);
        let tenants = TenantDirectory::default();
        let pod = "::ffff:10.42.0.2".parse().expect("an address");
        assert_eq!(&*tenants.tenant_of(pod, BUSY_CLIENTS), "10.42.0.2");
        let learned = async {
            while &*tenants.tenant_of(pod, 0) != "shop" {
                tokio::task::yield_now().await;
            }
        };
        tokio::select! {
            () = tenants.follow_pods_while_busy(&client) => unreachable!("it never returns"),
            outcome = timeout(Duration::from_secs(60), learned) => outcome.expect("the namespace"),
        }
    }
}
