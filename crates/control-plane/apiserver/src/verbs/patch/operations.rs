//! JSON patches (RFC 6902), with limits that are checked at each operation.
//!
//! Kubernetes departs from the RFC, and clients and webhooks rely on it: an index may be negative,
//! `replace` may set a missing field, and a missing field or `value` counts as null in `test` and `copy`.
//!
//! A small patch can be expensive: `copy` can double the document (CVE-2019-1002100), and `move` can
//! nest it until recursive code overflows the stack.

#![allow(clippy::disallowed_methods, reason = "a JSON patch is no Kubernetes object, and its paths are data")]

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::json_size::{VALUE_BYTES, tree_bytes};
use xebec_json::Value;

use super::pointer::PointerTarget;
use crate::object_rules::depth::{self, MAX_LEVELS};

/// The maximum number of operations, as in Kubernetes.
const MAX_OPERATIONS: usize = 10_000;
/// The maximum memory that the copies of a patch add. It is several times the size of the largest object.
const MAX_COPIED_BYTES: usize = 8 << 20;
/// The maximum memory that the operations of a patch move or shift, which keeps patches fast.
const MAX_MOVED_BYTES: usize = 32 << 20;

/// Why an operation does not apply.
#[derive(Debug, thiserror::Error)]
enum OperationError {
    #[error("path is invalid")]
    InvalidPath,
    #[error("\"from\" path is invalid")]
    InvalidFrom,
    #[error("value did not match")]
    TestFailed,
    #[error("\"op\" must be add, remove, replace, move, copy or test")]
    UnknownOperation,
    #[error(transparent)]
    OverLimit(#[from] ApiError),
}

/// Applies a patch. After an error the document is partly patched and must be dropped.
///
/// # Errors
/// `BadRequest` for an invalid patch or one that nests too deeply, `RequestEntityTooLarge` over the
/// limits, and `Invalid` if an operation does not apply to the document.
pub(crate) fn apply(document: &mut Value, patch: &Value) -> Result<(), ApiError> {
    apply_until_failure(document, patch)?
        .map_or(Ok(()), |(number, error)| Err(rejected(patch, number, &error)))
}

/// The patched document, or the original one if a `test` fails. Policies make patches conditional this way.
pub(crate) fn apply_if_tests_pass(document: &Value, patch: &Value) -> Result<Value, ApiError> {
    let mut patched = document.clone();
    match apply_until_failure(&mut patched, patch)? {
        None => Ok(patched),
        Some((number, _)) if patch[number]["op"] == "test" => Ok(document.clone()),
        Some((number, error)) => Err(rejected(patch, number, &error)),
    }
}

/// Returns the number and the failure of the first operation that does not apply.
fn apply_until_failure(
    document: &mut Value,
    patch: &Value,
) -> Result<Option<(usize, OperationError)>, ApiError> {
    let is_operation = |operation: &Value| operation["op"].is_string() && operation["path"].is_string();
    let Some(operations) = patch.as_array().filter(|operations| operations.iter().all(is_operation)) else {
        return Err(bad_request("a JSON patch must be a list of operations, each with \"op\" and \"path\""));
    };
    let count = operations.len();
    if count > MAX_OPERATIONS {
        let message =
            format!("the allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {count}");
        return Err(ApiError::new(Reason::RequestEntityTooLarge, message));
    }
    let mut patcher = DocumentPatcher { document, copied_bytes: 0, moved_bytes: 0 };
    for (number, operation) in operations.iter().enumerate() {
        match patcher.run(operation) {
            Ok(()) => {}
            Err(OperationError::OverLimit(error)) => return Err(error),
            Err(error) => return Ok(Some((number, error))),
        }
    }
    Ok(None)
}

/// A document, and what the operations on it have cost.
struct DocumentPatcher<'a> {
    document: &'a mut Value,
    copied_bytes: usize,
    moved_bytes: usize,
}

impl DocumentPatcher<'_> {
    fn run(&mut self, operation: &Value) -> Result<(), OperationError> {
        let path = operation["path"].as_str().unwrap_or_default();
        let value = &operation["value"];
        let from = || operation["from"].as_str().ok_or(OperationError::InvalidFrom);
        match operation["op"].as_str().unwrap_or_default() {
            "add" => self.add(path, value.clone()),
            "remove" => self.remove(path)?.map(drop).ok_or(OperationError::InvalidPath),
            "replace" => {
                check_depth(path, value)?;
                let replaced =
                    PointerTarget::find(self.document, path).and_then(|place| place.replace(value.clone()));
                replaced.ok_or(OperationError::InvalidPath)
            }
            "move" => {
                let moved = self.remove(from()?)?.ok_or(OperationError::InvalidFrom)?;
                charge(&mut self.moved_bytes, tree_bytes(&moved), MAX_MOVED_BYTES)?;
                self.add(path, moved)
            }
            "copy" => {
                let source = read(self.document, from()?).ok_or(OperationError::InvalidFrom)?;
                charge(&mut self.copied_bytes, tree_bytes(source), MAX_COPIED_BYTES)?;
                let copy = source.clone();
                self.add(path, copy)
            }
            "test" => {
                let found = read(self.document, path).ok_or(OperationError::InvalidPath)?;
                (found == value).then_some(()).ok_or(OperationError::TestFailed)
            }
            _ => Err(OperationError::UnknownOperation),
        }
    }

    fn add(&mut self, path: &str, value: Value) -> Result<(), OperationError> {
        check_depth(path, &value)?;
        let shifted = PointerTarget::find(self.document, path).and_then(|place| place.add(value));
        let shifted = shifted.ok_or(OperationError::InvalidPath)?;
        Ok(charge(&mut self.moved_bytes, shifted * VALUE_BYTES, MAX_MOVED_BYTES)?)
    }

    /// Returns the removed value, if there is one.
    fn remove(&mut self, path: &str) -> Result<Option<Value>, ApiError> {
        let Some((value, shifted)) = PointerTarget::find(self.document, path).and_then(PointerTarget::remove)
        else {
            return Ok(None);
        };
        charge(&mut self.moved_bytes, shifted * VALUE_BYTES, MAX_MOVED_BYTES)?;
        Ok(Some(value))
    }
}

/// The value at a path. A missing field of a map is null.
fn read<'a>(document: &'a mut Value, path: &str) -> Option<&'a Value> {
    static MISSING: Value = Value::Null;
    match PointerTarget::find(document, path)? {
        PointerTarget::Field(map, name) => Some(map.get(&name).unwrap_or(&MISSING)),
        other => other.value().map(|value| &*value),
    }
}

/// Each step of the path is a level above the added value.
fn check_depth(path: &str, value: &Value) -> Result<(), ApiError> {
    let above = path.bytes().filter(|byte| *byte == b'/').count();
    if depth::exceeds(value, MAX_LEVELS.saturating_sub(above)) { Err(depth::too_deep()) } else { Ok(()) }
}

fn charge(spent: &mut usize, bytes: usize, limit: usize) -> Result<(), ApiError> {
    *spent += bytes;
    if *spent <= limit {
        return Ok(());
    }
    let message = format!(
        "the JSON patch copies and moves more than {limit} bytes: send the values themselves, or several patches"
    );
    Err(ApiError::new(Reason::RequestEntityTooLarge, message))
}

fn rejected(patch: &Value, number: usize, error: &OperationError) -> ApiError {
    let path = patch[number]["path"].as_str().unwrap_or_default();
    let message =
        format!("the server rejected the JSON patch: operation '/{number}' failed at path '{path}': {error}");
    ApiError::new(Reason::Invalid, message)
}

#[cfg(test)]
mod tests {
    use super::*;
    use xebec_json::json;

    fn patched(mut document: Value, patch: Value) -> Result<Value, String> {
        apply(&mut document, &patch).map(|()| document).map_err(|error| error.message)
    }

    #[test]
    fn missing_field_passes_a_test_for_null() {
        let original = json!({"metadata": {"name": "a"}, "list": []});
        for (path, value, passes) in [
            ("/metadata/finalizers", Value::Null, true),
            ("/metadata/finalizers", json!([]), false),
            ("/metadata/name", Value::Null, false),
            ("/spec/replicas", Value::Null, false),
            ("/list/0", Value::Null, false),
        ] {
            let mut document = original.clone();
            let patch = json!([{"op": "test", "path": path, "value": value}]);
            assert_eq!(apply(&mut document, &patch).is_ok(), passes, "{patch}");
            assert_eq!(document, original);
        }
    }

    #[test]
    fn replace_sets_a_missing_field_but_creates_no_parent() {
        let replace = |path: &str| {
            apply_if_tests_pass(&json!({}), &json!([{"op": "replace", "path": path, "value": 1}])).ok()
        };
        assert_eq!([replace("/a~1b"), replace("/a/b")], [Some(json!({"a/b": 1})), None]);
    }

    /// The results follow from the source of `gopkg.in/evanphx/json-patch.v4`, which Kubernetes uses.
    #[test]
    fn operations_depart_from_the_rfc_as_in_kubernetes() {
        let unchanged = json!([1, 2, [3]]);
        let refused = Value::Null;
        for (operation, expected) in [
            (json!({"op": "add", "path": "/a/-1", "value": 9}), json!([1, 2, [3], 9])),
            (json!({"op": "add", "path": "/a/-2", "value": 9}), json!([1, 2, 9, [3]])),
            (json!({"op": "add", "path": "/a/-4", "value": 9}), json!([9, 1, 2, [3]])),
            (json!({"op": "add", "path": "/a/-5", "value": 9}), refused.clone()),
            (json!({"op": "add", "path": "/a/4", "value": 9}), refused.clone()),
            (json!({"op": "add", "path": "/a/-1/-1", "value": 9}), json!([1, 2, [3, 9]])),
            (json!({"op": "add", "path": "/a/0"}), json!([null, 1, 2, [3]])),
            (json!({"op": "remove", "path": "/a/-1"}), json!([1, 2])),
            (json!({"op": "remove", "path": "/a/-3"}), json!([2, [3]])),
            (json!({"op": "remove", "path": "/a/-4"}), refused.clone()),
            (json!({"op": "remove", "path": "/a/-"}), refused.clone()),
            (json!({"op": "remove", "path": "/a/01"}), json!([1, [3]])),
            (json!({"op": "remove", "path": "/a/+1"}), json!([1, [3]])),
            (json!({"op": "remove", "path": "/a/-9223372036854775808"}), refused.clone()),
            (json!({"op": "replace", "path": "/a/-1", "value": 9}), json!([1, 2, 9])),
            (json!({"op": "replace", "path": "/a/3", "value": 9}), refused.clone()),
            (json!({"op": "move", "from": "/a/0", "path": "/a/-1"}), json!([2, [3], 1])),
            (json!({"op": "move", "from": "/a/-1", "path": "/a/-2"}), json!([1, [3], 2])),
            (json!({"op": "move", "from": "/b", "path": "/a/0"}), refused.clone()),
            (json!({"op": "move", "from": "/a", "path": "/a/0"}), refused.clone()),
            (json!({"op": "copy", "from": "/a/-2", "path": "/a/-1"}), json!([1, 2, [3], 2])),
            (json!({"op": "copy", "from": "/b", "path": "/a/-"}), json!([1, 2, [3], null])),
            (json!({"op": "test", "path": "/a/-1/-1", "value": 3}), unchanged.clone()),
            (json!({"op": "test", "path": "/a/-1", "value": 3}), refused.clone()),
            (json!({"op": "test", "path": "/b"}), unchanged.clone()),
            (json!({"op": "add", "path": "/b~c", "value": 9}), unchanged),
            (json!({"op": "append", "path": "/a", "value": 9}), refused),
        ] {
            let result = patched(json!({"a": [1, 2, [3]]}), json!([operation])).unwrap_or_default();
            assert_eq!(result["a"], expected, "{operation}");
        }
    }

    #[test]
    fn operations_are_applied_in_order() {
        let patch = json!([
            {"op": "test", "path": "/a/0", "value": 1},
            {"op": "add", "path": "/a/-", "value": 3},
            {"op": "copy", "from": "/a", "path": "/b"},
            {"op": "move", "from": "/a/0", "path": "/c"},
            {"op": "replace", "path": "/b/1", "value": {"x": []}},
            {"op": "remove", "path": "/b/0"},
        ]);
        let expected = json!({"a": [2, 3], "b": [{"x": []}, 3], "c": 1});
        assert_eq!(patched(json!({"a": [1, 2]}), patch), Ok(expected));
        let second = json!([{"op": "add", "path": "/b", "value": 1}, {"op": "remove", "path": "/x"}]);
        let words = "the server rejected the JSON patch: operation '/1' failed at path '/x': path is invalid";
        assert_eq!(patched(json!({}), second), Err(words.into()));
    }

    /// Without a limit, this small request exhausts a master's memory.
    #[test]
    fn repeated_copies_are_limited() {
        let grow: Vec<Value> =
            (0..35).map(|n| json!({"op": "copy", "from": "/data", "path": format!("/data/{n}")})).collect();
        let refused = patched(json!({"data": {"a": "b"}}), grow.into()).expect_err("refused");
        assert!(refused.starts_with("the JSON patch copies and moves more than 8388608 bytes"), "{refused}");
    }

    /// Without a limit, this request overflows a master's stack.
    #[test]
    fn stepwise_nesting_is_limited() {
        let level = [
            json!({"op": "add", "path": "/b", "value": {}}),
            json!({"op": "move", "from": "/a", "path": "/b/a"}),
            json!({"op": "move", "from": "/b", "path": "/a"}),
        ];
        let levels = |count: usize| Value::from(vec![level.clone(); count].concat());
        assert!(patched(json!({"a": 1}), levels(MAX_LEVELS - 1)).is_ok());
        assert_eq!(patched(json!({"a": 1}), levels(3000)), Err(depth::too_deep().message));
    }

    #[test]
    fn shifting_long_lists_is_limited() {
        let list = json!({"a": vec![0; 100_000]});
        let front = vec![json!({"op": "add", "path": "/a/0", "value": 0}); 100];
        assert!(patched(list.clone(), front.into()).expect_err("refused").contains("copies and moves"));
        let back = vec![json!({"op": "add", "path": "/a/-", "value": 0}); 100];
        assert!(patched(list, back.into()).is_ok());
        let many = vec![json!({"op": "remove", "path": "/a"}); 10_001];
        let words = "the allowed maximum operations in a JSON patch is 10000, got 10001";
        assert_eq!(patched(json!({}), many.into()), Err(words.into()));
    }
}
