//! Reads what it can of JSON that cannot be read whole, such as one that is nested too deeply.

use std::collections::BTreeMap;

use serde_json::value::RawValue;

use crate::{Value, parse};

/// The levels that remain. Each costs a pass over the text.
const SALVAGED_LEVELS: usize = 32;

/// Parses JSON with `null` in place of each value that cannot be read.
#[must_use]
pub fn salvage(json: &str) -> Value {
    salvage_levels(json.trim_start(), SALVAGED_LEVELS).unwrap_or_default()
}

fn salvage_levels(json: &str, levels: usize) -> Option<Value> {
    // A `RawValue` may have any depth, and its numbers and escapes are not interpreted.
    let salvage_child = |child: &RawValue| salvage_levels(child.get(), levels - 1).unwrap_or_default();
    match json.as_bytes().first()? {
        b'{' | b'[' if levels == 0 => None,
        b'{' => {
            let members = serde_json::from_str::<BTreeMap<String, &RawValue>>(json).ok()?;
            Some(members.into_iter().map(|(key, child)| (key, salvage_child(child))).collect())
        }
        b'[' => {
            Some(serde_json::from_str::<Vec<&RawValue>>(json).ok()?.into_iter().map(salvage_child).collect())
        }
        _ => parse(json.as_bytes()).ok(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_unreadable_value_leaves_the_others() {
        let nested = |levels| format!("{}null{}", "[".repeat(levels), "]".repeat(levels));
        for (unreadable, rest) in [
            ("1e999", "null"),
            (r#""\ud800""#, "null"),
            (nested(5000).as_str(), nested(SALVAGED_LEVELS - 1).as_str()),
        ] {
            let text = format!(r#"{{"a":{unreadable},"b":[1]}}"#);
            assert!(parse(text.as_bytes()).is_err());
            assert_eq!(salvage(&text).to_string(), format!(r#"{{"a":{rest},"b":[1]}}"#));
        }
        assert_eq!(salvage("{no JSON"), Value::Null);
    }
}
