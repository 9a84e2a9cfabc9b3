//! What webhooks are asked, how often, and what becomes of their patches.

use expect_test::expect;
use futures::StreamExt as _;
use xebec_apimachinery::error::Reason;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_rpc::v1::{attach_request, exec_request};
use xebec_state::Transaction;

use super::{MUTATING, TestWebhook, VALIDATING, allow, configure, deny, patch, refusal};
use crate::fake::FakeApiServer;
use crate::store::codec;
use crate::tests::samples::sample;
use crate::tests::{TestServer, admin, api, config_map, object, pod, target};
use crate::{Binding, DeleteOptions, RequestContext, Target, pod_streams};

#[tokio::test]
async fn a_mutated_pod_is_defaulted_again_and_then_validated() {
    let api = api().await;
    let sidecar =
        json!([{"name": "init", "image": "i", "unknown": 1, "resources": {"limits": {"cpu": "1"}}}]);
    let response = patch(&[("/spec/initContainers", sidecar), ("/metadata/uid", json!("forged"))]);
    let mutating = TestWebhook::start(move |_| response.clone()).await;
    let validating = TestWebhook::start(|_| json!({"allowed": true, "warnings": ["careful"]})).await;
    configure(&api, MUTATING, &[mutating.entry("a", "pods")]).await;
    configure(&api, VALIDATING, &[validating.entry("b", "pods")]).await;
    let ctx = admin();
    let created = api.0.create(&ctx, &target("pods", ""), pod("web")).await.expect("created").into_value();
    let added = &created["spec"]["initContainers"][0];
    assert_eq!((&added["terminationMessagePolicy"], added.get("unknown")), (&json!("File"), None));
    assert_eq!(created["status"]["qosClass"], "Burstable");
    assert_ne!(created["metadata"]["uid"], "forged");
    assert_eq!(ctx.warnings.take(), ["careful"]);
    let before = &mutating.take_requests()[0]["object"];
    assert_eq!((&before["spec"]["restartPolicy"], before["metadata"].get("uid")), (&json!("Always"), None));
    assert_eq!(validating.take_requests()[0]["object"]["spec"], created["spec"]);
}

#[tokio::test]
async fn every_operation_is_reviewed_once() {
    let api = api().await;
    let deployment = target("deployments", "web");
    api.create("deployments", sample(&deployment.row, "web")).await;
    api.create("nodes", object(json!({"metadata": {"name": "n1"}}))).await;
    let mutating = TestWebhook::start(allow).await;
    let validating = TestWebhook::start(allow).await;
    configure(&api, MUTATING, &[mutating.entry("a", "*/*")]).await;
    configure(&api, VALIDATING, &[validating.entry("b", "*/*")]).await;
    api.create("pods", pod("web")).await;
    api.patch(&deployment, json!({"spec": {"paused": true}})).await;
    api.patch(&deployment.clone().subresource("scale"), json!({"spec": {"replicas": 2}})).await;
    api.patch(&deployment.clone().subresource("status"), json!({"status": {"replicas": 2}})).await;
    let binding =
        Binding { namespace: "default".into(), name: "web".into(), uid: String::new(), node: "n1".into() };
    assert_eq!(api.0.bind_many(&RequestContext::system("scheduler", 1), &[binding]).await, [Ok(())]);
    let eviction = target("pods", "web").subresource("eviction");
    api.0.create(&admin(), &eviction, object(json!({}))).await.expect("evicted");
    let dry_run = RequestContext { dry_run: true, ..admin() };
    api.0.delete(&dry_run, &deployment, &DeleteOptions::default()).await.expect("allowed");
    let fields = [
        "/operation",
        "/resource/resource",
        "/subResource",
        "/name",
        "/object/kind",
        "/oldObject/kind",
        "/options/dryRun/0",
    ];
    let summary = |request: &Value| {
        fields.map(|field| request.pointer(field).and_then(Value::as_str).unwrap_or("-")).join(" ") + "\n"
    };
    for webhook in [mutating, validating] {
        expect![[r"
            CREATE pods - web Pod - -
            UPDATE deployments - web Deployment Deployment -
            UPDATE deployments scale web Scale Scale -
            UPDATE deployments status web Deployment Deployment -
            CREATE pods binding web Binding - -
            CREATE pods eviction web Eviction - -
            DELETE deployments - web - Deployment All
        "]]
        .assert_eq(&webhook.take_requests().iter().map(summary).collect::<String>());
    }
}

#[tokio::test]
async fn a_mutation_of_a_subresource_changes_only_its_part() {
    let api = api().await;
    let deployment = target("deployments", "web");
    api.create("deployments", sample(&deployment.row, "web")).await;
    let webhook =
        TestWebhook::start(|_| patch(&[("/spec/replicas", json!(7)), ("/status", json!({"replicas": 5}))]))
            .await;
    configure(&api, MUTATING, &[webhook.entry("a", "deployments/*")]).await;
    for (subresource, replicas) in [("status", 1), ("scale", 7)] {
        let result = api.patch(&deployment.clone().subresource(subresource), json!({})).await.into_value();
        assert_eq!([&result["spec"]["replicas"], &result["status"]["replicas"]], [replicas, 5]);
    }
}

#[tokio::test]
async fn connections_can_be_denied() {
    let api = api().await;
    api.create("pods", pod("web")).await;
    let webhook = TestWebhook::start(deny).await;
    configure(&api, VALIDATING, &[webhook.entry("a", "pods/*")]).await;
    let namespace = "default".to_owned();
    let pod = "web".to_owned();
    let exec = exec_request::Start {
        namespace: namespace.clone(),
        pod: pod.clone(),
        command: vec!["sh".into()],
        ..Default::default()
    };
    let attach =
        attach_request::Start { namespace, pod, container: "a".into(), stdin: true, ..Default::default() };
    for error in [
        pod_streams::exec(&api.0, &admin(), exec, futures::stream::empty().boxed()).await.err(),
        pod_streams::attach(&api.0, &admin(), attach, futures::stream::empty().boxed()).await.err(),
        pod_streams::forward_ports(&api.0, &admin(), "default", "web", "").await.err(),
    ] {
        assert_eq!(
            error.expect("denied").message,
            r#"admission webhook "a.example.com" denied the request: no"#
        );
    }
    let lines: Vec<String> =
        webhook.take_requests().iter().map(|request| format!("{}\n", request["object"])).collect();
    expect![[r#"
        {"apiVersion":"v1","command":["sh"],"kind":"PodExecOptions","stderr":true,"stdout":true}
        {"apiVersion":"v1","container":"a","kind":"PodAttachOptions","stderr":true,"stdin":true,"stdout":true}
        {"apiVersion":"v1","kind":"PodPortForwardOptions"}
    "#]]
    .assert_eq(&lines.concat());
}

#[tokio::test]
async fn selectors_and_conditions_choose_the_requests() {
    let api = api().await;
    let webhook = TestWebhook::start(deny).await;
    let mut entry = webhook.entry("a", "*");
    entry["namespaceSelector"] = json!({"matchLabels": {"app": "checked"}});
    entry["matchConditions"] = json!([{"name": "skip", "expression": "request.name != 'default'"}]);
    configure(&api, VALIDATING, &[entry]).await;
    api.create("configmaps", config_map("before", "x")).await;
    api.patch(&target("namespaces", "default"), json!({"metadata": {"labels": {"app": "checked"}}})).await;
    assert_eq!(refusal(&api, "configmaps", config_map("after", "x")).await.reason, Reason::Forbidden);
    let namespace = |app: &str| object(json!({"metadata": {"name": app, "labels": {"app": app}}}));
    api.create("namespaces", namespace("other")).await;
    assert_eq!(refusal(&api, "namespaces", namespace("checked")).await.reason, Reason::Forbidden);
}

#[tokio::test]
async fn a_webhook_is_reinvoked_after_a_later_change() {
    let api = api().await;
    let copy =
        TestWebhook::start(|request| patch(&[("/data/copy", request["object"]["data"]["key"].clone())]))
            .await;
    let change = TestWebhook::start(|_| patch(&[("/data/key", json!("changed"))])).await;
    let mut first = copy.entry("a", "configmaps");
    first["reinvocationPolicy"] = "IfNeeded".into();
    configure(&api, MUTATING, &[first, change.entry("b", "configmaps")]).await;
    for (value, calls) in [("original", 2), ("changed", 1)] {
        assert_eq!(
            api.create("configmaps", config_map(value, value)).await.text(&["data", "copy"]),
            "changed"
        );
        assert_eq!((copy.take_requests().len(), change.take_requests().len()), (calls, 1));
    }
}

#[tokio::test]
async fn a_webhook_gets_and_patches_the_version_that_it_names() {
    let api = api().await;
    let webhook = TestWebhook::start(|_| patch(&[("/spec/targetCPUUtilizationPercentage", json!(55))])).await;
    let mut entry = webhook.entry("a", "horizontalpodautoscalers");
    entry["rules"][0]["apiVersions"] = json!(["v1"]);
    configure(&api, MUTATING, &[entry]).await;
    let row = resource_table::by_kind("autoscaling/v2", "HorizontalPodAutoscaler").expect("a kind");
    let created = api.0.create(&admin(), &Target::collection(row, "default"), sample(row, "web")).await;
    let metric = &created.expect("created").into_value()["spec"]["metrics"][0];
    assert_eq!(metric["resource"]["target"]["averageUtilization"], 55);
    let request = &webhook.take_requests()[0];
    let versions =
        ["kind", "resource", "requestKind", "requestResource"].map(|field| &request[field]["version"]);
    assert_eq!(versions, ["v1", "v1", "v2", "v2"]);
}

#[tokio::test]
async fn a_write_that_is_decided_again_calls_again_only_for_another_input() {
    let FakeApiServer { server, store, clock, .. } = FakeApiServer::new().await;
    let api = TestServer(server);
    let webhook = TestWebhook::start(move |_| {
        clock.advance(5);
        patch(&[("/data/seen", json!("yes"))])
    })
    .await;
    configure(&api, MUTATING, &[webhook.entry("a", "configmaps")]).await;
    let label_elsewhere = |target: &Target| {
        let mut object = codec::decode(store.latest().get(&target.key()).expect("stored")).expect("valid");
        object.set(&["metadata", "labels", "other"], "yes");
        let operations = vec![codec::put(target.key(), &object)];
        store.propose_elsewhere(&Transaction { operations, ..Transaction::default() });
    };
    label_elsewhere(&target("namespaces", "default"));
    assert_eq!(api.create("configmaps", config_map("a", "x")).await.text(&["data", "seen"]), "yes");
    assert_eq!(webhook.take_requests().len(), 1);
    label_elsewhere(&target("configmaps", "a"));
    let patched = api.patch(&target("configmaps", "a"), json!({"data": {"key": "y"}})).await;
    assert_eq!((patched.text(&["metadata", "labels", "other"]), webhook.take_requests().len()), ("yes", 2));
}

#[tokio::test]
async fn a_mutated_custom_object_is_converted_back_and_pruned() {
    let api = api().await;
    let names =
        json!({"plural": "widgets", "singular": "widget", "kind": "Widget", "listKind": "WidgetList"});
    let schema = json!({"openAPIV3Schema": {"type": "object", "properties": {"seen": {"type": "string"}}}});
    let version = |name| json!({"name": name, "served": true, "storage": name == "v1", "schema": schema});
    let definition = json!({"metadata": {"name": "widgets.example.com"}, "spec": {"group": "example.com",
        "scope": "Namespaced", "names": names, "versions": [version("v1"), version("v2")]}});
    api.create("crds", object(definition)).await;
    let status = json!({"acceptedNames": names, "conditions": [{"type": "Established", "status": "True"}]});
    api.patch(&target("crds", "widgets.example.com").subresource("status"), json!({"status": status})).await;
    let webhook = TestWebhook::start(|request| {
        patch(&[("/seen", request["object"]["apiVersion"].clone()), ("/unknown", json!(1))])
    })
    .await;
    let mut entry = webhook.entry("a", "widgets");
    entry["rules"][0]["apiVersions"] = json!(["v2"]);
    configure(&api, MUTATING, &[entry]).await;
    let kinds = api.0.kinds(&api.0.state());
    let widgets = Target::collection(kinds.by_kind("example.com/v1", "Widget").expect("served"), "default");
    let created = api.0.create(&admin(), &widgets, object(json!({"metadata": {"name": "a"}}))).await;
    let mut created = created.expect("created");
    created.remove(&["metadata"]);
    assert_eq!(
        created.into_value(),
        json!({"apiVersion": "example.com/v1", "kind": "Widget", "seen": "example.com/v2"})
    );
}
