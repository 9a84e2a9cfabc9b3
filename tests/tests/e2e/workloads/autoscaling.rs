//! An autoscaler with real pods and the agent's figures.

use anyhow::{Context, ensure};
use xebec_json::json;
use xebec_model::{deployment, pod};
use xebec_tests::demo::Demo;
use xebec_tests::objects::{is_ready, items};
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, exec_shell, wait_for_event, wait_for_object};

/// Each pod is busy until it is told to rest.
const DEPLOYMENT: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: busy}
spec:
  selector: {matchLabels: {app: busy}}
  template:
    metadata: {labels: {app: busy}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: flags, emptyDir: {}}]
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [/bin/sh, -c, "while [ ! -e /flags/rest ]; do :; done; exec /bin/busybox sleep 1000"]
          resources: {requests: {cpu: 10m}, limits: {cpu: 100m}}
          volumeMounts: [{name: flags, mountPath: /flags}]
"#;

pub(crate) fn deployment_follows_its_load(demo: &Demo) {
    demo.apply(DEPLOYMENT);
    wait_for_object(demo, deployment::KIND, "busy", |found| found["status"]["readyReplicas"] == 1);
    demo.xctl(&["autoscale", "deployment/busy", "--max=2", "--cpu=50%"]).expect("the autoscaler is valid");
    wait_for_event(
        demo,
        "busy",
        "SuccessfulRescale New size: 2; reason: cpu resource utilization (percentage of request) above target",
    );
    eventually("both pods rest", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "default", "app=busy")?;
        ensure!(items(&pods).filter(|pod| is_ready(pod)).count() == 2, "{pods:#}");
        items(&pods).try_for_each(|pod| {
            exec_shell(demo, pod["metadata"]["name"].as_str().context("no name")?, ": >/flags/rest").map(drop)
        })
    });
    let patch = json!({"spec": {"behavior": {"scaleDown": {"stabilizationWindowSeconds": 0}}}}).to_string();
    demo.xctl(&["patch", "hpa", "busy", "-p", &patch]).expect("the behavior is valid");
    wait_for_object(demo, deployment::KIND, "busy", |found| found["spec"]["replicas"] == 1);
    demo.xctl(&["delete", "hpa/busy", "deployment/busy"]).expect("both exist");
}
