//! The command line of the program `e2e`, which holds all end-to-end suites. Each suite runs in a process of its own.
//!
//! | command | what it does |
//! |---|---|
//! | `e2e SUITE [OPTIONS] [FILTER]` | runs one suite in this process |
//! | `e2e [OPTIONS] [FILTER]` | runs the suites of CI in turn, and fails at the end if one has failed |
//!
//! `cargo test --workspace FILTER` gives its filter to every test program, so a filter that matches nothing here only
//! earns a note. It is an error if it looks like a misspelled suite.
#![allow(clippy::print_stderr, reason = "this is the output of the test program")]

use std::env;
use std::process::{Command, ExitCode, Stdio};

use libtest_mimic::Arguments;

/// The name of a suite, and the function that runs it with one of the runners in [`crate::suite`].
pub type NamedSuite = (&'static str, fn() -> ExitCode);

/// Does what the command line asks for. The suites in `on_request` run only when they are named.
pub fn run(by_default: &[NamedSuite], on_request: &[NamedSuite]) -> ExitCode {
    let words: Vec<String> = env::args().skip(1).collect();
    let suites = [by_default, on_request].concat();
    if let Some((_, run_suite)) =
        suites.iter().find(|(name, _)| words.first().is_some_and(|first| first == name))
    {
        return run_suite();
    }
    let mut selected = list_names(by_default);
    let known = list_names(&suites);
    if let [first, second, ..] = words.as_slice()
        && !first.starts_with('-')
        && !second.starts_with('-')
    {
        eprintln!("error: there is no suite {first:?}: use one of {}", known.join(" "));
        return ExitCode::FAILURE;
    }
    let arguments = Arguments::from_args();
    if let Some(filter) = &arguments.filter {
        // A suite without a match is left out, because it would build the programs and enter its sandbox for nothing.
        selected.retain(|suite| has_matching_test(suite, filter, arguments.exact));
        if selected.is_empty() {
            return report_unmatched(filter, &known);
        }
    }
    run_in_turn(&selected, &words)
}

fn list_names(suites: &[NamedSuite]) -> Vec<&'static str> {
    suites.iter().map(|&(name, _)| name).collect()
}

fn suite_command(suite: &str) -> Command {
    let mut command = Command::new(env::current_exe().expect("a test has a path"));
    command.arg(suite);
    command
}

fn has_matching_test(suite: &str, filter: &str, is_exact: bool) -> bool {
    let mut command = suite_command(suite);
    command.arg("--list").args(is_exact.then_some("--exact")).args(["--", filter]);
    let listing = command.stderr(Stdio::inherit()).output().expect("the test program starts");
    assert!(listing.status.success(), "the suite {suite} cannot list its tests");
    !listing.stdout.is_empty()
}

fn report_unmatched(filter: &str, known: &[&str]) -> ExitCode {
    if let Some(suite) = known.iter().find(|suite| resembles_suite(filter, suite)) {
        eprintln!(
            "error: no test matches {filter:?}: to run the suite {suite}, give its name as the first argument"
        );
        return ExitCode::FAILURE;
    }
    eprintln!("note: {filter:?} names no end-to-end suite and matches none of their tests");
    ExitCode::SUCCESS
}

/// Allows one typing error, and the prefix that `cargo xtask test` uses. Too many words are that close to two letters.
fn resembles_suite(word: &str, suite: &str) -> bool {
    let allowed_errors = usize::from(suite.len() > 2);
    strsim::osa_distance(word.trim_start_matches("tests/"), suite) <= allowed_errors
}

fn run_in_turn(suites: &[&str], words: &[String]) -> ExitCode {
    let mut failed = Vec::new();
    for &suite in suites {
        eprintln!("     Running suite {suite}");
        if !suite_command(suite).args(words).status().expect("the test program starts").success() {
            failed.push(suite);
        }
    }
    if failed.is_empty() {
        return ExitCode::SUCCESS;
    }
    eprintln!("error: these suites failed: {}", failed.join(" "));
    ExitCode::FAILURE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn misspelled_suite_is_told_from_a_filter_for_another_program() {
        for (word, suite) in [("dsn", "dns"), ("bad-days", "bad_days"), ("tests/ui", "ui"), ("pod", "pods")] {
            assert!(resembles_suite(word, suite), "{word}");
        }
        for (word, suite) in [("uid", "ui"), ("dns_cache", "dns"), ("cel", "dns")] {
            assert!(!resembles_suite(word, suite), "{word}");
        }
    }
}
