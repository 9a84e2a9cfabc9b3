//! The merge schemas of the built-in kinds, compiled from the schema table when a kind is first
//! written.

use std::collections::BTreeMap;
use std::sync::{LazyLock, OnceLock};

use xebec_json::Value;
use xebec_schema::schema_table::{self, FieldSchema, Scalar, Shape};

use super::{ItemIdentity, ListType, MapType, MergeSchema, SchemaBuilder, TypeRef, ValueType};

/// The name of a kind's type and its compiled schema, by kind, group and version.
type KindSchemas<'a> = BTreeMap<[&'a str; 3], (&'static str, OnceLock<MergeSchema>)>;

static KINDS: LazyLock<KindSchemas<'static>> = LazyLock::new(|| {
    let kinds =
        schema_table::all().iter().flat_map(|schema| schema.kinds.iter().map(|gvk| (gvk, schema.name)));
    kinds.map(|(gvk, name)| ([gvk.kind, gvk.group, gvk.version], (name, OnceLock::new()))).collect()
});

impl MergeSchema {
    /// The schema of a built-in kind. Of any other kind, only the metadata is known.
    #[must_use]
    pub fn for_kind(api_version: &str, kind: &str) -> Self {
        let (group, version) = api_version.rsplit_once('/').unwrap_or(("", api_version));
        let kinds: &KindSchemas<'_> = &KINDS;
        let Some((name, compiled)) = kinds.get(&[kind, group, version]) else {
            return Self::from_openapi(&Value::Null);
        };
        let compile = || {
            let mut builder = SchemaBuilder::new();
            let root = builder.add_named(name);
            Self { types: builder.types.into(), root }
        };
        compiled.get_or_init(compile).clone()
    }
}

impl SchemaBuilder {
    /// Adds a type of the schema table, and the types that it uses.
    pub(super) fn add_named(&mut self, name: &'static str) -> TypeRef {
        if let Some(known) = self.named.get(name) {
            return *known;
        }
        let schema = schema_table::get(name).expect("the table has every type that it refers to");
        match (name, &schema.scalar) {
            (schema_table::QUANTITY | schema_table::INT_OR_STRING, _) => return TypeRef::SCALAR,
            (schema_table::RAW_EXTENSION, _) => return TypeRef::ANY.atomic_if(true),
            (_, Some(shape)) => return self.add_shape(shape, None),
            (_, None) => {}
        }
        // The type gets its index first, because its fields may refer to it.
        let added = self.add(ValueType::default()).atomic_if(schema.atomic);
        self.named.insert(name, added);
        let fields = schema.fields.iter().map(|field| {
            let mut field_type = self.add_shape(&field.shape, item_identity(field));
            field_type.is_atomic_map = field.atomic.unwrap_or(field_type.is_atomic_map);
            (field.name.into(), field_type)
        });
        self.types[added.index].map = Some(MapType { fields: fields.collect(), additional: None });
        added
    }

    fn add_shape(&mut self, shape: &Shape, identity: Option<ItemIdentity>) -> TypeRef {
        match shape {
            Shape::Scalar(Scalar::String | Scalar::Bytes) => TypeRef::STRING,
            Shape::Scalar(Scalar::Int32 | Scalar::Int64 | Scalar::Double) => TypeRef::NUMBER,
            Shape::Scalar(Scalar::Bool) => TypeRef::BOOLEAN,
            Shape::Scalar(Scalar::Object | Scalar::Any) => TypeRef::ANY,
            Shape::Type(name) => self.add_named(name),
            Shape::List(item) => {
                let list = ListType { item: self.add_shape(item, None), identity };
                self.add(ValueType { list: Some(list), ..ValueType::default() })
            }
            Shape::Map(value) => {
                let map = MapType { additional: Some(self.add_shape(value, None)), ..MapType::default() };
                self.add(ValueType { map: Some(map), ..ValueType::default() })
            }
        }
    }
}

/// A list without a list type follows its patch strategy.
fn item_identity(field: &FieldSchema) -> Option<ItemIdentity> {
    let list =
        field.list.or_else(|| field.merges().then_some(schema_table::ListType::Map(field.merge_key)))?;
    if list == schema_table::ListType::Atomic {
        return None;
    }
    let item = field.shape.reference().and_then(schema_table::get);
    let default = |key| key_default(item?.field(key)?);
    let keys: BTreeMap<_, _> = list.keys().map(|key| (key.to_owned(), default(key))).collect();
    Some(if keys.is_empty() { ItemIdentity::Value } else { ItemIdentity::Keys(keys) })
}

/// The normal form drops an optional text that is empty, so an item without that key has the empty one.
fn key_default(key: &FieldSchema) -> Option<Value> {
    let is_optional_text = key.omit_empty && !key.pointer && key.shape == Shape::Scalar(Scalar::String);
    match key.default {
        Some(json) => xebec_json::parse(json.as_bytes()).ok(),
        None => is_optional_text.then(|| "".into()),
    }
}
