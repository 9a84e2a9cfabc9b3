//! The order of API versions: `v2`, `v1`, `v1beta2`, `v1alpha1`, then other names alphabetically.

use std::cmp::Reverse;

/// The sort key of a version. The preferred version is the least.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum VersionPriority {
    /// A name such as `v1`.
    Stable(Reverse<u64>),
    /// A name such as `v1beta2`.
    Beta(Reverse<(u64, u64)>),
    /// A name such as `v1alpha2`.
    Alpha(Reverse<(u64, u64)>),
    /// Any other name.
    Other(String),
}

impl VersionPriority {
    /// The priority of the version with this name.
    #[must_use]
    pub fn from_name(name: &str) -> Self {
        let rest = name.strip_prefix('v').unwrap_or_default();
        let numbers = |stage: &str| {
            let (major, minor) = rest.split_once(stage)?;
            Some(Reverse((major.parse().ok()?, minor.parse().ok()?)))
        };
        let stable = rest.parse().ok().map(Reverse).map(Self::Stable);
        stable
            .or_else(|| numbers("beta").map(Self::Beta))
            .or_else(|| numbers("alpha").map(Self::Alpha))
            .unwrap_or_else(|| Self::Other(name.to_owned()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stable_and_newer_versions_come_first() {
        let names =
            ["v10", "v2", "v11beta2", "v3beta10", "v3beta9", "v12alpha1", "old1", "old10", "v", "v1beta"];
        assert!(names.is_sorted_by_key(|name| VersionPriority::from_name(name)));
    }
}
