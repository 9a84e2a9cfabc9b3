//! [`ApiServer`]: what all requests share. The verbs are in `verbs/`, the stages of a request in `pipeline/`.

use std::sync::{Arc, OnceLock};

use arc_swap::ArcSwapOption;
use tokio::time::Instant;
use xebec_kinds::registry::KindRegistry;
use xebec_state::State;

use crate::aggregation::ApiAggregator;
use crate::authentication::service_account::TokenKeys;
use crate::authorizer::Authorizer;
use crate::compilation_cache::CompilationCache;
use crate::pagination::history::RevisionHistory;
use crate::pipeline::{
    AccessControl, AdmissionControl, AdmissionRegistry, Authentication, Proposer, UserSlots,
};
use crate::priority_levels::FairnessPolicy;
use crate::prometheus_metrics::PrometheusMetrics;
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
    authorizer: Authorizer,
    user_slots: UserSlots,
    fairness: CompilationCache<FairnessPolicy>,
    history: RevisionHistory,
    watch_hub: WatchHub,
    prometheus_metrics: PrometheusMetrics,
    aggregator: ApiAggregator,
    usage_cache: UsageCache,
    token_keys: ArcSwapOption<TokenKeys>,
    usage: OnceLock<Arc<dyn NodeUsage>>,
    started_at: Instant,
}

impl ApiServer {
    /// Creates a server on a store. ServiceAccount tokens need keys, either in the settings or set
    /// later by [`ApiServer::set_token_keys`].
    ///
    /// # Panics
    /// Outside a Tokio runtime.
    #[must_use]
    pub fn new(store: Arc<dyn Store>, mut settings: ApiServerSettings) -> Self {
        let user_slots = UserSlots::new(settings.max_in_flight);
        let (authorizer, history) = (Authorizer::default(), RevisionHistory::default());
        let usage_cache = UsageCache::default();
        let token_keys = ArcSwapOption::new(settings.token_keys.take().map(Arc::new));
        let (outbound, usage) = (Arc::new(Outbound::new(store.clone())), OnceLock::new());
        let started_at = Instant::now();
        Self {
            watch_hub: WatchHub::start(store.clone()),
            prometheus_metrics: PrometheusMetrics::default(),
            kinds: ServedKinds::new(store.clone(), settings.ids.clone(), outbound.clone()),
            admission: AdmissionRegistry::new(outbound.clone()),
            aggregator: ApiAggregator::new(store.clone(), outbound.clone()),
            store,
            settings,
            authorizer,
            user_slots,
            fairness: CompilationCache::default(),
            history,
            usage_cache,
            token_keys,
            outbound,
            usage,
            started_at,
        }
    }

    /// Sets the keys that sign and verify ServiceAccount tokens.
    pub fn set_token_keys(&self, keys: TokenKeys) {
        self.token_keys.store(Some(Arc::new(keys)));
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

    /// The authorizer, for services such as logs and exec.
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
        let Self { store, settings, authorizer, kinds, admission, token_keys, .. } = self;
        AdmissionControl { store: &**store, settings, authorizer, kinds, registry: admission, token_keys }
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

    /// When the server started. Periodic work of all watches is aligned to it, so that it happens
    /// together.
    pub(crate) fn started_at(&self) -> Instant {
        self.started_at
    }

    pub(crate) fn user_slots(&self) -> &UserSlots {
        &self.user_slots
    }

    pub(crate) fn compiled_fairness(&self) -> &CompilationCache<FairnessPolicy> {
        &self.fairness
    }

    pub(crate) fn history(&self) -> &RevisionHistory {
        &self.history
    }

    pub(crate) fn watch_hub(&self) -> &WatchHub {
        &self.watch_hub
    }

    pub(crate) fn prometheus_metrics(&self) -> &PrometheusMetrics {
        &self.prometheus_metrics
    }

    pub(crate) fn usage_cache(&self) -> &UsageCache {
        &self.usage_cache
    }

    pub(crate) fn usage_slot(&self) -> &OnceLock<Arc<dyn NodeUsage>> {
        &self.usage
    }

    pub(crate) fn token_keys(&self) -> Option<Arc<TokenKeys>> {
        self.token_keys.load_full()
    }
}
