//! The data of claims on the demo cluster: it moves between the nodes, and comes and goes as tar archives.

mod archives;
mod moves;

use std::process::ExitCode;
use std::time::Duration;

use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(90);

fn main() -> ExitCode {
    suite::run(
        Demo::up,
        test_cases![
            archives::an_archive_fills_an_empty_claim_and_comes_back_the_same,
            archives::a_claim_is_not_exported_without_the_right_to_create_pods,
            moves::claims_of_a_pod_move_together_and_back_with_its_last_write,
            moves::a_canceled_move_leaves_the_data_where_it_was,
            moves::a_move_ends_with_one_copy_whichever_process_is_killed,
            moves::a_drain_takes_the_volumes_along_and_an_undo_finds_them,
        ],
    )
}

fn xctl(demo: &Demo, line: &str) -> String {
    try_xctl(demo, line).unwrap_or_else(|error| panic!("{error:#}"))
}

fn try_xctl(demo: &Demo, line: &str) -> anyhow::Result<String> {
    demo.xctl(&Vec::from_iter(line.split(' '))).map(|output| output.trim().to_owned())
}

/// Runs a command as soon as the pod does.
fn run_in(demo: &Demo, pod: &str, command: &str) -> String {
    eventually(command, TIMEOUT, || demo.xctl(&["exec", pod, "--", "/bin/sh", "-c", command]))
        .trim()
        .to_owned()
}
