//! Lists and watches what an agent does, apart from its pods and its Node, and throws the objects away without decoding them.

use std::time::Duration;

use tonic::Status;
use xebec_client::{CacheSelection, Client, Reason};
use xebec_model::{csi_driver, persistent_volume};
use xebec_rpc::v1::resources_client::ResourcesClient;
use xebec_rpc::v1::{Encoding, ListRequest, Target, WatchRequest};
use xebec_transport::error::from_status;
use xebec_volume_records::local_path::LOCAL_PATH_NODE;

/// As in the client's cache.
const PAGE_SIZE: u32 = 500;
const RETRY_INTERVAL: Duration = Duration::from_secs(1);

/// Returns after the first lists, as an agent turns ready only then.
pub(crate) async fn start(client: &Client, node_name: &str) {
    let own_label = format!("{LOCAL_PATH_NODE}={node_name}");
    let own = [
        CacheSelection { label_selector: own_label, ..CacheSelection::all(persistent_volume::KIND) },
        CacheSelection::all(csi_driver::KIND),
    ];
    for selection in xebec_agent::cluster_selections().into_iter().chain(own) {
        follow(client, selection).await;
    }
}

/// Returns after the first list. The watch lasts until the process ends.
pub(crate) async fn follow(client: &Client, selection: CacheSelection) {
    let mut follower = CollectionFollower { client: client.clone(), selection, revision: String::new() };
    follower.list().await;
    tokio::spawn(follower.run());
}

struct CollectionFollower {
    client: Client,
    selection: CacheSelection,
    revision: String,
}

impl CollectionFollower {
    async fn run(mut self) {
        loop {
            let outcome = self.watch().await;
            tokio::time::sleep(RETRY_INTERVAL).await;
            if outcome.is_err_and(|status| from_status(&status).reason == Reason::Expired) {
                Box::pin(self.list()).await;
            }
        }
    }

    async fn list(&mut self) {
        let CacheSelection { label_selector, field_selector, fields, .. } = self.selection.clone();
        let target = self.target();
        let encoding = Encoding::Json.into();
        let mut request = ListRequest {
            target,
            encoding,
            label_selector,
            field_selector,
            fields,
            limit: PAGE_SIZE,
            ..ListRequest::default()
        };
        loop {
            let send = |channel| {
                let request = request.clone();
                async move { Ok(ResourcesClient::new(channel).list(request).await?.into_inner()) }
            };
            match self.client.call_service(true, send).await {
                Ok(page) if page.r#continue.is_empty() => return self.revision = page.resource_version,
                Ok(page) => request.r#continue = page.r#continue,
                Err(_) => {
                    request.r#continue.clear();
                    tokio::time::sleep(RETRY_INTERVAL).await;
                }
            }
        }
    }

    async fn watch(&mut self) -> Result<(), Status> {
        let CacheSelection { label_selector, field_selector, fields, .. } = self.selection.clone();
        let request = WatchRequest {
            target: self.target(),
            encoding: Encoding::Json.into(),
            label_selector,
            field_selector,
            fields,
            resource_version: self.revision.clone(),
            allow_bookmarks: true,
            timeout_seconds: 0,
        };
        let open = |channel| {
            let request = request.clone();
            async move { Ok(ResourcesClient::new(channel).watch(request).await?.into_inner()) }
        };
        let opened = Box::pin(self.client.call_service(true, open)).await;
        let mut events = opened.map_err(|error| xebec_transport::error::to_status(&error))?;
        while let Some(event) = events.message().await? {
            self.revision = event.resource_version;
        }
        Ok(())
    }

    fn target(&self) -> Option<Target> {
        let resource = &self.selection.resource;
        Some(Target {
            group: resource.group.to_string(),
            resource: resource.plural.to_string(),
            namespace: self.selection.namespace.clone(),
            ..Target::default()
        })
    }
}
