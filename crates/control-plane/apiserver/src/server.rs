//! [`ApiServer`]: owns what all requests share, and lends each stage the parts that it uses.
//!
//! | Stage | Borrows |
//! |---|---|
//! | [`Authentication`] | store, settings, token keys, outbound |
//! | [`AccessControl`] | store, authorizer, user slots |
//! | [`AdmissionControl`] | store, settings, authorizer, kinds, webhooks and policies, measured objects, token keys |
//! | [`Proposer`] | store, ids |
//!
//! A part with state of its own, such as [`Outbound`], [`ServedKinds`], [`ApiAggregator`] or
//! [`PriorityLevels`], gets what it needs when it is created. No stage or part refers back to the server.

use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use tokio::time::Instant;
use xebec_kinds::registry::KindRegistry;
use xebec_state::State;

use crate::aggregation::ApiAggregator;
use crate::authentication::service_account::TokenKeys;
use crate::authorizer::Authorizer;
use crate::open_requests::OpenRequests;
use crate::pagination::history::RevisionHistory;
use crate::pipeline::quota::MeasuredObjects;
use crate::pipeline::{
    AccessControl, AdmissionControl, AdmissionRegistry, Authentication, Proposer, UserSlots,
};
use crate::priority_levels::PriorityLevels;
use crate::prometheus_metrics::{PrometheusMetrics, ScrapeFormat};
use crate::resource_usage::{NodeUsage, UsageCache};
use crate::watch_hub::WatchHub;
use crate::{ApiServerSettings, Outbound, ServedKinds, Store};

/// Serves requests from a [`Store`].
pub struct ApiServer {
    store: Arc<dyn Store>,
    settings: ApiServerSettings,
    outbound: Arc<Outbound>,
    kinds: ServedKinds,
    admission: AdmissionRegistry,
    measured: MeasuredObjects,
    authorizer: Authorizer,
    user_slots: UserSlots,
    open_requests: OpenRequests,
    priority_levels: PriorityLevels,
    history: RevisionHistory,
    watch_hub: WatchHub,
    prometheus_metrics: PrometheusMetrics,
    aggregator: ApiAggregator,
    usage_cache: UsageCache,
    token_keys: Arc<ArcSwapOption<TokenKeys>>,
    usage: OnceLock<Arc<dyn NodeUsage>>,
    started_at: Instant,
}

xebec_transport::impl_send_and_sync!(ApiServer {
    store,
    settings,
    outbound,
    kinds,
    admission,
    measured,
    authorizer,
    user_slots,
    open_requests,
    priority_levels,
    history,
    watch_hub,
    prometheus_metrics,
    aggregator,
    usage_cache,
    token_keys,
    usage,
    started_at
});

impl ApiServer {
    /// Creates a server on a store. ServiceAccount tokens need keys, either in the settings or set
    /// later by [`ApiServer::set_token_keys`].
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    #[must_use]
    pub fn new(store: Arc<dyn Store>, mut settings: ApiServerSettings) -> Self {
        let outbound = Arc::new(Outbound::new(store.clone()));
        Self {
            kinds: ServedKinds::new(store.clone(), settings.ids.clone(), outbound.clone()),
            admission: AdmissionRegistry::new(outbound.clone()),
            measured: MeasuredObjects::default(),
            authorizer: Authorizer::new(settings.ingress_rules.clone()),
            user_slots: UserSlots::new(settings.max_in_flight),
            open_requests: OpenRequests::new(&settings),
            priority_levels: PriorityLevels::new(store.clone(), settings.seats),
            history: RevisionHistory::start(),
            watch_hub: WatchHub::start(store.clone()),
            prometheus_metrics: PrometheusMetrics::default(),
            aggregator: ApiAggregator::new(store.clone(), outbound.clone()),
            usage_cache: UsageCache::default(),
            token_keys: Arc::new(ArcSwapOption::new(settings.token_keys.take().map(Arc::new))),
            usage: OnceLock::new(),
            started_at: Instant::now(),
            store,
            settings,
            outbound,
        }
    }

    /// Sets the keys that sign and verify ServiceAccount tokens.
    pub fn set_token_keys(&self, keys: TokenKeys) {
        self.token_keys.store(Some(Arc::new(keys)));
    }

    /// Sets the access to the node agents. Without it, `metrics.k8s.io` has no data.
    pub fn set_usage(&self, agents: Arc<dyn NodeUsage>) {
        // Only the first call has an effect: a server has one connection to its nodes.
        let _ = self.usage.set(agents);
    }

    /// The replicated store.
    #[must_use]
    pub fn store(&self) -> &Arc<dyn Store> {
        &self.store
    }

    /// The settings of this server.
    #[must_use]
    pub fn settings(&self) -> &ApiServerSettings {
        &self.settings
    }

    /// Decides what a user may do in a given state.
    #[must_use]
    pub fn authorizer(&self) -> &Authorizer {
        &self.authorizer
    }

    /// The applied state, which may be behind the leader's.
    #[must_use]
    pub fn state(&self) -> Arc<State> {
        self.store.state()
    }

    /// The kinds of a state. The result is the same `Arc` until a definition changes.
    #[must_use]
    pub fn kinds(&self, state: &State) -> Arc<KindRegistry> {
        self.kinds.registry(state)
    }

    /// All metrics in the OpenMetrics text format.
    #[must_use]
    pub fn scrape_metrics(&self) -> String {
        String::from_utf8_lossy(&self.encode_metrics(ScrapeFormat::Text)).into_owned()
    }

    pub(crate) fn encode_metrics(&self, format: ScrapeFormat) -> Vec<u8> {
        self.prometheus_metrics.scrape(&self.state(), &self.watch_hub, self.priority_levels(), format)
    }

    /// The stage that identifies the sender of a request.
    #[must_use]
    pub fn authentication(&self) -> Authentication<'_> {
        let Self { store, settings, token_keys, outbound, .. } = self;
        Authentication { store, settings, token_keys, outbound }
    }

    pub(crate) fn access_control(&self) -> AccessControl<'_> {
        AccessControl { store: &*self.store, authorizer: &self.authorizer, user_slots: &self.user_slots }
    }

    /// The stage that changes or refuses a write: plugins, webhooks and policies.
    #[must_use]
    pub fn admission_control(&self) -> AdmissionControl<'_> {
        let Self { store, settings, authorizer, kinds, admission, measured, token_keys, .. } = self;
        AdmissionControl {
            store: &**store,
            settings,
            authorizer,
            kinds,
            registry: admission,
            measured,
            token_keys,
        }
    }

    pub(crate) fn proposer(&self) -> Proposer<'_> {
        Proposer { store: &*self.store, ids: &*self.settings.ids }
    }

    /// The connections to Services and nodes.
    #[must_use]
    pub fn outbound(&self) -> &Outbound {
        &self.outbound
    }

    /// The lookup of kinds, and the conversion between their versions.
    #[must_use]
    pub fn served_kinds(&self) -> &ServedKinds {
        &self.kinds
    }

    /// The aggregated APIs.
    #[must_use]
    pub fn aggregator(&self) -> &ApiAggregator {
        &self.aggregator
    }

    /// The metrics behind `/metrics`.
    #[must_use]
    pub fn prometheus_metrics(&self) -> &PrometheusMetrics {
        &self.prometheus_metrics
    }

    /// When the server started. Periodic work of all watches is aligned to it, so that it happens
    /// together.
    pub(crate) fn started_at(&self) -> Instant {
        self.started_at
    }

    pub(crate) fn user_slots(&self) -> &UserSlots {
        &self.user_slots
    }

    pub(crate) fn open_requests(&self) -> &OpenRequests {
        &self.open_requests
    }

    pub(crate) fn priority_levels(&self) -> &PriorityLevels {
        &self.priority_levels
    }

    pub(crate) fn history(&self) -> &RevisionHistory {
        &self.history
    }

    pub(crate) fn watch_hub(&self) -> &WatchHub {
        &self.watch_hub
    }

    pub(crate) fn usage_cache(&self) -> &UsageCache {
        &self.usage_cache
    }

    pub(crate) fn node_usage(&self) -> Option<&dyn NodeUsage> {
        self.usage.get().map(AsRef::as_ref)
    }

    pub(crate) fn token_keys(&self) -> Option<Arc<TokenKeys>> {
        self.token_keys.load_full()
    }
}
