//! Tests for definitions, APIServices, and the namespaces that they hold.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{CREATED_AT, Situation};

fn with_condition(mut object: Value, [kind, status, reason, message]: [&str; 4]) -> Value {
    object["status"]["conditions"] = json!([{"type": kind, "status": status, "reason": reason,
        "message": message, "lastTransitionTime": CREATED_AT}]);
    object
}

fn api_service(status: &str, reason: &str, message: &str) -> Situation {
    let api = json!({"kind": "APIService", "metadata": {"name": "v1.sea.io"},
        "spec": {"service": {"namespace": "port", "name": "api"}}});
    Situation::default().with(with_condition(api, ["Available", status, reason, message]))
}

#[test]
fn definition_that_is_not_established() {
    let subject = "CustomResourceDefinition/boats.sea.io";
    let definition = json!({"kind": "CustomResourceDefinition", "metadata": {"name": "boats.sea.io"},
        "spec": {"group": "sea.io"}});
    let situation = |condition| Situation::default().with(with_condition(definition.clone(), condition));
    situation(["NamesAccepted", "False", "KindConflict", "\"Boat\" is already in use"])
        .check(subject, &expect![[r#"CustomResourceDefinition boats.sea.io is not established: "Boat" is already in use in the group sea.io; choose another name in spec.names."#]]);
    situation(["Established", "False", "InvalidDefinition", "spec.scope: Required value"])
        .check(subject, &expect!["CustomResourceDefinition boats.sea.io is not established: spec.scope: Required value; correct it with `xctl edit crd boats.sea.io`."]);
    situation(["Established", "True", "", ""]).check(subject, &expect!["CustomResourceDefinition boats.sea.io serves no version; set served to true in one of its spec.versions."]);
    Situation::default().with(definition).check(subject, &expect!["CustomResourceDefinition boats.sea.io is not established: the leader has not checked it yet; check again in a few seconds."]);
}

#[test]
fn api_service_that_is_not_available() {
    let subject = "APIService/v1.sea.io";
    let service = json!({"kind": "Service", "metadata": {"namespace": "port", "name": "api"},
        "spec": {"selector": {"app": "api"}, "ports": [{"port": 443}]}});
    api_service("True", "Passed", "").check(
        subject,
        &expect!["(healthy) APIService v1.sea.io is healthy: it has been available for 10m."],
    );
    api_service("False", "FailedDiscoveryCheck", "unknown issuer").check(subject, &expect!["APIService v1.sea.io has been unavailable for 10m: unknown issuer; check that spec.caBundle verifies a certificate for api.port.svc, and read `xctl logs service/api -n port`. If the API is no longer needed, run `xctl delete apiservice v1.sea.io`."]);
    api_service("False", "MissingEndpoints", "no endpoints").with(service).check(subject, &expect!["Service api has no endpoints: its selector app=api matches no pod in namespace port; correct its spec.selector, or apply the workload whose pods have the labels app=api. No pod in the namespace has similar labels. As a result, APIService v1.sea.io has been unavailable for 10m: no endpoints. If the API is no longer needed, run `xctl delete apiservice v1.sea.io`."]);
}

#[test]
fn namespace_held_by_content_that_xctl_cannot_list() {
    let namespace = |condition: &str, message: &str| {
        let old = json!({"kind": "Namespace", "metadata": {"name": "old", "deletionTimestamp": CREATED_AT}});
        with_condition(old, [condition, "True", "", message])
    };
    api_service("False", "ServiceNotFound", "service not found")
        .with(namespace("NamespaceDeletionDiscoveryFailure", ""))
        .check("Namespace/old", &expect!["APIService v1.sea.io has been unavailable for 10m: service not found; create the Service port/api, or correct spec.service. As a result, Namespace old has been terminating for 10m. If the API is no longer needed, run `xctl delete apiservice v1.sea.io`."]);
    Situation::default()
        .with(namespace("NamespaceFinalizersRemaining", "sea.io/keep in 1 resource instances"))
        .check("Namespace/old", &expect!["Namespace old has been terminating for 10m: sea.io/keep in 1 resource instances; check that the controllers of these finalizers are running."]);
}
