//! helm 3, which patches objects, and helm 4, which applies them on the server. The chart in `chart/`
//! has a definition, an object of its kind, a Deployment and a hook that fails for one color.

use std::process::Command;

use xebec_json::Value;
use xebec_tests::child_process::{expect_failure, expect_success};
use xebec_tests::demo::Demo;
use xebec_tests::go;
use xebec_tests::kubectl::Kubectl;

use super::{FIXTURES, run, wait_for_output, words};

pub(crate) fn version_3_manages_a_release(demo: &Demo) {
    manage_release(demo, "helm-v3.19.5", "Update");
}

pub(crate) fn version_4_manages_a_release(demo: &Demo) {
    manage_release(demo, "helm-v4.3.2", "Apply");
}

/// `operation` is what `managedFields` must record for helm's writes.
fn manage_release(demo: &Demo, program: &str, operation: &str) {
    let kubectl = demo.kubectl();
    let helm = |line: &str| expect_success(&mut helm_command(demo, program, line));

    helm("install paint ./chart --create-namespace --wait --timeout=60s");
    assert_deployed(&kubectl, "green");
    assert_eq!(run(&kubectl, "-n helm get paint/wall -o jsonpath={..managedFields[*].operation}"), operation);

    helm("upgrade paint ./chart --set=color=blue --wait --timeout=60s");
    assert_deployed(&kubectl, "blue");

    let error = expect_failure(&mut helm_command(demo, program, "upgrade paint ./chart --set=color=plaid"));
    assert!(error.contains("pre-upgrade hooks failed"), "{error}");

    helm("rollback paint 1 --wait --timeout=60s");
    assert_deployed(&kubectl, "green");
    let history: Vec<Value> = serde_json::from_str(&helm("history paint -o json")).expect("a JSON list");
    let states: Vec<&Value> = history.iter().map(|revision| &revision["status"]).collect();
    assert_eq!(states, ["superseded", "superseded", "failed", "deployed"]);

    helm("uninstall paint --wait --timeout=60s");
    assert_eq!(run(&kubectl, "-n helm get deployments,services,paints,secrets -o name"), "");
    wait_for_output(&kubectl, "-n helm get pods -l app=web -o name", "");
    // helm leaves these behind, and the other version must create them itself.
    run(&kubectl, "delete namespace/helm crd/paints.example.com --timeout=60s");
}

fn helm_command(demo: &Demo, program: &str, line: &str) -> Command {
    let mut command = Command::new(go::kubernetes_program(program));
    command.env_clear().env("HOME", demo.dir().join(program)).env("KUBECONFIG", demo.kubeconfig());
    command.current_dir(FIXTURES).arg("--namespace=helm").args(words(line));
    command
}

/// Does not wait, because helm has waited.
#[track_caller]
fn assert_deployed(kubectl: &Kubectl, color: &str) {
    let ready = format!("-n helm get pods -l color={color} -o jsonpath={{..containerStatuses[*].ready}}");
    assert_eq!(run(kubectl, &ready), "true");
    assert_eq!(run(kubectl, "-n helm get paint/wall -o jsonpath={.spec.color}"), color);
    assert_eq!(run(kubectl, "-n helm logs job/hook"), format!("mixing {color}\n"));
}
