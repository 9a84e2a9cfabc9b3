//! An empty string is treated as a missing value. Helm charts write it for unset values.

use xebec_json::{Value, json};

use super::super::{admitted, create_errors};
use super::manifest;

#[test]
fn empty_strings_equal_missing_values() {
    let container = json!({"name": "a", "image": "b:1", "imagePullPolicy": "", "terminationMessagePolicy": "",
        "ports": [{"name": "", "containerPort": 80, "protocol": ""}], "env": [{"name": "A", "value": ""}],
        "livenessProbe": {"httpGet": {"path": "", "port": 80, "scheme": ""}}});
    let spec = json!({"containers": [container], "imagePullSecrets": [{"name": ""}],
        "restartPolicy": "", "dnsPolicy": "", "schedulerName": "", "serviceAccountName": "", "serviceAccount": "",
        "priorityClassName": "", "nodeName": "", "hostname": "", "subdomain": ""});
    let template = json!({"metadata": {"labels": {"app": "a"}}, "spec": spec});
    let selector = json!({"matchLabels": {"app": "a"}});
    for (kind, spec) in [
        ("Deployment", json!({"selector": selector, "template": template, "strategy": {"type": ""}})),
        ("DaemonSet", json!({"selector": selector, "template": template, "updateStrategy": {"type": ""}})),
        (
            "StatefulSet",
            json!({"selector": selector, "template": template, "serviceName": "", "podManagementPolicy": ""}),
        ),
    ] {
        let workload = manifest("apps/v1", kind, json!({"spec": spec}));
        assert_eq!(create_errors(&workload), "", "{kind}");
        let created = admitted(&workload);
        let field =
            |path: &str| created.get(&["spec", "template", "spec"]).and_then(|spec| spec.pointer(path));
        for (path, value) in [
            ("/restartPolicy", "Always"),
            ("/dnsPolicy", "ClusterFirst"),
            ("/containers/0/imagePullPolicy", "IfNotPresent"),
            ("/containers/0/ports/0/protocol", "TCP"),
            ("/containers/0/livenessProbe/httpGet/path", "/"),
        ] {
            assert_eq!(field(path).and_then(Value::as_str), Some(value), "{kind} {path}");
        }
    }
}

#[test]
fn deprecated_service_account_field_is_used_if_the_new_one_is_empty() {
    let spec = json!({"containers": [{"name": "a", "image": "b"}], "serviceAccountName": "", "serviceAccount": "robot"});
    let created = admitted(&super::pod(spec));
    assert_eq!(created.text(&["spec", "serviceAccountName"]), "robot");
}

#[test]
fn services_and_endpoints_accept_empty_strings() {
    let port = json!({"name": "", "port": 80, "protocol": "", "targetPort": ""});
    let service = manifest(
        "v1",
        "Service",
        json!({"spec": {"type": "", "clusterIP": "", "externalName": "", "externalTrafficPolicy": "",
        "loadBalancerIP": "", "sessionAffinity": "", "ports": [port]}}),
    );
    assert_eq!(create_errors(&service), "");
    let subsets =
        json!([{"addresses": [{"ip": "10.0.0.1", "hostname": ""}], "ports": [{"name": "", "port": 80}]}]);
    assert_eq!(create_errors(&manifest("v1", "Endpoints", json!({"subsets": subsets}))), "");
}
