//! A part of the release check: the tutorial, and many backups of busy databases. Each test needs a sandbox for itself,
//! so they run one at a time.

#![allow(clippy::print_stdout, reason = "a long run shows its progress")]

mod databases;
mod server_shell;
mod tutorial;

use std::process::ExitCode;

use xebec_tests::{independent_tests, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        databases::each_backup_of_a_busy_database_is_sound_and_has_all_earlier_commits,
        tutorial::each_command_of_the_tutorial_prints_what_the_page_shows,
    ])
}
