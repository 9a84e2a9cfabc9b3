//! The branches of `allOf`, `anyOf`, `oneOf` and `not` may restrict values, but add no structure.

use serde_json::Value;
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Index, Key};

use super::SchemaChecker;
use crate::findings::Violation;
use crate::schema_node::{
    EMBEDDED_RESOURCE, INT_OR_STRING, Junctor, LIST_MAP_KEYS, LIST_TYPE, MAP_TYPE, PRESERVE_UNKNOWN,
    VALIDATIONS, properties,
};

const STRUCTURAL_KEYWORDS: [(&[&str], &str); 3] = [
    (&["type", "title", "description", LIST_MAP_KEYS, VALIDATIONS], "must be empty to be structural"),
    (&["additionalProperties", "default", LIST_TYPE, MAP_TYPE], "must be undefined to be structural"),
    (&["nullable", PRESERVE_UNKNOWN, EMBEDDED_RESOURCE, INT_OR_STRING], "must be false to be structural"),
];

impl SchemaChecker {
    /// `outside` must declare each field that a branch mentions. Kubernetes asks that only of the root's branches.
    pub(super) fn check_junctors(&mut self, schema: &Value, outside: Option<&Value>, path: &FieldPath<'_>) {
        for junctor in Junctor::ALL {
            let path = path.child(Field(junctor.keyword()));
            match (junctor, junctor.branches(schema)) {
                // The way to spell out `x-kubernetes-int-or-string`.
                (Junctor::AnyOf, [first, second])
                    if first["type"] == "integer"
                        && second["type"] == "string"
                        && is_bare(first)
                        && is_bare(second) => {}
                (Junctor::Not, [branch]) => self.check_branch(branch, outside, &path),
                (_, branches) => {
                    for (index, branch) in branches.iter().enumerate() {
                        self.check_branch(branch, outside, &path.child(Index(index)));
                    }
                }
            }
        }
    }

    fn check_branch(&mut self, branch: &Value, outside: Option<&Value>, path: &FieldPath<'_>) {
        if outside.is_some_and(Value::is_null) {
            return self.findings.add(
                path,
                Violation::required("must also be specified outside of allOf, anyOf, oneOf and not"),
            );
        }
        for (keywords, detail) in STRUCTURAL_KEYWORDS {
            keywords.iter().for_each(|keyword| self.forbid(branch, keyword, path, detail));
        }
        self.check_keywords(branch, path);
        self.check_junctors(branch, outside, path);
        for (name, property) in properties(branch) {
            let outside = outside.map(|outside| &outside["properties"][name]);
            self.check_branch(property, outside, &path.child(Field("properties")).child(Key(name)));
        }
        if branch["items"].is_object() {
            self.check_branch(
                &branch["items"],
                outside.map(|outside| &outside["items"]),
                &path.child(Field("items")),
            );
        }
    }
}

/// Whether a branch has nothing but a type.
fn is_bare(branch: &Value) -> bool {
    branch
        .as_object()
        .into_iter()
        .flatten()
        .all(|(keyword, value)| keyword == "type" || !super::is_set(value))
}
