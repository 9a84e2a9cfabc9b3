//! Other people's programs and an earlier release as judges. They take long to build, so they are a part of the release check.

#![allow(clippy::print_stdout, reason = "the comparisons print their figures")]

mod answers;
mod controller_runtime;
mod ingress_peers;
mod libraries;
mod proxy_upgrade;
mod samples;

use std::path::PathBuf;
use std::process::ExitCode;

use xebec_tests::go::kubernetes_program;
use xebec_tests::{independent_tests, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        answers::changed_objects_get_the_same_answers,
        controller_runtime::what_passes_on_kubernetes_passes_on_xebec,
        ingress_peers::adopted_classes_answer_as_their_controllers_do,
        libraries::fabric8,
        libraries::official_java,
        libraries::official_javascript,
        libraries::official_python,
        libraries::kr8s,
        libraries::ansible,
        proxy_upgrade::connections_through_the_proxy_of_the_previous_release_outlive_the_upgrade,
    ])
}

/// Returns the folder with the real programs that envtest starts.
fn kubernetes_programs() -> PathBuf {
    let [program, ..] = ["etcd", "kube-apiserver", "kubectl"].map(kubernetes_program);
    program.parent().expect("a program is in a folder").to_owned()
}
