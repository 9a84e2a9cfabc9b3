//! The master's Prometheus metrics, under the names that Kubernetes uses.
//!
//! What can be read at any time is read at the scrape, and costs nothing in between. No label has the
//! name of a user or a namespace, or of an object other than a priority level.

mod request_metrics;

use std::sync::{Mutex, MutexGuard, PoisonError};

use prometheus_client::encoding::{prometheus_protobuf, text};
use prometheus_client::metrics::family::Family;
use prometheus_client::metrics::gauge::Gauge;
use prometheus_client::registry::Registry;
use xebec_state::{INTERNAL_PREFIX, State};

use self::request_metrics::{RequestLabels, RequestMetrics};
use crate::Verb;
use crate::priority_levels::PriorityLevels;
use crate::watch_hub::WatchHub;

/// Only protobuf can carry native histograms.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum ScrapeFormat {
    Text,
    Protobuf,
}

/// The metrics that are updated as things happen.
pub struct PrometheusMetrics {
    registry: Mutex<Registry>,
    pub(crate) requests: RequestMetrics,
}

impl Default for PrometheusMetrics {
    fn default() -> Self {
        let mut registry = Registry::default();
        let build = Family::<_, Gauge>::default();
        build.get_or_create(&xebec_apimachinery::release::build_labels()).set(1);
        registry.register("kubernetes_build_info", "The release", build);
        Self { requests: RequestMetrics::new(&mut registry), registry: Mutex::new(registry) }
    }
}

impl PrometheusMetrics {
    /// The registry behind `/metrics`, for the other parts of the master.
    pub fn registry(&self) -> MutexGuard<'_, Registry> {
        self.registry.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// All metrics in the OpenMetrics text format.
    pub(crate) fn scrape(
        &self,
        state: &State,
        watch_hub: &WatchHub,
        levels: &PriorityLevels,
        format: ScrapeFormat,
    ) -> Vec<u8> {
        let mut current = Registry::default();
        register_objects(&mut current, state);
        register_watches(&mut current, watch_hub);
        register_levels(&mut current, levels);
        xebec_metrics::register_process(&mut current);
        if format == ScrapeFormat::Protobuf {
            let encode =
                |registry| prometheus_protobuf::encode_to_vec(registry).expect("a vector takes all bytes");
            return [&*self.registry(), &current].map(encode).concat();
        }
        let mut out = String::new();
        text::encode_registry(&mut out, &self.registry())
            .and_then(|()| text::encode(&mut out, &current))
            .expect("a string takes all text");
        out.into_bytes()
    }
}

fn register_levels(registry: &mut Registry, levels: &PriorityLevels) {
    let families: [Family<[(&str, String); 1], Gauge>; 3] = Default::default();
    // The encoder escapes nothing.
    for (level, counts) in levels.loads() {
        for (family, count) in families.iter().zip(counts) {
            family
                .get_or_create(&[("priority_level", level.replace(['"', '\\', '\n'], "_"))])
                .set(i64::try_from(count).unwrap_or(i64::MAX));
        }
    }
    let [seats, running, waiting] = families;
    registry.register("apiserver_flowcontrol_nominal_limit_seats", "The seats of a level", seats);
    registry.register("apiserver_flowcontrol_current_executing_requests", "Requests with a seat", running);
    registry.register(
        "apiserver_flowcontrol_current_inqueue_requests",
        "Requests that wait for a seat",
        waiting,
    );
}

fn register_watches(registry: &mut Registry, watch_hub: &WatchHub) {
    let watches = Family::<RequestLabels, Gauge>::default();
    for filter in watch_hub.filters() {
        watches.get_or_create(&RequestLabels::new(Verb::Watch, &filter.target)).inc();
    }
    registry.register("apiserver_longrunning_requests", "Open watches", watches);
}

/// Kubernetes 1.34 gave this metric a new name. Dashboards use both.
fn register_objects(registry: &mut Registry, state: &State) {
    let [old, new]: [Family<Vec<(&str, String)>, Gauge>; 2] = Default::default();
    for name in state.resources().filter(|name| !name.starts_with(INTERNAL_PREFIX)) {
        let count = i64::try_from(state.count(name)).unwrap_or(i64::MAX);
        let (group, plural) = name.split_once('/').unwrap_or(("", name));
        let qualified = if group.is_empty() { plural.to_owned() } else { format!("{plural}.{group}") };
        old.get_or_create(&vec![("resource", qualified)]).set(count);
        new.get_or_create(&vec![("group", group.to_owned()), ("resource", plural.to_owned())]).set(count);
    }
    registry.register("apiserver_storage_objects", "Stored objects", old);
    registry.register("apiserver_resource_objects", "Stored objects", new);
}
