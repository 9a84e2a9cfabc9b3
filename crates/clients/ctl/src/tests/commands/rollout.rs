//! `rollout`: status, restart, pause, history and undo.

use expect_test::expect;
use xebec_client::Patch;
use xebec_client::fake::FakeMaster;
use xebec_json::{Value, json};

use crate::selection::resource_arg;
use crate::tests::test_cluster::{TestCluster, apply_manifest, start_api_server};
use crate::tests::{check, object, run_xctl};

#[tokio::test]
async fn pauses_and_resumes_a_deployment() {
    let cluster = TestCluster::start().await;
    let lines = "
        rollout pause deploy/web
        rollout pause deploy/web
        rollout resume deploy/web
    ";
    expect![[r#"
        $ xctl rollout pause deploy/web
        deployment.apps/web paused
        $ xctl rollout pause deploy/web
        error: deployment.apps/web is already paused
        [failed]
        $ xctl rollout resume deploy/web
        deployment.apps/web resumed
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn restarts_a_deployment_and_follows_its_rollout() {
    let cluster = TestCluster::start().await;
    let lines = "
        rollout restart deployment/web
        rollout status deploy/web --watch=false
        rollout status deploy/none
    ";
    expect![[r#"
        $ xctl rollout restart deployment/web
        deployment.apps/web restarted
        $ xctl rollout status deploy/web --watch=false
        Waiting for deployment spec update to be observed...
        $ xctl rollout status deploy/none
        error: deployments.apps "none" not found; `xctl get deployments` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let annotations = cluster.xctl("get deploy web -o jsonpath={.spec.template.metadata.annotations}").await;
    assert!(annotations.contains("kubectl.kubernetes.io/restartedAt"), "{annotations}");
    // Reports the rollout as finished while the command watches it.
    let deployments = resource_arg::resolve_kind("deployments").expect("known kind");
    let web = cluster.client.get(deployments, "default", "web").await.expect("object exists");
    let status = json!({"observedGeneration": web.generation(), "replicas": 2, "updatedReplicas": 2,
        "readyReplicas": 2, "availableReplicas": 2});
    let patch = Patch::Merge(json!({"status": status}));
    let (followed, patched) = tokio::join!(
        cluster.xctl("rollout status deploy/web --timeout 20s"),
        cluster.client.patch_subresource(deployments, "default", "web", "status", &patch),
    );
    patched.expect("patch succeeds");
    assert!(followed.ends_with("deployment \"web\" successfully rolled out\n"), "{followed}");
}

#[tokio::test]
async fn scales_restarts_and_follows_deployments() {
    let fake = FakeMaster::start().await;
    fake.store.put(object(&json!({"apiVersion": "apps/v1", "kind": "Deployment",
        "metadata": {"name": "web", "namespace": "default", "generation": 1},
        "spec": {"replicas": 2, "template": {}},
        "status": {"observedGeneration": 1, "replicas": 2, "updatedReplicas": 2, "availableReplicas": 2}})));
    check(
        &fake,
        "rollout restart deploy/web",
        expect![[r"
        deployment.apps/web restarted
    "]],
    )
    .await;
    check(
        &fake,
        "rollout status deploy web",
        expect![[r#"
        deployment "web" successfully rolled out
    "#]],
    )
    .await;
    check(
        &fake,
        "scale deploy web --replicas 5",
        expect![[r"
        deployment.apps/web scaled
    "]],
    )
    .await;
    let calls = fake.take_calls();
    assert_eq!(calls.last().map(String::as_str), Some("patch apps/deployments/scale default/web"));
    check(
        &fake,
        "rollout undo deploy web",
        expect![[r"
        error: there is no earlier revision; available revisions: none
        [failed]
    "]],
    )
    .await;
}

const OWNERS: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: 'web:1'}]}
---
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: log}
spec:
  selector: {matchLabels: {app: log}}
  template:
    metadata: {labels: {app: log}}
    spec: {containers: [{name: log, image: 'log:1'}]}
";

const REVISIONS: &str = "
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: web-2
  annotations: {deployment.kubernetes.io/revision: '2', kubernetes.io/change-cause: a new color}
  ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: WEB, controller: true}]
spec:
  selector: {matchLabels: {app: web, pod-template-hash: b}}
  template:
    metadata: {labels: {app: web, pod-template-hash: b}}
    spec: {containers: [{name: web, image: 'web:2'}]}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata:
  name: web-1
  annotations: {deployment.kubernetes.io/revision: '1'}
  ownerReferences: [{apiVersion: apps/v1, kind: Deployment, name: web, uid: WEB, controller: true}]
spec:
  selector: {matchLabels: {app: web, pod-template-hash: a}}
  template:
    metadata: {labels: {app: web, pod-template-hash: a}}
    spec: {containers: [{name: web, image: 'web:1'}]}
---
apiVersion: apps/v1
kind: ReplicaSet
metadata: {name: nobodys, annotations: {deployment.kubernetes.io/revision: '7'}}
spec:
  selector: {matchLabels: {app: other}}
  template:
    metadata: {labels: {app: other}}
    spec: {containers: [{name: web, image: 'web:7'}]}
---
apiVersion: apps/v1
kind: ControllerRevision
metadata:
  name: log-1
  annotations: {kubernetes.io/change-cause: the first}
  ownerReferences: [{apiVersion: apps/v1, kind: DaemonSet, name: log, uid: LOG, controller: true}]
revision: 1
data: {spec: {template: {metadata: {labels: {app: log}}, spec: {containers: [{name: log, image: 'log:1'}]}}}}
";

#[tokio::test]
async fn rollout_history_lists_only_owned_revisions() {
    let client = start_api_server().await;
    apply_manifest(&client, OWNERS).await;
    let uid = async |name: &str| {
        run_xctl(client.clone(), &format!("get {name} -o jsonpath={{.metadata.uid}}")).await
    };
    let revisions = REVISIONS.replace("WEB", &uid("deploy/web").await).replace("LOG", &uid("ds/log").await);
    apply_manifest(&client, &revisions).await;
    let xctl = async |words: &str| format!("$ xctl {words}\n{}", run_xctl(client.clone(), words).await);
    let output = [
        xctl("rollout history deployment/web").await,
        xctl("rollout history deployment web --revision 2").await,
        xctl("rollout history deployment web --revision 7").await,
        xctl("rollout history daemonset/log").await,
        xctl("rollout history ds/log --revision 1").await,
        xctl("rollout history deployment/none").await,
    ];
    expect![[r#"
        $ xctl rollout history deployment/web
        deployment.apps/web
        REVISION   CHANGE-CAUSE
        1          <none>
        2          a new color
        $ xctl rollout history deployment web --revision 2
        deployment.apps/web with revision #2
        metadata:
          labels:
            app: web
        spec:
          containers:
          - image: web:2
            imagePullPolicy: IfNotPresent
            name: web
            resources: {}
            terminationMessagePath: /dev/termination-log
            terminationMessagePolicy: File
          dnsPolicy: ClusterFirst
          restartPolicy: Always
          schedulerName: default-scheduler
          securityContext: {}
          terminationGracePeriodSeconds: 30
        $ xctl rollout history deployment web --revision 7
        error: unable to find the specified revision
        [failed]
        $ xctl rollout history daemonset/log
        daemonset.apps/log
        REVISION   CHANGE-CAUSE
        1          the first
        $ xctl rollout history ds/log --revision 1
        daemonset.apps/log with revision #1
        metadata:
          labels:
            app: log
        spec:
          containers:
          - image: log:1
            name: log
        $ xctl rollout history deployment/none
        error: deployments.apps "none" not found; `xctl get deployments` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&output.concat());
}

const DAEMON_SET: &str = "
apiVersion: apps/v1
kind: DaemonSet
metadata: {name: log}
spec:
  selector: {matchLabels: {app: log}}
  template:
    metadata: {labels: {app: log}}
    spec: {containers: [{name: log, image: 'example.com/log:2'}]}
";

/// Stores a changed template as a revision, as the controller does.
async fn store_revision(cluster: &TestCluster, set: &Value, number: i64, change: impl Fn(&mut Value)) {
    let mut template = set["spec"]["template"].clone();
    change(&mut template);
    template["$patch"] = "replace".into();
    let owner = json!({"apiVersion": "apps/v1", "kind": "DaemonSet", "name": "log", "controller": true,
        "uid": set["metadata"]["uid"]});
    let revision = object(&json!({"apiVersion": "apps/v1", "kind": "ControllerRevision",
        "metadata": {"name": format!("log-{number}"), "namespace": "default", "ownerReferences": [owner]},
        "revision": number, "data": {"spec": {"template": template}}}));
    let row = resource_arg::resolve_kind("controllerrevisions.apps").expect("known kind");
    cluster.client.create(row, &revision).await.expect("object is created");
}

#[tokio::test]
async fn reverts_a_daemon_set_to_an_older_template() {
    let cluster = TestCluster::start().await;
    cluster.write("log.yaml", DAEMON_SET);
    assert_eq!(cluster.xctl("apply -f DIR/log.yaml").await, "daemonset.apps/log created\n");
    let without_history = cluster.xctl("rollout undo ds/log").await;
    assert_eq!(without_history, "error: there is no earlier revision; available revisions: none\n[failed]\n");
    let set: Value = serde_json::from_str(&cluster.xctl("get ds log -o json").await).expect("valid JSON");
    store_revision(&cluster, &set, 2, |_| {}).await;
    // A patch without the directive would keep fields of the newer container.
    store_revision(&cluster, &set, 1, |template| {
        let container = &mut template["spec"]["containers"][0];
        container["name"] = "old".into();
        container["image"] = "example.com/log:1".into();
    })
    .await;
    let lines = r#"
        rollout undo daemonset/log --to-revision 2
        rollout undo daemonset/log
        get ds log -o jsonpath={.spec.template.spec.containers[*].name}:{.spec.template.spec.containers[*].image}{"\n"}
        rollout undo ds log --to-revision 1
        rollout undo ds log --to-revision 7
        rollout undo ds log --to-revision 2
        get ds log -o jsonpath={.spec.template.spec.containers[*].name}:{.spec.template.spec.containers[*].image}{"\n"}
        rollout undo ds/none
        rollout undo statefulset/web
    "#;
    expect![[r#"
        $ xctl rollout undo daemonset/log --to-revision 2
        daemonset.apps/log skipped rollback (current template already matches)
        $ xctl rollout undo daemonset/log
        daemonset.apps/log rolled back
        $ xctl get ds log -o jsonpath={.spec.template.spec.containers[*].name}:{.spec.template.spec.containers[*].image}{"\n"}
        old:example.com/log:1
        $ xctl rollout undo ds log --to-revision 1
        daemonset.apps/log skipped rollback (current template already matches)
        $ xctl rollout undo ds log --to-revision 7
        error: there is no revision 7; available revisions: 2, 1
        [failed]
        $ xctl rollout undo ds log --to-revision 2
        daemonset.apps/log rolled back
        $ xctl get ds log -o jsonpath={.spec.template.spec.containers[*].name}:{.spec.template.spec.containers[*].image}{"\n"}
        log:example.com/log:2
        $ xctl rollout undo ds/none
        error: daemonsets.apps "none" not found; `xctl get daemonsets` lists the existing ones
        [failed]
        $ xctl rollout undo statefulset/web
        error: statefulsets.apps "web" not found; `xctl get statefulsets` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let history = cluster.xctl("rollout history ds/log --revision 1").await;
    assert!(history.contains("example.com/log:1") && !history.contains("$patch"), "{history}");
}
