//! `pods/ephemeralcontainers` and `pods/resize` pass all of admission, by every verb.

use std::future::ready;

use expect_test::expect;
use xebec_apimachinery::error::ApiError;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use super::{MUTATING, TestWebhook, VALIDATING, configure, deny, patch};
use crate::pipeline::ReceivedBody;
use crate::tests::{TestServer, admin, api, object, target};
use crate::{Patch, Target};

const EPHEMERAL: &str = "ephemeralcontainers";

fn named(name: &str, spec: &Value) -> Object {
    object(json!({"metadata": {"name": name}, "spec": spec}))
}

fn sized(resources: &Value) -> Value {
    json!({"containers": [{"name": "main", "image": "a:1", "resources": resources}]})
}

fn with_cpu(cpu: &str) -> Value {
    sized(&json!({"requests": {"cpu": cpu}}))
}

fn debugger(mut container: Value) -> Value {
    container["image"] = "tools:1".into();
    json!({"ephemeralContainers": [container]})
}

fn web(subresource: &str) -> Target {
    target("pods", "web").subresource(subresource)
}

/// A pod `web` that requests 2 of its node's 8 CPUs.
async fn api_with_pod() -> TestServer {
    let api = api().await;
    let status = json!({"allocatable": {"cpu": "8", "memory": "8Gi"}});
    api.create("nodes", object(json!({"metadata": {"name": "n1"}, "status": status}))).await;
    let mut pod = named("web", &with_cpu("2"));
    pod.set(&["spec", "nodeName"], "n1");
    api.create("pods", pod).await;
    api
}

/// Patches the spec, and returns the error, or the generation and the warnings.
async fn outcome(api: &TestServer, subresource: &str, spec: Value) -> String {
    let ctx = admin();
    match api.0.patch(&ctx, &web(subresource), &Patch::Strategic(json!({"spec": spec}))).await {
        Ok(pod) => format!("generation {} {:?}\n", pod.generation(), ctx.warnings.take()),
        Err(error) => format!("{}\n", error.message),
    }
}

async fn apply(api: &TestServer, subresource: &str, spec: Value) -> Result<Object, ApiError> {
    let mut ctx = admin();
    ctx.field_manager = "applier".into();
    let body = object(json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web"}, "spec": spec}));
    Ok(api
        .0
        .apply_from(
            &ctx,
            &web(subresource),
            true,
            Box::pin(ready(Ok(ReceivedBody::object(false, || Ok(body))))),
        )
        .await?
        .object)
}

#[tokio::test]
async fn each_subresource_writes_only_its_part() {
    for (subresource, cpu, has_debugger) in [("resize", "3", false), (EPHEMERAL, "2", true)] {
        let api = api_with_pod().await;
        let mut pod = api.0.get(&admin(), &web(subresource)).await.expect("read").into_value();
        let mut expected = pod["spec"]["containers"].clone();
        expected[0]["resources"]["requests"]["cpu"] = cpu.into();
        pod["metadata"]["labels"] = json!({"a": "b"});
        pod["spec"] = debugger(json!({"name": "debug"}));
        pod["spec"]["containers"] = with_cpu("3")["containers"].take();
        pod["spec"]["containers"][0]["securityContext"] = json!({"privileged": true});
        let pod = api.0.update(&admin(), &web(subresource), object(pod)).await.expect("written");
        assert_eq!(pod.get(&["spec", "containers"]), Some(&expected));
        assert_eq!(pod.get(&["spec", "ephemeralContainers"]).is_some(), has_debugger);
        assert_eq!((pod.generation(), pod.labels().count()), (2, 0));
    }
}

#[tokio::test]
async fn ephemeral_containers_are_only_added() {
    let api = api_with_pod().await;
    let mut log = String::new();
    for spec in [
        debugger(json!({"name": "a", "targetContainerName": "main"})),
        debugger(json!({"name": "a", "stdin": false})),
        debugger(json!({"name": "b"})),
        debugger(json!({"name": "a", "stdin": true})),
        json!({"ephemeralContainers": [{"name": "a", "$patch": "delete"}]}),
        debugger(json!({"name": "main"})),
        debugger(json!({"name": "c", "targetContainerName": "a"})),
        debugger(json!({"name": "c", "ports": [{"containerPort": 80}]})),
    ] {
        log += &outcome(&api, EPHEMERAL, spec).await;
    }
    expect![[r#"
        generation 2 []
        generation 2 []
        generation 3 []
        Pod "web" is invalid: spec.ephemeralContainers: Forbidden: existing ephemeral containers "a" may not be changed
        Pod "web" is invalid: spec.ephemeralContainers: Forbidden: existing ephemeral containers "a" may not be removed
        Pod "web" is invalid: spec.ephemeralContainers[0].name: Duplicate value: "main"
        Pod "web" is invalid: spec.ephemeralContainers[0].targetContainerName: Not found: "a"
        Pod "web" is invalid: spec.ephemeralContainers[0].ports: Forbidden: cannot be set for an Ephemeral Container
    "#]].assert_eq(&log);
    assert!(outcome(&api, "", debugger(json!({"name": "c"}))).await.contains("may not change fields"));
}

#[tokio::test]
async fn a_resize_changes_only_cpu_and_memory() {
    let api = api_with_pod().await;
    let mut log = String::new();
    let policy = json!([{"resourceName": "pods", "restartPolicy": "NotRequired"}]);
    for spec in [
        with_cpu("2"),
        with_cpu("3"),
        with_cpu("9"),
        sized(&json!({"limits": {"cpu": "1"}})),
        sized(&json!({"limits": {"cpu": "3", "memory": "1Gi"}})),
        sized(&json!({"requests": {"cpu": null, "memory": "1Gi"}})),
        sized(&json!({"requests": {"ephemeral-storage": "1Gi"}})),
        json!({"containers": [{"name": "other", "image": "a"}]}),
        json!({"containers": [{"name": "main", "resizePolicy": policy}]}),
        json!({"resources": {"requests": {"cpu": "1"}}}),
        json!({"resources": {"requests": {"cpu": "4"}}}),
    ] {
        log += &outcome(&api, "resize", spec).await;
    }
    expect![[r#"
        generation 1 []
        generation 2 []
        pods "web" is forbidden: node didn't have enough allocatable resources: cpu, requested: 9000, allocatable: 8000
        Pod "web" is invalid: spec.containers[0].resources.requests: Invalid value: "3": must be less than or equal to cpu limit of 1
        Pod "web" is invalid: spec: Invalid value: "Burstable": Pod QOS Class may not change as a result of resizing
        Pod "web" is invalid: spec.containers[0].resources.requests: Forbidden: resource requests cannot be removed
        Pod "web" is invalid: spec.containers[0].resources.requests: Forbidden: only cpu and memory resources are mutable
        Pod "web" is invalid: spec.containers: Forbidden: containers may not be added or removed on resize
        Pod "web" is invalid: spec.containers[0].resizePolicy[0].resourceName: Unsupported value: "pods": supported values: "cpu", "memory"
        Pod "web" is invalid: spec.resources.requests.cpu: Invalid value: "1": must be greater than or equal to aggregate container requests
        generation 3 []
    "#]].assert_eq(&log);
}

#[tokio::test]
async fn a_resize_beyond_the_node_has_the_cause_that_autoscalers_read() {
    let api = api_with_pod().await;
    let patch = Patch::Strategic(json!({"spec": with_cpu("9")}));
    let refusal = api.0.patch(&admin(), &web("resize"), &patch).await.expect_err("the node has 8 CPUs");
    assert_eq!(refusal.causes[0].reason, "NodeCapacity");
}

#[tokio::test]
async fn a_resize_obeys_limits_and_frees_no_quota_before_it_takes_effect() {
    let api = api_with_pod().await;
    let mut log = String::new();
    api.create("resourcequotas", named("q", &json!({"hard": {"cpu": "4"}}))).await;
    let limits = json!({"limits": [{"type": "Container", "min": {"cpu": "500m"}}]});
    api.create("limitranges", named("l", &limits)).await;
    for cpu in ["100m", "5"] {
        log += &outcome(&api, "resize", with_cpu(cpu)).await;
    }
    for cpu in ["4", "2", "1"] {
        apply(&api, "resize", with_cpu(cpu)).await.expect("resized");
    }
    log += &super::refusal(&api, "pods", named("next", &with_cpu("1"))).await.message;
    expect![[r#"
        pods "web" is forbidden: minimum cpu usage per Container is 500m, but request is 100m
        pods "web" is forbidden: exceeded quota: q, requested: cpu=3, used: cpu=2, limited: cpu=4
        pods "next" is forbidden: exceeded quota: q, requested: cpu=1, used: cpu=4, limited: cpu=4"#]]
    .assert_eq(&log);
}

#[tokio::test]
async fn pod_security_covers_ephemeral_containers() {
    let api = api_with_pod().await;
    let labels = json!({"pod-security.kubernetes.io/enforce": "baseline"});
    api.patch(&target("namespaces", "default"), json!({"metadata": {"labels": labels}})).await;
    let privileged = debugger(json!({"name": "a", "securityContext": {"privileged": true}}));
    assert!(outcome(&api, EPHEMERAL, privileged.clone()).await.contains("violates PodSecurity"));
    let refused = apply(&api, EPHEMERAL, privileged).await.expect_err("refused");
    assert!(refused.message.contains("violates PodSecurity"), "{refused}");
    assert_eq!(apply(&api, EPHEMERAL, debugger(json!({"name": "a"}))).await.expect("added").generation(), 2);
}

#[tokio::test]
async fn webhooks_change_and_refuse_a_resize() {
    const CPU: &str = "/spec/containers/0/resources/requests/cpu";
    let api = api_with_pod().await;
    let mutating = TestWebhook::start(|_| patch(&[(CPU, json!("4"))])).await;
    let validating = TestWebhook::start(deny).await;
    configure(&api, MUTATING, &[mutating.entry("a", "pods/resize")]).await;
    configure(&api, VALIDATING, &[validating.entry("b", "pods/resize")]).await;
    assert!(outcome(&api, "resize", with_cpu("3")).await.contains("denied the request"));
    assert_eq!(validating.take_requests()[0]["object"].pointer(CPU), Some(&json!("4")));
}
