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
    suites.retain(|suite| changed.iter().any(|file| is_tested_by(file, suite)));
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
fn is_tested_by(file: &Path, suite: &TestSuite) -> bool {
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
            name: name.unwrap_or("unit").to_owned(),
            package_dir: "/api".into(),
            integration_test: name.map(str::to_owned),
            executable: "program".into(),
        });
        let select = |file: &str| -> Vec<&str> {
            let selected = suites.iter().filter(|suite| is_tested_by(Path::new(file), suite));
            selected.map(|suite| suite.name.as_str()).collect()
        };
        assert_eq!(select("/api/src/tests/a.rs"), ["unit", "disk", "disk_full"]);
        assert_eq!(select("/api/tests/disk/main.rs"), ["disk"]);
        assert_eq!(select("/api/tests/disk_full.rs"), ["disk_full"]);
        assert_eq!(select("/apiserver/src/lib.rs"), [""; 0]);
    }
}
