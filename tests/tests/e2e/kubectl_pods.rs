//! kubectl on the demo cluster: authorization queries, streams to and from pods, rollouts, descriptions,
//! events and draining a node.

mod add_ons;
mod auth;
mod commands;
mod device_plugins;
mod live_changes;
mod logs;
mod metrics;
mod port_forward;

use std::process::ExitCode;
use std::time::Duration;

use anyhow::ensure;
use expect_test::expect;
use xebec_json::Value;
use xebec_tests::demo::Demo;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::suite::SharedCluster as _;
use xebec_tests::waiting::eventually;
use xebec_tests::{suite, test_cases};

const TIMEOUT: Duration = Duration::from_secs(60);

const PODS: &str = include_str!("kubectl_pods/pods.yaml");

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        boot,
        test_cases![
            auth::whoami_shows_user_and_groups,
            auth::can_i_follows_rbac,
            commands::exec_returns_streams_and_exit_code,
            commands::exec_explains_why_it_cannot_run,
            commands::exec_terminal_passes_size_and_keys,
            commands::attach_connects_stdin,
            commands::attach_connects_a_terminal,
            commands::run_attaches_and_returns_the_exit_code,
            commands::files_are_copied_both_ways,
            port_forward::concurrent_connections_are_served,
            port_forward::closed_port_ends_kubectl_with_an_error,
            port_forward::closed_port_does_not_end_xctl,
            port_forward::pending_pod_is_refused,
            logs::flags_select_containers_runs_and_lines,
            logs::timestamps_work_with_since_time,
            logs::missing_logs_are_explained,
            logs::followed_log_ends_with_its_container,
            metrics::kubelet_port_verifies_after_an_approval,
            metrics::node_proxy_shows_containers,
            metrics::system_pods_have_named_ports,
            add_ons::a_shipper_finds_logs_until_their_pod_is_gone,
            add_ons::claims_probes_and_starts_are_measured,
            add_ons::a_pushed_image_runs_on_every_node,
            add_ons::a_label_leaves_a_service_to_another_proxy,
            add_ons::check_names_what_a_host_lacks,
            add_ons::upgrades_are_off_unless_a_host_allows_them,
            device_plugins::pods_get_devices_of_their_own_or_wait,
            live_changes::debug_opens_a_shell_in_a_pod_without_one,
            live_changes::xctl_debug_returns_output_and_exit_code,
            live_changes::resize_changes_the_limit_of_a_running_container,
            rollout_commands_work,
            describe_shows_objects_and_events,
            drain_empties_a_node,
            deleting_a_deployment_deletes_its_pods,
            live_changes::static_pod_has_a_mirror_with_logs
        ],
    )
}

fn boot() -> Option<Demo> {
    let demo = Demo::up()?;
    let kubectl = demo.kubectl();
    kubectl.run_with_input(&["apply", "-f", "-"], PODS).expect("the manifest is applied");
    let ready = ["wait", "--for=condition=Ready", "pod/box", "pod/prompt", "pod/short", "--timeout=60s"];
    kubectl.run(&ready).unwrap_or_else(|error| panic!("{error:#}\n{}", demo.logs()));
    Some(demo)
}

fn assert_prints(kubectl: &Kubectl, args: &[&str], expected: &str) {
    assert_eq!(
        kubectl.run(args).expect("the command succeeds").trim_end(),
        expected,
        "kubectl {}",
        args.join(" ")
    );
}

fn rollout_commands_work(demo: &Demo) {
    let kubectl = demo.kubectl();
    let done = "deployment \"website\" successfully rolled out";
    let wait_for_rollout = || {
        let stdout = kubectl.run(&["rollout", "status", "deployment/website", "--timeout=60s"]);
        let stdout = stdout.expect("the status is available");
        assert_eq!(stdout.lines().last(), Some(done), "{stdout}");
    };
    wait_for_rollout();
    assert_prints(
        &kubectl,
        &["scale", "deployment/website", "--replicas=2"],
        "deployment.apps/website scaled",
    );
    wait_for_rollout();
    assert_prints(
        &kubectl,
        &["wait", "--for=condition=Available", "deployment/website", "--timeout=60s"],
        "deployment.apps/website condition met",
    );
    assert_prints(
        &kubectl,
        &["set", "env", "deployment/website", "COLOR=green"],
        "deployment.apps/website env updated",
    );
    wait_for_rollout();
    assert_prints(
        &kubectl,
        &["rollout", "restart", "deployment/website"],
        "deployment.apps/website restarted",
    );
    wait_for_rollout();
    let history =
        kubectl.run(&["rollout", "history", "deployment/website"]).expect("the history is available");
    expect![[r#"
        deployment.apps/website 
        REVISION  CHANGE-CAUSE
        1         <none>
        2         <none>
        3         <none>

    "#]]
    .assert_eq(&history);
    assert_prints(
        &kubectl,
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
    assert_eq!(env.expect("the get succeeds"), "");
    assert_prints(&kubectl, &["rollout", "pause", "deployment/website"], "deployment.apps/website paused");
    assert_prints(
        &kubectl,
        &["set", "image", "deployment/website", "httpd=xebec.local/busybox:none"],
        "deployment.apps/website image updated",
    );
    assert_prints(
        &kubectl,
        &["set", "image", "deployment/website", "httpd=xebec.local/busybox:1"],
        "deployment.apps/website image updated",
    );
    assert_prints(&kubectl, &["rollout", "resume", "deployment/website"], "deployment.apps/website resumed");
    wait_for_rollout();
}

fn describe_shows_objects_and_events(demo: &Demo) {
    let kubectl = demo.kubectl();
    let pods = kubectl.json(&["get", "pods", "-l", "app=website"]).expect("the get succeeds");
    // Old pods may still be terminating after a rollout has completed.
    let mut pods = pods["items"].as_array().expect("the result is a list").iter().map(|pod| &pod["metadata"]);
    let pod = pods.find(|pod| pod["deletionTimestamp"].is_null()).expect("a pod is not terminating");
    let name = pod["name"].as_str().expect("the object has a name");
    eventually("the pod's description with its events", TIMEOUT, || {
        let stdout = kubectl.run(&["describe", "pod", name])?;
        for line in ["Status:           Running", "Controlled By:  ReplicaSet/website-", "  Normal  Started "]
        {
            ensure!(stdout.contains(line), "{line:?} is not in {stdout}");
        }
        Ok(())
    });
    for (kind, name, line) in [
        ("deployment", "website", "StrategyType:           RollingUpdate"),
        ("service", "website", "Selector:                 app=website"),
        ("node", "n1", "PodCIDR:                      10.42."),
    ] {
        let stdout = kubectl.run(&["describe", kind, name]).expect("the describe succeeds");
        assert!(stdout.contains(line), "{line:?} is not in {stdout}");
    }
    let field = format!("involvedObject.name={name}");
    let events = kubectl.json(&["get", "events", "--field-selector", &field]).expect("the get succeeds");
    let reasons: Vec<&Value> = events["items"]
        .as_array()
        .expect("the result is a list")
        .iter()
        .map(|event| &event["reason"])
        .collect();
    assert!(reasons.contains(&&"Started".into()) && reasons.contains(&&"Scheduled".into()), "{reasons:?}");
}

fn drain_empties_a_node(demo: &Demo) {
    let kubectl = demo.kubectl();
    // A drain refuses to evict pods that have no controller.
    kubectl.run_with_input(&["delete", "-f", "-", "--timeout=60s"], PODS).expect("the delete succeeds");
    assert_prints(&kubectl, &["cordon", "n1"], "node/n1 cordoned");
    let stdout = kubectl.run(&["get", "node", "n1"]).expect("the get succeeds");
    assert!(stdout.contains("Ready,SchedulingDisabled"), "{stdout}");
    let stdout =
        kubectl.run(&["drain", "n1", "--ignore-daemonsets", "--delete-emptydir-data", "--timeout=90s"]);
    let stdout = stdout.expect("the drain succeeds");
    assert_eq!(stdout.lines().last(), Some("node/n1 drained"), "{stdout}");
    eventually("the drained node to have no pods", TIMEOUT, || {
        let pods = kubectl.json(&["get", "pods", "--field-selector=spec.nodeName=n1"])?;
        ensure!(pods["items"] == Value::Array(Vec::new()), "{pods}");
        Ok(())
    });
    assert_prints(&kubectl, &["uncordon", "n1"], "node/n1 uncordoned");
}

fn deleting_a_deployment_deletes_its_pods(demo: &Demo) {
    let kubectl = demo.kubectl();
    assert_prints(
        &kubectl,
        &["delete", "deployment", "website"],
        "deployment.apps \"website\" deleted from default namespace",
    );
    kubectl
        .run(&["wait", "--for=delete", "pod", "-l", "app=website", "--timeout=60s"])
        .expect("the command succeeds");
    let pods = kubectl.json(&["get", "pods", "-l", "app=website"]).expect("the get succeeds");
    assert_eq!(pods["items"], Value::Array(Vec::new()));
}
