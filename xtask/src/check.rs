//! `cargo xtask check`: the quick check before a commit. It runs the lints, and the tests of the packages that have
//! changed. The packages that depend on those are only checked by Clippy.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use cargo_metadata::Package;
use clap::Args;

use crate::commands::{WorkspaceDirs, read_output};
use crate::side_by_side::default_suite_count;
use crate::suites::{SuiteSource, TestSuite, run_suites};
use crate::verify;

/// Files and folders outside all packages, each with the suite that uses it.
const OUTSIDE_FILES: &[(&str, &str)] = &[
    ("README.md", "tests/readme"),
    ("cluster-configs", "tests/readme"),
    ("examples", "tests/readme"),
    ("proto/xebec/raft", "raft"),
    ("proto/xebec/v1", "rpc"),
    ("proto/xebec/v1", "tests/grpcurl"),
    ("scripts", "tests/readme"),
];
/// A change to one of these concerns every suite, and all of them take too long for this check.
const BUILD_FILES: &[&str] = &[".cargo", "Cargo.lock", "Cargo.toml", "patches", "rust-toolchain.toml"];

/// Arguments of `check`.
#[derive(Args)]
pub(crate) struct CheckArgs {
    /// The commit to compare the files with.
    #[arg(long, value_name = "COMMIT", default_value = "HEAD")]
    since: String,
}

pub(crate) fn run(args: &CheckArgs) -> Result<()> {
    let dirs = WorkspaceDirs::locate()?;
    let changed = list_changed_files(&dirs.root, &args.since)?;
    let has_changed = |package: &Package| {
        let folder = package.manifest_path.parent().expect("a manifest is in a folder");
        changed.iter().any(|file| file.starts_with(folder))
    };
    verify::run_lints(has_changed)?.finish()?;
    let mut suites = SuiteSource::list()?;
    suites.retain(|suite| {
        suite.runs_in_ci() && changed.iter().any(|file| is_tested_by(&dirs.root, file, suite))
    });
    for name in BUILD_FILES {
        if changed.iter().any(|file| file.starts_with(dirs.root.join(name))) {
            println!("check: {name} has changed, which concerns every suite: also run scripts/test.sh");
        }
    }
    if suites.is_empty() {
        println!("check: no test ran, because no package has changed since {}", args.since);
        return Ok(());
    }
    run_suites(&dirs, TestSuite::build(suites)?, default_suite_count())
}

fn list_changed_files(root: &Path, since: &str) -> Result<Vec<PathBuf>> {
    let git = |args: &[&str]| read_output(Command::new("git").args(args).current_dir(root));
    let tracked = git(&["diff", "--name-only", "--no-renames", "-z", since, "--"])?;
    let new = git(&["ls-files", "--others", "--exclude-standard", "-z"])?;
    Ok((tracked + &new).split_terminator('\0').map(|file| root.join(file)).collect())
}

fn is_tested_by(root: &Path, file: &Path, suite: &SuiteSource) -> bool {
    suite.is_concerned_by(file)
        || OUTSIDE_FILES.iter().any(|(path, name)| suite.name == *name && file.starts_with(root.join(path)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_selects_the_suites_of_its_package_or_its_own() {
        let root = WorkspaceDirs::locate().expect("a workspace").root;
        let names = ["raft", "raft/durability", "rpc", "tests", "tests/grpcurl", "tests/services"];
        let suites = SuiteSource::find_named(&names).expect("they exist");
        let select = |file: &str| -> Vec<&str> {
            let selected = suites.iter().filter(|suite| is_tested_by(&root, &root.join(file), suite));
            selected.map(|suite| suite.name.as_str()).collect()
        };
        assert_eq!(select("crates/store/raft/src/tests/a.rs"), ["raft", "raft/durability"]);
        assert_eq!(select("crates/store/raft/tests/durability/main.rs"), ["raft/durability"]);
        assert_eq!(select("crates/store/raft/tests/durability_of_more.rs"), [""; 0]);
        assert_eq!(select("crates/store/raft-client/src/lib.rs"), [""; 0]);
        assert_eq!(select("tests/tests/e2e/grpcurl.txt"), ["tests/grpcurl"]);
        assert_eq!(select("tests/tests/e2e/services/policies.rs"), ["tests/services"]);
        assert_eq!(select("tests/tests/e2e/main.rs"), ["tests/grpcurl", "tests/services"]);
        assert_eq!(select("tests/src/demo.rs"), ["tests", "tests/grpcurl", "tests/services"]);
        assert_eq!(select("proto/xebec/v1/cluster.proto"), ["rpc", "tests/grpcurl"]);
    }
}
