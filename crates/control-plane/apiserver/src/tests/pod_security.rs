//! Pod Security on every way by which a pod gets an AppArmor annotation.

use expect_test::expect;
use xebec_apimachinery::error::Reason;
use xebec_json::{Value, json};

use super::{TestServer, admin, api, object, pod, target};
use crate::Patch;

const ANNOTATION: &str = "container.apparmor.security.beta.kubernetes.io/a";

async fn enforce(api: &TestServer, level: &str) {
    let labels = json!({"pod-security.kubernetes.io/enforce": level});
    api.patch(&target("namespaces", "default"), json!({"metadata": {"labels": labels}})).await;
}

fn annotated(name: &str, profile: &str) -> Value {
    let mut pod = pod(name);
    pod.set(&["metadata", "annotations", ANNOTATION], profile);
    pod.into_value()
}

#[tokio::test]
async fn only_confining_app_armor_annotations_are_admitted() {
    let api = api().await;
    let create = async |name: &str, profile: &str| {
        api.0.create(&admin(), &target("pods", ""), object(annotated(name, profile))).await
    };
    enforce(&api, "baseline").await;
    for (name, profile) in [("a", ""), ("b", "runtime/default"), ("c", "localhost/web")] {
        create(name, profile).await.expect(profile);
    }
    expect![[r#"pods "d" is forbidden: violates PodSecurity "baseline:latest": forbidden AppArmor profile (annotation must not set AppArmor profile type to container.apparmor.security.beta.kubernetes.io/a="unconfined")"#]]
        .assert_eq(&create("d", "unconfined").await.expect_err("unconfined").message);
    enforce(&api, "restricted").await;
    for profile in ["unconfined", "Unconfined", " unconfined"] {
        let refused = create("d", profile).await.expect_err(profile);
        let expected = if profile == "unconfined" { "forbidden AppArmor profile" } else { "Invalid value" };
        assert!(refused.message.contains(expected), "{refused}");
    }
}

#[tokio::test]
async fn no_update_changes_the_app_armor_annotation_of_a_pod() {
    let api = api().await;
    api.create("pods", pod("plain")).await;
    api.create("pods", object(annotated("confined", "runtime/default"))).await;
    let unconfined = json!("unconfined");
    for (name, profile) in [("plain", &unconfined), ("confined", &unconfined), ("confined", &Value::Null)] {
        for subresource in ["", "status"] {
            let patch = Patch::Merge(json!({"metadata": {"annotations": {ANNOTATION: profile}}}));
            let patched = api.0.patch(&admin(), &target("pods", name).subresource(subresource), &patch).await;
            let refused = patched.expect_err("the annotation is fixed");
            assert!(
                refused.message.ends_with("may not add, remove or update AppArmor annotations"),
                "{refused}"
            );
        }
    }
}

#[tokio::test]
async fn a_pod_that_predates_the_level_is_checked_only_for_a_new_image() {
    let api = api().await;
    api.create("pods", object(annotated("old", "unconfined"))).await;
    enforce(&api, "restricted").await;
    let old = target("pods", "old");
    api.patch(&old, json!({"spec": {"activeDeadlineSeconds": 60}})).await;
    let image = Patch::Json(json!([{"op": "replace", "path": "/spec/containers/0/image", "value": "c"}]));
    assert_eq!(api.0.patch(&admin(), &old, &image).await.expect_err("checked").reason, Reason::Forbidden);
}

#[tokio::test]
async fn templates_get_a_warning_at_the_enforced_level() {
    let api = api().await;
    enforce(&api, "baseline").await;
    let mut template = annotated("web", "runtime/default");
    template["spec"]["restartPolicy"] = "Never".into();
    let spec =
        |template: Value| json!({"schedule": "@daily", "jobTemplate": {"spec": {"template": template}}});
    api.create("cronjobs", object(json!({"metadata": {"name": "web"}, "spec": spec(template)}))).await;
    let unconfined = json!({"spec": spec(json!({"metadata": {"annotations": {ANNOTATION: "unconfined"}}}))});
    let context = admin();
    api.0
        .patch(&context, &target("cronjobs", "web"), &Patch::Merge(unconfined))
        .await
        .expect("only a warning");
    let warnings = context.warnings.take();
    let expected = "would violate PodSecurity \"baseline:latest\": forbidden AppArmor";
    assert!(warnings.iter().any(|warning| warning.starts_with(expected)), "{warnings:?}");
}
