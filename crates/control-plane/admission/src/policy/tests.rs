//! Verdicts of validating policies on an object with one replica.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};

use crate::{AccessDecision, ExpressionInput, Policy, PolicyBinding, PolicyVerdict, RequestView};

fn verdict(spec: &Value, actions: &[&str]) -> PolicyVerdict {
    let policy = Policy::compile(&Object::from_typed(&json!({"metadata": {"name": "p"}, "spec": spec})));
    let binding =
        json!({"metadata": {"name": "b"}, "spec": {"policyName": "p", "validationActions": actions}});
    let view = RequestView { attributes: json!({}), object: json!({"replicas": 1}), old_object: Value::Null };
    let input = ExpressionInput {
        view: &view,
        namespace: &Value::Null,
        params: &Value::Null,
        authorize: &|_| AccessDecision { allowed: false, reason: String::new() },
    };
    let mut verdict = PolicyVerdict::default();
    verdict.evaluate(&policy, &PolicyBinding::compile(&Object::from_typed(&binding)), input);
    verdict
}

fn denial(spec: &Value) -> Option<String> {
    let message = verdict(spec, &["Deny"]).denial?.message;
    Some(message.replace("ValidatingAdmissionPolicy 'p' with binding 'b' denied request: ", ""))
}

#[test]
fn unusable_messages_fall_back() {
    for (expression, message, expected) in [
        ("'got ' + string(object.replicas)", "fixed", "got 1"),
        ("'got ' + object.replicas", "fixed", "fixed"),
        (r"'two\nlines'", "fixed", "fixed"),
        ("' '", "", "failed expression: false"),
    ] {
        let validation = json!({"expression": "false", "messageExpression": expression, "message": message});
        assert_eq!(denial(&json!({"validations": [validation]})).as_deref(), Some(expected));
    }
}

#[test]
fn the_failure_policy_decides_about_errors() {
    for mut spec in [
        json!({"validations": [{"expression": "object.missing > 1"}]}),
        json!({"validations": [{"expression": "object.replicas"}]}),
        json!({"validations": [{"expression": "]["}]}),
        json!({"matchConditions": [{"expression": "object.missing"}], "validations": [{"expression": "false"}]}),
        json!({"auditAnnotations": [{"key": "a", "valueExpression": "object.missing"}]}),
    ] {
        assert!(denial(&spec).is_some(), "{spec}");
        spec["failurePolicy"] = "Ignore".into();
        assert_eq!(denial(&spec), None, "{spec}");
    }
}

#[test]
fn a_false_condition_outweighs_a_failed_one() {
    let conditions = json!([{"expression": "object.missing"}, {"expression": "false"}]);
    assert_eq!(
        denial(&json!({"matchConditions": conditions, "validations": [{"expression": "false"}]})),
        None
    );
}

#[test]
fn variables_are_evaluated_when_they_are_used() {
    let variables = json!([
        {"name": "unused", "expression": "object.missing"},
        {"name": "replicas", "expression": "object.replicas"},
        {"name": "odd", "expression": "variables.replicas % 2 == 1"},
    ]);
    assert_eq!(
        denial(&json!({"variables": variables, "validations": [{"expression": "variables.odd"}]})),
        None
    );
}

#[test]
fn warn_and_audit_let_the_request_pass() {
    let spec = json!({
        "validations": [{"expression": "true"}, {"expression": "false", "message": "no"}],
        "auditAnnotations": [
            {"key": "count", "valueExpression": "string(object.replicas)"},
            {"key": "none", "valueExpression": "null"},
        ],
    });
    let verdict = verdict(&spec, &["Warn", "Audit"]);
    assert_eq!(verdict.denial, None);
    assert_eq!(
        verdict.warnings,
        ["Validation failed for ValidatingAdmissionPolicy 'p' with binding 'b': no"]
    );
    let failures = json!([{"message": "no", "policy": "p", "binding": "b", "expressionIndex": 1,
        "validationActions": ["Warn", "Audit"]}]);
    let expected = [
        ("p/count", "1".to_owned()),
        ("validation.policy.admission.k8s.io/validation_failure", failures.to_string()),
    ];
    assert_eq!(verdict.audit_annotations().collect::<Vec<_>>(), expected);
}
