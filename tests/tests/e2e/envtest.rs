//! The programs of `xebec envtest`, started as a test suite starts them.

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use xebec_json::json;
use xebec_tests::child_process::expect_failure;
use xebec_tests::control_plane::{ControlPlane, xebec_programs};
use xebec_tests::kubectl::Kubectl;
use xebec_tests::waiting::eventually;
use xebec_tests::{independent_tests, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        no_controller_runs_until_garbage_collection_is_turned_on,
        flags_that_cannot_be_honoured_are_named,
    ])
}

fn no_controller_runs_until_garbage_collection_is_turned_on() {
    let programs = xebec_programs();
    let mut plane = ControlPlane::start(programs.path(), "127.0.81.1");
    let kubectl = Kubectl::new(&plane.kubeconfig());
    let run = |line: &str| kubectl.run(&Vec::from_iter(line.split(' '))).expect("kubectl succeeds");
    let owner = json!({"apiVersion": "v1", "kind": "Secret", "name": "gone", "uid": "1"});
    let orphan = json!({"metadata": {"ownerReferences": [owner]}, "spec": {"serviceAccountName": "missing"}});
    run(&format!("run orphan --image=i --overrides={orphan}"));
    run("create deployment web --image=i");
    run("create namespace team");
    run("delete namespace team --wait=false");
    assert_eq!(run("get service/kubernetes -o jsonpath={.spec.clusterIP}"), "10.0.0.1");
    let workloads = "get pods,replicasets,deployments,daemonsets --all-namespaces -o name";
    let namespace = "get namespace/team --ignore-not-found -o name";
    assert_eq!(run(workloads) + &run(namespace), "pod/orphan\ndeployment.apps/web\nnamespace/team\n");

    plane.restart_api_server(plane.api_server_command().env("XEBEC_ENVTEST_GC", "true"));
    eventually("the orphan and the namespace to go", Duration::from_secs(60), || {
        let left = run(workloads) + &run(namespace);
        ensure!(left == "deployment.apps/web\n", "there are {left}");
        Ok(())
    });
}

fn flags_that_cannot_be_honoured_are_named() {
    let programs = xebec_programs();
    let plane = ControlPlane::start(programs.path(), "127.0.81.2");
    let flags = ["--token-auth-file=tokens.csv", "--enable-admission-plugins=AlwaysPullImages"];
    let error = expect_failure(plane.api_server_command().args(flags));
    assert!(error.contains(&format!("cannot honour {}:", flags.join(" "))), "{error}");
}
