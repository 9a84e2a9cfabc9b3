//! Checks the dependencies that ARCHITECTURE.md describes: they run down to the base, few crates depend on those that
//! change often, pure crates do no I/O, and no product code depends on a fake.
//!
//! A crate is known by its path below `crates/`. Packages elsewhere are tooling, and may use anything.

use std::fs;
use std::path::Path;

use anyhow::Result;
use cargo_metadata::{DependencyKind, Metadata, Package};

use super::fail_if_any;

/// What a folder or a single crate may use, beside its own folder and `base`.
const ALLOWED_USES: &[(&str, &[&str])] = &[
    ("base", &[]),
    // Its socket carries the counts of traffic.
    ("base/metrics", &["network/traffic"]),
    ("network", &[]),
    // An undo reads a claim's records.
    ("store", &["volumes/volume-records"]),
    // Files travel in the agent's protocol, and to the same targets as a cluster's backup.
    ("volumes", &["node/node-rpc", "store/cluster-backup"]),
    // It is a part of the master, and writes through the API server.
    ("volumes/volume-operations", &["control-plane/apiserver", "control-plane/controllers", "store/state"]),
    ("node", &["network", "volumes"]),
    // A master calls agents, and installs packages as they do.
    ("control-plane", &["store", "network", "volumes", "node/node-rpc", "node/package"]),
    // `why` asks the scheduler's filters, and `xctl` reads the packages of an upgrade.
    ("clients", &["store", "network", "volumes", "control-plane/scheduler", "node/package"]),
    ("xebec", &["control-plane", "node", "network", "volumes", "clients"]),
];

/// A crate on which only the listed ones may depend directly.
struct RestrictedCrate {
    name: &'static str,
    users: &'static [&'static str],
    reason: &'static str,
}

/// An edit to a rule of sleep, volumes, validation or `why` should rebuild at most a third of the product. Before you
/// add a user, count all that depends on that user.
const RESTRICTED_CRATES: &[RestrictedCrate] = &[
    RestrictedCrate {
        name: "sleep",
        users: &["apiserver", "controllers", "validation"],
        reason: "a rule of sleep must rebuild only the control plane; its names are in `model`",
    },
    RestrictedCrate {
        name: "volume-rules",
        users: &["controllers", "ctl", "scheduler", "volume-operations", "why"],
        reason: "a rule of volumes must not rebuild the API server or the agent; formats go to `volume-records`",
    },
    RestrictedCrate {
        name: "backup-rules",
        users: &["volume-operations"],
        reason: "only the leader takes these decisions; the records are in `volume-records`",
    },
    RestrictedCrate {
        name: "volume-operations",
        users: &["master"],
        reason: "it depends on the control plane, and the other crates of volumes lie below that",
    },
    RestrictedCrate {
        name: "replication",
        users: &["agent"],
        reason: "only the agent takes its steps; the record is in `volume-records`",
    },
    RestrictedCrate {
        name: "validation",
        users: &["apiserver", "master", "xebec"],
        reason: "a rule of validation must rebuild only the API server and its hosts; the rows are in `kinds`",
    },
    RestrictedCrate {
        name: "why",
        users: &["ctl", "ctl-core", "page"],
        reason: "a new explanation must rebuild only the clients; the sentences that it reads are in `messages`",
    },
    RestrictedCrate { name: "raft", users: &["master"], reason: "all others know the store only as `state`" },
    RestrictedCrate {
        name: "ingress-routes",
        users: &["controllers", "ingress", "master", "why"],
        reason: "the API server reaches it through a trait that `master` implements",
    },
];

/// The one impure crate that pure ones may use: its decoders take bytes.
const DECODERS: &str = "base/files";

/// Third-party crates that a pure crate must not depend on.
const IMPURE_LIBRARIES: &[&str] =
    &["tokio", "tonic", "sled", "rand", "openraft", "libcontainer", "nix", "libc", "uuid"];

/// A crate of the product.
struct ProductCrate {
    /// Its path below `crates/`.
    path: String,
    /// Whether its `clippy.toml` forbids the clock.
    is_pure: bool,
    dependencies: Vec<Dependency>,
}

/// A dependency of product code.
struct Dependency {
    /// The path of a crate of the product, or else the name of a package.
    target: String,
    enables_fake: bool,
}

/// Checks the normal dependencies of every crate of the product.
///
/// # Errors
/// Lists each forbidden dependency, and each crate outside the known folders.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let root = metadata.workspace_root.as_std_path().join("crates");
    let packages = metadata.workspace_packages();
    let crates: Vec<_> = packages.into_iter().filter_map(|package| read_crate(&root, package)).collect();
    fail_if_any(find_violations(&crates))
}

fn read_crate(root: &Path, package: &Package) -> Option<ProductCrate> {
    let below_root = |folder: &Path| Some(folder.strip_prefix(root).ok()?.to_str()?.to_owned());
    let folder = package.manifest_path.as_std_path().parent()?;
    let path = below_root(folder)?;
    let is_pure =
        fs::read_to_string(folder.join("clippy.toml")).is_ok_and(|text| text.contains("SystemTime::now"));
    let dependencies = package
        .dependencies
        .iter()
        .filter(|dependency| dependency.kind == DependencyKind::Normal)
        .map(|dependency| {
            let path = dependency.path.as_ref().and_then(|folder| below_root(folder.as_std_path()));
            Dependency {
                target: path.unwrap_or_else(|| dependency.name.clone()),
                enables_fake: dependency.features.iter().any(|feature| feature == "fake"),
            }
        })
        .collect();
    Some(ProductCrate { path, is_pure, dependencies })
}

fn find_violations(crates: &[ProductCrate]) -> Vec<String> {
    let mut violations = Vec::new();
    for user in crates {
        if !ALLOWED_USES.iter().any(|(folder, _)| is_within(&user.path, folder)) {
            violations
                .push(format!("{} is in no known folder: move it, or add a row to ALLOWED_USES", user.path));
            continue;
        }
        for dependency in &user.dependencies {
            if let Some(objection) = find_objection(crates, user, dependency) {
                violations
                    .push(format!("{} must not depend on {}: {objection}", user.path, dependency.target));
            }
        }
    }
    violations
}

/// Returns the reason why the crate must not have this dependency.
fn find_objection(
    crates: &[ProductCrate],
    user: &ProductCrate,
    dependency: &Dependency,
) -> Option<&'static str> {
    const IMPURE: &str = "a pure crate does no I/O";
    if dependency.enables_fake {
        return Some("only [dev-dependencies] may enable its fake");
    }
    let Some(used) = crates.iter().find(|used| used.path == dependency.target) else {
        if dependency.target.starts_with("xebec-") {
            return Some("that is tooling");
        }
        return (user.is_pure && IMPURE_LIBRARIES.contains(&dependency.target.as_str())).then_some(IMPURE);
    };
    if let Some(restricted) = RESTRICTED_CRATES.iter().find(|restricted| restricted.name == used.name())
        && !restricted.users.contains(&user.name())
    {
        Some(restricted.reason)
    } else if !user.may_use(used) {
        Some("dependencies run down to the base, as ARCHITECTURE.md shows")
    } else if user.is_pure && !used.is_pure && used.path != DECODERS {
        Some(IMPURE)
    } else {
        None
    }
}

impl ProductCrate {
    fn folder(&self) -> &str {
        self.path.split_once('/').map_or(self.path.as_str(), |(folder, _)| folder)
    }

    fn name(&self) -> &str {
        self.path.rsplit_once('/').map_or(self.path.as_str(), |(_, name)| name)
    }

    /// Whether the folders allow this crate to depend on that one.
    fn may_use(&self, used: &Self) -> bool {
        let mut allowed = ALLOWED_USES
            .iter()
            .filter(|(user, _)| is_within(&self.path, user))
            .flat_map(|(_, allowed)| allowed.iter());
        used.folder() == "base"
            || used.folder() == self.folder()
            || allowed.any(|place| is_within(&used.path, place))
    }
}

/// Whether a crate is this place, or lies in it.
fn is_within(path: &str, place: &str) -> bool {
    Path::new(path).starts_with(place)
}

#[cfg(test)]
mod tests {
    use super::*;

    const PURE: &[&str] = &["base/model", "network/traffic", "store/state"];

    fn new_crate(path: &str, dependencies: Vec<Dependency>) -> ProductCrate {
        ProductCrate { path: path.to_owned(), is_pure: PURE.contains(&path), dependencies }
    }

    /// The violations of one dependency. A target with a slash is a crate of the product.
    fn violations(user: &str, target: &str) -> Vec<String> {
        let dependency = Dependency { target: target.to_owned(), enables_fake: false };
        let mut crates = vec![new_crate(user, vec![dependency])];
        if target.contains('/') {
            crates.push(new_crate(target, Vec::new()));
        }
        find_violations(&crates)
    }

    #[test]
    fn a_crate_uses_its_folder_the_base_and_what_its_rows_name() {
        for (user, target) in [
            ("network/proxy", "network/netlink"),
            ("network/proxy", "base/client"),
            ("node/agent", "network/netlink"),
            ("control-plane/master", "node/package"),
            ("base/metrics", "network/traffic"),
            ("xebec", "node/agent"),
        ] {
            assert_eq!(violations(user, target), [""; 0]);
        }
    }

    #[test]
    fn no_other_dependency_leaves_a_folder() {
        for (user, target) in [
            ("base/client", "network/traffic"),
            ("network/proxy", "node/runtime"),
            ("control-plane/master", "node/agent"),
            ("control-plane/master", "node/package-index"),
        ] {
            let reason = "dependencies run down to the base, as ARCHITECTURE.md shows";
            assert_eq!(violations(user, target), [format!("{user} must not depend on {target}: {reason}")]);
        }
    }

    #[test]
    fn a_restricted_crate_has_only_its_listed_users() {
        assert_eq!(violations("node/agent", "volumes/replication"), [""; 0]);
        assert_eq!(
            violations("volumes/file-tree", "volumes/replication"),
            [
                "volumes/file-tree must not depend on volumes/replication: only the agent takes its steps; the record \
              is in `volume-records`"
            ]
        );
        for (user, target) in [
            ("control-plane/scheduler", "control-plane/sleep"),
            ("control-plane/apiserver", "volumes/volume-rules"),
            ("control-plane/controllers", "control-plane/validation"),
            ("xebec", "clients/why"),
        ] {
            assert_eq!(violations(user, target).len(), 1, "{user} may use {target}");
        }
    }

    #[test]
    fn a_pure_crate_uses_only_pure_crates_and_the_decoders() {
        for target in ["base/model", "base/files", "serde"] {
            assert_eq!(violations("store/state", target), [""; 0]);
        }
        for target in ["base/host", "tokio"] {
            let violation = format!("store/state must not depend on {target}: a pure crate does no I/O");
            assert_eq!(violations("store/state", target), [violation]);
            assert_eq!(violations("store/raft", target), [""; 0]);
        }
    }

    #[test]
    fn product_code_uses_no_fake_and_no_tooling() {
        let fake = Dependency { target: "base/client".to_owned(), enables_fake: true };
        assert_eq!(
            find_violations(&[new_crate("network/dns", vec![fake])]),
            ["network/dns must not depend on base/client: only [dev-dependencies] may enable its fake"]
        );
        assert_eq!(
            violations("xebec", "xebec-all-features"),
            ["xebec must not depend on xebec-all-features: that is tooling"]
        );
    }

    #[test]
    fn a_crate_lies_in_a_known_folder() {
        assert_eq!(
            violations("extras", "serde"),
            ["extras is in no known folder: move it, or add a row to ALLOWED_USES"]
        );
    }
}
