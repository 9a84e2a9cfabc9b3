//! Checks `x-kubernetes-list-type`: every item of a set or a map list must have an identity.

use std::collections::HashSet;

use xebec_model::JsonSchema;
use xebec_model::json_schema::{
    self, DEFAULT, ITEMS, LIST_MAP_KEYS, LIST_TYPE, MAP_TYPE, NULLABLE, PROPERTIES, REQUIRED, TYPE,
};
use xebec_schema::field_path::FieldPath;
use xebec_schema::field_path::PathSegment::{Field, Key};

use super::{SchemaChecker, is_used};

const IN_MAP_LIST: &str = "if parent array's x-kubernetes-list-type is map";
const IS_KEY: &str = "this property is in x-kubernetes-list-map-keys";

impl SchemaChecker {
    pub(super) fn check_list_type(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        let list_type = LIST_TYPE.get(schema);
        if !list_type.is_empty() {
            self.check_choice(schema, LIST_TYPE, path, &["atomic", "set", "map"]);
            self.require_type(schema, "array", path, "if x-kubernetes-list-type is specified");
        }
        if is_used(schema, LIST_MAP_KEYS) && list_type != "map" {
            self.reject(schema, LIST_TYPE, path, "must be map if x-kubernetes-list-map-keys is non-empty");
        }
        let items = json_schema::item_schema(schema);
        let items_path = path.child(Field(ITEMS.name()));
        match list_type {
            "set" => self.check_set_items(items, &items_path),
            "map" => self.check_map_keys(schema, path),
            _ => return,
        }
        self.forbid(
            items,
            NULLABLE,
            &items_path,
            &format!("cannot be nullable when {LIST_TYPE} is {list_type}"),
        );
    }

    fn check_set_items(&mut self, items: &JsonSchema, path: &FieldPath<'_>) {
        let keyword = match TYPE.get(items) {
            "object" => MAP_TYPE,
            "array" if is_used(items, LIST_TYPE) => LIST_TYPE,
            _ => return,
        };
        if keyword.get(items) != "atomic" {
            self.reject(
                items,
                keyword,
                path,
                "must be atomic as item of a list with x-kubernetes-list-type=set",
            );
        }
    }

    fn check_map_keys(&mut self, schema: &JsonSchema, path: &FieldPath<'_>) {
        let items = json_schema::item_schema(schema);
        let keys = LIST_MAP_KEYS.get(schema);
        self.require_type(items, "object", &path.child(Field(ITEMS.name())), IN_MAP_LIST);
        if keys.is_empty() {
            self.reject(schema, LIST_MAP_KEYS, path, "must not be empty if x-kubernetes-list-type is map");
        }
        let required: HashSet<_> = REQUIRED.get(items).collect();
        let mut seen = HashSet::new();
        for key in keys {
            match PROPERTIES.get(items).json(key).map(JsonSchema::from_json) {
                _ if !seen.insert(key) => {
                    self.reject(schema, LIST_MAP_KEYS, path, "must not contain duplicate entries")
                }
                None => {
                    self.reject(schema, LIST_MAP_KEYS, path, "entries must all be names of item properties")
                }
                Some(field) => self.check_key_field(
                    field,
                    required.contains(key),
                    &path.child(Field("items.properties")).child(Key(key)),
                ),
            }
        }
    }

    fn check_key_field(&mut self, field: &JsonSchema, is_required: bool, path: &FieldPath<'_>) {
        if matches!(TYPE.get(field), "array" | "object") {
            self.reject(field, TYPE, path, &format!("must be a scalar type {IN_MAP_LIST}"));
        }
        if !is_required && !DEFAULT.is_set(field) {
            self.reject(
                field,
                DEFAULT,
                path,
                &format!("{IS_KEY}, so it must have a default or be a required property"),
            );
        }
        self.forbid(field, NULLABLE, path, &format!("{IS_KEY}, so it cannot be nullable"));
    }
}
