//! Kinds that have printer columns, but no validation. Each column reads a path.

use serde_json::Value;
use xebec_api::object::Object;

use crate::resource::{Column, Strategy};

macro_rules! columns_only {
    (
        $(#[$doc:meta])* $name:ident { $($column:literal : $path:expr),* $(,)? }
    ) => {
        $(#[$doc])*
        pub(crate) struct $name;

        impl Strategy for $name {
            fn columns(&self) -> &'static [Column] {
                const { &[$(Column::new($column)),*] }
            }

            fn cells(&self, object: &Object, _now: i64) -> Vec<String> {
                vec![$(cell(object, &$path)),*]
            }
        }
    };
}

columns_only!(
    /// The strategy of Leases.
    Lease { "HOLDER": ["spec", "holderIdentity"] }
);

columns_only!(
    /// The strategy of RuntimeClasses.
    RuntimeClass { "HANDLER": ["handler"] }
);

columns_only!(
    /// The strategy of ControllerRevisions.
    ControllerRevision { "CONTROLLER": ["metadata", "ownerReferences", "name"], "REVISION": ["revision"] }
);

/// Prints a string, a number or a list of strings; `<none>` if there is no value. In a list of maps,
/// the path continues in the first item.
pub(super) fn cell(object: &Object, path: &[&str]) -> String {
    let mut value = object.as_map().get(path[0]);
    for key in &path[1..] {
        value = match value {
            Some(Value::Array(items)) => items.first().and_then(|item| item.get(key)),
            other => other.and_then(|value| value.get(key)),
        };
    }
    match value {
        None | Some(Value::Null) => "<none>".to_owned(),
        Some(Value::String(text)) if text.is_empty() => "<none>".to_owned(),
        Some(Value::String(text)) => text.clone(),
        Some(Value::Array(items)) => {
            items.iter().filter_map(Value::as_str).map(abbreviated).collect::<Vec<_>>().join(",")
        }
        Some(other) => other.to_string(),
    }
}

/// The short form of an access mode.
fn abbreviated(text: &str) -> &str {
    match text {
        "ReadWriteOnce" => "RWO",
        "ReadOnlyMany" => "ROX",
        "ReadWriteMany" => "RWX",
        "ReadWriteOncePod" => "RWOP",
        other => other,
    }
}
