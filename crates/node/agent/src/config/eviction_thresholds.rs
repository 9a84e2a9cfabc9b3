//! Eviction thresholds: the `[eviction]` section of the configuration. The defaults are those of the kubelet.

use std::collections::BTreeMap;
use std::io;
use std::path::Path;
use std::time::Duration;

use nix::sys::statvfs::statvfs;
use serde::Deserialize;
use xebec_apimachinery::quantity::Quantity;

use super::eviction_signal::EvictionSignal;

/// Seconds that a condition stays after its threshold was last crossed.
const DEFAULT_TRANSITION_SECONDS: u64 = 300;
/// Shares are stored in units of 1/`SHARE_SCALE`.
const SHARE_SCALE: u32 = 100_000;

/// The kubelet's hard thresholds, and one for process IDs, for which it has none.
fn default_thresholds() -> [(EvictionSignal, ThresholdAmount); 6] {
    [
        (EvictionSignal::Memory, ThresholdAmount::Amount(Quantity::from_bytes(100 << 20))),
        (EvictionSignal::NodeFs, ThresholdAmount::from_percent(10)),
        (EvictionSignal::NodeFsInodes, ThresholdAmount::from_percent(5)),
        (EvictionSignal::ImageFs, ThresholdAmount::from_percent(15)),
        (EvictionSignal::ImageFsInodes, ThresholdAmount::from_percent(5)),
        (EvictionSignal::Pids, ThresholdAmount::from_percent(5)),
    ]
}

/// When a node is under pressure, and evicts pods.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename = "Eviction", deny_unknown_fields, default)]
pub struct EvictionConfig {
    /// The amount that must be available, by signal: a quantity such as `"100Mi"`, or a percentage such as
    /// `"10%"`. `"0%"` disables a signal.
    hard: BTreeMap<EvictionSignal, ThresholdAmount>,
    /// Like `hard`, but pods are evicted only after the signal's grace period.
    soft: BTreeMap<EvictionSignal, ThresholdAmount>,
    /// How long a signal must stay below its soft threshold.
    soft_grace_seconds: BTreeMap<EvictionSignal, u64>,
    /// The longest grace period of a pod that is evicted for a soft threshold.
    max_pod_grace_seconds: u32,
    /// The additional amount that must be available before a shortage is over, by signal.
    minimum_reclaim: BTreeMap<EvictionSignal, ThresholdAmount>,
    /// How long a condition stays after its threshold was last crossed.
    pressure_transition_seconds: u64,
}

impl Default for EvictionConfig {
    fn default() -> Self {
        Self {
            hard: BTreeMap::new(),
            soft: BTreeMap::new(),
            soft_grace_seconds: BTreeMap::new(),
            max_pod_grace_seconds: 0,
            minimum_reclaim: BTreeMap::new(),
            pressure_transition_seconds: DEFAULT_TRANSITION_SECONDS,
        }
    }
}

impl EvictionConfig {
    /// Thresholds for a node that shares its disk with other software: only an almost full disk counts.
    #[must_use]
    pub fn for_shared_disk() -> Self {
        let disks = [
            EvictionSignal::NodeFs,
            EvictionSignal::NodeFsInodes,
            EvictionSignal::ImageFs,
            EvictionSignal::ImageFsInodes,
        ];
        let hard = disks.map(|signal| (signal, ThresholdAmount::from_percent(1))).into();
        Self { hard, ..Self::default() }
    }

    /// Checks values that parse but are invalid.
    ///
    /// # Errors
    /// Which field is wrong, and how to fix it.
    pub(crate) fn check(&self) -> Result<(), String> {
        let is_zero =
            |limit: &ThresholdAmount| matches!(limit, ThresholdAmount::Amount(amount) if amount.is_zero());
        for (key, amounts) in [("hard", &self.hard), ("soft", &self.soft)] {
            if amounts.values().any(is_zero) {
                return Err(format!("eviction.{key}: an amount must be positive; \"0%\" disables a signal"));
            }
        }
        if !self.soft.keys().eq(self.soft_grace_seconds.keys()) {
            return Err("eviction.soft_grace_seconds: list the same signals as in eviction.soft".to_owned());
        }
        Ok(())
    }

    /// All active thresholds: the hard ones, then the soft ones, each in the order of [`EvictionSignal`].
    pub(crate) fn thresholds(&self) -> Vec<EvictionThreshold> {
        let threshold = |signal, min_available, grace_period| {
            let reclaim = self.minimum_reclaim.get(&signal).copied();
            EvictionThreshold { signal, min_available, reclaim, grace_period }
        };
        let hard = default_thresholds().map(|(signal, default)| {
            threshold(signal, self.hard.get(&signal).copied().unwrap_or(default), None)
        });
        let soft = self.soft.iter().map(|(signal, amount)| {
            let seconds = self.soft_grace_seconds.get(signal).copied().unwrap_or_default();
            threshold(*signal, *amount, Some(Duration::from_secs(seconds)))
        });
        hard.into_iter().chain(soft).filter(|threshold| !threshold.min_available.is_disabled()).collect()
    }

    pub(crate) fn max_pod_grace_seconds(&self) -> i64 {
        self.max_pod_grace_seconds.into()
    }

    /// The amount of a resource that must stay available. Soft thresholds reserve nothing.
    pub(crate) fn reserved_amount(&self, signal: EvictionSignal, capacity: u64) -> u64 {
        self.highest_threshold(capacity, |it| it.signal == signal && it.grace_period.is_none())
    }

    /// The free bytes below which any threshold of a disk is crossed.
    pub(crate) fn min_free_disk(&self, capacity: u64) -> u64 {
        self.highest_threshold(capacity, |it| {
            matches!(it.signal, EvictionSignal::NodeFs | EvictionSignal::ImageFs)
        })
    }

    /// What may be written to the disk of `path` before any of its thresholds is crossed.
    pub(crate) fn usable_disk_bytes(&self, path: &Path) -> io::Result<u64> {
        let disk = statvfs(path)?;
        let free = disk.blocks_available().saturating_mul(disk.fragment_size());
        let capacity = disk.blocks().saturating_mul(disk.fragment_size());
        Ok(free.saturating_sub(self.min_free_disk(capacity)))
    }

    /// What must be freed on the disk of `path` until `bytes` can be written without crossing a threshold.
    pub(crate) fn lacking_disk_bytes(&self, path: &Path, bytes: u64) -> io::Result<u64> {
        let disk = statvfs(path)?;
        let free = disk.blocks_available().saturating_mul(disk.fragment_size());
        Ok(self.min_free_bytes(path)?.saturating_add(bytes).saturating_sub(free))
    }

    /// The highest threshold for the disk that has `path`.
    pub(crate) fn min_free_bytes(&self, path: &Path) -> io::Result<u64> {
        let disk = statvfs(path)?;
        Ok(self.min_free_disk(disk.blocks().saturating_mul(disk.fragment_size())))
    }

    /// Fails like a full disk unless more than `bytes` are usable.
    pub(crate) fn check_disk_room(&self, path: &Path, bytes: u64) -> io::Result<()> {
        if bytes < self.usable_disk_bytes(path)? {
            return Ok(());
        }
        let message = "the data would take the node's disk to its eviction threshold: make room";
        Err(io::Error::new(io::ErrorKind::StorageFull, message))
    }

    fn highest_threshold(&self, capacity: u64, counts: impl Fn(&EvictionThreshold) -> bool) -> u64 {
        let thresholds = self.thresholds().into_iter().filter(counts);
        let highest =
            thresholds.map(|threshold| threshold.min_available.for_capacity(capacity).value()).max();
        u64::try_from(highest.unwrap_or(0)).unwrap_or(u64::MAX)
    }

    pub(crate) fn transition_period(&self) -> Duration {
        Duration::from_secs(self.pressure_transition_seconds)
    }
}

/// The threshold of one signal.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct EvictionThreshold {
    pub(crate) signal: EvictionSignal,
    /// The amount that must be available.
    pub(crate) min_available: ThresholdAmount,
    /// The additional amount that ends a shortage.
    pub(crate) reclaim: Option<ThresholdAmount>,
    /// How long a shortage may last without an eviction. `None` for a hard threshold.
    pub(crate) grace_period: Option<Duration>,
}

/// An amount, or a share of the capacity.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(crate) enum ThresholdAmount {
    Amount(Quantity),
    /// A share in units of 1/[`SHARE_SCALE`].
    Share(u32),
}

impl ThresholdAmount {
    fn from_percent(percent: u32) -> Self {
        Self::Share(percent * (SHARE_SCALE / 100))
    }

    /// The amount for a capacity.
    pub(crate) fn for_capacity(self, capacity: u64) -> Quantity {
        match self {
            Self::Amount(amount) => amount,
            Self::Share(share) => {
                let amount = u128::from(capacity) * u128::from(share) / u128::from(SHARE_SCALE);
                Quantity::from_bytes(i64::try_from(amount).unwrap_or(i64::MAX))
            }
        }
    }

    /// 0% and 100% disable a threshold, as in the kubelet.
    fn is_disabled(self) -> bool {
        matches!(self, Self::Share(0 | SHARE_SCALE))
    }
}

impl TryFrom<String> for ThresholdAmount {
    type Error = String;

    fn try_from(text: String) -> Result<Self, String> {
        if let Some(percent) = text.strip_suffix('%') {
            let share =
                Quantity::parse(percent).ok().and_then(|percent| u32::try_from(percent.millis()).ok());
            let share = share.filter(|share| *share <= SHARE_SCALE);
            return share.map(Self::Share).ok_or_else(|| {
                format!(
                    "{text:?} is not a valid percentage: use a value from \"0%\" to \"100%\", such as \"10%\""
                )
            });
        }
        let amount = Quantity::parse(&text).map_err(|error| error.to_string())?;
        if amount.is_negative() {
            return Err(format!("{text:?} is negative: use an amount such as \"100Mi\""));
        }
        Ok(Self::Amount(amount))
    }
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn parse(text: &str) -> Result<EvictionConfig, String> {
        let eviction: EvictionConfig = toml::from_str(text).map_err(|error| error.message().to_owned())?;
        eviction.check().map(|()| eviction)
    }

    /// Each threshold on a node that has 1000 MiB of everything.
    fn format_thresholds(eviction: &EvictionConfig) -> String {
        let all = eviction.thresholds().into_iter().map(|threshold| {
            let reclaim = threshold
                .reclaim
                .map(|reclaim| format!(", and {} more after a shortage", reclaim.for_capacity(1000 << 20)));
            format!(
                "{:?} < {}{}\n",
                threshold.signal,
                threshold.min_available.for_capacity(1000 << 20),
                reclaim.unwrap_or_default()
            )
        });
        format!("{}for {:?}\n", all.collect::<String>(), eviction.transition_period())
    }

    #[test]
    fn defaults_are_those_of_the_kubelet() {
        expect![[r#"
            Memory < 100Mi
            NodeFs < 100Mi
            NodeFsInodes < 50Mi
            ImageFs < 150Mi
            ImageFsInodes < 50Mi
            Pids < 50Mi
            for 300s
        "#]]
        .assert_eq(&format_thresholds(&EvictionConfig::default()));
        let configured = r#"
            pressure_transition_seconds = 7
            [hard]
            "memory.available" = "1.5Gi"
            "nodefs.available" = "7.5%"
            "nodefs.inodesFree" = "0%"
            "pid.available" = "1k"
            [minimum_reclaim]
            "memory.available" = "0"
            "nodefs.available" = "1%"
        "#;
        expect![[r#"
            Memory < 1536Mi, and 0 more after a shortage
            NodeFs < 75Mi, and 10Mi more after a shortage
            ImageFs < 150Mi
            ImageFsInodes < 50Mi
            Pids < 1k
            for 7s
        "#]]
        .assert_eq(&format_thresholds(&parse(configured).expect("a valid configuration")));
        assert!(format_thresholds(&EvictionConfig::for_shared_disk()).contains("NodeFs < 10Mi\n"));
    }

    #[test]
    fn soft_thresholds_reserve_nothing() {
        let text = "hard.'memory.available' = '0%'\nsoft.'memory.available' = '1Gi'\n\
                    soft_grace_seconds.'memory.available' = 9";
        let eviction = parse(text).expect("a valid configuration");
        assert_eq!(eviction.reserved_amount(EvictionSignal::Memory, 8 << 30), 0);
    }

    #[test]
    fn invalid_values_are_named_in_errors() {
        let output: String = [
            "[hard]\n\"memory.free\" = \"1Mi\"",
            "[hard]\nmemory.available = \"1Mi\"",
            "[hard]\n\"memory.available\" = 100",
            "[hard]\n\"memory.available\" = \"lots\"",
            "[hard]\n\"memory.available\" = \"-1Mi\"",
            "[hard]\n\"memory.available\" = \"0\"",
            "[hard]\n\"nodefs.available\" = \"101%\"",
            "[hard]\n\"nodefs.available\" = \"ten%\"",
            "[soft]\n\"memory.available\" = \"1Mi\"",
            "[soft]\n\"memory.available\" = \"0\"",
            "pressure_transition_seconds = -1",
        ]
        .iter()
        .map(|text| format!("{}\n", parse(text).expect_err(text)))
        .collect();
        expect![[r#"
            unknown variant `memory.free`, expected one of `memory.available`, `nodefs.available`, `nodefs.inodesFree`, `imagefs.available`, `imagefs.inodesFree`, `pid.available`
            unknown variant `memory`, expected one of `memory.available`, `nodefs.available`, `nodefs.inodesFree`, `imagefs.available`, `imagefs.inodesFree`, `pid.available`
            invalid type: integer `100`, expected a string
            "lots" is not a valid quantity: write a number with an optional suffix, such as 500m, 2, 128Mi or 1Gi
            "-1Mi" is negative: use an amount such as "100Mi"
            eviction.hard: an amount must be positive; "0%" disables a signal
            "101%" is not a valid percentage: use a value from "0%" to "100%", such as "10%"
            "ten%" is not a valid percentage: use a value from "0%" to "100%", such as "10%"
            eviction.soft_grace_seconds: list the same signals as in eviction.soft
            eviction.soft: an amount must be positive; "0%" disables a signal
            invalid value: integer `-1`, expected u64
        "#]]
        .assert_eq(&output);
    }
}
