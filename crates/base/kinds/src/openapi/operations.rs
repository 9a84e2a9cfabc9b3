//! Describes one operation on a path. Clients read the kind, `fieldValidation` and the patch types.

// Unchecked keys in this file: OpenAPI.

#![allow(clippy::disallowed_methods, reason = "OpenAPI documents are not objects")]

use xebec_json::{Map, Value, json};
use xebec_schema::openapi_schemas::{GROUP_VERSION_KIND, reference};
use xebec_schema::schema_table::DELETE_OPTIONS;

use super::body_type::BodyType;
use super::components::{self, PATCH};
use crate::resource::Resource;

/// An operation on a path.
#[derive(Clone, Copy)]
pub(super) struct Operation<'a> {
    pub(super) row: &'a Resource,
    /// The action: `get`, `list`, `post`, `put`, `patch`, `delete` or `deletecollection`.
    pub(super) action: &'static str,
    pub(super) body: &'a BodyType,
}

/// The media types of responses and of complete objects in requests.
const OBJECT_TYPES: &[&str] = &["application/json", "application/yaml"];
/// The media types of patches. The first is for built-in kinds only.
const PATCH_TYPES: &[&str] = &[
    "application/strategic-merge-patch+json",
    "application/json-patch+json",
    "application/merge-patch+json",
    "application/apply-patch+yaml",
];

const LIST_PARAMETERS: &[(&str, &str)] = &[
    ("allowWatchBookmarks", "boolean"),
    ("continue", "string"),
    ("fieldSelector", "string"),
    ("labelSelector", "string"),
    ("limit", "integer"),
    ("resourceVersion", "string"),
    ("resourceVersionMatch", "string"),
    ("sendInitialEvents", "boolean"),
    ("timeoutSeconds", "integer"),
    ("watch", "boolean"),
];
const WRITE_PARAMETERS: &[(&str, &str)] =
    &[("dryRun", "string"), ("fieldManager", "string"), ("fieldValidation", "string")];
const DELETE_PARAMETERS: &[(&str, &str)] =
    &[("dryRun", "string"), ("gracePeriodSeconds", "integer"), ("propagationPolicy", "string")];

impl Operation<'_> {
    /// The HTTP method, in lower case.
    pub(super) fn method(self) -> &'static str {
        match self.action {
            "list" => "get",
            "deletecollection" => "delete",
            action => action,
        }
    }

    pub(super) fn describe(self) -> Value {
        let queries = match self.action {
            "list" => LIST_PARAMETERS,
            "post" | "put" | "patch" => WRITE_PARAMETERS,
            "delete" | "deletecollection" => DELETE_PARAMETERS,
            _ => &[],
        };
        let parameters: Vec<Value> = queries
            .iter()
            .chain((self.action == "patch").then_some(&("force", "boolean")))
            .map(|(name, value_type)| json!({"name": name, "in": "query", "schema": {"type": value_type, "uniqueItems": true}}))
            .collect();
        let mut operation = json!({
            "responses": self.responses(),
            "x-kubernetes-action": self.action,
            GROUP_VERSION_KIND: self.body.kind,
        });
        if !parameters.is_empty() {
            operation["parameters"] = parameters.into();
        }
        let object_schema = self.body.reference();
        let body = match self.action {
            "post" | "put" => Some(content(OBJECT_TYPES, &object_schema)),
            "patch" if self.row.custom.is_some() => Some(content(&PATCH_TYPES[1..], &reference(PATCH))),
            "patch" => Some(content(PATCH_TYPES, &reference(PATCH))),
            "delete" | "deletecollection" => Some(content(OBJECT_TYPES, &reference(DELETE_OPTIONS))),
            _ => None,
        };
        if let Some(content) = body {
            operation["requestBody"] = json!({"content": content});
        }
        operation
    }

    fn responses(self) -> Value {
        let schema = match self.action {
            "list" => BodyType::new(self.row, &self.row.list_kind()).reference(),
            "deletecollection" | "delete" => reference(components::STATUS),
            _ => self.body.reference(),
        };
        let code = if self.action == "post" { "201" } else { "200" };
        json!({
            code: {"description": "OK", "content": content(OBJECT_TYPES, &schema)},
            "401": {"description": "Unauthorized"},
        })
    }
}

fn content(types: &[&str], schema: &Value) -> Value {
    let entries = types.iter().map(|media_type| ((*media_type).to_owned(), json!({"schema": schema})));
    Value::Object(entries.collect::<Map>())
}
