//! ResourceQuotas. `xebec-admission` counts the usage.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::quantity::Quantity;
use xebec_json::Value;
use xebec_model::field::Entries;
use xebec_model::resource_quota;

use crate::resource::{Column, Strategy};

/// The strategy of ResourceQuotas.
pub(crate) struct ResourceQuota;

impl Strategy for ResourceQuota {
    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        let hard = resource_quota::status::HARD.get(object);
        let used = resource_quota::status::USED.get(object);
        let amount = |list: &Entries<'_, Quantity>, name: &str| {
            list.json(name).and_then(Value::as_str).unwrap_or("0").to_owned()
        };
        let mut requests = Vec::new();
        let mut limits = Vec::new();
        for name in hard.keys() {
            let text = format!("{name}: {}/{}", amount(&used, name), amount(&hard, name));
            if name.starts_with("limits") { limits.push(text) } else { requests.push(text) }
        }
        vec![Column::new("REQUEST", requests.join(", ")), Column::new("LIMIT", limits.join(", "))]
    }
}
