//! Runs the tests of one suite. The program's first argument is the suite's name. The usual test options and at
//! most one name filter follow it.
//!
//! [`run_side_by_side`] is for tests that share nothing. [`run`] is for tests on a shared cluster:
//!
//! - As root, the suite runs in a [`sandbox`], so it disturbs no other cluster.
//! - Tests run one at a time, in the order in which they are listed.
//! - The first selected test boots the cluster. A failed test discards it, and the next boots a new one.
//! - The cluster is torn down after the last selected test.
//!
//! A test may therefore rely only on the boot function, never on an earlier test. It must leave the
//! cluster usable for the tests listed after it, so destructive tests come last.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::process::ExitCode;
use std::sync::{Arc, Mutex, PoisonError};
use std::{env, thread};

use libtest_mimic::{Arguments, Completion, Conclusion, Trial};

use crate::sandbox;

/// A cluster that tests can share. Dropping it must stop all its processes.
pub trait SharedCluster: Send + Sized + 'static {
    /// Returns the logs to print when a test fails.
    fn logs(&self) -> String;

    /// Stops the cluster after the last test. A panic here, as from a leak check, fails the run.
    fn tear_down(self) {}
}

/// The name and the body of a test.
pub type TestCase<C> = (&'static str, fn(&mut C));

/// Lists functions that take the cluster by reference as tests, each named after its path.
#[macro_export]
macro_rules! test_cases {
    ($($test:path),+ $(,)?) => {
        &[$((stringify!($test), |cluster| $test(cluster))),+]
    };
}

/// The name and the body of a test that starts all that it needs.
pub type IndependentTest = (&'static str, fn());

/// Lists functions without arguments as tests, each named after its path.
#[macro_export]
macro_rules! independent_tests {
    ($($test:path),+ $(,)?) => {
        &[$((stringify!($test), $test)),+]
    };
}

/// Runs the tests that the command line selects as libtest does: in the order of their names, and one on each core.
pub fn run_side_by_side(tests: &[IndependentTest]) -> ExitCode {
    run_in_threads(&read_arguments(), tests).exit_code()
}

/// Each test gets a new thread with its name, which its panics and skips show.
fn run_in_threads(arguments: &Arguments, tests: &[IndependentTest]) -> Conclusion {
    let mut tests = tests.to_vec();
    tests.sort_by_key(|&(name, _)| name);
    let trials = tests.into_iter().map(|(name, test)| {
        Trial::test(name, move || {
            if let Err(panic) = thread::Builder::new().name(name.to_owned()).spawn(test)?.join() {
                resume_unwind(panic);
            }
            Ok(())
        })
    });
    libtest_mimic::run(arguments, trials.collect())
}

/// The suite's name takes the place of the program's, so it is no filter.
fn read_arguments() -> Arguments {
    Arguments::from_iter(env::args_os().skip(1))
}

/// Runs the tests that the command line selects. If `boot` returns `None`, they are reported as ignored.
pub fn run<C: SharedCluster>(boot: fn() -> Option<C>, tests: &[TestCase<C>]) -> ExitCode {
    let arguments = read_arguments();
    if !arguments.list {
        sandbox::enter();
    }
    run_with_arguments(arguments, boot, tests).exit_code()
}

fn run_with_arguments<C: SharedCluster>(
    arguments: Arguments,
    boot: fn() -> Option<C>,
    tests: &[TestCase<C>],
) -> Conclusion {
    let slot = Arc::new(Mutex::new(None));
    let trials = tests.iter().map(|&(name, test)| {
        let slot = Arc::clone(&slot);
        Trial::ignorable_test(name, move || {
            Ok(run_test(&mut slot.lock().unwrap_or_else(PoisonError::into_inner), boot, test))
        })
    });
    let conclusion = libtest_mimic::run(&Arguments { test_threads: Some(1), ..arguments }, trials.collect());
    if let Some(cluster) = slot.lock().unwrap_or_else(PoisonError::into_inner).take() {
        cluster.tear_down();
    }
    conclusion
}

/// Takes the cluster out of `slot`, and puts it back only if the test passes.
#[allow(clippy::print_stderr, reason = "a failed test prints the cluster's logs")]
fn run_test<C: SharedCluster>(slot: &mut Option<C>, boot: fn() -> Option<C>, test: fn(&mut C)) -> Completion {
    let Some(mut cluster) = slot.take().or_else(boot) else {
        return Completion::ignored_with("the cluster cannot run on this machine");
    };
    if let Err(panic) = catch_unwind(AssertUnwindSafe(|| test(&mut cluster))) {
        eprintln!("{}", cluster.logs());
        // Drop it before unwinding resumes: a second panic during unwinding would abort the process.
        drop(cluster);
        resume_unwind(panic);
    }
    *slot = Some(cluster);
    Completion::Completed
}

#[cfg(test)]
mod tests {
    use std::cell::RefCell;

    use super::*;

    thread_local! {
        static EVENTS: RefCell<Vec<&'static str>> = const { RefCell::new(Vec::new()) };
    }

    fn record(event: &'static str) {
        EVENTS.with_borrow_mut(|events| events.push(event));
    }

    struct FakeCluster;

    impl SharedCluster for FakeCluster {
        fn logs(&self) -> String {
            String::new()
        }

        fn tear_down(self) {
            record("tear down");
        }
    }

    impl Drop for FakeCluster {
        fn drop(&mut self) {
            record("drop");
        }
    }

    fn boot() -> Option<FakeCluster> {
        record("boot");
        Some(FakeCluster)
    }

    fn passes(_: &FakeCluster) {
        record("pass");
    }

    fn fails(_: &FakeCluster) {
        record("fail");
        panic!("deliberate failure");
    }

    /// Returns how many tests passed, failed and were ignored.
    fn run_filtered(boot: fn() -> Option<FakeCluster>, filter: &str) -> [u64; 3] {
        let arguments = Arguments::from_iter(["suite", "--logfile", "/dev/null", filter]);
        let conclusion = run_with_arguments(arguments, boot, test_cases![passes, fails, passes]);
        [conclusion.num_passed, conclusion.num_failed, conclusion.num_ignored]
    }

    #[test]
    fn passing_tests_share_one_cluster() {
        assert_eq!(run_filtered(boot, "passes"), [2, 0, 0]);
        assert_eq!(EVENTS.take(), ["boot", "pass", "pass", "tear down", "drop"]);
    }

    #[test]
    fn test_after_a_failure_gets_a_new_cluster() {
        assert_eq!(run_filtered(boot, ""), [2, 1, 0]);
        assert_eq!(EVENTS.take(), ["boot", "pass", "fail", "drop", "boot", "pass", "tear down", "drop"]);
    }

    #[test]
    fn no_cluster_boots_if_no_test_is_selected() {
        assert_eq!(run_filtered(boot, "unknown"), [0, 0, 0]);
        assert!(EVENTS.take().is_empty());
    }

    #[test]
    fn tests_fail_if_the_boot_fails() {
        assert_eq!(run_filtered(|| panic!("deliberate failure"), ""), [0, 3, 0]);
    }

    #[test]
    fn tests_are_ignored_if_the_cluster_cannot_run() {
        assert_eq!(run_filtered(|| None, ""), [0, 0, 3]);
    }

    fn knows_its_name() {
        assert_eq!(thread::current().name(), Some("knows_its_name"));
    }

    fn fails_alone() {
        panic!("deliberate failure");
    }

    #[test]
    fn independent_tests_run_in_named_threads_and_outlast_a_failure() {
        let arguments = Arguments::from_iter(["suite", "--logfile", "/dev/null"]);
        let conclusion = run_in_threads(&arguments, independent_tests![knows_its_name, fails_alone]);
        assert_eq!([conclusion.num_passed, conclusion.num_failed], [1, 1]);
    }
}
