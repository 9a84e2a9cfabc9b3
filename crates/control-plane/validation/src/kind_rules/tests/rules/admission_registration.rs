//! Webhook configurations, admission policies and their bindings.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::create_errors;
use super::manifest;

fn errors(kind: &str, fields: Value) -> String {
    let mut object = manifest("admissionregistration.k8s.io/v1", kind, fields);
    object["metadata"] = json!({"name": "a"});
    create_errors(&object)
}

#[test]
fn webhooks() {
    let webhook = |client: Value| {
        json!({"name": "a.example.com", "sideEffects": "None", "admissionReviewVersions": ["v1"],
            "clientConfig": client})
    };
    let service = |path: &str| webhook(json!({"service": {"namespace": "a", "name": "b", "path": path}}));
    for valid in [
        service(""),
        service("/"),
        service("/a/b/"),
        webhook(json!({"url": "https://a:8443/b"})),
        webhook(json!({"url": "HTTPS://A"})),
    ] {
        assert_eq!(errors("MutatingWebhookConfiguration", json!({"webhooks": [valid]})), "");
    }
    let invalid = json!({"name": "example.com", "timeoutSeconds": 31, "failurePolicy": "fail",
        "admissionReviewVersions": ["v2"], "clientConfig": {},
        "rules": [{"operations": ["*", "PATCH"], "apiGroups": [""], "resources": ["pods/*", "pods/exec"]}]});
    let webhooks = json!({"webhooks": [invalid, service("/a//b"), webhook(json!({"url": "http://a"}))]});
    expect![[r#"
        webhooks[0].name: Invalid value: "example.com": should be a domain with at least three segments separated by dots
        webhooks[0].rules[0].operations: Invalid value: ["*","PATCH"]: if '*' is present, must not specify other operations
        webhooks[0].rules[0].apiVersions: Required value
        webhooks[0].rules[0].operations[1]: Unsupported value: "PATCH": supported values: "*", "CONNECT", "CREATE", "DELETE", "UPDATE"
        webhooks[0].rules[0].resources[1]: Invalid value: "pods/exec": if 'pods/*' is present, must not specify pods/exec
        webhooks[0].failurePolicy: Unsupported value: "fail": supported values: "Fail", "Ignore"
        webhooks[0].sideEffects: Required value: must specify one of None, NoneOnDryRun
        webhooks[0].timeoutSeconds: Invalid value: 31: the timeout value must be between 1 and 30 seconds
        webhooks[0].clientConfig: Required value: exactly one of url or service is required
        webhooks[0].admissionReviewVersions: Invalid value: ["v2"]: must include at least one of v1, v1beta1
        webhooks[1].clientConfig.service.path: Invalid value: "/a//b": segment[1] may not be empty
        webhooks[2].clientConfig.url: Invalid value: "http://a": 'https' is the only allowed URL scheme; desired format: https://host[/path]
        webhooks[2].name: Duplicate value: "a.example.com"
    "#]].assert_eq(&errors("ValidatingWebhookConfiguration", webhooks));
}

#[test]
fn policies() {
    let spec = json!({"paramKind": {"apiVersion": "v1"}, "variables": [{"name": "a-b", "expression": "1"}],
        "validations": [{"expression": "true", "message": "a\nb", "reason": "Gone"}]});
    expect![[r#"
        spec.paramKind.kind: Required value
        spec.matchConstraints.resourceRules: Required value
        spec.variables[0].name: Invalid value: "a-b": must be a valid CEL identifier
        spec.validations[0].message: Invalid value: "a\nb": must not contain line breaks
        spec.validations[0].reason: Unsupported value: "Gone": supported values: "Forbidden", "Invalid", "RequestEntityTooLarge", "Unauthorized"
    "#]].assert_eq(&errors("ValidatingAdmissionPolicy", json!({"spec": spec})));
    let rule =
        json!({"operations": ["DELETE"], "apiGroups": [""], "apiVersions": ["v1"], "resources": ["pods"]});
    let spec =
        json!({"matchConstraints": {"resourceRules": [rule]}, "mutations": [{"patchType": "JSONPatch"}]});
    expect![[r#"
        spec.matchConstraints.resourceRules[0].operations[0]: Unsupported value: "DELETE": supported values: "*", "CONNECT", "CREATE", "UPDATE"
        spec.mutations[0].jsonPatch: Required value: must be specified when patchType is JSONPatch
        spec.reinvocationPolicy: Required value
    "#]].assert_eq(&errors("MutatingAdmissionPolicy", json!({"spec": spec})));
}

#[test]
fn bindings() {
    let spec = json!({"paramRef": {"name": "a", "selector": {}}, "validationActions": ["Deny", "Warn"]});
    expect![[r#"
        spec.policyName: Required value
        spec.paramRef.name: Forbidden: name and selector are mutually exclusive
        spec.paramRef.parameterNotFoundAction: Required value
        spec.validationActions: Invalid value: ["Deny","Warn"]: must not contain both Deny and Warn
    "#]]
    .assert_eq(&errors("ValidatingAdmissionPolicyBinding", json!({"spec": spec})));
}
