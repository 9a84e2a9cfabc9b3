//! The messages of the conditions of a HorizontalPodAutoscaler that does not scale.

/// Precedes the cause if the target's scale cannot be read.
pub const CANNOT_GET_SCALE: &str = "the HPA controller was unable to get the target's current scale: ";
/// Precedes the cause if it cannot be written.
pub const CANNOT_UPDATE_SCALE: &str = "the HPA controller was unable to update the target scale: ";
/// Precedes the cause if a metric has no value.
pub const CANNOT_COMPUTE: &str = "the HPA was unable to compute the replica count: ";
/// Precedes the resource of [`MetricProblem::MissingRequest`].
pub const MISSING_REQUEST: &str = "missing request for";
/// The cause for [`MetricProblem::SwitchedOff`].
pub const METRICS_SWITCHED_OFF: &str =
    "the metrics API is switched off: install metrics-server, or remove it from cluster.disable";

const ADAPTER: &str = "APIService ";

/// Why a metric has no value.
#[derive(Debug, PartialEq, Eq)]
pub enum MetricProblem {
    /// A utilization is asked for, and a pod does not request the resource.
    MissingRequest,
    /// The masters do not serve `metrics.k8s.io`.
    SwitchedOff,
    /// The APIService of the metric is missing or fails.
    Adapter,
}

impl MetricProblem {
    /// Reads a message or its [`cause`].
    #[must_use]
    pub fn parse(message: &str) -> Option<Self> {
        if message.contains(MISSING_REQUEST) {
            Some(Self::MissingRequest)
        } else if message.contains(METRICS_SWITCHED_OFF) {
            Some(Self::SwitchedOff)
        } else if message.contains(ADAPTER) {
            Some(Self::Adapter)
        } else {
            None
        }
    }
}

/// A message without the words that precede its cause.
#[must_use]
pub fn cause(message: &str) -> &str {
    let openings = [CANNOT_GET_SCALE, CANNOT_UPDATE_SCALE, CANNOT_COMPUTE];
    openings.iter().find_map(|opening| message.strip_prefix(opening)).unwrap_or(message)
}

/// The cause for [`MetricProblem::Adapter`] if there is none.
#[must_use]
pub fn missing_adapter(group: &str) -> String {
    format!("no {ADAPTER}serves {group}: install a metrics adapter")
}

/// Begins the cause for [`MetricProblem::Adapter`] if it fails.
#[must_use]
pub fn adapter_name(version: &str, group: &str) -> String {
    format!("{ADAPTER}\"{version}.{group}\"")
}
