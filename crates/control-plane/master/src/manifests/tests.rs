//! Folders on disk, applied to an API server with its store in memory.

use std::fs::{self, File};
use std::time::SystemTime;

use expect_test::expect;
use tempfile::TempDir;
use tokio::task::JoinSet;
use xebec_apiserver::fake::MemoryStore;
use xebec_apiserver::{ApiServerSettings, DeleteOptions, ListOptions, Patch};
use xebec_json::json;

use super::*;

struct TestMasters {
    api: Arc<ApiServer>,
    admin: RequestContext,
    dir: TempDir,
    _tasks: JoinSet<()>,
}

impl TestMasters {
    async fn start() -> Self {
        let api = Arc::new(ApiServer::new(Arc::new(MemoryStore::default()), ApiServerSettings::default()));
        let admin = RequestContext::internal("admin");
        let dir = tempfile::tempdir().expect("a folder");
        xebec_apiserver::system_objects::reconcile(&api, &admin).await.expect("created");
        let tasks = ["m1", "m2"].map(|master| {
            fs::create_dir(dir.path().join(master)).expect("a folder");
            run(api.clone(), master.into(), dir.path().join(master), Box::new(|name| name != "m3"))
        });
        Self { api, admin, dir, _tasks: JoinSet::from_iter(tasks) }
    }

    fn write(&self, name: &str, text: &str, second: u64) {
        let path = self.dir.path().join(name);
        fs::write(&path, text).expect("written");
        File::open(path)
            .and_then(|file| file.set_modified(SystemTime::UNIX_EPOCH + Duration::from_secs(second)))
            .expect("set");
    }

    /// The color that the cluster settles on. Nothing is written after that.
    async fn color(&self) -> String {
        tokio::time::sleep(4 * INTERVAL).await;
        let revision = self.api.state().revision();
        tokio::time::sleep(4 * INTERVAL).await;
        assert_eq!(self.api.state().revision(), revision);
        self.api.get(&self.admin, &target()).await.expect("it exists").text(&["data", "color"]).to_owned()
    }
}

fn target() -> Target {
    Target::new("", "v1", "configmaps", "default", "paint", "").expect("a target")
}

fn paint(color: &str) -> String {
    format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: paint, uid: exported}}\ndata: {{color: {color}}}\n"
    )
}

#[tokio::test(start_paused = true)]
async fn an_object_follows_its_file_and_outlives_it() {
    let masters = TestMasters::start().await;
    masters.write("m1/a.yaml", &format!("\u{feff}{}", paint("red").replace('\n', "\r\n")), 2);
    assert_eq!(masters.color().await, "red");
    let edit = Patch::Merge(json!({"data": {"color": "gray"}}));
    masters.api.patch(&masters.admin, &target(), &edit).await.expect("patched");
    assert_eq!(masters.color().await, "red");
    masters.api.delete(&masters.admin, &target(), &DeleteOptions::default()).await.expect("deleted");
    assert_eq!(masters.color().await, "red");
    masters.write("m1/a.yaml", &paint("blue"), 1);
    assert_eq!(masters.color().await, "blue");
    masters.write("m1/a.yaml", "[", 3);
    masters.write("m1/old.yaml", &paint("red"), 3);
    assert_eq!(masters.color().await, "blue");
    fs::remove_dir_all(masters.dir.path().join("m1")).expect("removed");
    assert_eq!(masters.color().await, "blue");
}

#[tokio::test(start_paused = true)]
async fn the_newest_file_of_all_masters_counts() {
    let masters = TestMasters::start().await;
    masters.write("m1/a.yaml", &paint("red"), 1);
    masters.write("m2/a.yaml", &paint("blue"), 2);
    assert_eq!(masters.color().await, "blue");
    masters.write("m1/a.yaml", &paint("green"), 3);
    assert_eq!(masters.color().await, "green");

    masters.write("m2/a.yaml", &paint("black"), u32::MAX.into());
    assert_eq!(masters.color().await, "black");
    let stored = masters.api.get(&masters.admin, &target()).await.expect("it exists");
    let time: Timestamp =
        stored.annotation(SOURCE).expect("a source")["m2 ".len()..].parse().expect("a time");
    assert!(time <= Timestamp::now(), "a time in the future would win for good");
}

#[tokio::test(start_paused = true)]
async fn only_lasting_problems_become_events() {
    let masters = TestMasters::start().await;
    let documents = [
        "a: [",
        "{apiVersion: batch/v1, kind: Job, metadata: {name: a}, spec: {ttlSecondsAfterFinished: 0}}",
        "{apiVersion: helm.cattle.io/v1, kind: HelmChart, metadata: {name: a}}",
        "{apiVersion: v1, kind: Secret, metadata: {name: typo}, dta: {}}",
        "{apiVersion: v1, kind: Secret, metadata: {name: early, namespace: late}, stringData: {a: b}}",
        "{apiVersion: v1, kind: Namespace, metadata: {name: late}}",
        &paint("red"),
        &paint("blue"),
    ];
    masters.write("m1/a.yaml", &documents.join("\n---\n"), 1);
    for ignored in [".a.yaml", "a.yaml~", "b.yaml", "b.yaml.skip"] {
        masters.write(&format!("m1/{ignored}"), "[", 1);
    }
    assert_eq!(masters.color().await, "red");
    let events = Target::new("", "v1", "events", "kube-system", "", "").expect("a target");
    let events =
        masters.api.list(&masters.admin, &events, &ListOptions::default()).await.expect("listed").items;
    let messages = BTreeSet::from_iter(
        events.iter().filter_map(|event| Some(event.text(&["message"]).split_once("/m1/")?.1)),
    );
    expect![[r#"
        a.yaml: document 1 (line 2): did not find expected node content
        a.yaml: document 2 (line 3): spec.ttlSecondsAfterFinished: the Job would run again and again: remove the field
        a.yaml: document 3 (line 5): unknown kind "HelmChart" in "helm.cattle.io/v1": put the output of `helm template` here instead
        a.yaml: document 4 (line 7): failed to create typed patch object (default/typo; v1, Kind=Secret): .dta: field not declared in schema
        a.yaml: document 8 (line 19): an earlier document has this object too: remove one of them"#]].assert_eq(&Vec::from_iter(messages).join("\n"));
}

#[tokio::test(start_paused = true)]
async fn the_newer_file_of_a_removed_master_is_reported_and_not_rolled_back() {
    let masters = TestMasters::start().await;
    masters.write("m1/a.yaml", &paint("red"), 1);
    assert_eq!(masters.color().await, "red");
    let from_m3 =
        json!({"metadata": {"annotations": {SOURCE: "m3 1970-01-01T00:00:02Z"}}, "data": {"color": "blue"}});
    masters.api.patch(&masters.admin, &target(), &Patch::Merge(from_m3)).await.expect("patched");
    assert_eq!(masters.color().await, "blue");
    let events = Target::new("", "v1", "events", "kube-system", "", "").expect("a target");
    let events =
        masters.api.list(&masters.admin, &events, &ListOptions::default()).await.expect("listed").items;
    assert!(events[0].text(&["message"]).contains("the master m3, which has left the cluster"), "{events:?}");
    masters.write("m1/a.yaml", &paint("red"), 3);
    assert_eq!(masters.color().await, "red");
}

#[tokio::test(start_paused = true)]
async fn placeholders_are_left_to_whoever_fills_them() {
    let masters = TestMasters::start().await;
    let filled_keys = json!({"tls.crt": "YQ==", "tls.key": "Yg=="});
    let cases = [
        (
            "secrets",
            "v1, kind: Secret, type: kubernetes.io/tls, data: {tls.crt: ''}, stringData: {tls.key: ''}",
            "/data",
            filled_keys,
        ),
        (
            "clusterroles",
            "rbac.authorization.k8s.io/v1, kind: ClusterRole, rules: [], \
             aggregationRule: {clusterRoleSelectors: [{matchLabels: {a: b}}]}",
            "/rules",
            json!([{"apiGroups": [""], "resources": ["pods"], "verbs": ["get"]}]),
        ),
        (
            "validatingwebhookconfigurations",
            "admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, webhooks: [{name: a.b.test, \
             sideEffects: None, admissionReviewVersions: [v1], clientConfig: {url: 'https://a.test', caBundle: Cg==}}]",
            "/webhooks/0/clientConfig/caBundle",
            json!("YQ=="),
        ),
    ];
    for (resource, fields, path, value) in cases {
        let manifest = format!("{}---\n{{metadata: {{name: it}}, apiVersion: {fields}}}", paint("red"));
        masters.write("m1/a.yaml", &manifest, 1);
        masters.color().await;
        let (group, namespace) = fields.split_once("/v1").map_or(("", "default"), |(group, _)| (group, ""));
        let target = Target::new(group, "v1", resource, namespace, "it", "").expect("a target");
        let fill = Patch::Json(json!([{"op": "add", "path": path, "value": value}]));
        masters.api.patch(&masters.admin, &target, &fill).await.expect("patched");
        masters.color().await;
        let stored = masters.api.get(&masters.admin, &target).await.expect("it exists");
        assert_eq!(stored.into_value().pointer(path), Some(&value));
    }
    assert_eq!(masters.api.state().list("events", None).count(), 0);
}

#[tokio::test(start_paused = true)]
async fn a_fight_over_a_field_pauses_for_an_hour() {
    let masters = TestMasters::start().await;
    masters.write("m1/a.yaml", &paint("red"), 1);
    assert_eq!(masters.color().await, "red");
    for _ in 0..6 {
        let edit = Patch::Merge(json!({"data": {"color": "gray"}}));
        masters.api.patch(&masters.admin, &target(), &edit).await.expect("patched");
        tokio::time::sleep(2 * INTERVAL).await;
    }
    assert_eq!(masters.color().await, "gray");
    assert_eq!(masters.api.state().list("events", Some("kube-system")).count(), 1);
    tokio::time::sleep(Duration::from_secs(3600)).await;
    assert_eq!(masters.color().await, "red");
}
