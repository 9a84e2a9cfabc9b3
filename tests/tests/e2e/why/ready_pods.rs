//! Pods that are ready and fail, in ways that no count of calls shows.

use super::traffic::expect_why;
use super::*;

const NAMESPACE: &str = "ready";
const OBJECTS: &str = r"
{apiVersion: v1, kind: Namespace, metadata: {name: ready}}
---
{apiVersion: v1, kind: ConfigMap, metadata: {name: settings, namespace: ready}, data: {COLOR: red}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: viewers, namespace: ready}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects: [{kind: ServiceAccount, name: viewer, namespace: ready}]
";
const DEPLOYMENT: &str = r#"
apiVersion: apps/v1
kind: Deployment
metadata: {name: NAME, namespace: ready}
spec:
  selector: {matchLabels: {app: NAME}}
  template:
    metadata: {labels: {app: NAME}}
    spec:
      terminationGracePeriodSeconds: 0
      volumes: [{name: scratch, emptyDir: {sizeLimit: 1Mi}}]
      containers:
        - name: main
          image: xebec.local/busybox:1
          command: [sh, -c, "SCRIPT; exec sleep 999"]
          envFrom: [{configMapRef: {name: settings}}]
          volumeMounts: [{name: scratch, mountPath: /scratch}]
          resources: {limits: {memory: 32Mi}}
"#;
/// Each trace is longer than the lines that `why` keeps of a log.
const FORBIDDEN_WITH_TRACES: &str = r#"while :; do echo 'ApiException: User \"system:serviceaccount:ready:default\" cannot list resource \"pods\" in API group \"\" in the namespace \"ready\"'; yes '    at frame' | head -30; sleep 1; done"#;

pub(crate) fn deploy(demo: &Demo) {
    demo.apply(OBJECTS);
    for (name, script) in
        [("idle", "true"), ("greedy", "true"), ("littering", "true"), ("forbidden", FORBIDDEN_WITH_TRACES)]
    {
        demo.apply(&DEPLOYMENT.replace("NAME", name).replace("SCRIPT", script));
    }
}

fn exec(demo: &Demo, name: &str, script: &str) -> Result<String> {
    demo.xctl(&["exec", "-n", NAMESPACE, &format!("deployment/{name}"), "--", "sh", "-c", script])
}

pub(crate) fn a_killed_worker_is_named(demo: &Demo) {
    expect_why(demo, NAMESPACE, "deployment/greedy", &["is healthy"]);
    // With cgroup v2, the kernel kills the whole container.
    exec(demo, "greedy", "dd if=/dev/zero of=/dev/null bs=64M count=1").expect_err("it is killed");
    expect_why(demo, NAMESPACE, "deployment/greedy", &["is killed for exceeding its memory limit of 32Mi"]);
}

pub(crate) fn a_replaced_pod_does_not_hide_its_eviction(demo: &Demo) {
    eventually("a large file", TIMEOUT, || {
        exec(demo, "littering", "head -c 2000000 /dev/zero >/scratch/file")
    });
    expect_why(
        demo,
        NAMESPACE,
        "deployment/littering",
        &["is up, but", "was evicted", "raise the sizeLimit"],
    );
}

pub(crate) fn errors_between_stack_traces_lead_to_the_binding(demo: &Demo) {
    let cause = "RoleBinding viewers allows that to the ServiceAccount viewer";
    expect_why(demo, NAMESPACE, "deployment/forbidden", &["is ready, but", cause]);
}

pub(crate) fn the_suggested_restart_puts_a_setting_into_effect(demo: &Demo) {
    expect_why(demo, NAMESPACE, "deployment/idle", &["is healthy"]);
    // A pod's status has its start only to the second, so the first change may not count as later.
    let mut colors = 0..;
    let explanation = eventually("an old value", TIMEOUT, || {
        let patch = json!({"data": {"COLOR": format!("#{}", colors.next().expect("endless"))}}).to_string();
        demo.xctl(&["patch", "-n", NAMESPACE, "configmap/settings", "-p", &patch])?;
        let actual = demo.xctl(&["why", "-n", NAMESPACE, "deployment/idle"])?;
        ensure!(actual.contains("its envFrom still has the old value"), "{actual}");
        Ok(actual)
    });
    let restart =
        explanation.split('`').find(|part| part.starts_with("xctl rollout restart")).expect("a command");
    demo.xctl(&Vec::from_iter(restart.split(' ').skip(1))).expect("restarted");
    expect_why(demo, NAMESPACE, "deployment/idle", &["is healthy"]);
}
