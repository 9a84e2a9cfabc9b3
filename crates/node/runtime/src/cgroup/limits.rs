//! Translates limits to the files of cgroup v1 and v2. Pure.

use crate::shim::{cpu_quota_us, cpu_shares};
use crate::{HugePageLimit, Resources, RuntimeError};

/// A value for a file of a cgroup.
#[derive(Debug)]
pub(super) struct CgroupSetting {
    pub(super) controller: &'static str,
    pub(super) file: String,
    pub(super) value: String,
}

impl CgroupSetting {
    fn new(controller: &'static str, name: &str, value: impl ToString) -> CgroupSetting {
        CgroupSetting { controller, file: format!("{controller}.{name}"), value: value.to_string() }
    }
}

/// How CPU shares become a weight of cgroup v2. Siblings must use the same scale.
#[derive(Debug, Clone, Copy)]
pub(crate) enum WeightScale {
    /// The kubelet's, for pods and their parents: one CPU weighs 39.
    Linear,
    /// libcontainer's, with which containers start: one CPU weighs 100.
    Logarithmic,
}

impl WeightScale {
    /// Maps 2..=262144 to 1..=10000.
    fn weight(self, shares: u64) -> u64 {
        match self {
            WeightScale::Linear => 1 + (shares - 2) * 9999 / 262_142,
            WeightScale::Logarithmic => {
                let log = (shares as f64).log2();
                10f64.powf((log - 1.0) * (log + 126.0) / 612.0).ceil() as u64
            }
        }
    }
}

/// The settings for the limits that are present, except the CPU set.
pub(super) fn settings(resources: &Resources, unified: bool, scale: WeightScale) -> Vec<CgroupSetting> {
    let mut all = Vec::new();
    all.extend(resources.memory_limit_bytes.map(|bytes| memory_limit(Some(bytes), unified)));
    all.extend(resources.cpu_request_millis.map(|millis| cpu_weight(millis, unified, scale)));
    if let Some(millis) = resources.cpu_limit_millis {
        all.extend((!unified).then(|| CgroupSetting::new("cpu", "cfs_period_us", 100_000)));
        all.push(cpu_limit(Some(millis), unified));
    }
    all.extend(resources.pids_limit.map(|count| CgroupSetting::new("pids", "max", count)));
    all.extend(resources.huge_pages.iter().map(|limit| huge_page_limit(*limit, unified)));
    all
}

/// The settings that lift the absent limits of CPU and memory.
pub(super) fn lifted_settings(resources: &Resources, unified: bool) -> Vec<CgroupSetting> {
    let lifted = [
        resources.memory_limit_bytes.is_none().then(|| memory_limit(None, unified)),
        resources.cpu_request_millis.is_none().then(|| cpu_weight(0, unified, WeightScale::Linear)),
        resources.cpu_limit_millis.is_none().then(|| cpu_limit(None, unified)),
    ];
    lifted.into_iter().flatten().collect()
}

/// Rejects a memory limit that the kernel could meet only by killing a process.
pub(crate) fn check_memory_limit(resources: &Resources, used_bytes: u64) -> Result<(), RuntimeError> {
    match resources.memory_limit_bytes {
        Some(limit) if limit < used_bytes => Err(RuntimeError::Invalid(format!(
            "cannot set the memory limit ({limit}) below current usage ({used_bytes} bytes)"
        ))),
        _ => Ok(()),
    }
}

fn cpu_weight(millis: u64, unified: bool, scale: WeightScale) -> CgroupSetting {
    let shares = cpu_shares(millis);
    match unified {
        true => CgroupSetting::new("cpu", "weight", scale.weight(shares)),
        false => CgroupSetting::new("cpu", "shares", shares),
    }
}

fn cpu_limit(millis: Option<u64>, unified: bool) -> CgroupSetting {
    let quota = or_unlimited(millis.map(cpu_quota_us), unified);
    match unified {
        true => CgroupSetting::new("cpu", "max", format!("{quota} 100000")),
        false => CgroupSetting::new("cpu", "cfs_quota_us", quota),
    }
}

fn memory_limit(bytes: Option<u64>, unified: bool) -> CgroupSetting {
    CgroupSetting::new("memory", byte_limit_name(unified), or_unlimited(bytes, unified))
}

fn huge_page_limit(limit: HugePageLimit, unified: bool) -> CgroupSetting {
    let size = limit.page_size_name();
    CgroupSetting::new("hugetlb", &format!("{size}.{}", byte_limit_name(unified)), limit.limit_bytes)
}

fn byte_limit_name(unified: bool) -> &'static str {
    if unified { "max" } else { "limit_in_bytes" }
}

fn or_unlimited(limit: Option<u64>, unified: bool) -> String {
    limit.map_or_else(|| if unified { "max" } else { "-1" }.to_owned(), |limit| limit.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn show(settings: Vec<CgroupSetting>) -> String {
        settings.iter().map(|it| format!("{}={}", it.file, it.value)).collect::<Vec<_>>().join(", ")
    }

    #[test]
    fn limits_map_to_the_files_of_both_versions() {
        let pages = |page_size_bytes| HugePageLimit { page_size_bytes, limit_bytes: 0 };
        let resources = Resources {
            cpu_request_millis: Some(1000),
            cpu_limit_millis: Some(1500),
            memory_limit_bytes: Some(4096),
            pids_limit: Some(9),
            huge_pages: vec![pages(2 << 20), pages(1 << 30)],
            ..Resources::default()
        };
        assert_eq!(
            show(settings(&resources, true, WeightScale::Linear)),
            "memory.max=4096, cpu.weight=39, cpu.max=150000 100000, pids.max=9, hugetlb.2MB.max=0, \
             hugetlb.1GB.max=0"
        );
        assert_eq!(
            show(settings(&resources, false, WeightScale::Linear)),
            "memory.limit_in_bytes=4096, cpu.shares=1024, cpu.cfs_period_us=100000, cpu.cfs_quota_us=150000, \
             pids.max=9, hugetlb.2MB.limit_in_bytes=0, hugetlb.1GB.limit_in_bytes=0"
        );
        assert_eq!(show(lifted_settings(&resources, true)), "");
    }

    #[test]
    fn resized_containers_get_the_weights_of_libcontainer() {
        let weights =
            [0, 100, 1000, u64::MAX].map(|millis| WeightScale::Logarithmic.weight(cpu_shares(millis)));
        assert_eq!(weights, [1, 17, 100, 10_000]);
    }

    #[test]
    fn absent_limits_are_lifted() {
        let lifted = |unified| show(lifted_settings(&Resources::default(), unified));
        assert_eq!(lifted(true), "memory.max=max, cpu.weight=1, cpu.max=max 100000");
        assert_eq!(lifted(false), "memory.limit_in_bytes=-1, cpu.shares=2, cpu.cfs_quota_us=-1");
    }
}
