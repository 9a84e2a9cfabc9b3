//! Checks the layers of ARCHITECTURE.md: dependencies point down, pure crates do no I/O, and no
//! product code depends on a fake.

use anyhow::Result;
use cargo_metadata::{Dependency, DependencyKind, Metadata};

use super::fail_if_any;

/// The libraries that all others may depend on. Names omit the prefix `xebec-`.
const BASE_CRATES: &[&str] = &["files", "json", "apimachinery", "model"];

/// Each library, and the other libraries that it may depend on.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("files", &[]),
    ("json", &[]),
    ("apimachinery", &[]),
    ("model", &[]),
    ("schema", &[]),
    ("cel", &[]),
    ("apply", &["schema"]),
    ("crd", &["cel", "schema"]),
    ("admission", &["cel", "schema"]),
    ("replication", &[]),
    ("kinds", &["cel", "replication", "schema"]),
    ("state", &[]),
    ("history", &["state"]),
    ("scheduler", &["cel"]),
    ("service-routes", &[]),
    ("traffic", &["service-routes"]),
    ("ingress-routes", &["service-routes", "traffic"]),
    ("network-policy", &["service-routes"]),
    ("user-certificates", &[]),
    (
        "controllers",
        &["ingress-routes", "kinds", "replication", "schema", "service-routes", "user-certificates"],
    ),
    (
        "why",
        &[
            "history",
            "ingress-routes",
            "kinds",
            "network-policy",
            "replication",
            "scheduler",
            "service-routes",
            "user-certificates",
            "traffic",
        ],
    ),
    ("rpc", &["user-certificates"]),
    ("client", &["kinds", "rpc", "schema"]),
    ("datagram", &[]),
    ("metrics", &["traffic"]),
    ("wakeups", &[]),
    ("netlink", &["wakeups"]),
    ("nss", &[]),
    ("shares", &[]),
    ("announcer", &["netlink"]),
    ("web-client", &["rpc"]),
    ("cluster-backup", &["history", "rpc", "state", "web-client"]),
    ("file-tree", &["rpc"]),
    ("volume-backup", &["cluster-backup", "file-tree", "rpc"]),
    ("package", &["rpc"]),
    ("raft", &["history", "rpc", "schema", "state", "wakeups"]),
    ("runtime", &["netlink", "rpc", "schema", "shares"]),
    (
        "apiserver",
        &[
            "admission",
            "apply",
            "cel",
            "crd",
            "history",
            "kinds",
            "metrics",
            "network-policy",
            "replication",
            "rpc",
            "schema",
            "service-routes",
            "shares",
            "state",
            "traffic",
            "wakeups",
        ],
    ),
    (
        "master",
        &[
            "announcer",
            "apiserver",
            "cluster-backup",
            "controllers",
            "history",
            "ingress-routes",
            "kinds",
            "netlink",
            "package",
            "raft",
            "replication",
            "rpc",
            "scheduler",
            "schema",
            "service-routes",
            "shares",
            "state",
            "volume-backup",
            "wakeups",
        ],
    ),
    (
        "agent",
        &[
            "client",
            "file-tree",
            "kinds",
            "metrics",
            "netlink",
            "network-policy",
            "package",
            "replication",
            "rpc",
            "runtime",
            "schema",
            "service-routes",
            "shares",
            "traffic",
            "volume-backup",
            "wakeups",
        ],
    ),
    (
        "proxy",
        &[
            "announcer",
            "client",
            "datagram",
            "metrics",
            "netlink",
            "rpc",
            "service-routes",
            "shares",
            "traffic",
            "wakeups",
        ],
    ),
    (
        "ingress",
        &[
            "client",
            "ingress-routes",
            "metrics",
            "rpc",
            "service-routes",
            "shares",
            "user-certificates",
            "traffic",
        ],
    ),
    ("dns", &["client", "datagram", "metrics", "service-routes", "shares", "traffic", "wakeups"]),
    ("ctl-core", &["client", "history", "kinds", "replication", "rpc", "schema", "traffic", "why"]),
    ("page", &["client", "history", "kinds", "replication", "rpc", "ctl-core", "traffic", "why"]),
    (
        "ctl",
        &[
            "cluster-backup",
            "client",
            "history",
            "kinds",
            "package",
            "page",
            "replication",
            "rpc",
            "schema",
            "ctl-core",
            "traffic",
            "web-client",
            "why",
        ],
    ),
];

/// Crates that take time, IDs and randomness as arguments and do no I/O.
const PURE_CRATES: &[&str] = &[
    "apimachinery",
    "model",
    "schema",
    "cel",
    "apply",
    "crd",
    "admission",
    "kinds",
    "state",
    "history",
    "scheduler",
    "controllers",
    "service-routes",
    "ingress-routes",
    "network-policy",
    "replication",
    "user-certificates",
    "traffic",
    "why",
];

/// Third-party crates that a pure crate must not depend on.
const IMPURE_CRATES: &[&str] =
    &["tokio", "tonic", "sled", "rand", "openraft", "libcontainer", "nix", "libc", "uuid"];

/// Crates above all layers.
const TOOLING_CRATES: &[&str] = &["bench", "fuzz", "tests"];

/// Checks the normal dependencies of every library.
///
/// # Errors
/// Lists each forbidden dependency, and each library without a layer.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    let mut violations = Vec::new();
    for package in metadata.workspace_packages() {
        let Some(name) = package.name.strip_prefix("xebec-").filter(|name| !TOOLING_CRATES.contains(name))
        else {
            continue;
        };
        let Some((_, allowed)) = ALLOWED_DEPENDENCIES.iter().find(|(library, _)| *library == name) else {
            violations.push(format!("{name} has no layer: add it to {}", file!()));
            continue;
        };
        let dependencies =
            package.dependencies.iter().filter(|dependency| dependency.kind == DependencyKind::Normal);
        violations.extend(dependencies.filter_map(|dependency| find_violation(name, allowed, dependency)));
    }
    fail_if_any(violations)
}

fn find_violation(library: &str, allowed: &[&str], dependency: &Dependency) -> Option<String> {
    let name = dependency.name.as_str();
    if name
        .strip_prefix("xebec-")
        .is_some_and(|name| !allowed.contains(&name) && !BASE_CRATES.contains(&name))
    {
        Some(format!("{library} must not depend on {name}"))
    } else if PURE_CRATES.contains(&library) && IMPURE_CRATES.contains(&name) {
        Some(format!("{library} is pure and must not depend on {name}"))
    } else if dependency.features.iter().any(|feature| feature == "fake") {
        Some(format!("{library} enables the fake of {name}: do that in [dev-dependencies] only"))
    } else {
        None
    }
}
