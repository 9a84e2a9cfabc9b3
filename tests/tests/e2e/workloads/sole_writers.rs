//! A Deployment with a claim and the default strategy never has two pods that write.

use anyhow::ensure;
use xebec_tests::demo::Demo;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_explanation, xctl};

/// The program notes its start and its end, and takes a second to stop.
const JOURNAL: &str = r#"
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {name: journal}
spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Mi}}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: journal}
spec:
  selector: {matchLabels: {app: journal}}
  template:
    metadata: {labels: {app: journal}}
    spec:
      volumes: [{name: data, persistentVolumeClaim: {claimName: journal}}]
      containers:
        - name: main
          image: xebec.local/busybox:1
          command:
            - /bin/sh
            - -c
            - trap 'busybox sleep 1; echo stop >>/data/log; exit' TERM; echo start >>/data/log; busybox sleep 1000 & wait
          volumeMounts: [{name: data, mountPath: /data}]
"#;

/// Waits until a pod has started this many times, checks that no two runs have overlapped, and returns its name.
fn wait_for_start(demo: &Demo, starts: usize) -> String {
    let (pod, log) = eventually("the start of a writer", TIMEOUT, || {
        let query = "get pods -l app=journal --field-selector=status.phase=Running -o jsonpath={.items[*].metadata.name}";
        let pod = xctl(demo, query).trim().to_owned();
        let log = exec_shell(demo, &pod, "busybox cat /data/log")?;
        ensure!(log.matches("start").count() >= starts, "{log}");
        Ok((pod, log))
    });
    assert_eq!(log.trim(), vec!["start"; starts].join("\nstop\n"));
    pod
}

pub(crate) fn one_pod_at_a_time_writes_the_claim_of_a_deployment(demo: &Demo) {
    demo.apply(JOURNAL);
    wait_for_start(demo, 1);
    xctl(demo, "rollout restart deployment/journal");
    let pod = wait_for_start(demo, 2);

    demo.apply(&JOURNAL.replace("busybox:1", "missing:1"));
    wait_for_explanation(demo, "deployment/journal", "xebec.local/missing:1");
    assert_eq!(wait_for_start(demo, 2), pod, "the old pod runs on");

    xctl(demo, &format!("delete pod {pod}"));
    wait_for_start(demo, 3);
    xctl(demo, "delete deployment/journal pvc/journal");
    // Later tests count the volumes of the node.
    eventually("the volume to go", TIMEOUT, || {
        let claims = xctl(demo, "get pv -o jsonpath={.items[*].spec.claimRef.name}");
        ensure!(!claims.contains("journal"), "{claims}");
        Ok(())
    });
}
