//! Objects that an earlier release has accepted, and that break a rule of Kubernetes, go on working.

use xebec_json::json;

use super::*;

fn mistaken_pod(name: &str) -> Object {
    let mut pod = pod(name);
    pod.set(&["spec", "readinessGates"], json!([{"conditionType": "a b"}]));
    pod
}

#[tokio::test]
async fn only_a_controller_may_create_a_pod_with_the_mistake_of_its_template() {
    let api = api().await;
    let pods = target("pods", "");
    let refusal = api.0.create(&admin(), &pods, mistaken_pod("a")).await.expect_err("invalid");
    assert_eq!(refusal.causes[0].field, "spec.readinessGates[0].conditionType");
    api.0.create(&RequestContext::system("replicaset", 1), &pods, mistaken_pod("a")).await.expect("created");
}

#[tokio::test]
async fn a_stored_mistake_may_stay_and_move_but_not_multiply() {
    let api = api().await;
    let template = object(json!({"metadata": {"name": "a"}, "template": mistaken_pod("a")}));
    api.0
        .create(&RequestContext::system("earlier", 1), &target("podtemplates", ""), template)
        .await
        .expect("stored");
    for (first, is_accepted) in [("valid", true), ("a b", false), ("c d", false)] {
        let gates = json!([{"conditionType": first}, {"conditionType": "a b"}]);
        let patch = Patch::Merge(json!({"template": {"spec": {"readinessGates": gates}}}));
        assert_eq!(
            api.0.patch(&admin(), &target("podtemplates", "a"), &patch).await.is_ok(),
            is_accepted,
            "{first}"
        );
    }
}

#[tokio::test]
async fn a_blank_choice_is_refused_unless_it_changes_nothing() {
    let api = api().await;
    let service = |policy: &str| {
        object(
            json!({"metadata": {"name": "a"}, "spec": {"ports": [{"port": 80}], "internalTrafficPolicy": policy}}),
        )
    };
    let refusal = api.0.create(&admin(), &target("services", ""), service("")).await.expect_err("blank");
    assert_eq!(refusal.causes[0].field, "spec.internalTrafficPolicy");
    api.create("services", service("Cluster")).await;
    for (policy, is_accepted) in [("", true), ("Local", true), ("", false)] {
        assert_eq!(
            api.0.update(&admin(), &target("services", "a"), service(policy)).await.is_ok(),
            is_accepted
        );
    }
}

#[tokio::test]
async fn a_new_pod_has_no_ephemeral_containers() {
    let api = api().await;
    let mut sent = pod("a");
    sent.set(&["spec", "ephemeralContainers"], json!([{"name": "debug", "image": "a:1"}]));
    let refusal = api.0.create(&admin(), &target("pods", ""), sent).await.expect_err("invalid");
    assert_eq!(refusal.causes[0].field, "spec.ephemeralContainers");
}

#[tokio::test]
async fn a_new_pod_may_have_the_empty_collections_of_the_java_client() {
    let api = api().await;
    for (name, path, value) in [
        ("a", &["spec", "overhead"][..], json!({})),
        ("b", &["spec", "resources", "claims"], json!([])),
        ("c", &["spec", "ephemeralContainers"], json!([])),
    ] {
        let mut sent = pod(name);
        sent.set(path, value);
        assert_eq!(api.create("pods", sent).await.get(path), None);
    }
}

#[tokio::test]
async fn an_update_may_omit_its_name_but_not_leave_it_blank() {
    let api = api().await;
    api.create("configmaps", config_map("a", "1")).await;
    for (metadata, is_accepted) in
        [(json!({}), true), (json!({"name": ""}), false), (json!({"name": null}), false)]
    {
        let sent = object(json!({"metadata": metadata}));
        assert_eq!(api.0.update(&admin(), &target("configmaps", "a"), sent).await.is_ok(), is_accepted);
    }
}
