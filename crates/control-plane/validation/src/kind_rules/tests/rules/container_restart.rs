//! How containers restart and stop, and the options of their probes and variables.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::create_errors;
use super::{manifest, pod};

fn containers(main: Value, init: Value) -> Value {
    let container = |name: &str, rest: Value| {
        let mut container = json!({"name": name, "image": "b:1"});
        container.as_object_mut().expect("a map").extend(rest.as_object().expect("a map").clone());
        container
    };
    json!({"containers": [container("main", main)], "initContainers": [container("init", init)]})
}

#[test]
fn containers_may_have_restart_policies() {
    for policy in ["Always", "Never", "OnFailure"] {
        let spec = containers(json!({"restartPolicy": policy}), json!({"restartPolicy": policy}));
        assert_eq!(create_errors(&pod(spec.clone())), "", "{policy}");
        let template = json!({"metadata": {"labels": {"app": "a"}}, "spec": spec});
        let spec = json!({"selector": {"matchLabels": {"app": "a"}}, "template": template});
        assert_eq!(create_errors(&manifest("apps/v1", "Deployment", json!({"spec": spec}))), "", "{policy}");
    }
}

#[test]
fn rules_for_exit_codes_need_a_policy() {
    let rule = |operator: &str, values: &[i32]| json!({"action": "Restart", "exitCodes": {"operator": operator, "values": values}});
    let good =
        json!({"restartPolicy": "Never", "restartPolicyRules": [rule("In", &[42]), rule("NotIn", &[0, 1])]});
    assert_eq!(create_errors(&pod(containers(good.clone(), good.clone()))), "");
    let mut sidecar = good;
    sidecar["restartPolicy"] = "Always".into();
    sidecar["restartPolicyRules"][0]["action"] = "RestartAllContainers".into();
    let without = json!({"restartPolicyRules": [rule("Near", &[1]), {"action": "Ignore"}]});
    expect![[r#"
        spec.containers[0].restartPolicy: Required value: must specify restartPolicy when restart rules are used
        spec.containers[0].restartPolicyRules[0].exitCodes.operator: Unsupported value: "Near": supported values: "In", "NotIn"
        spec.containers[0].restartPolicyRules[1].action: Unsupported value: "Ignore": supported values: "Restart", "RestartAllContainers"
        spec.containers[0].restartPolicyRules[1].exitCodes: Required value: must be specified
    "#]]
    .assert_eq(&create_errors(&pod(containers(without, sidecar))));
    let many = json!({"restartPolicy": "Never", "restartPolicyRules": vec![rule("In", &[1; 256]); 21]});
    let errors = create_errors(&pod(containers(many, json!({}))));
    assert_eq!(errors.lines().count(), 22, "{errors}");
    assert!(
        errors
            .starts_with("spec.containers[0].restartPolicyRules: Too many: 21: must have at most 20 items\n")
    );
}

#[test]
fn stop_signal_is_a_signal_of_linux() {
    let errors = |signal: &str| {
        create_errors(&pod(containers(json!({"lifecycle": {"stopSignal": signal}}), json!({}))))
    };
    assert_eq!(["SIGQUIT", "SIGSTKFLT", "SIGRTMIN+15", "SIGRTMAX"].map(errors), [""; 4]);
    for signal in ["QUIT", "3", "SIG", "SIGRTMIN+16", "SIGRTMAX-0"] {
        assert!(errors(signal).contains("lifecycle.stopSignal: Invalid value"), "{signal}");
    }
}

#[test]
fn probe_protocols_and_env_files_are_validated() {
    let from_file = |volume: &str, path: &str| json!({"name": "A", "valueFrom": {"fileKeyRef": {"volumeName": volume, "path": path, "key": "A"}}});
    let main = json!({
        "env": [from_file("scratch", "a/env"), from_file("scratch", "../env"), from_file("host", "env"), from_file("none", "env")],
        "livenessProbe": {"httpGet": {"port": 80, "scheme": "HTTPS", "protocol": "HTTP2"}},
        "readinessProbe": {"httpGet": {"port": 80, "protocol": "HTTP2"}},
        "startupProbe": {"grpc": {"port": 80, "mode": "tls"}},
    });
    let mut spec = containers(main, json!({}));
    spec["volumes"] =
        json!([{"name": "scratch", "emptyDir": {}}, {"name": "host", "hostPath": {"path": "/a"}}]);
    expect![[r#"
        spec.containers[0].env[1].valueFrom.fileKeyRef.path: Invalid value: "../env": must not contain '..'
        spec.containers[0].livenessProbe.httpGet.protocol: Invalid value: "HTTP2": is only supported with HTTP (H2C)
        spec.containers[0].startupProbe.grpc.mode: Unsupported value: "tls": supported values: "Plaintext", "TLS"
        spec.containers[0].env[2].valueFrom.fileKeyRef.volumeName: Invalid value: "host": referenced volume must be of type emptyDir
        spec.containers[0].env[3].valueFrom.fileKeyRef.volumeName: Not found: "none"
    "#]]
    .assert_eq(&create_errors(&pod(spec)));
}
