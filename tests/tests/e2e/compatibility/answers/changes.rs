//! The changes of a single field that are tried on an object. The fields come from the OpenAPI document of Kubernetes.

use xebec_json::{Value, json};

use crate::compatibility::samples::text;

/// Fields that name the object, or that only the server writes.
const LEFT_ALONE: [&str; 4] = ["/apiVersion", "/kind", "/metadata", "/status"];

/// Gives a field a value, or removes it.
pub(super) struct FieldChange {
    /// The JSON pointer of the struct.
    pub(super) parent: String,
    pub(super) name: String,
    pub(super) value: Option<Value>,
}

impl FieldChange {
    pub(super) fn apply(&self, object: &Value) -> Value {
        let mut changed = object.clone();
        let parent = changed.pointer_mut(&self.parent).and_then(Value::as_object_mut).expect("a struct");
        match &self.value {
            Some(value) => parent.insert(self.name.clone(), value.clone()),
            None => parent.remove(&self.name),
        };
        changed
    }
}

impl std::fmt::Display for FieldChange {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let value = self.value.as_ref().map_or_else(|| "absent".to_owned(), Value::to_string);
        write!(formatter, "{}/{}={value}", self.parent, self.name)
    }
}

/// The `definitions` of `/openapi/v2`.
pub(super) struct OpenApiSchemas(pub(super) Value);

impl OpenApiSchemas {
    /// Changes of every field, set or not, of every struct that the object has.
    pub(super) fn changes(&self, object: &Value) -> Vec<FieldChange> {
        let (group, version) = text(&object["apiVersion"]).rsplit_once('/').unwrap_or(("", "v1"));
        let kind = json!([{"group": group, "version": version, "kind": object["kind"]}]);
        let mut schemas = self.0.as_object().expect("definitions").values();
        let schema = schemas.find(|schema| schema["x-kubernetes-group-version-kind"] == kind);
        let mut changes = Vec::new();
        self.collect(schema.expect("Kubernetes has the kind"), object, "", &mut changes);
        changes
    }

    fn collect(&self, schema: &Value, value: &Value, pointer: &str, changes: &mut Vec<FieldChange>) {
        let schema = self.resolve(schema);
        for (index, item) in value.as_array().into_iter().flatten().enumerate() {
            self.collect(&schema["items"], item, &format!("{pointer}/{index}"), changes);
        }
        for (name, field) in schema["properties"].as_object().into_iter().flatten() {
            let below = format!("{pointer}/{name}");
            if LEFT_ALONE.contains(&below.as_str()) {
                continue;
            }
            let mut values: Vec<_> = self.odd_values(field).into_iter().map(Some).collect();
            if let Some(present) = value.get(name) {
                values.push(None);
                values.extend(present.get(0).map(|item| Some(json!([item, item]))));
                self.collect(field, present, &below, changes);
            }
            changes.extend(values.into_iter().map(|value| FieldChange {
                parent: pointer.to_owned(),
                name: name.to_string(),
                value,
            }));
        }
    }

    /// Values of the right type, most of which are invalid somewhere.
    fn odd_values(&self, schema: &Value) -> Vec<Value> {
        let schema = self.resolve(schema);
        match text(&schema["type"]) {
            "boolean" => vec![json!(false), json!(true)],
            "integer" | "number" => vec![json!(-1), json!(0), json!(2), json!(100_000)],
            "string" => {
                let choices = schema["enum"].as_array().into_iter().flatten().cloned();
                ["", "other", "Not/../a name", "-1"].map(Value::from).into_iter().chain(choices).collect()
            }
            "array" => self
                .odd_values(&schema["items"])
                .into_iter()
                .map(|item| json!([item]))
                .chain([json!([])])
                .collect(),
            _ if schema["additionalProperties"].is_object() => {
                vec![json!({}), json!({"cpu": "1"}), json!({"cpu": "-1"}), json!({"not a key": "1"})]
            }
            _ => vec![json!({})],
        }
    }

    fn resolve<'a>(&'a self, schema: &'a Value) -> &'a Value {
        text(&schema["$ref"]).strip_prefix("#/definitions/").map_or(schema, |name| &self.0[name])
    }
}
