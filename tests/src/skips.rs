//! Tests that cannot run everywhere. One that is skipped says so, and why, on the process's own
//! stderr: what a test prints by macros is shown only when it fails. Where nothing may be skipped it fails.

use std::io::Write as _;

/// Set, and not empty, where every test must run: by `scripts/test.sh` as root, and by `.ci/run`.
pub const NO_SKIPS: &str = "XEBEC_TEST_NO_SKIPS";

/// Whether this process is root. If not, the test that asks is to end: it is skipped, and that is said.
///
/// # Panics
/// When it is not, where nothing may be skipped.
#[must_use]
pub fn root_or_skip(needed_for: &str) -> bool {
    let root = nix::unistd::geteuid().is_root();
    if !root {
        skip(&format!("root is needed for {needed_for}"));
    }
    root
}

/// Says that the test that asks is skipped.
///
/// # Panics
/// Where nothing may be skipped.
pub fn skip(reason: &str) {
    let thread = std::thread::current();
    // libtest names a thread after its test, unless all of them run on the first one.
    let test = thread.name().filter(|name| *name != "main").unwrap_or("a test");
    let no_skips = std::env::var_os(NO_SKIPS).is_some_and(|value| !value.is_empty());
    match skip_message(no_skips, test, reason) {
        Ok(line) => {
            // Where stderr is closed there is nobody to tell.
            let _ = std::io::stderr().write_all(line.as_bytes());
        }
        Err(line) => panic!("{line}"),
    }
}

/// What is said of a test that cannot run; an error where it must.
fn skip_message(no_skips: bool, test: &str, reason: &str) -> Result<String, String> {
    if no_skips {
        return Err(format!("{test} cannot run, and {NO_SKIPS} says that every test must: {reason}"));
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
        let failure = "volumes::mounts cannot run, and XEBEC_TEST_NO_SKIPS says that every test must: root is needed for mounts";
        assert_eq!(skip_message(true, "volumes::mounts", reason), Err(failure.to_owned()));
    }
}
