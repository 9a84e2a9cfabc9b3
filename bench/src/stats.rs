//! Medians and percentiles of samples.

use std::time::Duration;

/// Sorts the values and returns a percentile. Panics if there are no values.
pub(crate) fn percentile(values: &mut [f64], percent: usize) -> f64 {
    assert!(!values.is_empty(), "a percentile needs at least one sample");
    values.sort_by(f64::total_cmp);
    values[(values.len() * percent / 100).min(values.len() - 1)]
}

/// Sorts the values and returns their median.
pub(crate) fn median(values: &mut [f64]) -> f64 {
    percentile(values, 50)
}

/// The median of one metric over several runs.
pub(crate) fn median_by<T>(runs: &[T], metric: impl Fn(&T) -> f64) -> f64 {
    median(&mut runs.iter().map(metric).collect::<Vec<_>>())
}

/// A duration in fractional milliseconds.
pub(crate) fn as_millis(time: Duration) -> f64 {
    time.as_secs_f64() * 1000.0
}
