//! Follows the ClusterNetworkPolicies while their CustomResourceDefinition exists.

use std::pin::pin;
use std::sync::Arc;

use futures::future::select;
use tokio::sync::watch;
use xebec_client::{Cache, CacheSelection, Client, ListState, Reason};
use xebec_model::object::metadata;
use xebec_model::{condition, custom_resource_definition, node};
use xebec_network_policy::{CLUSTER_POLICIES, NetworkPolicy, NodeIdentity};
use xebec_service_routes::NodeNetwork;

/// What this node knows of the ClusterNetworkPolicies, and of the nodes that they can select.
#[derive(Clone, Default)]
pub(super) enum ClusterPolicies {
    /// No master has answered yet.
    #[default]
    Unknown,
    /// The cluster lacks their CustomResourceDefinition, or that serves no version.
    NotInstalled,
    /// The first list fails, for example in a conversion webhook, or the node may not see their definition. The text says why.
    Unlistable(String),
    Listed {
        policies: Vec<Arc<NetworkPolicy>>,
        nodes: Vec<Arc<NodeIdentity>>,
    },
}

impl ClusterPolicies {
    pub(super) fn is_known(&self) -> bool {
        !matches!(self, Self::Unknown)
    }

    /// Why there may be policies that the node does not know.
    pub(super) fn failure(&self) -> Option<String> {
        let Self::Unlistable(cause) = self else { return None };
        Some(format!("cannot list the ClusterNetworkPolicies: {cause}"))
    }

    pub(super) fn policies(&self) -> &[Arc<NetworkPolicy>] {
        if let Self::Listed { policies, .. } = self { policies } else { &[] }
    }

    pub(super) fn nodes(&self) -> &[Arc<NodeIdentity>] {
        if let Self::Listed { nodes, .. } = self { nodes } else { &[] }
    }
}

/// Starts to follow the policies, in a task that ends when the last receiver is dropped.
pub(super) fn watch_cluster_policies(client: Client) -> watch::Receiver<ClusterPolicies> {
    let (sender, receiver) = watch::channel(ClusterPolicies::Unknown);
    tokio::spawn(async move {
        select(pin!(follow_definition(&client, &sender)), pin!(sender.closed())).await;
    });
    receiver
}

async fn follow_definition(client: &Client, known: &watch::Sender<ClusterPolicies>) {
    let (group, resource) = CLUSTER_POLICIES;
    let selection = CacheSelection::all(custom_resource_definition::KIND)
        .with_fields(&[custom_resource_definition::status::CONDITIONS.untyped()]);
    let selection =
        CacheSelection { field_selector: format!("{}={resource}.{group}", metadata::NAME), ..selection };
    let (definitions, mut changes) =
        Cache::start_with(client.clone(), selection, |it| condition::is_true(&it, "Established"));
    let mut list_state = definitions.list_state();
    loop {
        let state = list_state.borrow_and_update().clone();
        match state {
            ListState::Listed => break,
            ListState::Failed(error) if error.reason == Reason::Forbidden => {
                known.send_replace(ClusterPolicies::Unlistable(error.to_string()));
            }
            // A master that is away is no failure, because static pods start without one.
            ListState::Pending | ListState::Failed(_) => {}
        }
        list_state.changed().await.expect("a cache's task runs until the cache is dropped");
    }
    let mut wait_until = async |is_installed: bool| {
        while definitions.list().iter().any(|is_established| **is_established) != is_installed {
            let _ = changes.recv().await;
        }
    };
    loop {
        select(pin!(wait_until(false)), pin!(follow_policies(client, known))).await;
        known.send_replace(ClusterPolicies::NotInstalled);
        wait_until(true).await;
    }
}

async fn follow_policies(client: &Client, known: &watch::Sender<ClusterPolicies>) {
    let (policies, _) = Cache::start_with(
        client.clone(),
        CacheSelection::all(CLUSTER_POLICIES),
        NetworkPolicy::from_cluster_object,
    );
    let nodes = CacheSelection::all(node::KIND).with_fields(&NodeNetwork::FIELDS);
    let (nodes, _) = Cache::start_with(client.clone(), nodes, |it| NodeIdentity::from_object(&it));
    let mut list_state = policies.list_state();
    loop {
        let state = list_state.borrow_and_update().clone();
        match state {
            ListState::Listed => break,
            ListState::Pending => {}
            ListState::Failed(error) if error.reason == Reason::NotFound => {
                known.send_replace(ClusterPolicies::NotInstalled);
            }
            ListState::Failed(error) => {
                let cause = format!("{error}; correct or delete their definition");
                known.send_replace(ClusterPolicies::Unlistable(cause));
            }
        }
        list_state.changed().await.expect("a cache's task runs until the cache is dropped");
    }
    nodes.synced().await;
    loop {
        let mut policy_changes = policies.changes();
        let mut node_changes = nodes.changes();
        known.send_replace(ClusterPolicies::Listed { policies: policies.list(), nodes: nodes.list() });
        select(pin!(policy_changes.recv()), pin!(node_changes.recv())).await;
    }
}
