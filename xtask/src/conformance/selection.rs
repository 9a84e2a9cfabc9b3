//! Selects tests by the lists in `tests/conformance/` or by parts of their names.

use anyhow::{Result, bail};

use super::ConformanceArgs;

const EXPECTED_FAILURES: &str = include_str!("../../../tests/conformance/expected-failures.txt");
const EXTENDED_FAILURES: &str = include_str!("../../../tests/conformance/extended-failures.txt");
const GUEST_FAILURES: &str = include_str!("../../../tests/conformance/guest-failures.txt");
const QUICK_TESTS: &str = include_str!("../../../tests/conformance/quick.txt");

fn entries(list: &str) -> impl Iterator<Item = &str> {
    list.lines().filter(|line| !line.is_empty() && !line.starts_with('#'))
}

/// The tests that a run chooses from.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum TestSet {
    Conformance,
    Extended,
    Guests,
}

impl TestSet {
    pub(super) fn folder_name(self) -> &'static str {
        match self {
            Self::Conformance => "conformance",
            Self::Extended => "conformance-extended",
            Self::Guests => "conformance-guests",
        }
    }

    /// A test may be in two sets.
    pub(super) fn journal_key(self, name: &str) -> String {
        format!("{}: {name}", self.folder_name())
    }

    pub(super) fn is_expected_failure(self, name: &str) -> bool {
        entries(self.failures()).any(|entry| entry == name)
    }

    fn failures(self) -> &'static str {
        match self {
            Self::Conformance => EXPECTED_FAILURES,
            Self::Extended => EXTENDED_FAILURES,
            Self::Guests => GUEST_FAILURES,
        }
    }
}

/// The tests to run. Expected failures run only if `names` asks for them, because most of them wait for
/// many minutes.
pub(super) fn select<'a>(all: &'a [String], args: &ConformanceArgs) -> Result<Vec<&'a str>> {
    select_except(all, &args.names, args.quick, args.test_set().failures())
}

fn select_except<'a>(
    all: &'a [String],
    names: &[String],
    quick: bool,
    failures: &str,
) -> Result<Vec<&'a str>> {
    let parts: Vec<&str> =
        if quick { entries(QUICK_TESTS).collect() } else { names.iter().map(String::as_str).collect() };
    let mut named = parts.iter().copied().chain(entries(failures));
    if let Some(unknown) = named.find(|part| !all.iter().any(|name| name.contains(part))) {
        bail!("no conformance test has {unknown:?} in its name");
    }
    let is_named = |name: &&str| parts.is_empty() || parts.iter().any(|part| name.contains(part));
    let selected = all.iter().map(String::as_str).filter(is_named);
    Ok(selected
        .filter(|name| !names.is_empty() || entries(failures).all(|failure| failure != *name))
        .collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expected_failures_run_only_by_name() {
        let all = ["fails", "works"].map(String::from);
        let select = |names: &[String]| select_except(&all, names, false, "# A reason.\nfails\n");
        assert_eq!(select(&[]).expect("selected"), ["works"]);
        assert_eq!(select(&all[..1]).expect("selected"), ["fails"]);
        assert!(select(&["misspelled".into()]).is_err());
    }

    /// The list cannot grow without lowering the published number.
    #[test]
    fn the_manual_counts_every_expected_failure() {
        const SUITE_SIZE: usize = 462;
        let claim = format!("{} of {SUITE_SIZE}", SUITE_SIZE - entries(EXPECTED_FAILURES).count());
        assert!(include_str!("../../../docs/reference/compatibility.md").contains(&claim), "{claim}");
    }
}
