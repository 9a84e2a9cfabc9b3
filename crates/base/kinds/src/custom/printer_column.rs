//! [`PrinterColumn`]: a column that a definition adds to the tables of its kind.

use xebec_apimachinery::json_path::{JsonPath, scalar};
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_json::{Value, json};
use xebec_model::{
    CustomResourceColumnDefinition, CustomResourceDefinitionVersion,
    custom_resource_column_definition as column, custom_resource_definition_version as version,
};

/// An entry of `additionalPrinterColumns`.
#[derive(Clone, Debug)]
pub struct PrinterColumn {
    /// The name, as the definition spells it.
    pub name: String,
    /// The name in upper case, as kubectl prints it.
    pub title: String,
    /// `string`, `integer`, `number`, `boolean` or `date`.
    pub cell_type: String,
    /// An OpenAPI format, or `""`.
    pub format: String,
    /// What the column shows.
    pub description: String,
    /// Columns with a priority other than 0 are only shown with `-o wide`.
    pub priority: i64,
    /// The path of the value, as the definition spells it.
    pub json_path: String,
    /// Kubernetes accepts paths that it cannot parse. Their cells are empty.
    path: Option<JsonPath>,
}

impl PrinterColumn {
    /// The columns of a version, or the age if it has none.
    pub(super) fn from_version(version: &CustomResourceDefinitionVersion) -> Vec<Self> {
        let mut columns: Vec<Self> =
            version::ADDITIONAL_PRINTER_COLUMNS.get(version).map(Self::from_entry).collect();
        if columns.is_empty() {
            let age = json!({"name": "Age", "type": "date", "jsonPath": ".metadata.creationTimestamp"});
            columns.push(Self::from_entry(&age.into()));
        }
        columns
    }

    fn from_entry(entry: &CustomResourceColumnDefinition) -> Self {
        let path = column::JSON_PATH.get(entry);
        let description = match column::DESCRIPTION.get(entry) {
            "" => format!("Custom resource definition column (in JSONPath format): {path}"),
            given => given.to_owned(),
        };
        Self {
            name: column::NAME.get(entry).to_owned(),
            title: column::NAME.get(entry).to_uppercase(),
            cell_type: column::TYPE.get(entry).to_owned(),
            format: column::FORMAT.get(entry).to_owned(),
            description,
            priority: column::PRIORITY.get(entry),
            json_path: path.to_owned(),
            path: JsonPath::parse(path).ok(),
        }
    }

    /// The cell of an object: `Null` if the value is missing or has another type. `now` is Unix seconds.
    #[must_use]
    pub fn cell(&self, object: &Object, now: i64) -> Value {
        let value = self.path.as_ref().and_then(|path| path.first(object)).unwrap_or_default();
        match (self.cell_type.as_str(), &value) {
            (_, Value::Null) => Value::Null,
            ("string", _) => scalar(&value).into(),
            ("integer", Value::Number(number)) if number.is_f64() => json!(number.as_f64().map(|n| n as i64)),
            ("integer" | "number", Value::Number(_)) | ("boolean", Value::Bool(_)) => value,
            ("date", Value::String(then)) => time::age(then, now).into(),
            _ => Value::Null,
        }
    }
}
