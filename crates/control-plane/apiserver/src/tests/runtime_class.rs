//! What a RuntimeClass adds to pods, and which pods it refuses.

use super::*;

fn class(name: &str, rest: Value) -> Object {
    let mut class = rest;
    class["metadata"] = json!({"name": name});
    class["handler"] = "h".into();
    object(class)
}

fn pod_with_class(class: &str, spec: Value) -> Object {
    let mut pod = pod("a");
    pod.set(&["spec", "runtimeClassName"], class);
    for (field, value) in spec.as_object().expect("a map") {
        pod.set(&["spec", field], value.clone());
    }
    pod
}

async fn with_classes() -> TestServer {
    let api = api().await;
    let tolerations = json!([{"key": "sandbox", "operator": "Exists"}, {"key": "old", "value": "1"}]);
    let scheduling = json!({"nodeSelector": {"runtime": "sandbox"}, "tolerations": tolerations});
    let overhead = json!({"podFixed": {"cpu": "250m", "memory": "64Mi"}});
    api.create("runtimeclasses", class("sandbox", json!({"overhead": overhead, "scheduling": scheduling})))
        .await;
    api.create("runtimeclasses", class("plain", json!({}))).await;
    api
}

#[tokio::test]
async fn pods_get_overhead_and_node_selector_of_their_runtime_class() {
    let api = with_classes().await;
    let own = json!({
        "nodeSelector": {"disk": "ssd"},
        "tolerations": [{"key": "sandbox", "operator": "Exists", "effect": "NoSchedule"}, {"key": "old", "value": "1"},
            {"key": "old", "value": "1", "effect": "NoSchedule"}],
        "overhead": {"cpu": "0.25", "memory": "65536Ki"},
    });
    let created = api.create("pods", pod_with_class("sandbox", own)).await;
    assert_eq!(created.get(&["spec", "overhead"]), Some(&json!({"cpu": "250m", "memory": "64Mi"})));
    assert_eq!(created.get(&["spec", "nodeSelector"]), Some(&json!({"disk": "ssd", "runtime": "sandbox"})));
    let tolerations = created.get(&["spec", "tolerations"]).and_then(Value::as_array).expect("a list");
    let own: Vec<&Value> = tolerations
        .iter()
        .filter(|it| !it["key"].as_str().is_some_and(|key| key.starts_with("node.kubernetes.io/")))
        .collect();
    let expected = [json!({"key": "old", "value": "1"}), json!({"key": "sandbox", "operator": "Exists"})];
    assert_eq!(own, expected.iter().collect::<Vec<_>>(), "redundant tolerations are dropped");
    // The pod does not change when its class is deleted, or when its manifest is applied again.
    let class = target("runtimeclasses", "sandbox");
    api.0.delete(&admin(), &class, &crate::DeleteOptions::default()).await.expect("deleted");
    let patched = api.patch(&target("pods", "a"), json!({"metadata": {"labels": {"a": "b"}}})).await;
    assert_eq!(patched.get(&["spec"]), created.get(&["spec"]));
}

#[tokio::test]
async fn empty_runtime_classes_add_nothing() {
    let api = with_classes().await;
    let created = api.create("pods", pod_with_class("plain", json!({}))).await;
    for field in ["overhead", "nodeSelector"] {
        assert_eq!(created.get(&["spec", field]), None, "{field}");
    }
}

#[tokio::test]
async fn pods_that_contradict_their_class_are_refused() {
    let api = with_classes().await;
    let unset = "Pod Overhead set without corresponding RuntimeClass defined Overhead";
    let other = "Pod's Overhead doesn't match RuntimeClass's defined Overhead";
    let overhead = || json!({"overhead": {"cpu": "1"}});
    for (class, spec, expected) in [
        ("gvisor", json!({}), "pod rejected: RuntimeClass \"gvisor\" not found".to_owned()),
        ("", json!({}), "pod rejected: RuntimeClass \"\" not found".to_owned()),
        ("plain", overhead(), format!("pod rejected: {unset}")),
        ("sandbox", overhead(), format!("pod rejected: {other}")),
        (
            "sandbox",
            json!({"nodeSelector": {"runtime": "runc"}}),
            "conflict: runtimeClass.scheduling.nodeSelector[runtime] = sandbox; pod.spec.nodeSelector[runtime] = runc"
                .to_owned(),
        ),
    ] {
        let refused = api.0.create(&admin(), &target("pods", ""), pod_with_class(class, spec)).await;
        let error = refused.expect_err("refused");
        assert_eq!((error.reason.http_code(), error.message), (403, format!("pods \"a\" is forbidden: {expected}")));
    }
    let mut plain = pod("b");
    plain.set(&["spec", "overhead"], json!({"cpu": "1"}));
    let error = api.0.create(&admin(), &target("pods", ""), plain).await.expect_err("refused");
    assert!(error.message.ends_with(unset), "{}", error.message);
    // Workloads may be created before the class.
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": pod_with_class("later", json!({})).get(&["spec"])});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    api.create("deployments", object(json!({"metadata": {"name": "web"}, "spec": spec}))).await;
}
