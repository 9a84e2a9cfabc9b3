//! Aggregated APIs: an APIService with a Service hands one group version to another API server.
//!
//! Every master passes requests on, in `rest/aggregated_api.rs`. The leader probes the servers and writes
//! their `Available` condition. Of the built-in group versions only that of metrics is handed over, and only
//! while its server is available.

mod availability;
mod cached_answer;
mod front_proxy;
mod local_services;
mod metric_queries;
mod namespace_sweep;
mod registration;
mod remote_api;
mod remote_content;
mod resource_list;

use std::collections::BTreeMap;
use std::sync::Arc;

use arc_swap::ArcSwap;
use futures::future::join_all;
use xebec_apimachinery::object::Object;
use xebec_state::State;

pub use front_proxy::FrontProxy;
pub(crate) use front_proxy::add_identity;
pub use metric_queries::query_metric;
pub use registration::maintain_api_services;
#[cfg(test)]
pub(crate) use registration::sync_api_services;
pub(crate) use remote_api::{ExternalVersion, RemoteApi, RemoteDocument};

use crate::Store;
use crate::compilation_cache::CompilationCache;
use crate::outbound::Outbound;
use crate::store::lookup;

const API_SERVICES: &str = "apiregistration.k8s.io/apiservices";

/// The remote APIs by the name of their APIService, `VERSION.GROUP`.
type RemoteApis = BTreeMap<String, Arc<RemoteApi>>;

/// Knows the aggregated APIs, and calls their servers in the master's own name.
pub struct ApiAggregator {
    store: Arc<dyn Store>,
    outbound: Arc<Outbound>,
    caller: ArcSwap<RemoteCaller>,
    sweeps: namespace_sweep::SweepQueue,
}

/// An identity of this master, and the remote APIs whose connections use it.
#[derive(Default)]
struct RemoteCaller {
    front_proxy: Option<FrontProxy>,
    remotes: CompilationCache<RemoteApis>,
}

impl ApiAggregator {
    pub(crate) fn new(store: Arc<dyn Store>, outbound: Arc<Outbound>) -> Self {
        Self { store, outbound, caller: Default::default(), sweeps: Default::default() }
    }

    /// Sets the identity of this master toward aggregated API servers, for all later requests.
    pub fn set_front_proxy(&self, front_proxy: FrontProxy) {
        self.caller
            .store(Arc::new(RemoteCaller { front_proxy: Some(front_proxy), ..RemoteCaller::default() }));
    }

    /// The remote API that serves a path: `/apis/GROUP/VERSION` and everything below it.
    pub(crate) fn remote_api(&self, path: &str) -> Option<Arc<RemoteApi>> {
        let mut segments = path.strip_prefix("/apis/")?.split('/');
        let group = segments.next()?;
        let version = segments.next()?;
        let remotes = self.remote_apis(&self.store.state());
        remotes
            .values()
            .find(|remote| remote.group == group && remote.version == version && remote.is_in_charge())
            .cloned()
    }

    /// The group versions of all remote APIs, for discovery.
    pub(crate) async fn external_versions(&self) -> Vec<ExternalVersion> {
        let remotes = self.remote_apis(&self.store.state());
        join_all(
            remotes
                .values()
                .filter(|remote| remote.is_in_charge())
                .map(|remote| remote.describe(&self.outbound)),
        )
        .await
    }

    /// The OpenAPI 3 documents of the remote APIs that have one, by a path such as `apis/example.com/v1`.
    pub(crate) async fn remote_openapi_documents(&self) -> BTreeMap<String, RemoteDocument> {
        let remotes = self.remote_apis(&self.store.state());
        let documents = join_all(remotes.values().map(|remote| remote.openapi(&self.outbound))).await;
        remotes
            .values()
            .zip(documents)
            .filter_map(|(remote, document)| Some((remote.path(), document?)))
            .collect()
    }

    fn remote_apis(&self, state: &State) -> Arc<RemoteApis> {
        let caller = self.caller.load();
        caller.remotes.get(state, &[API_SERVICES], |previous| {
            let compile = |service: Object| {
                let known = previous.and_then(|previous| previous.get(service.name()));
                let remote = match known.filter(|known| known.resource_version == service.resource_version())
                {
                    Some(unchanged) => unchanged.clone(),
                    None => Arc::new(RemoteApi::from_service(&service, caller.front_proxy.as_ref())?),
                };
                Some((service.name().to_owned(), remote))
            };
            lookup::list(state, API_SERVICES, None).filter_map(compile).collect()
        })
    }
}
