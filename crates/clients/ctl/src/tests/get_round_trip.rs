//! Every command that reads manifests accepts the output of `get`.

use expect_test::expect;

use super::test_cluster::TestCluster;

/// Saves the output of `get` to a file.
async fn save(cluster: &TestCluster, name: &str, words: &str) {
    let text = cluster.xctl(&format!("get {words} -o yaml")).await;
    assert!(text.contains("resourceVersion") && !text.contains("[failed]"), "{text}");
    cluster.write(name, &text);
}

#[tokio::test]
async fn every_command_accepts_the_output_of_get() {
    let cluster = TestCluster::start().await;
    save(&cluster, "paint.yaml", "cm paint").await;
    save(&cluster, "all.yaml", "cm,deploy,svc").await;
    cluster.write(
        "job.yaml",
        "{apiVersion: batch/v1, kind: Job, metadata: {name: once}, spec: {template: {spec: {restartPolicy: Never, \
         containers: [{name: a, image: b}]}}}}",
    );
    cluster.xctl("create -f DIR/job.yaml").await;
    save(&cluster, "job.yaml", "job once").await;
    let lines = r#"
        replace --force -f DIR/paint.yaml
        delete cm paint
        create -f DIR/paint.yaml
        delete cm paint
        replace --force -f DIR/paint.yaml
        delete cm paint
        apply -f DIR/paint.yaml
        apply -f DIR/paint.yaml
        patch cm paint --type merge -p {"data":{"color":"blue"}}
        apply -f DIR/paint.yaml
        get cm paint -o jsonpath={.data.color}{"\n"}
        replace --force -f DIR/all.yaml --dry-run=server
        replace --force -f DIR/all.yaml
        delete cm --all
        delete deploy --all
        create -f DIR/all.yaml
        replace --force -f DIR/job.yaml
        apply -f DIR/job.yaml
    "#;
    expect![[r#"
        $ xctl replace --force -f DIR/paint.yaml
        configmap/paint replaced
        $ xctl delete cm paint
        configmap/paint deleted
        $ xctl create -f DIR/paint.yaml
        configmap/paint created
        $ xctl delete cm paint
        configmap/paint deleted
        $ xctl replace --force -f DIR/paint.yaml
        configmap/paint replaced
        $ xctl delete cm paint
        configmap/paint deleted
        $ xctl apply -f DIR/paint.yaml
        configmap/paint created
        $ xctl apply -f DIR/paint.yaml
        configmap/paint unchanged
        $ xctl patch cm paint --type merge -p {"data":{"color":"blue"}}
        configmap/paint patched
        $ xctl apply -f DIR/paint.yaml
        configmap/paint configured
        $ xctl get cm paint -o jsonpath={.data.color}{"\n"}
        red
        $ xctl replace --force -f DIR/all.yaml --dry-run=server
        configmap/paint replaced (server dry run)
        deployment.apps/web replaced (server dry run)
        $ xctl replace --force -f DIR/all.yaml
        configmap/paint replaced
        deployment.apps/web replaced
        $ xctl delete cm --all
        configmap/paint deleted
        $ xctl delete deploy --all
        deployment.apps/web deleted
        $ xctl create -f DIR/all.yaml
        configmap/paint created
        deployment.apps/web created
        $ xctl replace --force -f DIR/job.yaml
        job.batch/once replaced
        $ xctl apply -f DIR/job.yaml
        job.batch/once configured
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let [selected, uid] = ["{.spec.selector.matchLabels.*}", "{.metadata.uid}"]
        .map(|path| format!("get job once -o jsonpath={path}"));
    assert_eq!(cluster.xctl(&selected).await, cluster.xctl(&uid).await, "the new Job selects its own pods");
}

#[tokio::test]
async fn replace_force_deletes_nothing_if_validation_fails() {
    let cluster = TestCluster::start().await;
    cluster
        .write("paint.yaml", "{apiVersion: v1, kind: ConfigMap, metadata: {name: paint, labels: {a b: c}}}");
    let before = cluster.xctl("get cm paint -o yaml").await;
    let output = cluster.xctl("replace --force -f DIR/paint.yaml").await;
    let expected = "error: configmap/paint: nothing was deleted because the new object was rejected: ConfigMap \
         \"paint\" is invalid";
    assert!(output.starts_with(expected), "{output}");
    assert_eq!(cluster.xctl("get cm paint -o yaml").await, before);
}

/// The server can only check an address after the old Service is gone.
#[tokio::test]
async fn replace_force_restores_the_old_object_if_creation_fails() {
    let cluster = TestCluster::start().await;
    let service = |name: &str, address: &str| {
        format!(
            "{{apiVersion: v1, kind: Service, metadata: {{name: {name}}}, spec: {{clusterIP: {address}, ports: [{{port: 80}}]}}}}"
        )
    };
    cluster.write("a.yaml", &service("a", "10.43.0.77"));
    cluster.write("b.yaml", &service("b", "10.43.0.78"));
    cluster.xctl("create -f DIR/a.yaml,DIR/b.yaml").await;
    cluster.write("a.yaml", &service("a", "10.43.0.78"));
    let output = cluster.xctl("replace --force -f DIR/a.yaml").await;
    assert!(output.starts_with("error: service/a: cannot recreate the object: "), "{output}");
    assert!(output.contains("; the old object was restored"), "{output}");
    assert_eq!(cluster.xctl("get svc a -o jsonpath={.spec.clusterIP}").await, "10.43.0.77");
}
