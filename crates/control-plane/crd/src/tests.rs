//! Tests of the whole crate, with schemas and objects in YAML.

mod definitions;
mod objects;

use xebec_apimachinery::error::FieldError;
use xebec_json::{Value, json};

fn yaml(text: &str) -> Value {
    xebec_schema::text_format::yaml::parse(text, None, 1 << 20).expect("valid YAML").value
}

fn with_properties(properties: &str) -> Value {
    json!({"type": "object", "properties": yaml(properties)})
}

fn lines(errors: Vec<FieldError>) -> String {
    errors.iter().map(|error| format!("{}: {}\n", error.field, error.message)).collect()
}
