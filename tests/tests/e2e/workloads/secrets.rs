//! A Secret's value reaches its pods and never appears in `describe`, events, errors or logs.

use std::fs;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use xebec_model::pod;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;

use super::{exec_shell, wait_for_event, wait_for_object};

const PASSWORD: &str = "correct-horse-battery-staple";

const PODS: &str = r#"
apiVersion: v1
kind: Secret
metadata: {name: vault}
stringData: {password: correct-horse-battery-staple}
---
apiVersion: v1
kind: Pod
metadata: {name: keeper}
spec:
  terminationGracePeriodSeconds: 0
  volumes: [{name: vault, secret: {secretName: vault}}]
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "1000"]
      env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: vault, key: password}}}]
      volumeMounts: [{name: vault, mountPath: /vault}]
---
apiVersion: v1
kind: Pod
metadata: {name: seeker}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [/bin/busybox, sleep, "1000"]
      env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: vault, key: passwort}}}]
---
apiVersion: v1
kind: Pod
metadata: {name: misuser}
spec:
  terminationGracePeriodSeconds: 0
  containers:
    - name: main
      image: xebec.local/busybox:1
      command: [$(PASSWORD)]
      env: [{name: PASSWORD, valueFrom: {secretKeyRef: {name: vault, key: password}}}]
"#;

pub(crate) fn values_reach_pods_and_appear_nowhere_else(demo: &Demo) {
    demo.apply(PODS);
    wait_for_object(demo, pod::KIND, "keeper", is_ready);
    let both = exec_shell(demo, "keeper", "echo $PASSWORD; cat /vault/password")
        .expect("the pod can read the Secret");
    assert_eq!(both, format!("{PASSWORD}\n{PASSWORD}"));
    wait_for_event(demo, "seeker", "Failed Error: couldn't find key passwort in Secret default/vault");
    // This pod uses the value as its command, so its start error could leak it.
    wait_for_object(demo, pod::KIND, "misuser", |pod| {
        let state = &pod["status"]["containerStatuses"][0];
        let states = [&state["state"]["terminated"], &state["lastState"]["terminated"]];
        states.iter().any(|terminated| terminated["reason"] == "StartError")
            || !state["state"]["waiting"]["message"].is_null()
    });
    let invalid =
        format!("apiVersion: v1\nkind: Secret\nmetadata: {{name: vault}}\ndata: {{password: {PASSWORD}}}\n");
    let error = demo.try_apply(&invalid).expect_err("the value is not base64");

    let mut outputs = vec![
        ("the error of apply", error.to_string()),
        ("the log", fs::read_to_string(demo.dir().join("single/log")).expect("the log is available")),
    ];
    for (source, args) in [
        ("describe secret", &["describe", "secret", "vault"][..]),
        ("describe pods", &["describe", "pods"]),
        ("get secrets", &["get", "secrets", "-o", "wide"]),
        ("pods", &["get", "pods", "-o", "yaml"]),
        ("events", &["get", "events", "-o", "yaml"]),
    ] {
        outputs.push((source, demo.xctl(args).expect(source)));
    }
    let encoded = STANDARD.encode(PASSWORD);
    for (source, text) in outputs {
        let found = text.lines().find(|line| line.contains(PASSWORD) || line.contains(&encoded));
        assert_eq!(found, None, "{source} leaks the value");
    }
    demo.xctl(&["delete", "pod", "keeper", "seeker", "misuser"]).expect("the delete succeeds");
}
