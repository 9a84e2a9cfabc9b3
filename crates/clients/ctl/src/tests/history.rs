//! `history`, `undo` and `get --at`, on the real API server.

mod claim_data;
mod claims;
mod finished_work;
mod past_values;
mod protections;
mod references;
mod secrets;

use expect_test::expect;
use xebec_apimachinery::object::Object;
use xebec_apiserver::fake::FakeApiServer;
use xebec_apiserver::{DeleteOptions, Patch, Propagation, RequestContext, Store as _, Target};
use xebec_ctl_core::undo;
use xebec_history::{HistoryQuery, HistoryRecord, RecordScope};
use xebec_json::json;
use xebec_state::{Key, Operation, Transaction};

use super::custom_kinds::define;
use super::test_cluster::{TestCluster, apply_manifest, serve_as};
use super::test_session;

const SHOP: &str = "
apiVersion: v1
kind: List
items:
- {apiVersion: v1, kind: ConfigMap, metadata: {name: shop}, data: {DATABASE_URL: 'postgres://db'}}
- {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: NodePort, ports: [{port: 80, nodePort: 30080}]}}
- apiVersion: apps/v1
  kind: Deployment
  metadata: {name: web}
  spec:
    replicas: 2
    selector: {matchLabels: {app: web}}
    template:
      metadata: {labels: {app: web}}
      spec: {containers: [{name: web, image: 'web:1', envFrom: [{configMapRef: {name: shop}}]}]}
";

async fn user(fixture: &FakeApiServer, name: &str, group: &str) -> TestCluster {
    TestCluster {
        client: serve_as(fixture, name, group, None).await,
        directory: tempfile::tempdir().expect("a folder"),
    }
}

/// The shop was made at 9:00, from revision 1001 on. It is 9:30.
async fn start() -> (FakeApiServer, TestCluster) {
    let fixture = FakeApiServer::new().await;
    let filler = Operation::Put(Key::new("xebec/test", "", "filler"), "0".into());
    let operations = (fixture.store.latest().revision()..1000).map(|_| filler.clone()).collect();
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    fixture.clock.advance(-3600);
    let admin = user(&fixture, "ann", "system:masters").await;
    apply_manifest(&admin.client, SHOP).await;
    fixture.clock.advance(1800);
    (fixture, admin)
}

async fn prepare(cluster: &TestCluster, lines: &str) {
    let transcript = cluster.transcript(lines).await;
    assert!(!transcript.contains("[failed]"), "{transcript}");
}

/// Without the hint below each history.
async fn transcript(cluster: &TestCluster, lines: &str) -> String {
    let text = cluster.transcript(lines).await;
    text.lines()
        .filter(|line| !line.starts_with("`xctl undo"))
        .flat_map(|line| [line.trim_end(), "\n"])
        .collect()
}

async fn patch_as_controller(fixture: &FakeApiServer, subresource: &str, patch: xebec_json::Value) {
    let target = Target::new("apps", "", "deployments", "default", "web", subresource).expect("a target");
    fixture
        .server
        .patch(&RequestContext::system("autoscaler", 1), &target, &Patch::Merge(patch))
        .await
        .expect("patched");
}

/// Changes an object behind the history's back.
fn edit_stored(fixture: &FakeApiServer, key: Key, edit: impl FnOnce(&mut Object)) {
    let mut object =
        Object::from_json(&fixture.store.latest().get(&key).expect("it exists").value).expect("JSON");
    edit(&mut object);
    let operations = vec![Operation::Put(key, object.to_json().into())];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
}

/// In the namespace `team`.
async fn delete_as_controller(fixture: &FakeApiServer, group: &str, resource: &str, name: &str) {
    let target = Target::new(group, "", resource, "team", name, "").expect("a target");
    let options = DeleteOptions { propagation: Propagation::Background, ..DeleteOptions::default() };
    fixture.server.delete(&RequestContext::system("collector", 1), &target, &options).await.expect("deleted");
}

/// Deletes the namespace `team`, and does the work of its controller for these groups, resources and names.
async fn delete_team(fixture: &FakeApiServer, admin: &TestCluster, content: &[(&str, &str, &str)]) {
    prepare(admin, "delete namespace team --wait=false").await;
    for (group, resource, name) in content {
        delete_as_controller(fixture, group, resource, name).await;
    }
    let operations = vec![Operation::Delete(Key::new("namespaces", "", "team"))];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
}

#[tokio::test]
async fn three_mistakes_are_found_and_taken_back() {
    let (fixture, admin) = start().await;
    let before = admin.xctl("get deploy,svc,cm -o jsonpath={.items[*].spec}{.items[*].data}").await;
    let mistakes = r#"
        scale deployment/web --replicas 0
        patch configmap shop -p {"data":{"DATABASE_URL":"postgres://bd\u001b[2J\n!"}}
        label configmap shop team=a
        delete service web
        create configmap new"#;
    prepare(&user(&fixture, "system:serviceaccount:default:ci", "system:masters").await, mistakes).await;
    let lines = "
        history --since 45m
        history deploy/web --limit 1
        why deployment/web
        why service/web
        get cm,svc,deploy --at 9:15 -o name
        get cm --at 1009 -l team=a -o name
        get cm/shop --at 1001 -o jsonpath={.data}
        get cm/new --at 9:15
        undo --to 9:15
        undo service/web
        undo configmap/new
        undo --to 9:15 --yes
        undo --to 9:15";
    expect![[r#"
        $ xctl history --since 45m
        REVISION   TIME                  USER                               CLIENT   CHANGE
        1006       2026-11-24 09:30:00   system:serviceaccount:default:ci            changed deployment.apps/web
            spec.replicas: 2 → 0
        1007       2026-11-24 09:30:00   system:serviceaccount:default:ci            changed configmap/shop
            data.DATABASE_URL: postgres://db → postgres://bd^[[2J⏎!
        1008       2026-11-24 09:30:00   system:serviceaccount:default:ci            changed configmap/shop
            metadata.labels.team: (none) → a
        1009       2026-11-24 09:30:00   system:serviceaccount:default:ci            deleted service/web
        1012       2026-11-24 09:30:00   system:serviceaccount:default:ci            created configmap/new
        $ xctl history deploy/web --limit 1
        There are earlier changes: raise --limit to see them.
        REVISION   TIME                  USER                               CLIENT   CHANGE
        1006       2026-11-24 09:30:00   system:serviceaccount:default:ci            changed deployment.apps/web
            spec.replicas: 2 → 0
        $ xctl why deployment/web
        Deployment web was changed, but its controller has not observed the change yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader. A recent change concerns it: at 09:30, the account ci changed replicas in Deployment web; `xctl undo deployment/web` takes that back.
        $ xctl why service/web
        error: services "web" not found. It existed, but at 09:30, the account ci deleted Service web; `xctl undo service/web` takes that back.
        [failed]
        $ xctl get cm,svc,deploy --at 9:15 -o name
        The history has no status, and not what controllers have changed or replaced.
        configmap/shop
        service/web
        deployment.apps/web
        $ xctl get cm --at 1009 -l team=a -o name
        The history has no status, and not what controllers have changed or replaced.
        configmap/shop
        $ xctl get cm/shop --at 1001 -o jsonpath={.data}
        The history has no status, and not what controllers have changed or replaced.
        {"DATABASE_URL":"postgres://db"}$ xctl get cm/new --at 9:15
        error: the history has no configmap/new at that point
        [failed]
        $ xctl undo --to 9:15
        delete configmap/new
        change configmap/shop
            data.DATABASE_URL: postgres://bd^[[2J⏎! → postgres://db
            metadata.labels.team: a → (none)
        create service/web
        change deployment.apps/web
            spec.replicas: 0 → 2
        error: nothing was changed: add --yes to carry out this plan
        [failed]
        $ xctl undo service/web
        create service/web
        service/web created
        $ xctl undo configmap/new
        error: configmaps/new has not changed since it was created: delete it, or name an earlier revision
        [failed]
        $ xctl undo --to 9:15 --yes
        delete configmap/new
        change configmap/shop
            data.DATABASE_URL: postgres://bd^[[2J⏎! → postgres://db
            metadata.labels.team: a → (none)
        change deployment.apps/web
            spec.replicas: 0 → 2
        configmap/new deleted
        configmap/shop changed
        deployment.apps/web changed
        $ xctl undo --to 9:15
        Everything is as it was then. To take a change back, name a time or a revision before it.
    "#]].assert_eq(&transcript(&admin, lines).await);
    assert_eq!(admin.xctl("get deploy,svc,cm -o jsonpath={.items[*].spec}{.items[*].data}").await, before);
}

#[tokio::test]
async fn why_looks_past_restarts_labels_and_strangers() {
    let (fixture, admin) = start().await;
    let changes = r#"
        patch configmap shop -p {"data":{"DATABASE_URL":"postgres://bd"}}
        label configmap shop team=a
        rollout restart deployment/web
        delete service web"#;
    prepare(&user(&fixture, "system:serviceaccount:default:ci", "system:masters").await, changes).await;
    let why = admin.xctl("why deployment/web").await;
    expect![[r"
        at 09:30, the account ci changed DATABASE_URL in ConfigMap shop; `xctl undo configmap/shop --to 1005` takes that back.
    "]].assert_eq(why.split_once("concerns it: ").expect(&why).1);
}

#[tokio::test]
async fn the_routine_of_controllers_stays_out_and_is_not_taken_back() {
    let (fixture, admin) = start().await;
    prepare(&admin, "set image deployment/web web=web:2").await;
    patch_as_controller(&fixture, "", json!({"spec": {"replicas": 5}})).await;
    patch_as_controller(&fixture, "status", json!({"status": {"replicas": 5}})).await;
    apply_manifest(&admin.client, "{apiVersion: coordination.k8s.io/v1, kind: Lease, metadata: {name: a}}")
        .await;
    let lines = r#"
        patch cm shop -p {"metadata":{"finalizers":["example.com/keep"]}}
        delete cm shop --wait=false
        undo cm/shop
        patch cm shop -p {"metadata":{"finalizers":null}}
        history --since 9:15
        undo deploy/web
        get deploy/web -o jsonpath={.spec.replicas}"#;
    expect![[r#"
        $ xctl patch cm shop -p {"metadata":{"finalizers":["example.com/keep"]}}
        configmap/shop patched
        $ xctl delete cm shop --wait=false
        configmap/shop deleted
        $ xctl undo cm/shop
        error: configmaps/shop is still being deleted: try again when it is gone
        [failed]
        $ xctl patch cm shop -p {"metadata":{"finalizers":null}}
        configmap/shop patched
        $ xctl history --since 9:15
        REVISION   TIME                  USER   CLIENT   CHANGE
        1006       2026-11-24 09:30:00   ann             changed deployment.apps/web
            spec.template.spec.containers[web].image: web:1 → web:2
        1011       2026-11-24 09:30:00   ann             deleted configmap/shop
        $ xctl undo deploy/web
        change deployment.apps/web
            spec.template.spec.containers[web].image: web:2 → web:1
        deployment.apps/web changed
        $ xctl get deploy/web -o jsonpath={.spec.replicas}
        5
    "#]]
    .assert_eq(&transcript(&admin, lines).await);
}

#[tokio::test]
async fn a_user_sees_only_readable_kinds_of_the_present_namespace() {
    let (fixture, admin) = start().await;
    prepare(&admin, "create namespace team \n create configmap old -n team \n delete configmap old -n team")
        .await;
    let operations = vec![Operation::Delete(Key::new("namespaces", "", "team"))];
    fixture.store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    let again = "
        create namespace team
        create role reader --verb get,list,update --resource configmaps -n team
        create rolebinding reader --role reader --user bob -n team
        create configmap new -n team
        delete configmap new -n team";
    prepare(&admin, again).await;
    let lines = "
        history -n team
        history cm/old -n team
        get cm --at 1007 -n team
        undo cm/old -n team
        undo cm/old -n team --earlier-namespaces
        undo cm/new -n team
        history role/reader -n team
        history -n default
        history -A";
    expect![[r#"
        $ xctl history -n team
        REVISION   TIME                  USER   CLIENT   CHANGE
        1013       2026-11-24 09:30:00   ann             created configmap/new
        1014       2026-11-24 09:30:00   ann             deleted configmap/new
        $ xctl history cm/old -n team
        No changes found. The history leaves out events, leases and the routine of controllers.
        $ xctl get cm --at 1007 -n team
        The history has no status, and not what controllers have changed or replaced.
        No resources found in team namespace.
        $ xctl undo cm/old -n team
        error: the history has no change of configmaps/old
        [failed]
        $ xctl undo cm/old -n team --earlier-namespaces
        error: configmaps "old" is forbidden: User "bob" cannot get resource "configmaps" in API group "" at the cluster scope; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl undo cm/new -n team
        create configmap/new
        error: configmaps is forbidden: User "bob" cannot create resource "configmaps" in API group "" in the namespace "team"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl history role/reader -n team
        error: roles.rbac.authorization.k8s.io "reader" is forbidden: User "bob" cannot get resource "roles" in API group "rbac.authorization.k8s.io" in the namespace "team"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl history -n default
        error: *.* is forbidden: User "bob" cannot list resource "*" in API group "*" in the namespace "default"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
        $ xctl history -A
        error: *.* is forbidden: User "bob" cannot list resource "*" in API group "*" at the cluster scope; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        [failed]
    "#]].assert_eq(&transcript(&user(&fixture, "bob", "users").await, lines).await);
    expect![[r#"
        $ xctl undo -n team --to 1007
        error: namespace team exists only since revision 1010: choose a later point, or add --earlier-namespaces
        [failed]
        $ xctl undo cm/old -n team --earlier-namespaces
        create configmap/old
        configmap/old created
    "#]].assert_eq(
        &transcript(&admin, "undo -n team --to 1007 \n undo cm/old -n team --earlier-namespaces").await,
    );
}

#[tokio::test]
async fn an_undo_says_what_does_not_come_back() {
    let (_fixture, admin) = start().await;
    define(&admin.client, "Boat", "boats").await;
    let claim = |name: &str| {
        json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim", "metadata": {"name": name},
        "spec": {"volumeName": "pv-1", "accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}})
    };
    apply_manifest(&admin.client, &claim("old").to_string()).await;
    apply_manifest(
        &admin.client,
        "{apiVersion: sea.io/v1beta1, kind: Boat, metadata: {name: dory}, spec: {crew: 2}}",
    )
    .await;
    apply_manifest(&admin.client, &claim("new").to_string()).await;
    let changes = r#"
        patch boat dory --type merge -p {"spec":{"crew":3}}
        patch pvc old -p {"metadata":{"finalizers":null}}
        delete pvc/old service/web --wait=false
        create service nodeport other --tcp 80 --node-port 30080"#;
    prepare(&admin, changes).await;
    let lines = "undo service/web \n undo boats.v1beta1.sea.io/dory \n undo pvc --to 1009 --yes";
    expect![[r#"
        $ xctl undo service/web
        create service/web
            ! another Service has its address or a node port now, so it gets a new one
        service/web created
        $ xctl undo boats.v1beta1.sea.io/dory
        change boat.sea.io/dory
            spec.crew: 3 → 2
        boat.sea.io/dory changed
        $ xctl undo pvc --to 1009 --yes
        create persistentvolumeclaim/old
            ! its data does not come back, and no backup is known: its pods wait until `xctl annotate -n default pvc/old xebec.io/earlier-claim-` starts it empty
        ! persistentvolumeclaims/new is newer, but stays: its content could not be brought back
        persistentvolumeclaim/old created
    "#]]
    .assert_eq(&transcript(&admin, lines).await);
}

#[tokio::test]
async fn an_undo_that_endangers_data_says_so_and_asks() {
    let (_fixture, admin) = start().await;
    let storage = "
apiVersion: v1
kind: List
items:
- apiVersion: v1
  kind: PersistentVolume
  metadata: {name: disk}
  spec: {persistentVolumeReclaimPolicy: Delete, accessModes: [ReadWriteOnce], capacity: {storage: 1Gi}, hostPath: {path: /disk}}
- apiVersion: apps/v1
  kind: StatefulSet
  metadata: {name: db}
  spec:
    persistentVolumeClaimRetentionPolicy: {whenScaled: Delete}
    selector: {matchLabels: {app: db}}
    template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: 'db:1'}]}}
";
    apply_manifest(&admin.client, storage).await;
    let changes = r#"
        patch pv disk -p {"spec":{"persistentVolumeReclaimPolicy":"Retain"}}
        scale statefulset/db --replicas 3"#;
    prepare(&admin, changes).await;
    let lines = "undo pv/disk \n undo statefulset/db --yes \n undo statefulset/db";
    expect![[r#"
        $ xctl undo pv/disk
        change persistentvolume/disk
            spec.persistentVolumeReclaimPolicy: Retain → Delete
            ! its data is deleted once it has no claim
        error: nothing was changed: add --yes to carry out this plan
        [failed]
        $ xctl undo statefulset/db --yes
        change statefulset.apps/db
            spec.replicas: 3 → 1
            ! the claims of the pods that go are deleted, with their data
        statefulset.apps/db changed
        $ xctl undo statefulset/db
        change statefulset.apps/db
            spec.replicas: 1 → 3
        statefulset.apps/db changed
    "#]]
    .assert_eq(&transcript(&admin, lines).await);
}

#[tokio::test]
async fn a_plan_does_not_overwrite_a_later_change() {
    let (_fixture, admin) = start().await;
    prepare(&admin, "label cm shop a=1 \n create configmap new \n delete service web").await;
    let session = test_session(admin.client.clone(), None);
    let plan = session
        .plan_undo(&session.history_request(None, "", Some("9:15")).expect("valid"))
        .await
        .expect("a plan");
    prepare(&admin, "label cm shop new b=1 \n create service clusterip web --tcp 80").await;
    assert_eq!(plan.steps.len(), 3);
    for step in &plan.steps {
        let error = undo::execute(&session, step).await.expect_err("outdated");
        assert!(error.to_string().contains("has changed since the plan"), "{error}");
    }
}

#[tokio::test]
async fn a_new_status_does_not_outdate_a_plan_and_why_knows_the_undo() {
    let (fixture, admin) = start().await;
    prepare(&admin, "scale deploy/web --replicas 0").await;
    assert!(admin.xctl("get deploy --at 9:15 --no-headers").await.contains("web   ?/2   ?   ?"));
    let session = test_session(admin.client.clone(), None);
    let request = session.history_request(None, "", Some("9:15")).expect("valid");
    let mut plan = session.plan_undo(&request).await.expect("a plan");
    patch_as_controller(&fixture, "status", json!({"status": {"replicas": 5}})).await;
    undo::renew_preconditions(&mut plan, session.plan_undo(&request).await.expect("a plan"))
        .expect("the same plan");
    undo::execute(&session, &plan.steps[0]).await.expect("written");
    expect![[r#"
        Deployment web was changed, but its controller has not observed the change yet; check again in a moment, and if nothing changes, run `xctl cluster status` to verify that the cluster has a leader. A recent change concerns it: at 09:30, ann changed replicas in Deployment web back to what it was before.
    "#]].assert_eq(&admin.xctl("why deploy/web").await);
}

#[tokio::test]
async fn nothing_is_guessed_across_a_gap() {
    let (fixture, admin) = start().await;
    prepare(&admin, "label cm shop a=1 \n label service web a=1").await;
    let page = fixture.store.read_history(HistoryQuery::copy(1006..1007)).await.expect("read").expect("on");
    let time_ms = page.records[0].author.time_ms;
    fixture.store.add_gap(page.records[0].clone().into_gap(RecordScope::Object, time_ms));
    fixture.store.add_gap(HistoryRecord::cluster_gap(1001, time_ms - 1_800_000));
    let lines = "
        get cm --at 9:15
        undo cm/shop --to 9:15
        undo --to 9:15 --dry-run
        undo --to 8:00
        history deploy
        get cm --at 99999";
    expect![[r#"
        $ xctl get cm --at 9:15
        error: configmaps/shop is left out: the history lacks changes of it
        [failed]
        $ xctl undo cm/shop --to 9:15
        error: the history lacks changes of configmaps/shop up to 2026-11-24T09:30:00Z (revision 1006): choose a later point
        [failed]
        $ xctl undo --to 9:15 --dry-run
        change service/web
            metadata.labels.a: 1 → (none)
        ! configmaps/shop stays: the history lacks changes of it
        $ xctl undo --to 8:00
        error: the history lacks changes up to 2026-11-24T09:00:00Z (revision 1001): choose a later point
        [failed]
        $ xctl history deploy
        Note: the history lacks changes up to 2026-11-24T09:00:00Z (revision 1001).
        REVISION   TIME                  USER   CLIENT   CHANGE
        1005       2026-11-24 09:00:00   ann             created deployment.apps/web
        $ xctl get cm --at 99999
        error: there is no revision 99999 yet: the newest is 1007
        [failed]
    "#]].assert_eq(&transcript(&admin, lines).await);
}
