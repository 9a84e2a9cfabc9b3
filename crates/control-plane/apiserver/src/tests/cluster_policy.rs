//! The policies of the masters' configuration that apply to all namespaces.

use expect_test::expect;
use xebec_apimachinery::error::ApiError;

use super::*;
use crate::{ApiServerSettings, PodSecurityDefaults};

async fn server(change: impl FnOnce(&mut ApiServerSettings)) -> TestServer {
    let FakeApiServer { store, clock, .. } = FakeApiServer::new().await;
    let mut settings = ApiServerSettings { clock, ..ApiServerSettings::default() };
    change(&mut settings);
    TestServer(Arc::new(ApiServer::new(store, settings)))
}

fn service(name: &str, addresses: &[&str]) -> Object {
    object(json!({"metadata": {"name": name}, "spec": {"externalIPs": addresses, "ports": [{"port": 80}]}}))
}

fn reason(outcome: Result<Object, ApiError>) -> String {
    outcome.map_or_else(|error| format!("{}\n", error.message), |_| "fine\n".to_owned())
}

#[tokio::test]
async fn external_ips_must_be_in_the_ranges_unless_they_exist() {
    let free = server(|_| ()).await;
    let range = |text: &str| text.parse().expect("a range");
    let bound =
        |ranges: Vec<_>| move |settings: &mut ApiServerSettings| settings.external_ip_ranges = Some(ranges);
    let some = server(bound(vec![range("203.0.113.0/24"), range("2001:db8::/32")])).await;
    let none = server(bound(Vec::new())).await;
    let mut output = String::new();
    for (api, name) in [(&free, "free"), (&some, "some"), (&none, "none")] {
        for address in ["192.0.2.7", "203.0.113.7", "10.42.1.2", "10.43.0.1"] {
            let created = api.0.create(&admin(), &target("services", ""), service("a", &[address])).await;
            output += &format!("{name} {address}: {}", reason(created));
            // The Service does not exist if it was refused.
            let _ = api.0.delete(&admin(), &target("services", "a"), &crate::DeleteOptions::default()).await;
        }
    }
    expect![[r#"
        free 192.0.2.7: fine
        free 203.0.113.7: fine
        free 10.42.1.2: services "a" is forbidden: spec.externalIPs: 10.42.1.2 is in the cluster's pod or Service range
        free 10.43.0.1: services "a" is forbidden: spec.externalIPs: 10.43.0.1 is in the cluster's pod or Service range
        some 192.0.2.7: services "a" is forbidden: spec.externalIPs: 192.0.2.7 is not in an allowed range: 203.0.113.0/24, 2001:db8::/32
        some 203.0.113.7: fine
        some 10.42.1.2: services "a" is forbidden: spec.externalIPs: 10.42.1.2 is in the cluster's pod or Service range
        some 10.43.0.1: services "a" is forbidden: spec.externalIPs: 10.43.0.1 is in the cluster's pod or Service range
        none 192.0.2.7: services "a" is forbidden: Use of external IPs is denied by admission control
        none 203.0.113.7: services "a" is forbidden: Use of external IPs is denied by admission control
        none 10.42.1.2: services "a" is forbidden: spec.externalIPs: 10.42.1.2 is in the cluster's pod or Service range
        none 10.43.0.1: services "a" is forbidden: spec.externalIPs: 10.43.0.1 is in the cluster's pod or Service range
    "#]]
    .assert_eq(&output);

    // Addresses from before the setting may stay, but only those.
    let FakeApiServer { server: before, store, clock, .. } = FakeApiServer::new().await;
    TestServer(before).create("services", service("old", &["192.0.2.7", "192.0.2.8"])).await;
    let settings =
        ApiServerSettings { clock, external_ip_ranges: Some(Vec::new()), ..ApiServerSettings::default() };
    let now = TestServer(Arc::new(ApiServer::new(store, settings)));
    let old = target("services", "old");
    now.patch(&old, json!({"metadata": {"labels": {"a": "b"}}})).await;
    now.patch(&old, json!({"spec": {"externalIPs": ["192.0.2.8"]}})).await;
    let more = Patch::Merge(json!({"spec": {"externalIPs": ["192.0.2.8", "192.0.2.7"]}}));
    let refused = now.0.patch(&admin(), &old, &more).await;
    assert!(
        reason(refused).contains("denied by admission control"),
        "a removed address cannot be added again"
    );
}

#[tokio::test]
async fn namespaces_without_labels_use_the_configured_level() {
    let levels = PodSecurityDefaults {
        enforce: "baseline".into(),
        enforce_version: "v1.33".into(),
        warn: "restricted".into(),
        ..PodSecurityDefaults::default()
    };
    let api = server(|settings| settings.pod_security = levels).await;
    let make = async |namespace: &str, name: &str| {
        let mut pod = pod(name);
        pod.set(&["spec", "hostNetwork"], true);
        let target = Target::collection(resource_table::resolve("pods").expect("a kind"), namespace);
        let context = admin();
        let created = api.0.create(&context, &target, pod).await;
        (reason(created), context.warnings.take().len())
    };
    let refusal = "pods \"a\" is forbidden: violates PodSecurity \"baseline:v1.33\": host namespaces (hostNetwork=true)\n";
    assert_eq!(make("default", "a").await, (refusal.to_owned(), 0));
    assert_eq!(make("kube-system", "a").await, ("fine\n".to_owned(), 0), "it is exempt");
    let label = json!({"metadata": {"labels": {"pod-security.kubernetes.io/enforce": "privileged"}}});
    let namespace = Target::object(resource_table::resolve("namespaces").expect("a kind"), "", "default");
    api.patch(&namespace, label).await;
    assert_eq!(make("default", "a").await, ("fine\n".to_owned(), 1), "the label overrides the default");
}
