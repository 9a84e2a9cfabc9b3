//! Turns the host's resource levels over time into shortages and node pressure. Pure.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use jiff::Timestamp;
use xebec_api::quantity::Quantity;

use crate::node::eviction_signal::EvictionSignal;
use crate::node::eviction_thresholds::{EvictionConfig, EvictionThreshold};
use crate::node::host_resources::{HostResources, ResourceLevel};
use crate::node::pressure::{NodePressure, PressureKind};

/// A resource of which too little is available.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct ResourceShortage {
    pub(crate) signal: EvictionSignal,
    /// The amount that must be available.
    pub(crate) threshold: Quantity,
    /// The amount that is available.
    pub(crate) available: Quantity,
}

/// The result of one observation.
#[derive(Clone, Copy, Debug, PartialEq)]
pub(crate) struct PressureReport {
    /// The node's conditions.
    pub(crate) pressure: NodePressure,
    /// The shortage to resolve first.
    pub(crate) shortage: Option<ResourceShortage>,
}

/// The thresholds, and the state of earlier observations.
#[derive(Debug)]
pub(crate) struct PressureMonitor {
    thresholds: Vec<EvictionThreshold>,
    transition_period: Duration,
    /// Signals that were below their threshold at the last observation: they need their minimum reclaim on
    /// top of the threshold.
    short: BTreeSet<EvictionSignal>,
    /// The time of the last shortage, by condition.
    last_short: BTreeMap<PressureKind, Timestamp>,
}

impl PressureMonitor {
    pub(crate) fn new(eviction: &EvictionConfig) -> Self {
        Self {
            thresholds: eviction.thresholds(),
            transition_period: eviction.transition_period(),
            short: BTreeSet::new(),
            last_short: BTreeMap::new(),
        }
    }

    /// Evaluates the current levels.
    pub(crate) fn observe(&mut self, resources: &HostResources, now: Timestamp) -> PressureReport {
        let short: Vec<ResourceShortage> =
            self.thresholds.iter().filter_map(|threshold| self.find_shortage(threshold, resources)).collect();
        self.short = short.iter().map(|shortage| shortage.signal).collect();
        self.last_short.extend(self.short.iter().map(|signal| (signal.kind(), now)));
        // If the clock is set back, the pressure ends.
        self.last_short.retain(|_, last_short| {
            *last_short == now || now.duration_since(*last_short).unsigned_abs() < self.transition_period
        });
        PressureReport {
            pressure: self.last_short.keys().copied().collect(),
            shortage: short.first().copied(),
        }
    }

    fn find_shortage(
        &self,
        threshold: &EvictionThreshold,
        resources: &HostResources,
    ) -> Option<ResourceShortage> {
        let EvictionThreshold { signal, min_available, reclaim } = *threshold;
        let ResourceLevel { available, capacity } = *resources.get(&signal)?;
        let limit = min_available.for_capacity(capacity);
        let extra = reclaim
            .filter(|_| self.short.contains(&signal))
            .map_or(0, |extra| extra.for_capacity(capacity).value());
        let is_short = i128::from(available) < limit.value() + extra;
        let remaining = i64::try_from(available).unwrap_or(i64::MAX);
        let available =
            if signal.is_bytes() { Quantity::from_bytes(remaining) } else { Quantity::from_value(remaining) };
        is_short.then_some(ResourceShortage { signal, threshold: limit, available })
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    const MIB: u64 = 1 << 20;

    fn eviction(text: &str) -> EvictionConfig {
        toml::from_str(text).expect("a configuration")
    }

    /// Resource levels of a node that has enough of everything except `remaining`, in mebibytes.
    fn resources(remaining: &[(EvictionSignal, u64)]) -> HostResources {
        let enough = ResourceLevel { available: 1000 * MIB, capacity: 1000 * MIB };
        let all = [
            EvictionSignal::Memory,
            EvictionSignal::NodeFs,
            EvictionSignal::NodeFsInodes,
            EvictionSignal::Pids,
        ];
        let mut resources: HostResources = all.map(|signal| (signal, enough)).into();
        resources.extend(remaining.iter().map(|(signal, remaining)| {
            (*signal, ResourceLevel { available: remaining * MIB, capacity: 1000 * MIB })
        }));
        resources
    }

    fn format_report(report: &PressureReport) -> String {
        let short = report.shortage.map(|shortage| {
            format!(": {:?} {} < {}", shortage.signal, shortage.available, shortage.threshold)
        });
        format!("{:?}{}\n", report.pressure.names(), short.unwrap_or_default())
    }

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    #[test]
    fn levels_below_a_threshold_are_short_and_memory_comes_first() {
        let cases: [&[(EvictionSignal, u64)]; 7] = [
            &[],
            &[
                (EvictionSignal::Memory, 100),
                (EvictionSignal::NodeFs, 100),
                (EvictionSignal::NodeFsInodes, 50),
                (EvictionSignal::Pids, 50),
            ],
            &[(EvictionSignal::Memory, 99)],
            &[(EvictionSignal::Memory, 99), (EvictionSignal::NodeFs, 99)],
            &[(EvictionSignal::NodeFs, 99), (EvictionSignal::Pids, 49)],
            &[(EvictionSignal::NodeFsInodes, 49)],
            &[(EvictionSignal::ImageFs, 149)],
        ];
        let output: String = cases
            .iter()
            .map(|remaining| {
                format_report(
                    &PressureMonitor::new(&EvictionConfig::default()).observe(&resources(remaining), at(0)),
                )
            })
            .collect();
        expect![[r#"
            []
            []
            ["MemoryPressure"]: Memory 99Mi < 100Mi
            ["MemoryPressure", "DiskPressure"]: Memory 99Mi < 100Mi
            ["DiskPressure", "PIDPressure"]: NodeFs 99Mi < 100Mi
            ["DiskPressure"]: NodeFsInodes 51380224 < 50Mi
            ["DiskPressure"]: ImageFs 149Mi < 150Mi
        "#]]
        .assert_eq(&output);
    }

    #[test]
    fn unknown_levels_are_never_short() {
        let report = PressureMonitor::new(&EvictionConfig::default()).observe(&HostResources::new(), at(0));
        assert_eq!(report, PressureReport { pressure: NodePressure::default(), shortage: None });
    }

    #[test]
    fn condition_outlasts_its_shortage_and_minimum_reclaim_extends_it() {
        let mut monitor = PressureMonitor::new(&eviction(
            "pressure_transition_seconds = 60\n[minimum_reclaim]\n\"memory.available\" = \"50Mi\"\n",
        ));
        let mut report = |second, remaining| {
            format!(
                "{second} s, {remaining}: {}",
                format_report(
                    &monitor.observe(&resources(&[(EvictionSignal::Memory, remaining)]), at(second))
                )
            )
        };
        let output: String = [(0, 120), (10, 90), (20, 120), (30, 150), (40, 120), (79, 120), (80, 120)]
            .map(|(second, remaining)| report(second, remaining))
            .concat();
        expect![[r#"
            0 s, 120: []
            10 s, 90: ["MemoryPressure"]: Memory 90Mi < 100Mi
            20 s, 120: ["MemoryPressure"]: Memory 120Mi < 100Mi
            30 s, 150: ["MemoryPressure"]
            40 s, 120: ["MemoryPressure"]
            79 s, 120: ["MemoryPressure"]
            80 s, 120: []
        "#]]
        .assert_eq(&output);
    }

    #[test]
    fn pressure_ends_when_the_clock_is_set_back() {
        let mut monitor = PressureMonitor::new(&EvictionConfig::default());
        let short = resources(&[(EvictionSignal::Memory, 1)]);
        assert_eq!(monitor.observe(&short, at(1_000_000)).pressure.names(), ["MemoryPressure"]);
        assert_eq!(monitor.observe(&resources(&[]), at(0)).pressure, NodePressure::default());
        assert_eq!(
            PressureMonitor::new(&eviction("pressure_transition_seconds = 0"))
                .observe(&short, at(9))
                .pressure
                .names(),
            ["MemoryPressure"]
        );
    }
}
