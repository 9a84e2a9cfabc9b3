//! What each part of the release check exercises.
//!
//! A file counts for every part, unless this table says otherwise. So what it forgets costs time, and hides no failure.

use super::CheckPart;

/// No part runs these packages.
pub(super) const UNUSED_PACKAGES: &[&str] = &["xebec-bench", "xebec-fuzz"];

/// These files and folders count only for a part that names them in [`PartSources::own_paths`]. So do the Markdown
/// files at the root, and the settings of Clippy.
pub(super) const UNUSED_PATHS: &[&str] = &[
    ".ci",
    ".github",
    ".gitignore",
    "LICENSE",
    "NOTICE",
    "deny.toml",
    "docs",
    "rustfmt.toml",
    "scripts/check-clients.sh",
    "scripts/check-page.sh",
    "scripts/package-xctl.sh",
    "scripts/test.sh",
    "xtask/src/bench.rs",
    "xtask/src/chart.rs",
    "xtask/src/check.rs",
    "xtask/src/facts",
    "xtask/src/facts.rs",
    // A change to this table changes the files of the parts that it concerns.
    "xtask/src/release_check/part_sources.rs",
    "xtask/src/verify",
    "xtask/src/verify.rs",
];

/// How the sources of one part differ from the whole checkout. Each name must exist.
#[derive(Default)]
pub(super) struct PartSources {
    /// The packages of the workspace that the part does not exercise.
    pub(super) skipped_packages: &'static [&'static str],
    /// The suites that it runs or reads: files or folders of these names, at any depth below a package's `tests/`.
    pub(super) suites: &'static [&'static str],
    /// The packages whose unit tests it runs.
    pub(super) unit_tests_of: &'static [&'static str],
    /// Files and folders that count only for the parts that name them.
    pub(super) own_paths: &'static [&'static str],
}

impl CheckPart {
    pub(super) fn sources(self) -> PartSources {
        let whole = PartSources::default();
        match self {
            Self::Binary => PartSources { suites: &["binary"], ..whole },
            Self::ReleasedData => PartSources {
                skipped_packages: &[
                    "xebec-announcer",
                    "xebec-dns",
                    "xebec-ingress",
                    "xebec-page",
                    "xebec-proxy",
                    "xebec-tests",
                    "xebec-why",
                ],
                own_paths: &[
                    "scripts/released-backups.sh",
                    "tests/released",
                    "xtask/src/release_check/released_data",
                ],
                ..whole
            },
            Self::Compatibility => PartSources {
                skipped_packages: &["xebec-page", "xebec-replication", "xebec-volume-backup", "xebec-why"],
                // The libraries take the Python packages of `clients`.
                suites: &["clients", "compatibility"],
                own_paths: &["scripts/peer-programs.sh"],
                ..whole
            },
            Self::Faults => PartSources {
                skipped_packages: &["xebec-page"],
                suites: &["cluster_faults", "durability", "history"],
                unit_tests_of: &["xebec-replication"],
                ..whole
            },
            Self::Replicated => PartSources {
                skipped_packages: &["xebec-page"],
                suites: &["replicated"],
                own_paths: &["docs/storage/replicated.md", "packaging", "scripts/replicated-host-test.sh"],
                ..whole
            },
            Self::ReplicatedFaults => PartSources {
                skipped_packages: &[
                    "xebec-announcer",
                    "xebec-cel",
                    "xebec-crd",
                    "xebec-ingress",
                    "xebec-ingress-routes",
                    "xebec-page",
                    "xebec-volume-backup",
                    "xebec-why",
                ],
                suites: &["replicated"],
                ..whole
            },
            Self::UserData => PartSources {
                skipped_packages: &["xebec-replication"],
                suites: &["buckets", "user_data"],
                own_paths: &["docs/start/tutorial.md", "packaging", "scripts/s3-servers.sh"],
                ..whole
            },
            Self::Conformance | Self::Extended | Self::Guests => PartSources {
                skipped_packages: &[
                    "xebec-page",
                    "xebec-replication",
                    "xebec-tests",
                    "xebec-volume-backup",
                    "xebec-why",
                ],
                own_paths: &[
                    "scripts/conformance-images.sh",
                    "tests/conformance",
                    "xtask/src/conformance",
                    "xtask/src/conformance.rs",
                ],
                ..whole
            },
            Self::HostTest => PartSources {
                skipped_packages: &["xebec-page", "xebec-replication", "xebec-tests"],
                own_paths: &[
                    "packaging",
                    "scripts/host-cases.sh",
                    "scripts/host-network-cases.sh",
                    "scripts/host-pod-cases.sh",
                    "scripts/host-release-cases.sh",
                    "scripts/host-test.sh",
                    "scripts/host-upgrade-cases.sh",
                    "scripts/released-package.sh",
                ],
                ..whole
            },
        }
    }
}
