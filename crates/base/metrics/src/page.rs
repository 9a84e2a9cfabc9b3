//! The answer to one scrape, built from values that are read at that moment.

use std::fmt;

use prometheus_client::encoding::{EncodeMetric, MetricEncoder, NoLabelSet, text};
use prometheus_client::metrics::MetricType;
use prometheus_client::registry::Registry;

use crate::{LatencyHistogram, register_process};

/// The content type of a page.
pub const OPEN_METRICS: &str = "application/openmetrics-text; version=1.0.0; charset=utf-8";

/// The labels of one series.
pub type Labels = Vec<(&'static str, String)>;

/// Copies borrowed labels.
#[must_use]
pub fn labels(pairs: &[(&'static str, &str)]) -> Labels {
    pairs.iter().map(|(name, value)| (*name, (*value).to_owned())).collect()
}

/// Metrics in the order in which they are added.
#[derive(Default)]
pub struct MetricsPage(Registry);

impl MetricsPage {
    /// Adds a metric with one series and no labels, as [`Self::numbers`] does.
    pub fn number(&mut self, name: &str, help: &str, value: f64) {
        self.numbers(name, help, [(Labels::new(), value)]);
    }

    /// Adds a counter if the name ends in `_total`, which OpenMetrics demands of counters, or else a gauge.
    pub fn numbers(&mut self, name: &str, help: &str, series: impl IntoIterator<Item = (Labels, f64)>) {
        let (name, kind) =
            name.strip_suffix("_total").map_or((name, MetricType::Gauge), |name| (name, MetricType::Counter));
        let series =
            series.into_iter().map(|(labels, value)| SeriesSample { labels, value, buckets: Vec::new() });
        self.0.register(name, help, MetricSample { kind, series: series.collect() });
    }

    /// Adds a histogram in seconds.
    pub fn histograms<'a>(
        &mut self,
        name: &str,
        help: &str,
        series: impl IntoIterator<Item = (Labels, &'a LatencyHistogram)>,
    ) {
        let series = series.into_iter().map(|(labels, histogram)| SeriesSample {
            labels,
            value: histogram.sum_seconds(),
            buckets: histogram.buckets(),
        });
        self.0.register(name, help, MetricSample { kind: MetricType::Histogram, series: series.collect() });
    }

    /// Adds `process_*`.
    #[must_use]
    pub fn with_process(mut self) -> Self {
        register_process(&mut self.0);
        self
    }
}

impl fmt::Display for MetricsPage {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        text::encode(out, &self.0)
    }
}

#[derive(Debug)]
struct MetricSample {
    kind: MetricType,
    series: Vec<SeriesSample>,
}

#[derive(Debug)]
struct SeriesSample {
    labels: Labels,
    /// The sum, for a histogram.
    value: f64,
    buckets: Vec<(f64, u64)>,
}

impl SeriesSample {
    fn encode(&self, kind: MetricType, encoder: &mut MetricEncoder<'_>) -> fmt::Result {
        match kind {
            MetricType::Counter => encoder.encode_counter::<NoLabelSet, _, f64>(&self.value, None),
            MetricType::Histogram => {
                let count = self.buckets.iter().map(|(_, count)| count).sum();
                encoder.encode_histogram::<NoLabelSet>(self.value, count, &self.buckets, None)
            }
            _ => encoder.encode_gauge(&self.value),
        }
    }
}

impl EncodeMetric for MetricSample {
    fn encode(&self, mut encoder: MetricEncoder<'_>) -> fmt::Result {
        self.series.iter().try_for_each(|series| {
            if series.labels.is_empty() {
                return series.encode(self.kind, &mut encoder);
            }
            series.encode(self.kind, &mut encoder.encode_family(&series.labels)?)
        })
    }

    fn metric_type(&self) -> MetricType {
        self.kind
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn names_decide_the_type_and_labels_are_escaped() {
        let mut page = MetricsPage::default();
        page.number("a_total", "A", 1.5);
        page.numbers("b", "B", [(labels(&[("name", "x\"y")]), 2.0)]);
        expect_test::expect![[r#"
            # HELP a A.
            # TYPE a counter
            a_total 1.5
            # HELP b B.
            # TYPE b gauge
            b{name="x\"y"} 2.0
            # EOF
        "#]]
        .assert_eq(&page.to_string());
    }

    #[test]
    fn buckets_are_cumulative_and_include_their_bound() {
        let mut page = MetricsPage::default();
        let histogram = LatencyHistogram::default();
        for millis in [500, 501, 60_000] {
            histogram.observe(Duration::from_millis(millis));
        }
        page.histograms("t", "T", [(Labels::new(), &histogram)]);
        let text = page.to_string();
        for end in ["t_sum 61.001", "t_count 3", r#""0.25"} 0"#, r#""0.5"} 1"#, r#""5.0"} 2"#, r#""+Inf"} 3"#]
        {
            assert!(text.lines().any(|line| line.ends_with(end)), "{end}: {text}");
        }
    }
}
