//! The tree of a compiled schema. It is as deep as its JSON, whose parser bounds the nesting.

use std::collections::BTreeMap;

use xebec_cel::Type;
use xebec_json::Value;
use xebec_model::JsonSchema;
use xebec_model::field::{Field, Json};
use xebec_model::json_schema::{
    self, ADDITIONAL_PROPERTIES, ALL_OF, ANY_OF, DEFAULT, EMBEDDED_RESOURCE, INT_OR_STRING, ITEMS,
    LIST_MAP_KEYS, LIST_TYPE, NOT, NULLABLE, ONE_OF, PRESERVE_UNKNOWN_FIELDS, REQUIRED, TYPE, VALIDATIONS,
};

use crate::validation::constraints::Constraint;
use crate::validation::rules::ValidationRule;

pub(crate) const JSON_TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];
/// The fields that every resource has without declaring them.
pub(crate) const RESOURCE_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

/// A keyword of a schema, whatever its value is.
pub(crate) type Keyword = Field<JsonSchema, Json>;

/// The schema of one value.
#[derive(Debug, Default)]
pub(crate) struct SchemaNode {
    /// The allowed JSON types. Without any, all are allowed.
    pub(crate) types: Vec<&'static str>,
    pub(crate) is_nullable: bool,
    pub(crate) is_root: bool,
    pub(crate) is_embedded: bool,
    pub(crate) preserves_unknown: bool,
    pub(crate) forbids_additional: bool,
    pub(crate) properties: BTreeMap<String, Box<SchemaNode>>,
    pub(crate) additional: Option<Box<SchemaNode>>,
    pub(crate) items: Option<Box<SchemaNode>>,
    /// For a list of unique items, the fields that identify one. A set has none.
    pub(crate) list_keys: Option<Vec<String>>,
    pub(crate) required: Vec<String>,
    pub(crate) constraints: Vec<Constraint>,
    pub(crate) junctors: Vec<(Junctor, Vec<SchemaNode>)>,
    /// The default and the length of its JSON.
    pub(crate) default: Option<(Value, usize)>,
    /// The properties that have a default.
    pub(crate) defaulted: Vec<String>,
    pub(crate) rules: Vec<ValidationRule>,
    /// The type of `self` in the rules.
    pub(crate) self_type: Type,
    /// Whether this node or one below it has a default.
    pub(crate) has_defaults: bool,
    /// Whether this node or one below it has a rule.
    pub(crate) has_rules: bool,
}

/// A keyword that combines schemas.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Junctor {
    AllOf,
    AnyOf,
    OneOf,
    Not,
}

impl Junctor {
    pub(crate) const ALL: [Self; 4] = [Self::AllOf, Self::AnyOf, Self::OneOf, Self::Not];

    pub(crate) fn keyword(self) -> Keyword {
        match self {
            Self::AllOf => ALL_OF.untyped(),
            Self::AnyOf => ANY_OF.untyped(),
            Self::OneOf => ONE_OF.untyped(),
            Self::Not => NOT.untyped(),
        }
    }

    pub(crate) fn branches(self, schema: &JsonSchema) -> Vec<&JsonSchema> {
        let value = self.keyword().get(schema);
        let branches = if value.is_object() { std::slice::from_ref(value) } else { array(value) };
        branches.iter().map(JsonSchema::from_json).collect()
    }
}

impl SchemaNode {
    pub(crate) fn compile_root(schema: &Value) -> Self {
        let mut root = Self::compile(JsonSchema::from_json(schema), &Type::from_resource_schema(schema));
        root.is_root = true;
        root.is_embedded = false;
        root.preserves_unknown |= root.types.is_empty() && root.properties.is_empty();
        root
    }

    fn compile(schema: &JsonSchema, ty: &Type) -> Self {
        let mut node = Self::from_keywords(schema, ty);
        for (name, property) in json_schema::properties(schema) {
            let child = Self::compile(property, ty.field(name));
            node.defaulted.extend(child.default.as_ref().map(|_| name.to_owned()));
            let child = node.adopt(child);
            node.properties.insert(name.to_owned(), child);
        }
        node.items = ITEMS
            .is_set(schema)
            .then(|| node.adopt(Self::compile(json_schema::item_schema(schema), ty.item())));
        node.additional = match ADDITIONAL_PROPERTIES.get(schema) {
            Value::Bool(_) => Some(Box::new(Self { is_nullable: true, ..Self::default() })),
            _ => json_schema::value_schema(schema).map(|values| node.adopt(Self::compile(values, ty.item()))),
        };
        for junctor in Junctor::ALL.into_iter().filter(|junctor| !junctor.branches(schema).is_empty()) {
            let branches = junctor.branches(schema).into_iter().map(|branch| Self::compile(branch, ty));
            node.junctors.push((junctor, branches.collect()));
        }
        node
    }

    /// The node without its children.
    fn from_keywords(schema: &JsonSchema, ty: &Type) -> Self {
        let rules: Vec<_> =
            VALIDATIONS.get(schema).map(|rule| ValidationRule::compile(rule, schema)).collect();
        let default = DEFAULT.find(schema);
        Self {
            types: if INT_OR_STRING.get(schema) {
                vec!["integer", "string"]
            } else {
                JSON_TYPES.into_iter().filter(|name| TYPE.get(schema) == *name).collect()
            },
            is_nullable: NULLABLE.get(schema),
            is_embedded: EMBEDDED_RESOURCE.get(schema),
            preserves_unknown: PRESERVE_UNKNOWN_FIELDS.get(schema),
            forbids_additional: *ADDITIONAL_PROPERTIES.get(schema) == false,
            list_keys: matches!(LIST_TYPE.get(schema), "set" | "map")
                .then(|| LIST_MAP_KEYS.get(schema).map(str::to_owned).collect()),
            required: REQUIRED.get(schema).map(str::to_owned).collect(),
            constraints: Constraint::compile_all(schema),
            default: default.map(|default| (default.clone(), default.to_string().len())),
            has_defaults: default.is_some(),
            has_rules: !rules.is_empty(),
            self_type: if rules.is_empty() { Type::Dyn } else { ty.clone() },
            rules,
            ..Self::default()
        }
    }

    fn adopt(&mut self, child: Self) -> Box<Self> {
        self.has_defaults |= child.has_defaults;
        self.has_rules |= child.has_rules;
        Box::new(child)
    }

    /// The schema of a property or of a map's value.
    pub(crate) fn field(&self, name: &str) -> Option<&Self> {
        self.properties.get(name).or(self.additional.as_ref()).map(Box::as_ref)
    }
}

pub(crate) fn text(value: &Value) -> &str {
    value.as_str().unwrap_or_default()
}

pub(crate) fn array(value: &Value) -> &[Value] {
    value.as_array().map_or(&[], Vec::as_slice)
}
