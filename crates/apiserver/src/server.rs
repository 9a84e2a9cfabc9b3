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
use crate::pipeline::{AccessControl, AdmissionRegistry, Proposer, UserSlots};
use crate::pod_streams::NodeDialer;
use crate::priority_levels::FairnessPolicy;
use crate::prometheus_metrics::PrometheusMetrics;
use crate::resource_usage::{NodeUsage, UsageCache};
use crate::watch_hub::WatchHub;
use crate::{ApiServerSettings, Store};

/// Serves requests from a [`Store`].
pub struct ApiServer {
    store: Arc<dyn Store>,
    settings: ApiServerSettings,
    kinds: CompilationCache<KindRegistry>,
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
    dialer: OnceLock<Arc<dyn NodeDialer>>,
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
        let (dialer, usage) = (OnceLock::new(), OnceLock::new());
        let started_at = Instant::now();
        Self {
            watch_hub: WatchHub::start(store.clone()),
            prometheus_metrics: PrometheusMetrics::default(),
            store,
            settings,
            kinds: CompilationCache::default(),
            admission: AdmissionRegistry::default(),
            authorizer,
            user_slots,
            fairness: CompilationCache::default(),
            history,
            aggregator: ApiAggregator::default(),
            usage_cache,
            token_keys,
            dialer,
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

    pub(crate) fn access_control(&self) -> AccessControl<'_> {
        AccessControl { store: &*self.store, authorizer: &self.authorizer, user_slots: &self.user_slots }
    }

    pub(crate) fn proposer(&self) -> Proposer<'_> {
        Proposer { store: &*self.store, ids: &*self.settings.ids }
    }

    /// When the server started. Periodic work of all watches is aligned to it, so that it happens
    /// together.
    pub(crate) fn started_at(&self) -> Instant {
        self.started_at
    }

    pub(crate) fn admission_registry(&self) -> &AdmissionRegistry {
        &self.admission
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

    pub(crate) fn compiled_kinds(&self) -> &CompilationCache<KindRegistry> {
        &self.kinds
    }

    pub(crate) fn watch_hub(&self) -> &WatchHub {
        &self.watch_hub
    }

    pub(crate) fn prometheus_metrics(&self) -> &PrometheusMetrics {
        &self.prometheus_metrics
    }

    pub(crate) fn aggregator(&self) -> &ApiAggregator {
        &self.aggregator
    }

    pub(crate) fn usage_cache(&self) -> &UsageCache {
        &self.usage_cache
    }

    pub(crate) fn dialer_slot(&self) -> &OnceLock<Arc<dyn NodeDialer>> {
        &self.dialer
    }

    pub(crate) fn usage_slot(&self) -> &OnceLock<Arc<dyn NodeUsage>> {
        &self.usage
    }

    pub(crate) fn token_keys(&self) -> Option<Arc<TokenKeys>> {
        self.token_keys.load_full()
    }
}
