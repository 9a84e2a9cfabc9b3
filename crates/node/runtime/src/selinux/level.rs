//! The SELinux levels that keep pods from each other's files and processes: a pair of categories for each. Pure.

use std::collections::BTreeSet;
use std::hash::{DefaultHasher, Hash, Hasher};

/// The number of categories in the policies of all distributions.
const CATEGORIES: u64 = 1024;

/// Picks a free level. The search starts at a place that depends on the pod, so that a pod mostly has the same
/// level after a reboot, and its volumes keep their labels.
pub(crate) fn pick_level(pod_uid: &str, taken: &BTreeSet<&str>) -> Option<String> {
    let mut hasher = DefaultHasher::new();
    pod_uid.hash(&mut hasher);
    let start = hasher.finish() % CATEGORIES.pow(2);
    let pairs = (start..CATEGORIES.pow(2)).chain(0..start).map(|slot| (slot / CATEGORIES, slot % CATEGORIES));
    pairs
        .filter(|(one, other)| one != other)
        .map(|(one, other)| format!("s0:c{},c{}", one.min(other), one.max(other)))
        .find(|level| !taken.contains(level.as_str()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_taken_level_is_not_given_again() {
        let mut levels: Vec<String> = Vec::new();
        for _ in 0..50 {
            let level = pick_level("u1", &levels.iter().map(String::as_str).collect()).expect("one is free");
            let (low, high) = level.strip_prefix("s0:c").and_then(|it| it.split_once(",c")).expect("a pair");
            assert!(
                low.parse::<u16>().expect("a number") < high.parse::<u16>().expect("a number"),
                "{level}"
            );
            assert!(!levels.contains(&level), "{level}");
            levels.push(level);
        }
        assert_eq!(pick_level("u1", &BTreeSet::new()).as_ref(), levels.first());
    }
}
