//! `apply`: each document has its own result.

use expect_test::expect;
use xebec_client::fake::FakeMaster;

use crate::tests::test_cluster::{TestCluster, start_api_server};
use crate::tests::{run_xctl, xctl};

const MANIFEST: &str = "
apiVersion: v1
kind: ConfigMap
metadata: {name: greeting}
data: {text: hello}
---
apiVersion: v1
kind: Ship
metadata: {name: x}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: broken
---
apiVersion: v1
kind: Secret
metadata: {name: password}
stringData: {password: three-masts}
";

#[tokio::test]
async fn apply_reports_every_document() {
    let fake = FakeMaster::start().await;
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("all.yaml");
    std::fs::write(&path, MANIFEST).expect("file is written");
    let words = format!("apply -f {}", path.display());
    let hide_path = |text: String| text.replace(&path.display().to_string(), "all.yaml");
    expect![[r#"
        configmap/greeting created
        error: all.yaml: document 2 (line 7): unknown kind "Ship" in "v1": `xctl api-resources` lists all kinds
        error: all.yaml: document 3 (line 14): did not find expected ',' or '}'
        secret/password created
        [failed]
    "#]]
    .assert_eq(&hide_path(xctl(&fake, &words).await));
    let text =
        MANIFEST.replace("hello", "welcome").replace("Ship", "Namespace").replace("broken\n", "broken}\n");
    std::fs::write(&path, text).expect("file is written");
    expect![[r"
        configmap/greeting configured
        namespace/x created
        configmap/broken created
        secret/password unchanged
    "]]
    .assert_eq(&hide_path(xctl(&fake, &words).await));
    let greeting = fake.store.get("configmaps", "default", "greeting").expect("object exists");
    assert_eq!(greeting.text(&["data", "text"]), "welcome");
    let words = format!("delete -f {} --timeout 5s", path.display());
    expect![[r"
        configmap/greeting deleted
        namespace/x deleted
        configmap/broken deleted
        secret/password deleted
    "]]
    .assert_eq(&hide_path(xctl(&fake, &words).await));
}

#[tokio::test]
async fn validation_errors_name_the_field() {
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("broken.yaml");
    let text = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replcas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: x}]}
---
apiVersion: v1
kind: Service
metadata: {name: Web}
spec: {ports: [{port: 99999}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: fine, namespace: nowhere}
";
    std::fs::write(&path, text).expect("file is written");
    let output = run_xctl(start_api_server().await, &format!("apply -f {}", path.display())).await;
    expect![[r#"
        error: deployment.apps/web: Deployment.apps "web" is invalid: spec.replcas: unknown field (did you mean "replicas"?)
        error: service/Web: Service "Web" is invalid: metadata.name: Invalid value: "Web": a lowercase RFC 1123 label must consist of lower case alphanumeric characters or '-', and must start and end with an alphanumeric character (e.g. 'my-name',  or '123-abc', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?'); spec.ports[0].port: Invalid value: 99999: must be between 1 and 65535, inclusive; spec.ports[0].targetPort: Invalid value: 99999: must be between 1 and 65535, inclusive
        error: configmap/fine: namespaces "nowhere" not found; `xctl get namespaces` lists the existing ones
        [failed]
    "#]].assert_eq(&output);
}

#[tokio::test]
async fn server_side_apply_follows_client_side_apply_and_reports_conflicts() {
    let cluster = TestCluster::start().await;
    for (name, data) in [("three", "a: x, b: x, c: x"), ("two", "a: z, b: x"), ("one", "a: x")] {
        let manifest = format!("apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: m}}\ndata: {{{data}}}");
        cluster.write(&format!("{name}.yaml"), &manifest);
    }
    let lines = "
        apply -f DIR/three.yaml --field-manager kubectl-client-side-apply
        label configmap m by=hand
        apply -f DIR/two.yaml --server-side
        apply -f DIR/one.yaml --server-side --field-manager ci
        apply -f DIR/one.yaml --server-side --field-manager ci --force-conflicts
        apply -f DIR/one.yaml --server-side
        apply -f DIR/three.yaml --server-side --dry-run=server
        apply -f DIR/three.yaml --server-side --dry-run=client
        get configmap m -o jsonpath={.data}{.metadata.labels}";
    expect![[r#"
        $ xctl apply -f DIR/three.yaml --field-manager kubectl-client-side-apply
        configmap/m created
        $ xctl label configmap m by=hand
        configmap/m labeled
        $ xctl apply -f DIR/two.yaml --server-side
        configmap/m serverside-applied
        $ xctl apply -f DIR/one.yaml --server-side --field-manager ci
        error: configmap/m: Apply failed with 1 conflict: conflict with "kubectl": .data.a; remove these fields from the manifest, or take them with --force-conflicts
        [failed]
        $ xctl apply -f DIR/one.yaml --server-side --field-manager ci --force-conflicts
        configmap/m serverside-applied
        $ xctl apply -f DIR/one.yaml --server-side
        configmap/m serverside-applied
        $ xctl apply -f DIR/three.yaml --server-side --dry-run=server
        configmap/m serverside-applied (server dry run)
        $ xctl apply -f DIR/three.yaml --server-side --dry-run=client
        error: --dry-run=client does not work with --server-side: use --dry-run=server
        [failed]
        $ xctl get configmap m -o jsonpath={.data}{.metadata.labels}
        {"a":"x"}{"by":"hand"}"#]].assert_eq(&cluster.transcript(lines).await);
}
