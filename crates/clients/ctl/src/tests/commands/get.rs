//! `get`: output formats, missing objects and Secrets.

use expect_test::expect;
use xebec_apimachinery::object::Object;
use xebec_client::fake::FakeMaster;
use xebec_json::json;

use crate::tests::test_cluster::TestCluster;
use crate::tests::{check, object, xctl};

#[tokio::test]
async fn prints_every_output_format() {
    let cluster = TestCluster::start().await;
    let lines = "
        get cm,deploy -o custom-columns=KIND:.kind,NAME:.metadata.name,COLOR:.data.color
        get cm --sort-by .metadata.name -L app
        get deploy --show-labels --no-headers
        get -f DIR/web.yaml -o name
        get cm --show-kind --no-headers
        get cm -o jsonpath-as-json={.items[*].data}
    ";
    expect![[r#"
        $ xctl get cm,deploy -o custom-columns=KIND:.kind,NAME:.metadata.name,COLOR:.data.color
        KIND         NAME    COLOR
        ConfigMap    paint   red
        Deployment   web     <none>
        $ xctl get cm --sort-by .metadata.name -L app
        NAME    DATA   AGE   APP
        paint   1      5s    <none>
        $ xctl get deploy --show-labels --no-headers
        web   0/2   0   0   5s   app=web
        $ xctl get -f DIR/web.yaml -o name
        deployment.apps/web
        configmap/paint
        node/n1
        $ xctl get cm --show-kind --no-headers
        configmap/paint   1   5s
        $ xctl get cm -o jsonpath-as-json={.items[*].data}
        [
          {
            "color": "red"
          }
        ]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn missing_named_objects_are_not_an_empty_list() {
    let cluster = TestCluster::start().await;
    cluster.write("none.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: none}\n");
    let lines = "
        get cm none -o yaml
        get cm/none -o jsonpath={.data} --ignore-not-found
        get cm none --ignore-not-found
        get -f DIR/none.yaml --ignore-not-found=true -o json
        get secrets -o jsonpath={.items}
    ";
    expect![[r#"
        $ xctl get cm none -o yaml
        error: configmaps "none" not found; `xctl get configmaps` lists the existing ones
        [failed]
        $ xctl get cm/none -o jsonpath={.data} --ignore-not-found
        $ xctl get cm none --ignore-not-found
        $ xctl get -f DIR/none.yaml --ignore-not-found=true -o json
        $ xctl get secrets -o jsonpath={.items}
        []"#]]
    .assert_eq(&cluster.transcript(lines).await);
}

fn secret() -> Object {
    object(&json!({"apiVersion": "v1", "kind": "Secret", "type": "Opaque",
        "metadata": {"name": "redis", "namespace": "default", "managedFields": [{"manager": "x"}]},
        "data": {"password": "dGhyZWUtbWFzdHM="}}))
}

#[tokio::test]
async fn only_get_prints_the_values_of_secrets() {
    let fake = FakeMaster::start().await;
    fake.store.put(secret());
    for words in ["get secrets", "get secrets -o wide", "get secret redis -o name", "describe secret redis"] {
        let text = xctl(&fake, words).await;
        assert!(
            text.contains("redis") && !text.contains("dGhy") && !text.contains("three"),
            "{words}: {text}"
        );
    }
    check(
        &fake,
        "get secret redis -o yaml",
        expect![[r#"
            apiVersion: v1
            data:
              password: dGhyZWUtbWFzdHM=
            kind: Secret
            metadata:
              name: redis
              namespace: default
              resourceVersion: '1'
              uid: uid-1
            type: Opaque
        "#]],
    )
    .await;
}
