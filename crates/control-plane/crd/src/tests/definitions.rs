//! Which schemas a definition may have.

use expect_test::expect;
use xebec_json::json;

use super::{lines, with_properties, yaml};
use crate::{StructuralSchema, check_schema};

#[test]
fn a_schema_must_be_structural() {
    let schema = with_properties(
        "
        metadata: {type: object, properties: {labels: {type: object}, name: {type: string, default: a}}}
        a: {$ref: other}
        b: {type: array, uniqueItems: true}
        c: {type: text, pattern: '(', oneOf: [{type: string}]}
        d: {type: object, x-kubernetes-embedded-resource: true}
        e: {type: array, x-kubernetes-list-type: set, items: {type: object}}
        f: {type: array, x-kubernetes-list-type: map, x-kubernetes-list-map-keys: [id, other],
            items: {type: object, properties: {id: {type: string}}}}
        g: {type: object, properties: {id: {type: string}}, default: {id: 1, other: 2}}",
    );
    expect![[r#"
        s.properties[metadata]: Forbidden: must not specify anything other than name and generateName, but metadata is implicitly specified
        s.properties[a].$ref: Forbidden: $ref is not supported
        s.properties[a].type: Required value: must not be empty for specified object fields
        s.properties[b].uniqueItems: Forbidden: uniqueItems cannot be set to true since the runtime complexity becomes quadratic
        s.properties[b].items: Required value: must be specified
        s.properties[c].pattern: Invalid value: "(": must be a valid regular expression, but isn't: error parsing regexp: unclosed group
        s.properties[c].type: Unsupported value: "text": supported values: "array", "boolean", "integer", "number", "object", "string"
        s.properties[c].oneOf[0].type: Forbidden: must be empty to be structural
        s.properties[d].properties: Required value: must not be empty if x-kubernetes-embedded-resource is true without x-kubernetes-preserve-unknown-fields
        s.properties[e].items.x-kubernetes-map-type: Required value: must be atomic as item of a list with x-kubernetes-list-type=set
        s.properties[f].items.properties[id].default: Required value: this property is in x-kubernetes-list-map-keys, so it must have a default or be a required property
        s.properties[f].x-kubernetes-list-map-keys: Invalid value: entries must all be names of item properties
        s.properties[g].default: Invalid value: must not have unknown fields: other
        s.properties[g].default.id: Invalid value: "integer": s.properties[g].default.id in body must be of type string: "integer"
        s.properties[metadata].properties[name].default: Forbidden: must not be set in top-level metadata
    "#]].assert_eq(&lines(check_schema(&schema, "s")));
    expect![[r#"
        s.type: Invalid value: "string": must be object at the root
        s.not.properties[a]: Required value: must also be specified outside of allOf, anyOf, oneOf and not
    "#]]
    .assert_eq(&lines(check_schema(&yaml("{type: string, not: {properties: {a: {}}}}"), "s")));
}

#[test]
fn rules_must_compile_and_be_affordable() {
    let schema = with_properties(
        "
        a:
          type: object
          properties: {x: {type: integer}}
          x-kubernetes-validations:
          - rule: self.z == 100
          - rule: self = 42
          - {rule: self.x, messageExpression: self.x}
          - {rule: 'true', fieldPath: .z, reason: Other, optionalOldSelf: true}
        b:
          type: array
          items:
            type: array
            items: {type: string}
            x-kubernetes-validations:
            - rule: self.all(s, s == 'string constant')
            - rule: self == oldSelf",
    );
    expect![[r#"
        s.properties[a].x-kubernetes-validations[0].rule: Invalid value: "self.z == 100": compilation failed: ERROR: <input>:1:5: undefined field 'z'
         | self.z == 100
         | ....^
        s.properties[a].x-kubernetes-validations[1].rule: Invalid value: "self = 42": compilation failed: ERROR: <input>:1:6: Syntax error: token recognition error at: '='
         | self = 42
         | .....^
        s.properties[a].x-kubernetes-validations[2].rule: Invalid value: "self.x": cel expression must evaluate to a bool
        s.properties[a].x-kubernetes-validations[2].messageExpression: Invalid value: "self.x": cel expression must evaluate to a string
        s.properties[a].x-kubernetes-validations[3].reason: Unsupported value: "Other": supported values: "FieldValueDuplicate", "FieldValueForbidden", "FieldValueInvalid", "FieldValueRequired"
        s.properties[a].x-kubernetes-validations[3].fieldPath: Invalid value: ".z": must be a valid path, such as .limits['cpu']
        s.properties[a].x-kubernetes-validations[3].optionalOldSelf: Invalid value: true: may not be set if oldSelf is not used in rule
        s.properties[b].items.x-kubernetes-validations[0].rule: Forbidden: estimated rule cost exceeds budget by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)
        s.properties[b].items.x-kubernetes-validations[1].rule: Invalid value: "self == oldSelf": oldSelf cannot be used on the uncorrelatable portion of the schema within s.properties[b]
        s: Forbidden: x-kubernetes-validations estimated rule cost total for entire OpenAPIv3 schema exceeds budget by factor of more than 100x (try simplifying the rule, or adding maxItems, maxProperties, and maxLength where arrays, maps, and strings are declared)
    "#]].assert_eq(&lines(check_schema(&schema, "s")));
}

#[test]
fn an_unchecked_schema_still_works() {
    let broken =
        with_properties("a: {type: 1, items: [], pattern: '(', x-kubernetes-validations: [{rule: '('}]}");
    let mut object = json!({"a": "text"});
    for (schema, errors) in [(json!(null), 0), (json!({}), 0), (broken, 2)] {
        let schema = StructuralSchema::compile(&schema);
        assert!(schema.prune(&mut object).is_empty());
        assert_eq!(schema.validate(&object, None).len(), errors);
        assert_eq!(schema.validate(&object, Some(&object)), [], "finalizers can be removed");
    }
}

#[test]
fn the_deepest_schema_fits_the_stack() {
    let rule = format!("{}self > 1{}", "dyn(".repeat(245), ")".repeat(245));
    let mut schema = json!({"type": "integer", "x-kubernetes-validations": [{"rule": rule}]});
    let mut value = json!(1);
    for _ in 0..120 {
        schema = json!({"type": "array", "items": schema});
        value = json!([value]);
    }
    let schema = json!({"type": "object", "properties": {"a": schema}});
    let test = move || {
        assert_eq!(check_schema(&schema, "s"), []);
        assert!(
            lines(StructuralSchema::compile(&schema).validate(&json!({"a": value}), None))
                .contains("failed rule")
        );
    };
    std::thread::Builder::new().stack_size(1536 << 10).spawn(test).expect("a thread").join().expect("passes");
}
