//! Other people's programs and an earlier release as judges. They take long to build, so they are a part of the release check.

#![allow(clippy::print_stdout, reason = "the comparisons print their figures")]

mod answers;
mod controller_runtime;
mod ingress_peers;
mod libraries;
mod proxy_upgrade;
mod samples;

use std::path::PathBuf;

use xebec_tests::go::kubernetes_program;

/// Returns the folder with the real programs that envtest starts.
fn kubernetes_programs() -> PathBuf {
    let [program, ..] = ["etcd", "kube-apiserver", "kubectl"].map(kubernetes_program);
    program.parent().expect("a program is in a folder").to_owned()
}
