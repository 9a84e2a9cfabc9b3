//! The schema table: the type, protobuf number, default and patch strategy of every field of every
//! stable kind.
//!
//! Decoding, the normal form, patches, protobuf and OpenAPI read it, so that no kind needs code of
//! its own.
//!
//! `cargo xtask facts` generates the table as text that is compiled into the program. It is parsed
//! once, on first use, and the parsed table borrows from the text. It has no descriptions, and no
//! defaults that are zero values.

mod parse;

use std::collections::{BTreeMap, HashMap};
use std::sync::LazyLock;

use xebec_json::Value;

/// The type of quantities: a number with a suffix.
pub const QUANTITY: &str = "apimachinery.pkg.api.resource.Quantity";
/// The type of values that are a number or a string.
pub const INT_OR_STRING: &str = "apimachinery.pkg.util.intstr.IntOrString";
/// The type of embedded objects of any kind.
pub const RAW_EXTENSION: &str = "apimachinery.pkg.runtime.RawExtension";
/// The type of `managedFields` entries: the set of owned fields.
pub const FIELDS_V1: &str = "apimachinery.pkg.apis.meta.v1.FieldsV1";
/// The type of arbitrary JSON values.
pub const JSON: &str = "apiextensions-apiserver.pkg.apis.apiextensions.v1.JSON";
/// The type of timestamps in seconds.
pub const TIME: &str = "apimachinery.pkg.apis.meta.v1.Time";
/// The type of timestamps in microseconds.
pub const MICRO_TIME: &str = "apimachinery.pkg.apis.meta.v1.MicroTime";
/// The type of an object's `metadata`.
pub const OBJECT_META: &str = "apimachinery.pkg.apis.meta.v1.ObjectMeta";
/// The type of a list's `metadata`.
pub const LIST_META: &str = "apimachinery.pkg.apis.meta.v1.ListMeta";
/// The type of the body of a delete, in all groups.
pub const DELETE_OPTIONS: &str = "apimachinery.pkg.apis.meta.v1.DeleteOptions";
/// The type of the schemas in a CustomResourceDefinition.
pub const JSON_SCHEMA: &str = "apiextensions-apiserver.pkg.apis.apiextensions.v1.JSONSchemaProps";

static TABLE: LazyLock<Vec<TypeSchema>> = LazyLock::new(|| {
    parse::table(include_str!("schema_table/table.txt")).expect("the generated schema table is valid")
});

/// The types by name. Every value of every write is looked up here.
static TYPES: LazyLock<HashMap<&str, &TypeSchema, foldhash::fast::FixedState>> =
    LazyLock::new(|| all().iter().map(|schema| (schema.name, schema)).collect());

/// The types by kind, group and version.
static KINDS: LazyLock<BTreeMap<[&str; 3], &TypeSchema>> = LazyLock::new(|| {
    let kinds = all().iter().flat_map(|schema| schema.kinds.iter().map(move |kind| (kind, schema)));
    kinds.map(|(gvk, schema)| ([gvk.kind, gvk.group, gvk.version], schema)).collect()
});

/// A type, or a named scalar such as a quantity.
#[derive(Debug, PartialEq, Eq)]
pub struct TypeSchema {
    /// The name in the OpenAPI description without `io.k8s.`, such as `api.core.v1.Pod`.
    pub name: &'static str,
    /// The kinds that this type represents; empty for a part of other types.
    pub kinds: Vec<GroupVersionKind>,
    /// The shape of a named scalar, which has no fields.
    pub scalar: Option<Shape>,
    /// Server-side apply replaces the whole value.
    pub atomic: bool,
    /// The fields, sorted by name.
    pub fields: Vec<FieldSchema>,
}

/// A group, version and kind.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct GroupVersionKind {
    /// The group, `""` for the core group.
    pub group: &'static str,
    /// The version, such as `v1`.
    pub version: &'static str,
    /// The kind, such as `Pod`.
    pub kind: &'static str,
}

/// A field, as in JSON.
#[derive(Debug, PartialEq, Eq)]
pub struct FieldSchema {
    /// The name, such as `containerPort`.
    pub name: &'static str,
    /// The path of protobuf field numbers. It has several numbers if protobuf nests a message that JSON
    /// flattens, and none if protobuf does not have the field.
    pub numbers: Vec<u32>,
    /// The shape of its value.
    pub shape: Shape,
    /// The field is required.
    pub required: bool,
    /// The default as JSON, unless it is a zero value.
    pub default: Option<&'static str>,
    /// The patch strategy, such as `merge`, `retainKeys` or both; empty for a plain field.
    pub patch_strategy: &'static str,
    /// The key that identifies list items in strategic merge patches; `""` for none.
    pub merge_key: &'static str,
    /// How server-side apply treats the list.
    pub list: Option<ListType>,
    /// Server-side apply replaces the whole value, or merges it. Without this, its type decides.
    pub atomic: Option<bool>,
    /// The field is a pointer in Go: zero differs from a missing field.
    pub pointer: bool,
    /// Go does not write the field to JSON if it is empty.
    pub omit_empty: bool,
    /// Go omits the field even if it is a struct.
    pub omit_zero: bool,
    /// The validation that the type declares, such as `required,max-items:32`.
    pub rules: &'static str,
    /// The allowed values, if known, separated by `|`.
    values: &'static str,
}

/// How server-side apply treats a list.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum ListType {
    /// Replaces it as a whole.
    Atomic,
    /// Merges it as a set of unique items.
    Set,
    /// Merges it by these keys, separated by commas.
    Map(&'static str),
}

/// The shape of a value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Shape {
    /// A value without fields.
    Scalar(Scalar),
    /// Another type of the table, see [`get`].
    Type(&'static str),
    /// A list of values of this shape.
    List(Box<Shape>),
    /// A map from strings to values of this shape.
    Map(Box<Shape>),
}

/// The shapes of values without fields.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Scalar {
    /// A string.
    String,
    /// A boolean.
    Bool,
    /// A 32-bit integer.
    Int32,
    /// A 64-bit integer.
    Int64,
    /// A floating-point number.
    Double,
    /// Bytes, in base64.
    Bytes,
    /// A map with any content.
    Object,
    /// Any value.
    Any,
}

/// All types, sorted by name.
#[must_use]
pub fn all() -> &'static [TypeSchema] {
    &TABLE
}

/// A type by its name, such as `api.core.v1.Container`.
#[must_use]
pub fn get(name: &str) -> Option<&'static TypeSchema> {
    TYPES.get(name).copied()
}

/// A type by `apiVersion` and `kind`, such as `("apps/v1", "Deployment")`.
#[must_use]
pub fn for_kind(api_version: &str, kind: &str) -> Option<&'static TypeSchema> {
    let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
    for_group_kind(group, version, kind)
}

/// A type by group, version and kind.
#[must_use]
pub fn for_group_kind(group: &str, version: &str, kind: &str) -> Option<&'static TypeSchema> {
    let kinds: &BTreeMap<[&str; 3], &'static TypeSchema> = &KINDS;
    kinds.get(&[kind, group, version]).copied()
}

impl TypeSchema {
    /// The name without the package, such as `Pod`.
    #[must_use]
    pub fn short_name(&self) -> &'static str {
        self.name.rsplit('.').next().unwrap_or(self.name)
    }

    /// A field by its name.
    #[must_use]
    pub fn field(&self, name: &str) -> Option<&FieldSchema> {
        // Most names differ in length, so this is faster than a binary search.
        self.fields.iter().find(|field| field.name == name)
    }
}

impl FieldSchema {
    /// The allowed values; none if they are not known.
    pub fn values(&self) -> impl Iterator<Item = &'static str> {
        self.values.split_terminator('|')
    }

    /// Whether a strategic merge patch merges the list instead of replacing it.
    #[must_use]
    pub fn merges(&self) -> bool {
        self.patch_strategy.split(',').any(|strategy| strategy == "merge")
    }
}

impl ListType {
    /// The keys that identify its items.
    pub fn keys(self) -> impl Iterator<Item = &'static str> {
        let keys = if let Self::Map(keys) = self { keys } else { "" };
        keys.split(',').filter(|key| !key.is_empty())
    }
}

impl Shape {
    /// The type of a value with fields.
    #[must_use]
    pub fn struct_type(&self) -> Option<&'static TypeSchema> {
        let Self::Type(name) = self else { return None };
        get(name).filter(|schema| schema.scalar.is_none())
    }

    /// The shape that applies to a value. Some keywords of a custom kind's schema, such as `items`, take
    /// either a schema or something else; all other shapes return themselves.
    #[must_use]
    pub fn for_value(&self, value: &Value) -> &Self {
        static SCHEMA: Shape = Shape::Type(JSON_SCHEMA);
        static BOOL: Shape = Shape::Scalar(Scalar::Bool);
        static SCHEMAS: LazyLock<Shape> = LazyLock::new(|| Shape::List(Box::new(SCHEMA.clone())));
        static STRINGS: LazyLock<Shape> =
            LazyLock::new(|| Shape::List(Box::new(Shape::Scalar(Scalar::String))));

        let Self::Type(name) = self else { return self };
        match (name.strip_prefix(JSON_SCHEMA), value) {
            (None, _) => self,
            (Some("OrBool"), Value::Bool(_)) => &BOOL,
            (Some("OrArray"), Value::Array(_)) => &SCHEMAS,
            (Some("OrStringArray"), Value::Array(_)) => &STRINGS,
            (Some(_), _) => &SCHEMA,
        }
    }

    /// The type that the shape refers to, through lists and maps.
    #[must_use]
    pub fn reference(&self) -> Option<&'static str> {
        match self {
            Self::Scalar(_) => None,
            Self::Type(name) => Some(name),
            Self::List(inner) | Self::Map(inner) => inner.reference(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use expect_test::expect;

    use super::*;

    fn describe_field(type_name: &str, field: &str) -> String {
        let schema = get(type_name).expect("a type");
        format!("{:?}", schema.field(field).expect("a field"))
    }

    #[test]
    fn types_and_fields_are_sorted() {
        let names: Vec<&str> = all().iter().map(|schema| schema.name).collect();
        assert!(names.is_sorted() && names.len() > 400, "{} types", names.len());
        for schema in all() {
            assert!(schema.fields.is_sorted_by_key(|field| field.name), "{}", schema.name);
            assert_eq!(
                schema.scalar.is_some(),
                schema.fields.is_empty() && schema.scalar.is_some(),
                "{}",
                schema.name
            );
            for field in &schema.fields {
                if let Some(name) = field.shape.reference() {
                    assert!(
                        get(name).is_some(),
                        "{}.{} is a {name}, which is not in the table",
                        schema.name,
                        field.name
                    );
                }
            }
        }
    }

    #[test]
    fn fields_match_kubernetes() {
        expect![[r#"FieldSchema { name: "ports", numbers: [6], shape: List(Type("api.core.v1.ContainerPort")), required: false, default: None, patch_strategy: "merge", merge_key: "containerPort", list: Some(Map("containerPort,protocol")), atomic: None, pointer: false, omit_empty: true, omit_zero: false, rules: "", values: "" }"#]]
            .assert_eq(&describe_field("api.core.v1.Container", "ports"));
        expect![[r#"FieldSchema { name: "protocol", numbers: [4], shape: Scalar(String), required: false, default: Some("\"TCP\""), patch_strategy: "", merge_key: "", list: None, atomic: None, pointer: false, omit_empty: true, omit_zero: false, rules: "", values: "SCTP|TCP|UDP" }"#]]
            .assert_eq(&describe_field("api.core.v1.ContainerPort", "protocol"));
        expect![[r#"FieldSchema { name: "configMap", numbers: [2, 19], shape: Type("api.core.v1.ConfigMapVolumeSource"), required: false, default: None, patch_strategy: "", merge_key: "", list: None, atomic: None, pointer: true, omit_empty: true, omit_zero: false, rules: "", values: "" }"#]]
            .assert_eq(&describe_field("api.core.v1.Volume", "configMap"));
        expect![[r#"FieldSchema { name: "finalizers", numbers: [14], shape: List(Scalar(String)), required: false, default: None, patch_strategy: "merge", merge_key: "", list: Some(Set), atomic: None, pointer: false, omit_empty: true, omit_zero: false, rules: "", values: "" }"#]]
            .assert_eq(&describe_field("apimachinery.pkg.apis.meta.v1.ObjectMeta", "finalizers"));
    }

    #[test]
    fn protobuf_numbers_are_unambiguous() {
        for schema in all() {
            let mut seen: BTreeSet<&[u32]> = BTreeSet::new();
            for field in schema.fields.iter().filter(|field| !field.numbers.is_empty()) {
                assert!(seen.insert(&field.numbers), "{}.{}: {:?}", schema.name, field.name, field.numbers);
            }
            for numbers in &seen {
                let has_field_prefix = (1..numbers.len()).any(|length| seen.contains(&numbers[..length]));
                assert!(
                    !has_field_prefix,
                    "{}: {numbers:?} has the numbers of another field as a prefix",
                    schema.name
                );
            }
        }
    }

    #[test]
    fn table_is_of_the_served_release() {
        let title = include_str!("schema_table/table.txt").lines().next().expect("a line");
        assert!(title.contains(&format!("Kubernetes 1.{}.", xebec_apimachinery::release::MINOR)), "{title}");
    }

    #[test]
    fn invalid_lines_are_reported() {
        for text in
            [" orphan 1 string", "a.b\n field", "a.b\n field x string", "a.b\n field 1 text", "a.b what"]
        {
            let error = parse::table(text).expect_err("an invalid line");
            assert!(error.starts_with("invalid line in the schema table"), "{error}");
        }
    }
}
