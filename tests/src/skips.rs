//! Skips tests that cannot run on this machine, or fails them if [`NO_SKIPS`] is set. The reason is
//! written directly to stderr, because libtest hides the `eprintln!` output of passing tests.

use std::io::Write as _;

/// The environment variable that turns skips into failures if it is not empty. `.ci/run` sets it, and so
/// does `scripts/test.sh` as root.
pub const NO_SKIPS: &str = "XEBEC_TEST_NO_SKIPS";

/// Whether this process runs as root. If not, reports a skip, and the calling test should return.
///
/// # Panics
/// Without root, if [`NO_SKIPS`] is set.
#[must_use]
pub fn root_or_skip(needed_for: &str) -> bool {
    let root = nix::unistd::geteuid().is_root();
    if !root {
        skip(&format!("root is needed for {needed_for}"));
    }
    root
}

/// Reports that the calling test is skipped.
///
/// # Panics
/// If [`NO_SKIPS`] is set.
pub fn skip(reason: &str) {
    let thread = std::thread::current();
    // libtest names each thread after its test, unless all tests run on the main thread.
    let test = thread.name().filter(|name| *name != "main").unwrap_or("a test");
    let no_skips = std::env::var_os(NO_SKIPS).is_some_and(|value| !value.is_empty());
    match skip_message(no_skips, test, reason) {
        Ok(line) => {
            // A closed stderr must not fail the test.
            let _ = std::io::stderr().write_all(line.as_bytes());
        }
        Err(line) => panic!("{line}"),
    }
}

/// Returns the message for a test that cannot run, as an error if skips are forbidden.
fn skip_message(no_skips: bool, test: &str, reason: &str) -> Result<String, String> {
    if no_skips {
        return Err(format!("{test} cannot run, and {NO_SKIPS} forbids skipping it: {reason}"));
    }
    Ok(format!("SKIPPED {test}: {reason}\n"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn skip_reports_its_reason_and_fails_when_forbidden() {
        let reason = "root is needed for mounts";
        assert_eq!(
            skip_message(false, "volumes::mounts", reason),
            Ok(format!("SKIPPED volumes::mounts: {reason}\n"))
        );
        let failure = "volumes::mounts cannot run, and XEBEC_TEST_NO_SKIPS forbids skipping it: root is needed for mounts";
        assert_eq!(skip_message(true, "volumes::mounts", reason), Err(failure.to_owned()));
    }
}
