//! Finds a field that has another type than the schema says. It would read as not set, so a container could
//! run less confined than its pod requests. Pure.

use xebec_apimachinery::object::Object;
use xebec_json::{Map, Value};
use xebec_model::pod;
use xebec_schema::schema_table::{self, Scalar, Shape, TypeSchema};

/// The path of the first such field, without the indexes of lists.
pub(crate) fn find_mistyped_field(pod: &Object) -> Option<String> {
    let schema = schema_table::for_kind(pod::KIND.version, pod::KIND.name)?;
    check_fields(schema, pod.as_map()).err().map(|path| path.join("."))
}

fn check_fields(schema: &TypeSchema, fields: &Map) -> Result<(), Vec<&'static str>> {
    fields.iter().try_for_each(|(name, value)| {
        // A newer master may send fields that this node does not know.
        let Some(field) = schema.field(name) else { return Ok(()) };
        check_value(&field.shape, value).map_err(|path| [vec![field.name], path].concat())
    })
}

fn check_value(shape: &Shape, value: &Value) -> Result<(), Vec<&'static str>> {
    match (shape, value) {
        (_, Value::Null)
        | (Shape::Scalar(Scalar::String), Value::String(_))
        | (Shape::Scalar(Scalar::Bool), Value::Bool(_)) => Ok(()),
        (Shape::Scalar(Scalar::Int32 | Scalar::Int64), _) if value.as_i64().is_some() => Ok(()),
        (Shape::List(item), Value::Array(items)) => {
            items.iter().try_for_each(|value| check_value(item, value))
        }
        (Shape::Map(item), Value::Object(map)) => map.values().try_for_each(|value| check_value(item, value)),
        (Shape::Type(_), _) => match (shape.struct_type(), value) {
            (Some(schema), Value::Object(fields)) => check_fields(schema, fields),
            (Some(_), _) => Err(Vec::new()),
            // Quantities, times and ports have several forms.
            (None, _) => Ok(()),
        },
        _ => Err(Vec::new()),
    }
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    #[test]
    fn only_known_fields_of_a_wrong_type_are_found() {
        let find = |container: Value| {
            let managed = json!([{"fieldsV1": {"f:spec": {}}, "time": "2026-01-01T00:00:00Z"}]);
            let pod = json!({"metadata": {"managedFields": managed}, "spec": {"containers": [container]}});
            find_mistyped_field(&Object::from_typed(&pod))
        };
        let probe = json!({"httpGet": {"port": "web"}, "periodSeconds": 1});
        let resources = json!({"limits": {"cpu": "1"}});
        assert_eq!(
            find(json!({"livenessProbe": probe, "resources": resources, "env": null, "new": 1})),
            None
        );
        let context = json!({"securityContext": {"runAsNonRoot": "true"}});
        assert_eq!(find(context).as_deref(), Some("spec.containers.securityContext.runAsNonRoot"));
        assert_eq!(find(json!({"securityContext": []})).as_deref(), Some("spec.containers.securityContext"));
    }
}
