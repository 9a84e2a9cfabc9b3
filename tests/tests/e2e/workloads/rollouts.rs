//! Rollouts of Deployments and DaemonSets: revision history, undo, pausing and the progress deadline.

use anyhow::ensure;
use xebec_json::{Value, json};
use xebec_model::{controller_revision, daemon_set, deployment, pod, replica_set};
use xebec_tests::demo::Demo;
use xebec_tests::objects::condition;
use xebec_tests::waiting::eventually;

use super::{TIMEOUT, wait_for_object};

const CAUSE: &str = "kubernetes.io/change-cause";
const REVISION: &str = "deployment.kubernetes.io/revision";

fn deployment(version: &str, replicas: u32, paused: bool) -> String {
    format!(
        r#"
apiVersion: apps/v1
kind: Deployment
metadata: {{name: web, annotations: {{{CAUSE}: "version {version}"}}}}
spec:
  replicas: {replicas}
  paused: {paused}
  progressDeadlineSeconds: 5
  selector: {{matchLabels: {{app: web}}}}
  strategy: {{rollingUpdate: {{maxSurge: 1, maxUnavailable: 0}}}}
  template:
    metadata: {{labels: {{app: web}}}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [/bin/busybox, sleep, "1000"]
          env: [{{name: VERSION, value: "{version}"}}]
          readinessProbe: {{exec: {{command: [/bin/sh, -c, "test $VERSION != broken"]}}, periodSeconds: 1, timeoutSeconds: 10}}
"#
    )
}

/// Whether all replicas are updated and available.
fn is_rolled_out(deployment: &Value) -> bool {
    let spec = &deployment["spec"];
    let status = &deployment["status"];
    let counts = ["replicas", "updatedReplicas", "availableReplicas"];
    deployment["metadata"]["generation"] == status["observedGeneration"]
        && counts.into_iter().all(|count| status[count] == spec["replicas"])
}

/// `REVISION CAUSE VERSION REPLICAS` of each ReplicaSet, by revision.
fn replica_set_summaries(demo: &Demo) -> Vec<String> {
    let sets = demo.api().list_labeled(replica_set::KIND, "default", "app=web").expect("the get succeeds");
    let mut lines: Vec<String> = sets["items"]
        .as_array()
        .expect("the result is a list")
        .iter()
        .map(|set| {
            let annotation = |key: &str| set["metadata"]["annotations"][key].as_str().unwrap_or_default();
            let env = &set["spec"]["template"]["spec"]["containers"][0]["env"][0]["value"];
            let replicas = &set["spec"]["replicas"];
            format!(
                "{} {} {} {replicas}",
                annotation(REVISION),
                annotation(CAUSE),
                env.as_str().unwrap_or("none")
            )
        })
        .collect();
    lines.sort();
    lines
}

/// Applies a version of the Deployment with two replicas and waits for its rollout.
fn roll_out(demo: &Demo, version: &str) {
    demo.apply(&deployment(version, 2, false));
    wait_for_object(demo, deployment::KIND, "web", is_rolled_out);
}

pub(crate) fn deployment_rolls_out_and_back(demo: &Demo) {
    for version in ["1", "2", "3"] {
        roll_out(demo, version);
    }
    assert_eq!(replica_set_summaries(demo), ["1 version 1 1 0", "2 version 2 2 0", "3 version 3 3 2"]);
    demo.xctl(&["rollout", "undo", "deployment/web", "--to-revision=1"]).expect("the undo succeeds");
    wait_for_object(demo, deployment::KIND, "web", |web| {
        is_rolled_out(web) && web["metadata"]["annotations"][REVISION] == "4"
    });
    let versions: Vec<String> =
        replica_set_summaries(demo).into_iter().filter(|line| line.ends_with(" 2")).collect();
    assert_eq!(versions.len(), 1, "{versions:?}");
    assert!(versions[0].starts_with("4 ") && versions[0].ends_with(" 1 2"), "{versions:?}");
}

pub(crate) fn stalled_rollout_exceeds_its_deadline_and_stays_available(demo: &Demo) {
    roll_out(demo, "1");
    demo.apply(&deployment("broken", 2, false));
    let web = wait_for_object(demo, deployment::KIND, "web", |web| {
        condition(web, "Progressing")["status"] == "False"
    });
    assert_eq!(condition(&web, "Progressing")["reason"], "ProgressDeadlineExceeded");
    assert_eq!(condition(&web, "Available")["status"], "True", "the old pods keep serving");
    roll_out(demo, "2");
}

pub(crate) fn paused_deployment_scales_but_does_not_roll_out(demo: &Demo) {
    roll_out(demo, "2");
    demo.apply(&deployment("paused", 3, true));
    let web = wait_for_object(demo, deployment::KIND, "web", |web| web["status"]["availableReplicas"] == 3);
    assert_eq!(condition(&web, "Progressing")["reason"], "DeploymentPaused");
    let serving: Vec<String> =
        replica_set_summaries(demo).into_iter().filter(|line| !line.ends_with(" 0")).collect();
    assert!(serving.len() == 1 && serving[0].ends_with(" 2 3"), "{serving:?}");
    demo.apply(&deployment("paused", 3, false));
    wait_for_object(demo, deployment::KIND, "web", is_rolled_out);
    let serving: Vec<String> =
        replica_set_summaries(demo).into_iter().filter(|line| !line.ends_with(" 0")).collect();
    assert!(serving.len() == 1 && serving[0].ends_with(" paused 3"), "{serving:?}");
    demo.xctl(&["delete", "deployment", "web"]).expect("the delete succeeds");
}

fn daemon_set(version: &str) -> String {
    format!(
        r#"
apiVersion: apps/v1
kind: DaemonSet
metadata: {{name: agent, annotations: {{{CAUSE}: "version {version}"}}}}
spec:
  selector: {{matchLabels: {{app: agent}}}}
  updateStrategy: {{rollingUpdate: {{maxSurge: 1, maxUnavailable: 0}}}}
  template:
    metadata: {{labels: {{app: agent}}}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [/bin/busybox, sleep, "1000"]
          env: [{{name: VERSION, value: "{version}"}}]
"#
    )
}

pub(crate) fn daemon_set_keeps_its_revisions(demo: &Demo) {
    for version in ["1", "2"] {
        demo.apply(&daemon_set(version));
        wait_for_object(demo, daemon_set::KIND, "agent", |set| {
            let status = &set["status"];
            set["metadata"]["generation"] == status["observedGeneration"]
                && status["updatedNumberScheduled"] == 1
                && status["numberAvailable"] == 1
        });
    }
    eventually("exactly one pod with the new template", TIMEOUT, || {
        let pods = demo.api().list_labeled(pod::KIND, "default", "app=agent")?;
        let pods = pods["items"].as_array().cloned().unwrap_or_default();
        let versions: Vec<&Value> =
            pods.iter().map(|pod| &pod["spec"]["containers"][0]["env"][0]["value"]).collect();
        ensure!(versions == [&json!("2")], "{versions:?}");
        Ok(())
    });
    let revisions =
        demo.api().list_labeled(controller_revision::KIND, "default", "app=agent").expect("the get succeeds");
    let mut history: Vec<String> = revisions["items"]
        .as_array()
        .expect("the result is a list")
        .iter()
        .map(|revision| {
            format!(
                "{} {}",
                revision["revision"],
                revision["metadata"]["annotations"][CAUSE].as_str().unwrap_or("none")
            )
        })
        .collect();
    history.sort();
    assert_eq!(history, ["1 version 1", "2 version 2"]);
    demo.xctl(&["delete", "daemonset", "agent"]).expect("the delete succeeds");
}
