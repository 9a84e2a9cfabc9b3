//! Turns the host's resource levels over time into shortages and node pressure. Pure.

use std::collections::BTreeMap;
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::quantity::Quantity;
use xebec_runtime::DiskUsage;

use crate::config::eviction_signal::EvictionSignal;
use crate::config::eviction_thresholds::{EvictionConfig, EvictionThreshold};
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
    /// The threshold is a soft one, so the pod may stop gracefully.
    pub(crate) is_soft: bool,
}

/// The result of one observation.
#[derive(Clone, Debug, PartialEq)]
pub(crate) struct PressureReport {
    /// The node's conditions.
    pub(crate) pressure: NodePressure,
    /// Those that have outlasted their grace period, the most urgent first. A signal has at most one.
    pub(crate) shortages: Vec<ResourceShortage>,
}

/// The thresholds, and the state of earlier observations.
#[derive(Clone, Debug)]
pub(crate) struct PressureMonitor {
    thresholds: Vec<WatchedThreshold>,
    transition_period: Duration,
    /// The time of the last shortage, by condition.
    last_short: BTreeMap<PressureKind, Timestamp>,
}

impl PressureMonitor {
    pub(crate) fn new(eviction: &EvictionConfig) -> Self {
        let watch = |threshold| WatchedThreshold { threshold, short_since: None };
        Self {
            thresholds: eviction.thresholds().into_iter().map(watch).collect(),
            transition_period: eviction.transition_period(),
            last_short: BTreeMap::new(),
        }
    }

    /// The thresholds that the disk of the data folder is below with these levels, whatever their grace periods.
    pub(crate) fn disk_shortages(&self, resources: &HostResources, now: Timestamp) -> Vec<ResourceShortage> {
        let shortages = self.thresholds.iter().filter_map(|watched| watched.find_shortage(resources, now));
        shortages
            .filter(|it| matches!(it.signal, EvictionSignal::NodeFs | EvictionSignal::NodeFsInodes))
            .collect()
    }

    /// What must be freed to end all those shortages.
    pub(crate) fn lacking_disk(&self, resources: &HostResources, now: Timestamp) -> DiskUsage {
        let lacking = |signal| {
            let own = self.thresholds.iter().filter(|watched| watched.threshold.signal == signal);
            own.map(|watched| watched.lacking(resources, now)).max().unwrap_or_default()
        };
        DiskUsage { bytes: lacking(EvictionSignal::NodeFs), inodes: lacking(EvictionSignal::NodeFsInodes) }
    }

    /// Evaluates the current levels. A soft threshold sets its condition at once, as in the kubelet.
    pub(crate) fn observe(&mut self, resources: &HostResources, now: Timestamp) -> PressureReport {
        let mut shortages: Vec<ResourceShortage> = Vec::new();
        for watched in &mut self.thresholds {
            let Some(shortage) = watched.observe(resources, now) else { continue };
            self.last_short.insert(shortage.signal.kind(), now);
            if watched.is_grace_over(now) && shortages.iter().all(|it| it.signal != shortage.signal) {
                shortages.push(shortage);
            }
        }
        // If the clock is set back, the pressure ends.
        self.last_short.retain(|_, last_short| {
            *last_short == now || now.duration_since(*last_short).unsigned_abs() < self.transition_period
        });
        PressureReport { pressure: self.last_short.keys().copied().collect(), shortages }
    }
}

#[derive(Clone, Debug)]
struct WatchedThreshold {
    threshold: EvictionThreshold,
    /// When the current shortage began. After the grace period, it needs the minimum reclaim on top of the
    /// threshold to end.
    short_since: Option<Timestamp>,
}

impl WatchedThreshold {
    fn observe(&mut self, resources: &HostResources, now: Timestamp) -> Option<ResourceShortage> {
        let shortage = self.find_shortage(resources, now);
        // If the clock is set back, the grace period begins anew.
        self.short_since = shortage.map(|_| self.short_since.map_or(now, |since| since.min(now)));
        shortage
    }

    fn is_grace_over(&self, now: Timestamp) -> bool {
        let grace_period = self.threshold.grace_period.unwrap_or_default();
        self.short_since.is_some_and(|since| now.duration_since(since).unsigned_abs() >= grace_period)
    }

    /// How much more must be available for the shortage to end.
    fn lacking(&self, resources: &HostResources, now: Timestamp) -> u64 {
        let EvictionThreshold { signal, min_available, reclaim, .. } = self.threshold;
        let Some(&ResourceLevel { available, capacity }) = resources.get(&signal) else { return 0 };
        let extra = match reclaim {
            Some(extra) if self.is_grace_over(now) => extra.for_capacity(capacity).value(),
            _ => 0,
        };
        let lacking = min_available.for_capacity(capacity).value() + extra - i128::from(available);
        lacking.max(0).try_into().unwrap_or(u64::MAX)
    }

    fn find_shortage(&self, resources: &HostResources, now: Timestamp) -> Option<ResourceShortage> {
        let EvictionThreshold { signal, min_available, grace_period, .. } = self.threshold;
        let ResourceLevel { available, capacity } = *resources.get(&signal)?;
        let threshold = min_available.for_capacity(capacity);
        let is_short = self.lacking(resources, now) > 0;
        let remaining = i64::try_from(available).unwrap_or(i64::MAX);
        let available =
            if signal.is_bytes() { Quantity::from_bytes(remaining) } else { Quantity::from_value(remaining) };
        is_short.then_some(ResourceShortage { signal, threshold, available, is_soft: grace_period.is_some() })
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
        let short = report.shortages.first().map(|shortage| {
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
    fn a_disk_lacks_what_its_highest_threshold_asks_for() {
        let monitor = PressureMonitor::new(&eviction(
            "soft.'nodefs.available' = '300Mi'\nsoft_grace_seconds.'nodefs.available' = 60",
        ));
        let lacking = |free| monitor.lacking_disk(&resources(&[(EvictionSignal::NodeFs, free)]), at(0));
        assert_eq!([300, 290, 50].map(lacking), [0, 10 * MIB, 250 * MIB].map(DiskUsage::from_bytes));
    }

    #[test]
    fn unknown_levels_are_never_short() {
        let report = PressureMonitor::new(&EvictionConfig::default()).observe(&HostResources::new(), at(0));
        assert_eq!(report, PressureReport { pressure: NodePressure::default(), shortages: Vec::new() });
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
    fn soft_shortage_counts_after_an_unbroken_grace_period() {
        let mut monitor = PressureMonitor::new(&eviction(
            "soft.'memory.available' = '300Mi'\nsoft_grace_seconds.'memory.available' = 60",
        ));
        let levels = [(0, 200), (50, 300), (60, 200), (119, 200), (120, 200), (130, 99), (140, 200)];
        let output = levels.map(|(second, remaining)| {
            let report = monitor.observe(&resources(&[(EvictionSignal::Memory, remaining)]), at(second));
            format!("{second} s, {remaining}: {}", format_report(&report))
        });
        expect![[r#"
            0 s, 200: ["MemoryPressure"]
            50 s, 300: ["MemoryPressure"]
            60 s, 200: ["MemoryPressure"]
            119 s, 200: ["MemoryPressure"]
            120 s, 200: ["MemoryPressure"]: Memory 200Mi < 300Mi
            130 s, 99: ["MemoryPressure"]: Memory 99Mi < 100Mi
            140 s, 200: ["MemoryPressure"]: Memory 200Mi < 300Mi
        "#]]
        .assert_eq(&output.concat());
    }

    #[test]
    fn minimum_reclaim_does_not_prolong_a_brief_soft_shortage() {
        let mut monitor = PressureMonitor::new(&eviction(
            "soft.'memory.available' = '300Mi'\nsoft_grace_seconds.'memory.available' = 60\n\
             minimum_reclaim.'memory.available' = '200Mi'",
        ));
        for (second, remaining) in [(0, 290), (10, 400), (70, 400)] {
            let report = monitor.observe(&resources(&[(EvictionSignal::Memory, remaining)]), at(second));
            assert_eq!(report.shortages, [], "{second} s");
        }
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
