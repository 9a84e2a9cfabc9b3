//! `cargo xtask check`: the quick check before a commit. It runs the lints, and the tests of the packages that have
//! changed. The packages that depend on those are only compiled.

use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;
use clap::Args;

use crate::commands::{WorkspaceDirs, read_output};
use crate::side_by_side::default_suite_count;
use crate::suites::{TestSuite, run_suites};
use crate::verify;

/// Files and folders outside all packages, each with the suite that uses it.
const OUTSIDE_FILES: &[(&str, &str)] = &[
    ("README.md", "tests/readme"),
    ("cluster-configs", "tests/readme"),
    ("examples", "tests/readme"),
    ("proto", "rpc"),
    ("proto", "tests/grpcurl"),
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
    verify::run_lints()?.finish()?;
    let mut suites = TestSuite::build(&[])?;
    suites.retain(|suite| changed.iter().any(|file| is_tested_by(&dirs.root, file, suite)));
    for name in BUILD_FILES {
        if changed.iter().any(|file| file.starts_with(dirs.root.join(name))) {
            println!("check: {name} has changed, which concerns every suite: also run scripts/test.sh");
        }
    }
    if suites.is_empty() {
        println!("check: no test ran, because no package has changed since {}", args.since);
        return Ok(());
    }
    run_suites(&dirs, suites, default_suite_count())
}

fn list_changed_files(root: &Path, since: &str) -> Result<Vec<PathBuf>> {
    let git = |args: &[&str]| read_output(Command::new("git").args(args).current_dir(root));
    let tracked = git(&["diff", "--name-only", "--no-renames", "-z", since, "--"])?;
    let new = git(&["ls-files", "--others", "--exclude-standard", "-z"])?;
    Ok((tracked + &new).split_terminator('\0').map(|file| root.join(file)).collect())
}

/// A file of an integration test concerns only that test. Any other file concerns all suites of its package.
fn is_tested_by(root: &Path, file: &Path, suite: &TestSuite) -> bool {
    if OUTSIDE_FILES.iter().any(|(path, name)| suite.name == *name && file.starts_with(root.join(path))) {
        return true;
    }
    match file.strip_prefix(suite.package_dir.join("tests")) {
        Ok(rest) => {
            suite.integration_test.as_ref().is_some_and(|name| rest.with_extension("").starts_with(name))
        }
        Err(_) => file.starts_with(&suite.package_dir),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_selects_the_suites_of_its_package_or_its_own() {
        let suites = [None, Some("disk"), Some("disk_full")].map(|name| TestSuite {
            name: name.unwrap_or("rpc").to_owned(),
            package_dir: "/rpc".into(),
            integration_test: name.map(str::to_owned),
            executable: "program".into(),
        });
        let select = |file: &str| -> Vec<&str> {
            let selected = suites.iter().filter(|suite| is_tested_by(Path::new("/"), Path::new(file), suite));
            selected.map(|suite| suite.name.as_str()).collect()
        };
        assert_eq!(select("/rpc/src/tests/a.rs"), ["rpc", "disk", "disk_full"]);
        assert_eq!(select("/rpc/tests/disk/main.rs"), ["disk"]);
        assert_eq!(select("/rpc/tests/disk_full.rs"), ["disk_full"]);
        assert_eq!(select("/proto/xebec/v1/cluster.proto"), ["rpc"]);
        assert_eq!(select("/rpc-client/src/lib.rs"), [""; 0]);
    }
}
