//! The branches of `allOf`, `anyOf`, `oneOf` and `not` may restrict values, but add no structure.

use xebec_model::JsonSchema;
use xebec_model::json_schema::{
    self, ADDITIONAL_PROPERTIES, DEFAULT, DESCRIPTION, EMBEDDED_RESOURCE, INT_OR_STRING, ITEMS,
    LIST_MAP_KEYS, LIST_TYPE, MAP_TYPE, NULLABLE, PRESERVE_UNKNOWN_FIELDS, PROPERTIES, TITLE, TYPE,
    VALIDATIONS,
};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Index, Key};

use super::SchemaChecker;
use crate::findings::Violation;
use crate::schema_node::{Junctor, Keyword};

const STRUCTURAL_KEYWORDS: [(&[Keyword], &str); 3] = [
    (
        &[
            TYPE.untyped(),
            TITLE.untyped(),
            DESCRIPTION.untyped(),
            LIST_MAP_KEYS.untyped(),
            VALIDATIONS.untyped(),
        ],
        "must be empty to be structural",
    ),
    (
        &[ADDITIONAL_PROPERTIES, DEFAULT, LIST_TYPE.untyped(), MAP_TYPE.untyped()],
        "must be undefined to be structural",
    ),
    (
        &[
            NULLABLE.untyped(),
            PRESERVE_UNKNOWN_FIELDS.untyped(),
            EMBEDDED_RESOURCE.untyped(),
            INT_OR_STRING.untyped(),
        ],
        "must be false to be structural",
    ),
];

impl SchemaChecker {
    /// `outside` must declare each field that a branch mentions. Kubernetes asks that only of the root's branches.
    pub(super) fn check_junctors(
        &mut self,
        schema: &JsonSchema,
        outside: Option<&JsonSchema>,
        path: &FieldPath<'_>,
    ) {
        for junctor in Junctor::ALL {
            let path = path.child(Field(junctor.keyword().name()));
            match (junctor, &junctor.branches(schema)[..]) {
                // The way to spell out `x-kubernetes-int-or-string`.
                (Junctor::AnyOf, [first, second])
                    if TYPE.get(first) == "integer"
                        && TYPE.get(second) == "string"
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

    fn check_branch(&mut self, branch: &JsonSchema, outside: Option<&JsonSchema>, path: &FieldPath<'_>) {
        if outside.is_some_and(|outside| outside.json().is_null()) {
            return self.findings.add(
                path,
                Violation::required("must also be specified outside of allOf, anyOf, oneOf and not"),
            );
        }
        for (keywords, detail) in STRUCTURAL_KEYWORDS {
            keywords.iter().for_each(|keyword| self.forbid(branch, *keyword, path, detail));
        }
        self.check_keywords(branch, path);
        self.check_junctors(branch, outside, path);
        for (name, property) in json_schema::properties(branch) {
            let outside = outside.map(|outside| json_schema::property(outside, name));
            self.check_branch(property, outside, &path.child(Field(PROPERTIES.name())).child(Key(name)));
        }
        if ITEMS.get(branch).is_object() {
            self.check_branch(
                json_schema::item_schema(branch),
                outside.map(json_schema::item_schema),
                &path.child(Field(ITEMS.name())),
            );
        }
    }
}

/// Whether a branch has nothing but a type.
fn is_bare(branch: &JsonSchema) -> bool {
    branch
        .json()
        .as_object()
        .into_iter()
        .flatten()
        .all(|(keyword, value)| keyword == TYPE.name() || !super::is_set(value))
}
