//! Unmodified clients of Kubernetes on the demo cluster, each used as its own manual describes.

mod helm;
mod informer;
mod kubectl;
mod kustomize;
mod operator;
mod python;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use xebec_tests::child_process::expect_success;
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(60);

/// The folder of this file, which also holds the clients' inputs.
const FIXTURES: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/e2e/clients");

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        Demo::up,
        test_cases![
            kubectl::served_version_manages_a_deployment,
            kubectl::previous_version_manages_a_deployment,
            kustomize::overlay_rolls_out_generated_settings,
            helm::version_3_manages_a_release,
            helm::version_4_manages_a_release,
            python::client_manages_a_pod,
            operator::standby_takes_over_and_finalizes,
            informer::sees_each_change_once_while_masters_die
        ],
    )
}

/// Runs kubectl in the folder of the fixtures with the words of `line`, and returns its stdout.
#[track_caller]
fn run(kubectl: &Kubectl, line: &str) -> String {
    expect_success(kubectl.command(&words(line)).current_dir(FIXTURES))
}

fn words(line: &str) -> Vec<&str> {
    line.split(' ').collect()
}

/// Waits until kubectl prints `expected`.
fn wait_for_output(kubectl: &Kubectl, line: &str, expected: &str) {
    eventually(&format!("kubectl {line} to print {expected:?}"), TIMEOUT, || {
        let stdout = kubectl.run(&words(line))?;
        ensure!(stdout == expected, "it prints {stdout:?}");
        Ok(())
    });
}
