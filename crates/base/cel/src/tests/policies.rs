//! What admission policies add: variables, the authorizer and patch literals.

use std::cell::RefCell;

use xebec_json::json;

use super::{assert_fails, evaluate, evaluate_in};
use crate::{AccessCheck, AccessDecision, Activation, Environment, Type};

#[test]
fn a_variable_asks_the_authorizer_once_and_only_when_used() {
    let mut environment = Environment::default().with_authorizer();
    let program = environment.compile("authorizer.requestResource.name('web').check('get')").expect("valid");
    environment.declare_variable("decision", program.result_type().clone());
    environment.declare_variable("broken", Type::Dyn);
    let asked = RefCell::new(Vec::new());
    let authorize = |check: &AccessCheck| {
        asked.borrow_mut().push(check.clone());
        AccessDecision { allowed: check.service_account.is_none(), reason: "a role".into() }
    };
    let request = AccessCheck { resource: "pods".into(), ..AccessCheck::default() };
    let mut activation = Activation::default();
    activation.bind_authorizer(request.clone(), &authorize);
    activation.bind_variable("decision", Ok(&program));
    activation.bind_variable("broken", Err("a typo"));
    let run = |source| evaluate_in(&environment, &activation, source);

    assert_eq!(run("true || variables.decision.allowed()"), Ok(json!(true)));
    assert_eq!(asked.take(), []);
    assert_eq!(run("variables.decision.allowed()"), Ok(json!(true)));
    assert_eq!(run("variables.decision.reason()"), Ok(json!("a role")));
    assert_eq!(asked.take(), [AccessCheck { verb: "get".into(), name: "web".into(), ..request }]);
    assert_eq!(run("authorizer.serviceAccount('a', 'b').path('/').check('get').allowed()"), Ok(json!(false)));
    assert_fails(run("[1, 2, 3].all(n, authorizer.path('/').check('get').allowed())"), "cost limit");
    assert_fails(run("variables.broken"), r#"variable "broken" fails to compile: a typo"#);
    assert_fails(run("variables.other"), "undefined field 'other'");
}

#[test]
fn patch_literals_become_json() {
    let configuration = "Object{spec: Object.spec{replicas: object.spec.replicas + 1, ?paused: object.?a}}";
    assert_eq!(evaluate(configuration), Ok(json!({"spec": {"replicas": 4}})));
    let patch = "[JSONPatch{op: 'add', path: '/' + jsonpatch.escapeKey('a/b'), value: object.spec.ports}]";
    assert_eq!(evaluate(patch), Ok(json!([{"op": "add", "path": "/a~1b", "value": [80, 443]}])));
    assert_fails(
        evaluate_in(&Environment::default(), &Activation::default(), "Object{}"),
        "undeclared reference",
    );
}
