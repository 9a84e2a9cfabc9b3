//! Secrets. Columns show only the number of keys, never the data.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_model::secret;

use super::config_data::count;
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The strategy of Secrets.
pub(crate) struct Secret;

impl Strategy for Secret {
    fn default_fields(&self, object: &mut Object) {
        secret::TYPE.set_default(object, "Opaque");
        // `stringData` is write-only: it is merged into `data` and takes precedence.
        let Some(Value::Object(texts)) = secret::STRING_DATA.remove(object) else { return };
        secret::DATA.set_default(object, json!({}));
        for (key, text) in texts {
            secret::DATA.insert(object, &key, text.as_str().unwrap_or_default().as_bytes());
        }
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[secret::TYPE])
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let keys = count(object, &[secret::DATA.untyped()]);
        vec![Column::new("TYPE", secret::TYPE.get(object)), Column::new("DATA", keys)]
    }
}
