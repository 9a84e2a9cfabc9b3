//! Checks this crate against the tests of `structured-merge-diff`, the library behind Kubernetes'
//! server-side apply.
//!
//! Its cases are Go code. `record.sh` downloads the module, runs its tests and records every call
//! with its result. This test repeats each call.

mod recorded_kind;

use std::collections::{BTreeMap, BTreeSet};

use futures::FutureExt;
use xebec_apimachinery::object::Object;
use xebec_json::{SmolStr, Value, json};
use xebec_tests::sandbox::downloading_command;

use self::recorded_kind::{RecordedKind, decode_schema};
use crate::comparison::compare;
use crate::conflicts::Conflicts;
use crate::managed_fields::{ManagerId, Operation, OwnedFields, Owners};
use crate::merge::merge_entries;
use crate::ownership::ManagedWrite;
use crate::typed_value::TypedValue;
use crate::validation::{self, AtomicValues};
use crate::{FieldSet, KindVersions};

#[test]
fn every_call_of_the_published_tests_has_the_same_result() {
    let mut counts = BTreeMap::<String, usize>::new();
    let mut failures = Vec::new();
    for mut call in record_calls() {
        // The library writes an object without fields as null.
        if let Some(empty @ Value::Null) = call.pointer_mut("/result/object") {
            *empty = json!({});
        }
        *counts.entry(text(&call["operation"])).or_default() += 1;
        let result = if call["manager"].is_string() { repeat_write(&call) } else { repeat_operation(&call) };
        if result != call["result"] {
            let parts = ["operation", "manager", "version", "owners", "live", "object", "result"];
            let parts = parts.map(|name| format!("{name}: {}", call[name]));
            failures.push(format!("{}\nfound:  {result}", parts.join("\n")));
        }
    }
    assert!(failures.is_empty(), "{} calls differ:\n\n{}", failures.len(), failures.join("\n\n"));
    // The numbers are not exact, because some of the tests depend on the order of Go's maps.
    assert!(counts.len() == 6 && counts.values().all(|count| *count > 40), "too few calls: {counts:?}");
}

/// The distinct calls.
fn record_calls() -> Vec<Value> {
    let folder = tempfile::tempdir().expect("a folder");
    let script = concat!(env!("CARGO_MANIFEST_DIR"), "/src/tests/published_cases/record.sh");
    let output = downloading_command("sh").arg(script).current_dir(&folder).output().expect("sh runs");
    assert!(output.status.success(), "record.sh, which needs Go, failed: {output:?}");
    let files = ["module/merge/calls.jsonl", "module/typed/calls.jsonl"]
        .map(|file| std::fs::read_to_string(folder.path().join(file)).expect(file));
    let lines: BTreeSet<&str> = files.iter().flat_map(|file| file.lines()).collect();
    lines.into_iter().map(|line| line.parse().expect("JSON")).collect()
}

fn repeat_operation(call: &Value) -> Value {
    let schema = decode_schema(&call["schema"]);
    let mut live = object(&call["live"]);
    let given = object(&call["object"]);
    match text(&call["operation"]).as_str() {
        "validate" => validation::check(&schema, given.as_map(), AtomicValues::Allowed).is_ok().into(),
        "paths" => TypedValue::new(&schema, &given).applied_paths().encode(),
        "merge" => {
            merge_entries(schema.root(), live.as_map_mut(), given.as_map());
            live.into_value()
        }
        "compare" => {
            let changes = compare(&schema, &live, &given);
            json!({"written": changes.written.encode(), "removed": changes.removed.encode()})
        }
        other => panic!("unknown operation {other}"),
    }
}

fn repeat_write(call: &Value) -> Value {
    let kind = &RecordedKind::new(call);
    let version = &text(&call["version"]);
    let schema = kind.schema(version).expect("a schema");
    let write = ManagedWrite { kind, version, schema, manager: manager(text(&call["manager"])), time: "" };
    let live = object(&call["live"]);
    let given = object(&call["object"]);
    let mut owners = decode_owners(&call["owners"]);
    let outcome = async {
        if call["operation"] == "apply" {
            return write.apply(&live, &given, &mut owners).await;
        }
        write.update(&live, &given, &mut owners).await.map(|()| (given, Conflicts::new()))
    };
    match outcome.now_or_never().expect("recorded conversions do not wait") {
        Ok((_, conflicts)) if call["force"] == false && !conflicts.is_empty() => encode_conflicts(&conflicts),
        Ok((new, _)) => json!({"object": new.into_value(), "owners": encode_owners(owners)}),
        Err(error) => error.message.into(),
    }
}

/// The library tells managers apart by name only.
fn manager(name: String) -> ManagerId {
    ManagerId { name, operation: Operation::Apply, subresource: String::new() }
}

fn decode_owners(owners: &Value) -> Owners {
    let decode = |owned: &Value| OwnedFields {
        version: text(&owned["version"]),
        time: String::new(),
        fields: field_set(&owned["fields"]),
    };
    entries(owners).map(|(name, owned)| (manager(name.to_string()), decode(owned))).collect()
}

fn encode_owners(owners: Owners) -> Value {
    let encode = |owned: OwnedFields| json!({"version": owned.version, "fields": owned.fields.encode()});
    owners.into_iter().map(|(manager, owned)| (manager.name, encode(owned))).collect()
}

fn encode_conflicts(conflicts: &Conflicts) -> Value {
    let lines = conflicts.iter().flat_map(|(manager, fields)| {
        fields.describe(usize::MAX).into_iter().map(|path| format!("{} {path}", manager.name))
    });
    json!(lines.collect::<BTreeSet<_>>())
}

fn text(value: &Value) -> String {
    value.as_str().expect("a string").to_owned()
}

fn entries(value: &Value) -> impl Iterator<Item = (&SmolStr, &Value)> {
    value.as_object().into_iter().flatten()
}

fn object(value: &Value) -> Object {
    Object::from_map(value.as_object().cloned().unwrap_or_default())
}

fn field_set(value: &Value) -> FieldSet {
    FieldSet::decode(value).expect("a field set")
}
