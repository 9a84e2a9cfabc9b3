//! A StatefulSet as its user sees it: stable names, `rollout`, `scale`, `describe` and `why`.

use anyhow::ensure;
use xebec_model::pod;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell};

const MANIFEST: &str = r#"
apiVersion: v1
kind: Service
metadata: {name: peers}
spec: {clusterIP: None, selector: {app: db}, ports: [{port: 5432}]}
---
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  serviceName: peers
  replicas: 2
  selector: {matchLabels: {app: db}}
  template:
    metadata: {labels: {app: db}}
    spec:
      terminationGracePeriodSeconds: 1
      containers: [{name: main, image: "xebec.local/busybox:1", command: [/bin/busybox, sleep, "1000"]}]
"#;

fn xctl(demo: &Demo, line: &str) -> String {
    demo.xctl(&line.split(' ').collect::<Vec<_>>()).expect("the command succeeds")
}

/// Waits for the rollout, and returns the revision of the first pod.
fn rolled_out_revision(demo: &Demo) -> String {
    xctl(demo, "rollout status sts/db --timeout 60s");
    let pod = demo.api().get(pod::KIND, "default", "db-0").expect("the pod exists");
    pod["metadata"]["labels"]["controller-revision-hash"].to_string()
}

pub(crate) fn pods_keep_their_dns_names_through_restart_undo_and_scaling(demo: &Demo) {
    demo.apply(MANIFEST);
    let first = rolled_out_revision(demo);
    xctl(demo, "rollout restart sts/db");
    assert_ne!(rolled_out_revision(demo), first);
    let address = xctl(demo, "get pod db-1 -o jsonpath={.status.podIP}");
    eventually("the new address of db-1", TIMEOUT, || {
        let answer =
            exec_shell(demo, "db-0", "/bin/busybox nslookup db-1.peers.default.svc.cluster.local; true")?;
        ensure!(answer.split_whitespace().any(|word| word == address.trim()), "{answer}");
        Ok(())
    });

    xctl(demo, "scale sts/db --replicas 1");
    xctl(demo, "rollout undo sts/db");
    assert_eq!(rolled_out_revision(demo), first);
    for (command, expected) in [
        ("rollout history sts/db", "\n3 "),
        ("describe sts/db", "1 desired, 1 updated, 1 total, 1 ready"),
        ("why sts/db", "StatefulSet db is healthy"),
    ] {
        let output = xctl(demo, command);
        assert!(output.contains(expected), "{command}: {output}");
    }
    xctl(demo, "delete sts/db service/peers");
}
