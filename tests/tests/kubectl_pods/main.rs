//! kubectl's work with pods and nodes, on two real nodes: streams to and from pods, what one
//! may, rollouts with their history, scaling, waiting, descriptions, events, and a node that
//! is emptied.

mod auth;
mod commands;
mod logs;
mod port_forward;

use std::time::Duration;

use anyhow::ensure;
use expect_test::expect;
use serde_json::Value;
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::waiting::eventually;

const TIMEOUT: Duration = Duration::from_secs(60);

const PODS: &str = include_str!("pods.yaml");

#[test]
fn pods_are_worked_with_deployments_rolled_out_and_a_node_emptied() {
    let Some(demo) = Demo::up() else { return };
    let kubectl = Kubectl::new(&demo.kubeconfig());
    auth::check(&kubectl);
    streams(&demo, &kubectl);
    rollouts(&kubectl);
    descriptions(&kubectl);
    drain(&kubectl);
    demo.down();
}

/// Leaves no pod that nobody would make again, which a drain would stand before.
fn streams(demo: &Demo, kubectl: &Kubectl) {
    kubectl.run_with_input(&["apply", "-f", "-"], PODS).expect("applies");
    let ready = ["wait", "--for=condition=Ready", "pod/box", "pod/prompt", "pod/short", "--timeout=60s"];
    kubectl.run(&ready).unwrap_or_else(|error| panic!("{error:#}\n{}", demo.logs()));
    commands::check(demo, kubectl);
    port_forward::check(demo, kubectl);
    logs::check(kubectl);
    kubectl.run_with_input(&["delete", "-f", "-", "--timeout=60s"], PODS).expect("deletes");
}

fn assert_prints(kubectl: &Kubectl, args: &[&str], expected: &str) {
    assert_eq!(kubectl.run(args).expect("kubectl").trim_end(), expected, "kubectl {}", args.join(" "));
}

fn rollouts(kubectl: &Kubectl) {
    let done = "deployment \"website\" successfully rolled out";
    let wait_for_rollout = || {
        let stdout = kubectl.run(&["rollout", "status", "deployment/website", "--timeout=60s"]);
        let stdout = stdout.expect("a status");
        assert_eq!(stdout.lines().last(), Some(done), "{stdout}");
    };
    wait_for_rollout();
    assert_prints(
        kubectl,
        &["scale", "deployment/website", "--replicas=2"],
        "deployment.apps/website scaled",
    );
    wait_for_rollout();
    assert_prints(
        kubectl,
        &["wait", "--for=condition=Available", "deployment/website", "--timeout=60s"],
        "deployment.apps/website condition met",
    );
    assert_prints(
        kubectl,
        &["set", "env", "deployment/website", "COLOR=green"],
        "deployment.apps/website env updated",
    );
    wait_for_rollout();
    assert_prints(
        kubectl,
        &["rollout", "restart", "deployment/website"],
        "deployment.apps/website restarted",
    );
    wait_for_rollout();
    let history = kubectl.run(&["rollout", "history", "deployment/website"]).expect("a history");
    expect![[r#"
        deployment.apps/website 
        REVISION  CHANGE-CAUSE
        1         <none>
        2         <none>
        3         <none>

    "#]]
    .assert_eq(&history);
    assert_prints(
        kubectl,
        &["rollout", "undo", "deployment/website", "--to-revision=1"],
        "deployment.apps/website rolled back",
    );
    wait_for_rollout();
    let env = kubectl.run(&[
        "get",
        "deployment",
        "website",
        "-o",
        "jsonpath={.spec.template.spec.containers[0].env}",
    ]);
    assert_eq!(env.expect("no environment"), "");
    assert_prints(kubectl, &["rollout", "pause", "deployment/website"], "deployment.apps/website paused");
    assert_prints(
        kubectl,
        &["set", "image", "deployment/website", "httpd=xebec.local/busybox:none"],
        "deployment.apps/website image updated",
    );
    assert_prints(
        kubectl,
        &["set", "image", "deployment/website", "httpd=xebec.local/busybox:1"],
        "deployment.apps/website image updated",
    );
    assert_prints(kubectl, &["rollout", "resume", "deployment/website"], "deployment.apps/website resumed");
    wait_for_rollout();
}

fn descriptions(kubectl: &Kubectl) {
    let pods = kubectl.json(&["get", "pods", "-l", "app=website"]).expect("pods");
    // A rollout is over while pods of before still go.
    let mut pods = pods["items"].as_array().expect("a list").iter().map(|pod| &pod["metadata"]);
    let pod = pods.find(|pod| pod["deletionTimestamp"].is_null()).expect("a pod that stays");
    let name = pod["name"].as_str().expect("a name");
    eventually("the pod's description with its events", TIMEOUT, || {
        let stdout = kubectl.run(&["describe", "pod", name])?;
        for line in ["Status:           Running", "Controlled By:  ReplicaSet/website-", "  Normal  Started "]
        {
            ensure!(stdout.contains(line), "{line:?} in {stdout}");
        }
        Ok(())
    });
    for (kind, name, line) in [
        ("deployment", "website", "StrategyType:           RollingUpdate"),
        ("service", "website", "Selector:                 app=website"),
        ("node", "n1", "PodCIDR:                      10.42."),
    ] {
        let stdout = kubectl.run(&["describe", kind, name]).expect("a description");
        assert!(stdout.contains(line), "{line:?} in {stdout}");
    }
    let field = format!("involvedObject.name={name}");
    let events = kubectl.json(&["get", "events", "--field-selector", &field]).expect("events");
    let reasons: Vec<&Value> =
        events["items"].as_array().expect("a list").iter().map(|event| &event["reason"]).collect();
    assert!(reasons.contains(&&"Started".into()) && reasons.contains(&&"Scheduled".into()), "{reasons:?}");
}

fn drain(kubectl: &Kubectl) {
    assert_prints(kubectl, &["cordon", "n1"], "node/n1 cordoned");
    let stdout = kubectl.run(&["get", "node", "n1"]).expect("a node");
    assert!(stdout.contains("Ready,SchedulingDisabled"), "{stdout}");
    let stdout =
        kubectl.run(&["drain", "n1", "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=90s"]);
    let stdout = stdout.expect("drained");
    assert_eq!(stdout.lines().last(), Some("node/n1 drained"), "{stdout}");
    eventually("everything runs on the other node", TIMEOUT, || {
        let pods = kubectl.json(&["get", "pods", "--field-selector=spec.nodeName=n1"])?;
        ensure!(pods["items"] == Value::Array(Vec::new()), "{pods}");
        Ok(())
    });
    assert_prints(kubectl, &["uncordon", "n1"], "node/n1 uncordoned");
    assert_prints(kubectl, &["delete", "deployment", "website"], "deployment.apps \"website\" deleted");
    kubectl.run(&["wait", "--for=delete", "pod", "-l", "app=website", "--timeout=60s"]).expect("waits");
    let pods = kubectl.json(&["get", "pods", "-l", "app=website"]).expect("pods");
    assert_eq!(pods["items"], Value::Array(Vec::new()));
}
