//! What a schema does to custom objects.

use expect_test::expect;
use xebec_json::json;

use super::{lines, with_properties, yaml};
use crate::defaulting::MAX_ADDED_BYTES;
use crate::findings::MAX_FINDINGS;
use crate::{StructuralSchema, check_schema};

fn compile(properties: &str) -> StructuralSchema {
    let schema = with_properties(properties);
    assert_eq!(check_schema(&schema, "schema"), []);
    StructuralSchema::compile(&schema)
}

#[test]
fn unknown_fields_are_pruned() {
    let schema = compile(
        "
        list: {type: array, items: {type: object, properties: {a: {type: string}}}}
        open: {type: object, x-kubernetes-preserve-unknown-fields: true, properties: {shut: {type: object}}}",
    );
    let mut object =
        yaml("{kind: A, metadata: {x: 1}, x: 1, list: [{a: null, x: 1}], open: {x: null, shut: {x: 1}}}");
    assert_eq!(schema.prune(&mut object), ["list[0].x", "open.shut.x", "x"]);
    assert_eq!(object, yaml("{kind: A, metadata: {x: 1}, list: [{}], open: {x: null, shut: {}}}"));
}

#[test]
fn embedded_resources_have_a_type_and_metadata() {
    let schema =
        compile("pod: {type: object, x-kubernetes-embedded-resource: true, properties: {a: {type: string}}}");
    let mut object = yaml("pod: {kind: Pod, metadata: {x: 1, name: a/b}}");
    assert_eq!(schema.prune(&mut object), ["pod.metadata.x"]);
    expect![[r#"
        pod.apiVersion: Required value
        pod.metadata.name: Invalid value: "a/b": may not contain '/'
    "#]]
    .assert_eq(&lines(schema.validate(&object, None)));
    let object = yaml("pod: {apiVersion: v1, kind: Pod, metadata: {labels: 1}}");
    expect![[r#"
        pod.metadata.labels: Invalid value: invalid type: integer `1`, expected a map
    "#]]
    .assert_eq(&lines(schema.validate(&object, None)));
    let object = yaml("pod: {apiVersion: v1, kind: Pod, metadata: {creationTimestamp: today}}");
    assert_eq!(schema.validate(&object, None)[0].field, "pod.metadata.creationTimestamp");
}

#[test]
fn defaults_nest_and_replace_forbidden_nulls() {
    let schema = compile(
        "
        a: {type: object, default: {}, properties: {b: {type: integer, default: 1}}}
        c: {type: integer, default: 2}
        d: {type: integer, default: 3, nullable: true}
        e: {type: array, items: {type: integer, default: 4}}",
    );
    let mut object = yaml("{c: null, d: null, e: [0, null]}");
    schema.prune(&mut object);
    schema.apply_defaults(&mut object);
    assert_eq!(object, yaml("{a: {b: 1}, c: 2, d: null, e: [0, 4]}"));
}

#[test]
fn defaults_and_errors_are_bounded() {
    let default = "x".repeat(MAX_ADDED_BYTES / 64);
    let schema = compile(&format!("a: {{type: array, items: {{type: string, default: {default}}}}}"));
    let mut object = json!({"a": vec![(); 1_000]});
    schema.apply_defaults(&mut object);
    assert!(object["a"][63].is_string() && object["a"][64].is_null());
    assert_eq!(schema.validate(&object, None).len(), MAX_FINDINGS);
}

#[test]
fn openapi_errors_read_as_in_kubernetes() {
    let schema = compile(
        "
        a: {type: string, enum: [Great, Down]}
        b: {type: array, maxItems: 1, items: {type: object, required: [name]}}
        c: {type: integer, minimum: 1, multipleOf: 2, format: int32}
        d: {type: string, maxLength: 3, pattern: '^:', format: ipv6}
        e: {x-kubernetes-int-or-string: true, anyOf: [{type: integer}, {type: string}]}
        f: {type: array, x-kubernetes-list-type: set, items: {type: number}}
        g: {type: object, minProperties: 1, oneOf: [{required: [p]}, {required: [q]}]}",
    );
    assert_eq!(
        schema.validate(&yaml("{a: Down, b: [], c: 2.0, d: '::1', e: 5%, f: [1, 1.5], g: {q: 1}}"), None),
        []
    );
    let object = yaml("{a: Other, b: [{}, null], c: -3000000001, d: long, e: true, f: [1, 1.0], g: {}}");
    expect![[r#"
        a: Unsupported value: "Other": supported values: "Great", "Down"
        b: Too many: 2: must have at most 1 item
        b[0].name: Required value
        b[1]: Invalid value: "null": b[1] in body must be of type object: "null"
        c: Invalid value: -3000000001: c in body should be of type integer with format int32
        c: Invalid value: -3000000001: c in body should be greater than or equal to 1
        c: Invalid value: -3000000001: c in body should be a multiple of 2
        d: Invalid value: "long": d in body must be of type ipv6: "long"
        d: Too long: may not be more than 3 bytes
        d: Invalid value: "long": d in body should match '^:'
        e: Invalid value: "boolean": e in body must be of type integer,string: "boolean"
        f[1]: Duplicate value: 1
        g: Invalid value: g in body should have at least 1 properties
        g: Invalid value: "g" must validate one and only one schema (oneOf). Found none valid
        g.p: Required value
    "#]]
    .assert_eq(&lines(schema.validate(&object, None)));
}

#[test]
fn rules_shape_their_errors() {
    let schema = compile(
        "
        spec:
          type: object
          properties: {x: {type: integer}, limits: {type: object, additionalProperties: {type: string}}}
          x-kubernetes-validations:
          - rule: self.x > 1
          - {rule: self.x > 1, messageExpression: \"'x is %d'.format([self.x])\", reason: FieldValueForbidden}
          - {rule: self.x > 1, messageExpression: self.limits.a, message: plain, fieldPath: \".limits['a.b']\"}
          - rule: self.limits.size() > 0
          - {rule: oldSelf.hasValue(), optionalOldSelf: true}
          - rule: self == oldSelf",
    );
    expect![[r#"
        spec: Invalid value: failed rule: self.x > 1
        spec: Forbidden: x is 1
        spec.limits[a.b]: Invalid value: plain
        spec: Invalid value: "object": no such key: limits evaluating rule: self.limits.size() > 0
        spec: Invalid value: failed rule: oldSelf.hasValue()
    "#]]
    .assert_eq(&lines(schema.validate(&yaml("spec: {x: 1}"), None)));
    expect![[r#"
        spec.x: Invalid value: "string": spec.x in body must be of type integer: "string"
        <nil>: Invalid value: null: some validation rules were not checked because the object was invalid; correct the existing errors to complete validation
    "#]].assert_eq(&lines(schema.validate(&yaml("spec: {x: one}"), None)));
}

#[test]
fn unchanged_values_may_stay_invalid_except_for_transitions() {
    let schema = compile(
        "
        ports:
          type: array
          x-kubernetes-list-type: map
          x-kubernetes-list-map-keys: [id]
          items:
            type: object
            required: [id]
            properties:
              id: {type: string, minLength: 2, x-kubernetes-validations: [{rule: size(self) > 1}]}
              turn: {type: integer, x-kubernetes-validations: [{rule: self > oldSelf}]}",
    );
    let old = yaml("ports: [{id: a, turn: 1}, {id: b, turn: 5}]");
    assert_eq!(schema.validate(&yaml("ports: [{id: b, turn: 6}, {id: a, turn: 2}]"), Some(&old)), []);
    let new = yaml("ports: [{id: b, turn: 5}, {id: c, turn: 0}, {id: b}]");
    expect![[r#"
        ports[2]: Duplicate value: {"id":"b"}
        ports[1].id: Invalid value: "c": ports[1].id in body should be at least 2 chars long
        ports[0].turn: Invalid value: 5: failed rule: self > oldSelf
        ports[1].id: Invalid value: "c": failed rule: size(self) > 1
    "#]]
    .assert_eq(&lines(schema.validate(&new, Some(&old))));
}

#[test]
fn a_costly_rule_ends_the_validation() {
    let schema = compile(
        "a: {type: array, maxItems: 725, items: {type: integer},
             x-kubernetes-validations: [{rule: 'self.all(x, self.all(y, y == x))'}, {rule: 'false'}]}",
    );
    expect![[r#"
        a: Invalid value: "array": 'operation cancelled: actual cost limit exceeded': no further validation rules will be run due to call cost exceeds limit for rule: self.all(x, self.all(y, y == x))
    "#]].assert_eq(&lines(schema.validate(&json!({"a": vec![20; 725]}), None)));
}
