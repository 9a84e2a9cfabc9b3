//! The JSON merge patch of RFC 7396.

use crate::Value;

/// Merges the maps of `patch` into `target`. A `null` removes its key, and any other value replaces the target's.
pub fn merge_patch(target: &mut Value, patch: &Value) {
    let Value::Object(changes) = patch else {
        target.clone_from(patch);
        return;
    };
    let entries = target.make_object();
    for (key, change) in changes {
        if change.is_null() {
            entries.remove(key);
        } else {
            merge_patch(entries.entry(key.clone()).or_default(), change);
        }
    }
}
