//! What a schema changes: type errors, and the reading of JSON.

use xebec_json::{Value, json};

use super::{assert_fails, evaluate_in};
use crate::{Activation, Environment, Type};

fn evaluate(source: &str) -> Result<Value, String> {
    let schema = json!({"type": "object", "properties": {
        "replicas": {"type": "integer"},
        "max-load": {"type": "number"},
        "namespace": {"type": "string", "nullable": true},
        "day": {"type": "string", "format": "date"},
        "ttl": {"type": "string", "format": "duration"},
        "tags": {"type": "array", "items": {"type": "string"}, "x-kubernetes-list-type": "set"},
        "child": {"allOf": [{"$ref": "#/self"}]},
    }});
    let object =
        json!({"max-load": 2, "namespace": null, "day": "2024-03-01", "ttl": "2 days", "tags": ["b", "a"]});
    let ty = Type::from_schema(&schema, &|_| Some(&schema));
    let mut activation = Activation::default();
    activation.bind_typed("self", &object, &ty);
    evaluate_in(&Environment::default().with("self", ty.clone()), &activation, source)
}

#[test]
fn type_errors_read_as_in_kubernetes() {
    let expected = "ERROR: <input>:1:15: found no matching overload for '_>_' applied to '(int, string)'
 | self.replicas > '1'
 | ..............^";
    assert_eq!(evaluate("self.replicas > '1'"), Err(expected.into()));
    assert_fails(evaluate("'got ' + self.replicas"), "for '_+_' applied to '(string, int)'");
    assert_fails(evaluate("self.child.maxRetries < 10"), "undefined field 'maxRetries'");
    assert_fails(evaluate("self.tags.all(tag, tag.startsWith(1))"), "applied to 'string.(int)'");
    assert_fails(evaluate("self.?replicas == 1"), "applied to '(optional_type(int), int)'");
}

#[test]
fn json_is_read_by_its_schema() {
    assert_eq!(evaluate("self.max__dash__load / 4.0"), Ok(json!(0.5)));
    assert_eq!(evaluate("has(self.__namespace__) || has(self.namespace)"), Ok(json!(false)));
    assert_eq!(evaluate("self.day + self.ttl"), Ok(json!("2024-03-03T00:00:00Z")));
    assert_eq!(evaluate("self.tags == ['a', 'b']"), Ok(json!(true)));
    assert_eq!(evaluate("self.tags + ['c', 'b']"), Ok(json!(["b", "a", "c"])));
}
