//! The tree of a compiled schema. It is as deep as its JSON, whose parser bounds the nesting.

use std::collections::BTreeMap;

use serde_json::Value;
use xebec_cel::Type;

use crate::validation::constraints::Constraint;
use crate::validation::rules::ValidationRule;

pub(crate) const EMBEDDED_RESOURCE: &str = "x-kubernetes-embedded-resource";
pub(crate) const INT_OR_STRING: &str = "x-kubernetes-int-or-string";
pub(crate) const LIST_MAP_KEYS: &str = "x-kubernetes-list-map-keys";
pub(crate) const LIST_TYPE: &str = "x-kubernetes-list-type";
pub(crate) const MAP_TYPE: &str = "x-kubernetes-map-type";
pub(crate) const PRESERVE_UNKNOWN: &str = "x-kubernetes-preserve-unknown-fields";
pub(crate) const VALIDATIONS: &str = "x-kubernetes-validations";
pub(crate) const JSON_TYPES: [&str; 6] = ["array", "boolean", "integer", "number", "object", "string"];
/// The fields that every resource has without declaring them.
pub(crate) const RESOURCE_FIELDS: [&str; 3] = ["apiVersion", "kind", "metadata"];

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

    pub(crate) fn keyword(self) -> &'static str {
        match self {
            Self::AllOf => "allOf",
            Self::AnyOf => "anyOf",
            Self::OneOf => "oneOf",
            Self::Not => "not",
        }
    }

    pub(crate) fn branches(self, schema: &Value) -> &[Value] {
        let branches = &schema[self.keyword()];
        if branches.is_object() { std::slice::from_ref(branches) } else { array(branches) }
    }
}

impl SchemaNode {
    pub(crate) fn compile_root(schema: &Value) -> Self {
        let mut root = Self::compile(schema, &Type::from_resource_schema(schema));
        root.is_root = true;
        root.is_embedded = false;
        root.preserves_unknown |= root.types.is_empty() && root.properties.is_empty();
        root
    }

    fn compile(schema: &Value, ty: &Type) -> Self {
        let mut node = Self::from_keywords(schema, ty);
        for (name, property) in properties(schema) {
            let child = Self::compile(property, ty.field(name));
            node.defaulted.extend(child.default.as_ref().map(|_| name.clone()));
            let child = node.adopt(child);
            node.properties.insert(name.clone(), child);
        }
        node.items = schema.get("items").map(|items| node.adopt(Self::compile(items, ty.item())));
        node.additional = match &schema["additionalProperties"] {
            Value::Bool(_) => Some(Box::new(Self { is_nullable: true, ..Self::default() })),
            values => values.is_object().then(|| node.adopt(Self::compile(values, ty.item()))),
        };
        for junctor in Junctor::ALL.into_iter().filter(|junctor| !junctor.branches(schema).is_empty()) {
            let branches = junctor.branches(schema).iter().map(|branch| Self::compile(branch, ty));
            node.junctors.push((junctor, branches.collect()));
        }
        node
    }

    /// The node without its children.
    fn from_keywords(schema: &Value, ty: &Type) -> Self {
        let names = |keyword| array(&schema[keyword]).iter().map(|name| text(name).to_owned()).collect();
        let rules: Vec<_> =
            array(&schema[VALIDATIONS]).iter().map(|rule| ValidationRule::compile(rule, schema)).collect();
        let default = schema.get("default").filter(|default| !default.is_null());
        Self {
            types: match schema[INT_OR_STRING] {
                Value::Bool(true) => vec!["integer", "string"],
                _ => JSON_TYPES.into_iter().filter(|name| schema["type"] == *name).collect(),
            },
            is_nullable: schema["nullable"] == true,
            is_embedded: schema[EMBEDDED_RESOURCE] == true,
            preserves_unknown: schema[PRESERVE_UNKNOWN] == true,
            forbids_additional: schema["additionalProperties"] == false,
            list_keys: matches!(text(&schema[LIST_TYPE]), "set" | "map").then(|| names(LIST_MAP_KEYS)),
            required: names("required"),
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

pub(crate) fn properties(schema: &Value) -> impl Iterator<Item = (&String, &Value)> {
    schema["properties"].as_object().into_iter().flatten()
}
