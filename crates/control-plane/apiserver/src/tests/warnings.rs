//! Who receives which warnings for an accepted write.

use expect_test::expect;

use super::*;

async fn create_warnings(
    api: &TestServer,
    context: &RequestContext,
    target: &Target,
    object: Object,
) -> Vec<String> {
    api.0.create(context, target, object).await.expect("created");
    context.warnings.take()
}

fn windows_pod(name: &str) -> Object {
    let mut pod = pod(name);
    pod.set(&["spec", "securityContext", "windowsOptions", "hostProcess"], true);
    pod
}

#[tokio::test]
async fn creates_and_updates_cause_warnings_for_new_values() {
    let api = api().await;
    let env = json!([{"name": "A", "value": "1"}, {"name": "A", "value": "2"}]);
    let windows = json!({"windowsOptions": {"hostProcess": true}});
    let container = json!({"name": "a", "image": "b", "env": env, "securityContext": windows});
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": {"containers": [container]}});
    let spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    let deployment = object(json!({"metadata": {"name": "web"}, "spec": spec}));
    let created = create_warnings(&api, &admin(), &target("deployments", ""), deployment).await;
    let web = target("deployments", "web");
    let mut warnings = format!("create\n{}\n", created.join("\n"));
    for patch in [
        json!({"metadata": {"labels": {"a": "b"}}}),
        json!({"spec": {"replicas": 2}}),
        json!({"spec": {"template": {"spec": {"securityContext": windows}}}}),
    ] {
        let context = admin();
        api.0.patch(&context, &web, &Patch::Merge(patch.clone())).await.expect("patched");
        warnings += &format!("{patch}\n{}\n", context.warnings.take().join("\n"));
    }
    expect![[r#"
        create
        spec.template.spec.containers[0].env[1]: "A" is set twice: the last value wins, and kubectl apply may drop one of them
        spec.template.spec.containers[0].securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged
        {"metadata":{"labels":{"a":"b"}}}

        {"spec":{"replicas":2}}
        spec.template.spec.containers[0].env[1]: "A" is set twice: the last value wins, and kubectl apply may drop one of them
        {"spec":{"template":{"spec":{"securityContext":{"windowsOptions":{"hostProcess":true}}}}}}
        spec.template.spec.containers[0].env[1]: "A" is set twice: the last value wins, and kubectl apply may drop one of them
        spec.template.spec.securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged
    "#]].assert_eq(&warnings);
}

#[tokio::test]
async fn system_components_and_status_writes_get_no_warnings() {
    let api = api().await;
    let pods = target("pods", "");
    let expected = [
        "spec.securityContext.windowsOptions.hostProcess is not supported: it is for Windows; on Linux, use privileged",
    ];
    assert_eq!(create_warnings(&api, &admin(), &pods, windows_pod("a")).await, expected);
    let leader = RequestContext::system("replicaset-controller", 1);
    assert_eq!(create_warnings(&api, &leader, &pods, windows_pod("b")).await, [""; 0]);
    let status = json!({"status": {"phase": "Running"}});
    let context = admin();
    let part = target("pods", "a").subresource("status");
    api.0.patch(&context, &part, &Patch::Merge(status)).await.expect("patched");
    assert_eq!(context.warnings.take(), [""; 0]);
    let node = object(json!({"metadata": {"name": "n1"}, "spec": {"externalID": "7"}}));
    let agent = user("system:node:n1", &["system:nodes"]);
    assert_eq!(create_warnings(&api, &agent, &target("nodes", ""), node).await, [""; 0]);
}

#[tokio::test]
async fn pull_secrets_of_an_account_reach_its_pods_without_a_warning() {
    let api = api().await;
    let secrets = json!([{"name": "key"}]);
    let account = object(json!({"metadata": {"name": "puller"}, "imagePullSecrets": secrets}));
    assert_eq!(create_warnings(&api, &admin(), &target("serviceaccounts", ""), account).await, [""; 0]);
    let mut pod = pod("a");
    pod.set(&["spec", "serviceAccountName"], "puller");
    assert_eq!(create_warnings(&api, &admin(), &target("pods", ""), pod).await, [""; 0]);
    let copied = api.0.get(&admin(), &target("pods", "a")).await.expect("a pod");
    assert_eq!(copied.get(&["spec", "imagePullSecrets"]), Some(&secrets));
}

#[tokio::test]
async fn refused_writes_cause_no_warnings() {
    let api = api().await;
    let mut invalid = windows_pod("a");
    invalid.set(&["spec", "restartPolicy"], "Sometimes");
    let context = admin();
    api.0.create(&context, &target("pods", ""), invalid).await.expect_err("refused");
    assert_eq!(context.warnings.take(), [""; 0]);
}

#[tokio::test]
async fn reads_of_deprecated_versions_cause_warnings() {
    let api = api().await;
    let context = admin();
    api.0.list(&context, &target("endpoints", ""), &crate::ListOptions::default()).await.expect("a list");
    let warnings = context.warnings.take();
    assert!(warnings.len() == 1 && warnings[0].starts_with("v1 Endpoints is deprecated"), "{warnings:?}");
}
