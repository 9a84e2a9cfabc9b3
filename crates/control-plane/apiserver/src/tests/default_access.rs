//! What a cluster grants without being asked: the default roles, and a token for every pod.

use xebec_json::{Value, json};
use xebec_model::cluster_role::RULES;

use super::rbac::{binding, person, put, role};
use super::{admin, api, object, pod, target, user};
use crate::{DeleteOptions, Patch, system_objects};

#[tokio::test]
async fn reconciliation_restores_defaults_and_keeps_additions() {
    let api = api().await;
    let own = json!({"verbs": ["get"], "nonResourceURLs": ["/own"]});
    let [changed, frozen, deleted] = ["system:discovery", "system:monitoring", "system:auth-delegator"]
        .map(|name| target("clusterroles", name));
    let opt_out = json!({"annotations": {"rbac.authorization.kubernetes.io/autoupdate": "false"}});
    api.patch(&changed, json!({"rules": [own]})).await;
    api.patch(&frozen, json!({"metadata": opt_out, "rules": [own]})).await;
    api.0.delete(&admin(), &deleted, &DeleteOptions::default()).await.expect("deleted");
    api.patch(&target("flowschemas", "probes"), json!({"spec": {"matchingPrecedence": 7}})).await;
    let before = api.0.state().revision();
    for _ in 0..2 {
        system_objects::reconcile(&api.0, &admin()).await.expect("reconciled");
        assert_eq!(api.0.state().revision(), before + 3, "two roles and the schema, once");
    }
    for (role, rules) in [(changed, 2), (frozen, 1), (deleted, 2)] {
        assert_eq!(RULES.get(&api.0.get(&admin(), &role).await.expect("exists")).len(), rules);
    }
}

#[tokio::test]
async fn role_editors_grant_only_the_paths_that_they_hold() {
    let api = api().await;
    let paths = |path: &str| json!({"verbs": ["get"], "nonResourceURLs": [path]});
    let editor = json!({"verbs": ["patch"], "apiGroups": ["*"], "resources": ["clusterroles"]});
    put(&api, role("ClusterRole", "e", json!([editor, paths("/logs/*")]))).await;
    put(&api, binding("ClusterRoleBinding", "e", ("ClusterRole", "e"), person("jane"))).await;
    let huge = json!({"verbs": vec!["get"; 300], "nonResourceURLs": vec!["/logs/a"; 300]});
    for (name, patch, is_allowed) in [
        ("system:monitoring", json!({"metadata": {"finalizers": ["a.io/b"]}}), true),
        ("system:monitoring", json!({"metadata": {"labels": {"a": "b"}}}), false),
        ("system:monitoring", json!({"rules": [paths("/logs/a")]}), true),
        ("system:monitoring", json!({"rules": [paths("/*")]}), false),
        ("system:monitoring", json!({"rules": [huge]}), true),
        ("view", json!({"aggregationRule": null}), false),
    ] {
        let outcome =
            api.0.patch(&user("jane", &[]), &target("clusterroles", name), &Patch::Merge(patch)).await;
        assert_eq!(outcome.is_ok(), is_allowed, "{outcome:?}");
    }
}

#[tokio::test]
async fn pod_or_else_its_account_decides_on_the_token_volume() {
    let api = api().await;
    let quiet = json!({"metadata": {"name": "quiet"}, "automountServiceAccountToken": false});
    api.create("serviceaccounts", object(quiet)).await;
    for (name, account, automount, is_mounted) in [
        ("a", "default", Value::Null, true),
        ("b", "default", false.into(), false),
        ("c", "quiet", Value::Null, false),
        ("d", "quiet", true.into(), true),
    ] {
        let mut requested = pod(name);
        requested.set(&["spec", "serviceAccountName"], account);
        requested.set(&["spec", "automountServiceAccountToken"], automount);
        let spec = api.create("pods", requested).await.into_value()["spec"].take();
        assert_eq!(spec["volumes"][0]["projected"].is_object(), is_mounted, "{name}");
        assert_eq!(spec["containers"][0]["volumeMounts"][0]["name"], spec["volumes"][0]["name"]);
        let copy = object(json!({"metadata": {"generateName": "copy"}, "spec": spec}));
        assert_eq!(api.create("pods", copy).await.into_value()["spec"], spec, "a copy gets no second volume");
    }
}
