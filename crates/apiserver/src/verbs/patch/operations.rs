//! JSON patches (RFC 6902), with limits that are checked before each operation.
//!
//! A small patch can be expensive: `copy` can double the document (CVE-2019-1002100), and `move` can
//! nest it until recursive code overflows the stack.

use json_patch::{PatchError, PatchOperation};
use serde::Deserialize as _;
use serde_json::Value;
use xebec_api::error::{ApiError, Reason};

use crate::object_rules::depth::{self, MAX_LEVELS};

/// The maximum number of operations, as in Kubernetes.
const MAX_OPERATIONS: usize = 10_000;
/// The maximum memory that the operations of a patch may copy and move. It is several times the size of
/// the largest object and keeps patches fast.
const MAX_MOVED_BYTES: usize = 32 << 20;

/// Applies a patch. After an error the document is partly patched and must be dropped.
///
/// # Errors
/// `BadRequest` for an invalid patch or one that nests too deeply, `RequestEntityTooLarge` over the
/// limits, and `Invalid` if an operation does not apply to the document.
pub(crate) fn apply(document: &mut Value, patch: &Value) -> Result<(), ApiError> {
    apply_until_failure(document, patch)?.map_or(Ok(()), |failure| Err(rejected(&failure)))
}

/// The patched document, or the original one if a `test` fails. Policies make patches conditional this way.
pub(crate) fn apply_if_tests_pass(document: &Value, patch: &Value) -> Result<Value, ApiError> {
    let mut patched = document.clone();
    match apply_until_failure(&mut patched, patch)? {
        None => Ok(patched),
        Some(failure) if patch[failure.operation]["op"] == "test" => Ok(document.clone()),
        Some(failure) => Err(rejected(&failure)),
    }
}

/// Returns the failure of the first operation that does not apply.
fn apply_until_failure(document: &mut Value, patch: &Value) -> Result<Option<PatchError>, ApiError> {
    let count = patch.as_array().map_or(0, Vec::len);
    if count > MAX_OPERATIONS {
        let message =
            format!("the allowed maximum operations in a JSON patch is {MAX_OPERATIONS}, got {count}");
        return Err(ApiError::new(Reason::RequestEntityTooLarge, message));
    }
    let operations = Vec::<PatchOperation>::deserialize(patch).map_err(|error| {
        ApiError::new(Reason::BadRequest, format!("a JSON patch must be a list of operations: {error}"))
    })?;
    let mut budget = MAX_MOVED_BYTES;
    for (number, operation) in operations.iter().enumerate() {
        budget = budget.checked_sub(moved_bytes(document, operation)).ok_or_else(too_large_error)?;
        if nests_too_deep(document, operation) {
            return Err(depth::too_deep());
        }
        if confirms_missing_field(document, operation) {
            continue;
        }
        create_replaced_field(document, operation);
        if let Err(mut failure) = json_patch::patch_unsafe(document, std::slice::from_ref(operation)) {
            failure.operation = number;
            return Ok(Some(failure));
        }
    }
    Ok(None)
}

/// Unlike the RFC, Kubernetes lets a missing field pass a `test` for null. kube-rs adds finalizers this way.
fn confirms_missing_field(document: &Value, operation: &PatchOperation) -> bool {
    let PatchOperation::Test(test) = operation else { return false };
    let parent = test.path.split_back().and_then(|(parent, _)| document.pointer(parent.as_str()));
    test.value.is_null()
        && parent.is_some_and(Value::is_object)
        && document.pointer(test.path.as_str()).is_none()
}

/// Unlike the RFC, Kubernetes lets `replace` set a missing field, and webhooks rely on that.
fn create_replaced_field(document: &mut Value, operation: &PatchOperation) {
    if let PatchOperation::Replace(replace) = operation
        && let Some((parent, field)) = replace.path.split_back()
        && let Some(Value::Object(map)) = document.pointer_mut(parent.as_str())
    {
        map.entry(field.decoded()).or_insert(Value::Null);
    }
}

/// The value that an operation adds to the document, and its path.
fn added_value<'a>(document: &'a Value, operation: &'a PatchOperation) -> Option<(&'a str, &'a Value)> {
    match operation {
        PatchOperation::Add(op) => Some((op.path.as_str(), &op.value)),
        PatchOperation::Replace(op) => Some((op.path.as_str(), &op.value)),
        PatchOperation::Copy(op) => Some((op.path.as_str(), document.pointer(op.from.as_str())?)),
        PatchOperation::Move(op) => Some((op.path.as_str(), document.pointer(op.from.as_str())?)),
        PatchOperation::Remove(_) | PatchOperation::Test(_) => None,
    }
}

/// Each step of the path is a level above the added value.
fn nests_too_deep(document: &Value, operation: &PatchOperation) -> bool {
    added_value(document, operation).is_some_and(|(path, value)| {
        let above = path.bytes().filter(|byte| *byte == b'/').count();
        depth::exceeds(value, MAX_LEVELS.saturating_sub(above))
    })
}

/// The memory that an operation copies or moves, except for values from the patch.
fn moved_bytes(document: &Value, operation: &PatchOperation) -> usize {
    let own = match operation {
        PatchOperation::Copy(_) | PatchOperation::Move(_) => {
            added_value(document, operation).map_or(0, |(_, value)| bytes(value))
        }
        _ => 0,
    };
    let (taken, put) = match operation {
        PatchOperation::Remove(op) => (Some(op.path.as_str()), None),
        PatchOperation::Add(op) => (None, Some(op.path.as_str())),
        PatchOperation::Copy(op) => (None, Some(op.path.as_str())),
        PatchOperation::Move(op) => (Some(op.from.as_str()), Some(op.path.as_str())),
        PatchOperation::Replace(_) | PatchOperation::Test(_) => (None, None),
    };
    own + [taken, put].into_iter().flatten().map(|path| shifted_bytes(document, path)).sum::<usize>()
}

/// The size of the list items that shift when an item is added or removed.
fn shifted_bytes(document: &Value, path: &str) -> usize {
    let Some((parent, index)) = path.rsplit_once('/') else { return 0 };
    let length = document.pointer(parent).and_then(Value::as_array).map_or(0, Vec::len);
    let behind = length.saturating_sub(index.parse().unwrap_or(length));
    behind * size_of::<Value>()
}

/// The approximate size of a value in memory.
fn bytes(value: &Value) -> usize {
    let parts = match value {
        Value::String(text) => text.len(),
        Value::Array(items) => items.iter().map(bytes).sum(),
        Value::Object(map) => {
            map.iter().map(|(key, value)| size_of::<String>() + key.len() + bytes(value)).sum()
        }
        _ => 0,
    };
    size_of::<Value>() + parts
}

fn too_large_error() -> ApiError {
    let message = format!(
        "the JSON patch copies and moves more than {MAX_MOVED_BYTES} bytes: send the values themselves, or several patches"
    );
    ApiError::new(Reason::RequestEntityTooLarge, message)
}

fn rejected(error: &PatchError) -> ApiError {
    ApiError::new(Reason::Invalid, format!("the server rejected the JSON patch: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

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
        assert!(refused.starts_with("the JSON patch copies and moves more than 33554432 bytes"), "{refused}");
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
