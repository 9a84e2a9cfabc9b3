//! Validates the `metadata` of all kinds.

use std::collections::{BTreeSet, HashSet};

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name;
use xebec_apimachinery::object::{MAX_ANNOTATIONS_BYTES, Object};
use xebec_json::{Value, json};
use xebec_kinds::resource::Resource;
use xebec_model::field::{Map, Text};
use xebec_model::{ObjectMeta, OwnerReference, object, object_meta as meta, owner_reference};

use crate::field_ref::FieldRef;
use crate::validation_of;

const STANDARD_FINALIZERS: [&str; 3] = ["orphan", "foregroundDeletion", "kubernetes"];
/// Only in these groups does Kubernetes require other finalizers to have the form `domain/name`. Many
/// operators give their own kinds a finalizer such as `finalizer.example.com`.
const STRICT_FINALIZER_GROUPS: [&str; 16] = [
    "",
    "apps",
    "autoscaling",
    "batch",
    "certificates.k8s.io",
    "discovery.k8s.io",
    "events.k8s.io",
    "flowcontrol.apiserver.k8s.io",
    "internal.apiserver.k8s.io",
    "lifecycle.k8s.io",
    "networking.k8s.io",
    "rbac.authorization.k8s.io",
    "resource.k8s.io",
    "scheduling.k8s.io",
    "storage.k8s.io",
    "storagemigration.k8s.io",
];

/// All violations of a new object. `metadata.name` is already set, even if it is generated.
#[must_use]
pub fn validate(row: &Resource, object: &Object) -> Vec<FieldError> {
    let mut errors = validate_name_prefix(row, object);
    let metadata = FieldRef::in_object(object, object::METADATA);
    validate_name(row, &metadata, &mut errors);
    validate_namespace(row, &metadata, &mut errors);
    validate_mutable_fields(row.group(), &metadata, ObjectMeta::unset(), &mut errors);
    errors
}

/// All violations of an update. Violations that the stored object already has are allowed, because
/// otherwise objects from earlier versions could not be updated.
#[must_use]
pub fn validate_update(new: &Object, old: &Object) -> Vec<FieldError> {
    let mut errors = Vec::new();
    let new_meta = FieldRef::in_object(new, object::METADATA);
    let old_meta = FieldRef::in_object(old, object::METADATA);
    for field in [
        meta::NAME.untyped(),
        meta::NAMESPACE.untyped(),
        meta::UID.untyped(),
        meta::CREATION_TIMESTAMP.untyped(),
    ] {
        let new = new_meta.at(field);
        let old = old_meta.at(field);
        // The server restores missing fields.
        if new.is_set() {
            new.validate_immutable(&old, &mut errors);
        }
    }

    if old.is_terminating() {
        reject_new_finalizers(&new_meta, old_meta.part(), &mut errors);
    }
    let (group, _) = old.api_version().split_once('/').unwrap_or_default();
    validate_mutable_fields(group, &new_meta, old_meta.part(), &mut errors);
    errors
}

/// Validates fields that can always be changed, except for values that `stored` also has.
fn validate_mutable_fields(
    group: &str,
    metadata: &FieldRef<'_, ObjectMeta>,
    stored: &ObjectMeta,
    errors: &mut Vec<FieldError>,
) {
    validate_changed_labels(&metadata.at(meta::LABELS), stored, errors);
    validate_changed_annotations(&metadata.at(meta::ANNOTATIONS), stored, errors);
    validate_owner_references(metadata, stored, errors);
    validate_finalizers(group, metadata, stored, errors);
}

/// Validates a map of labels, in any part of an object.
pub(crate) fn validate_labels(labels: &FieldRef<'_, Map<Text>>, errors: &mut Vec<FieldError>) {
    validate_changed_labels(labels, ObjectMeta::unset(), errors);
}

fn validate_changed_labels(
    labels: &FieldRef<'_, Map<Text>>,
    stored: &ObjectMeta,
    errors: &mut Vec<FieldError>,
) {
    let stored = meta::LABELS.get(stored).untyped();
    for (key, value) in labels.entries() {
        let before = stored.get(key);
        if before.is_none() {
            errors.extend(name::qualified(key).err().map(|why| invalid_entry(labels, key, &why)));
        }
        if let Err(why) = name::label_value(value.text())
            && before != Some(value.value)
        {
            errors.push(invalid_entry(labels, value.text(), &why));
        }
    }
}

pub(crate) fn validate_annotations(annotations: &FieldRef<'_, Map<Text>>, errors: &mut Vec<FieldError>) {
    validate_changed_annotations(annotations, ObjectMeta::unset(), errors);
}

fn validate_changed_annotations(
    annotations: &FieldRef<'_, Map<Text>>,
    stored: &ObjectMeta,
    errors: &mut Vec<FieldError>,
) {
    let entries = annotations.entries();
    let stored = meta::ANNOTATIONS.get(stored);
    for (key, _) in entries.iter().filter(|(key, _)| stored.untyped().get(key).is_none()) {
        // Unlike label keys, annotation keys may have upper-case prefixes.
        let rule = name::qualified(&key.to_lowercase());
        errors.extend(rule.err().map(|why| invalid_entry(annotations, key, &why)));
    }
    let bytes: usize = entries.iter().map(|(key, value)| key.len() + value.text().len()).sum();
    let stored_bytes: usize = stored.keys().map(|key| key.len() + stored.text(key).len()).sum();
    if bytes > MAX_ANNOTATIONS_BYTES.max(stored_bytes) {
        errors.push(annotations.too_long(MAX_ANNOTATIONS_BYTES));
    }
}

fn invalid_entry(map: &FieldRef<'_, Map<Text>>, key: &str, why: &str) -> FieldError {
    <FieldRef>::new(map.path.clone(), Some(&json!(key))).invalid(why)
}

fn validate_name(row: &Resource, metadata: &FieldRef<'_, ObjectMeta>, errors: &mut Vec<FieldError>) {
    let name = metadata.at(meta::NAME);

    if name.text().is_empty() {
        errors.push(name.required("name or generateName is required"));
    } else {
        errors.extend(validation_of(row).validate_name(name.text()).err().map(|why| name.invalid(&why)));
    }
}

/// The violation of `generateName`, which an update may change.
#[must_use]
pub fn validate_name_prefix(row: &Resource, object: &Object) -> Vec<FieldError> {
    let Some(prefix) = object::metadata::GENERATE_NAME.non_empty(object) else { return Vec::new() };
    let problem = validation_of(row).validate_name(&name::generated(prefix, "aaaaa")).err();
    Vec::from_iter(
        problem.map(|why| FieldRef::in_object(object, object::metadata::GENERATE_NAME).invalid(&why)),
    )
}

fn validate_namespace(row: &Resource, metadata: &FieldRef<'_, ObjectMeta>, errors: &mut Vec<FieldError>) {
    let namespace = metadata.at(meta::NAMESPACE);
    if row.namespaced {
        namespace.require(name::dns_label, errors);
    } else if !namespace.is_empty() {
        errors.push(namespace.forbidden("not allowed on this type"));
    }
}

fn validate_owner_references(
    metadata: &FieldRef<'_, ObjectMeta>,
    stored: &ObjectMeta,
    errors: &mut Vec<FieldError>,
) {
    let stored: HashSet<&Value> = meta::OWNER_REFERENCES.get(stored).map(OwnerReference::json).collect();
    let is_stored = |owner: &FieldRef<'_, OwnerReference>| stored.contains(owner.value);
    let owners = metadata.items(meta::OWNER_REFERENCES);
    for owner in owners.iter().filter(|owner| !is_stored(owner)) {
        for (field, noun) in [
            (owner_reference::API_VERSION, "version"),
            (owner_reference::KIND, "kind"),
            (owner_reference::NAME, "name"),
            (owner_reference::UID, "uid"),
        ] {
            if owner.get(field).is_empty() {
                errors.push(owner.at(field).invalid(&format!("{noun} must not be empty")));
            }
        }
        let version = owner.get(owner_reference::API_VERSION);
        if version.matches('/').count() > 1 || version.ends_with('/') {
            errors.push(
                owner.at(owner_reference::API_VERSION).invalid("must be <group>/<version> or <version>"),
            );
        }
        if (owner.get(owner_reference::API_VERSION), owner.get(owner_reference::KIND)) == ("v1", "Event") {
            errors.push(owner.invalid("/v1, Kind=Event is disallowed from being an owner"));
        }
    }
    let controllers: Vec<_> = owners.iter().filter(|owner| owner.get(owner_reference::CONTROLLER)).collect();
    if let [first, second, ..] = controllers.as_slice()
        && !controllers.iter().all(|owner| is_stored(owner))
    {
        let why = format!(
            "Only one reference can have Controller set to true. Found \"true\" in references for {} and {}",
            first.get(owner_reference::NAME),
            second.get(owner_reference::NAME)
        );
        let list = metadata.at(meta::OWNER_REFERENCES);
        errors.push(FieldError::invalid(&list.path, why));
    }
}

fn validate_finalizers(
    group: &str,
    metadata: &FieldRef<'_, ObjectMeta>,
    stored: &ObjectMeta,
    errors: &mut Vec<FieldError>,
) {
    let stored: BTreeSet<&str> = meta::FINALIZERS.get(stored).collect();
    let is_stored = |text: &str| stored.contains(text);
    let finalizers = metadata.items(meta::FINALIZERS);
    for finalizer in finalizers.iter().filter(|finalizer| !is_stored(finalizer.text())) {
        let text = finalizer.text();
        if let Err(why) = name::qualified(text) {
            errors.push(finalizer.invalid(&why));
        } else if STRICT_FINALIZER_GROUPS.contains(&group)
            && !text.contains('/')
            && !STANDARD_FINALIZERS.contains(&text)
        {
            let why = "name is neither a standard finalizer name nor is it fully qualified";
            errors.push(finalizer.invalid(why));
        }
    }
    let exclusive = ["orphan", "foregroundDeletion"];
    let has = |name: &&str| finalizers.iter().any(|finalizer| finalizer.text() == *name);
    if exclusive.iter().all(has) && !exclusive.into_iter().all(is_stored) {
        let why = "finalizer orphan and foregroundDeletion cannot be both set";
        errors.push(metadata.at(meta::FINALIZERS).invalid(why));
    }
}

fn reject_new_finalizers(new: &FieldRef<'_, ObjectMeta>, stored: &ObjectMeta, errors: &mut Vec<FieldError>) {
    let known: BTreeSet<&str> = meta::FINALIZERS.get(stored).collect();
    let added: Vec<Value> = new
        .items(meta::FINALIZERS)
        .iter()
        .filter(|finalizer| !known.contains(finalizer.text()))
        .map(|finalizer| finalizer.value.clone())
        .collect();
    if !added.is_empty() {
        let added = Value::Array(added);
        errors.push(new.at(meta::FINALIZERS).forbidden(&format!(
            "no new finalizers can be added if the object is being deleted, found new finalizers {added}"
        )));
    }
}

#[cfg(test)]
mod tests {
    use expect_test::{Expect, expect};
    use xebec_kinds::resource_table;

    use super::*;

    fn object(metadata: Value) -> Object {
        let mut object = Object::default();
        object.set(&["metadata"], metadata);
        object
    }

    fn format_errors(errors: &[FieldError]) -> String {
        errors.iter().map(|e| format!("{}: {}\n", e.field, e.message)).collect()
    }

    fn check(plural: &str, metadata: Value, expected: Expect) {
        let row = resource_table::find("", plural).expect("a row");
        expected.assert_eq(&format_errors(&validate(row, &object(metadata))));
    }

    #[test]
    fn all_violations_are_reported_at_once() {
        check(
            "pods",
            json!({"name": "Web_1", "labels": {"-a": "b", "ok": "no/slash"}, "annotations": {"a b": ""},
                "finalizers": ["mine", "x.io/f"], "ownerReferences": [
                    {"apiVersion": "v1", "kind": "Pod", "name": "a", "uid": "1", "controller": true},
                    {"apiVersion": "v1", "kind": "Pod", "name": "b", "uid": "", "controller": true}]}),
            expect![[r#"
                metadata.name: Invalid value: "Web_1": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')
                metadata.namespace: Required value
                metadata.labels: Invalid value: "-a": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
                metadata.labels: Invalid value: "no/slash": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')
                metadata.annotations: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
                metadata.ownerReferences[1].uid: Invalid value: "": uid must not be empty
                metadata.ownerReferences: Only one reference can have Controller set to true. Found "true" in references for a and b
                metadata.finalizers[0]: Invalid value: "mine": name is neither a standard finalizer name nor is it fully qualified
            "#]],
        );
        check(
            "nodes",
            json!({"namespace": "a"}),
            expect![[r#"
            metadata.name: Required value: name or generateName is required
            metadata.namespace: Forbidden: not allowed on this type
        "#]],
        );
    }

    #[test]
    fn annotations_have_a_size_limit() {
        let large = "x".repeat(MAX_ANNOTATIONS_BYTES);
        check(
            "nodes",
            json!({"name": "a", "annotations": {"a": large}}),
            expect![[r#"
                metadata.annotations: Too long: may not be more than 262144 bytes
            "#]],
        );
    }

    /// Checks the result of an update from `old` to `new`.
    fn check_update(old: &Value, new: &Value, expected: Expect) {
        expected.assert_eq(&format_errors(&validate_update(&object(new.clone()), &object(old.clone()))));
    }

    #[test]
    fn updates_preserve_identity_and_finalizers() {
        check_update(
            &json!({"name": "a", "uid": "1", "deletionTimestamp": "2026-11-24T10:00:00Z"}),
            &json!({"name": "a", "uid": "2", "finalizers": ["x.io/late"]}),
            expect![[r#"
                metadata.uid: Invalid value: "2": field is immutable
                metadata.finalizers: Forbidden: no new finalizers can be added if the object is being deleted, found new finalizers ["x.io/late"]
            "#]],
        );
    }

    #[test]
    fn updates_follow_the_rules_for_new_objects() {
        check_update(
            &json!({"name": "a", "uid": "1"}),
            &json!({"name": "a", "labels": {"a b": "c d"}, "annotations": {"/": ""},
                "finalizers": ["mine", "orphan", "foregroundDeletion"], "ownerReferences": [
                    {"apiVersion": "v1", "kind": "ConfigMap", "name": "a"},
                    {"apiVersion": "v1", "kind": "Event", "name": "a", "uid": "1"}]}),
            expect![[r#"
                metadata.labels: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
                metadata.labels: Invalid value: "c d": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')
                metadata.annotations: Invalid value: "/": prefix part must be non-empty
                metadata.ownerReferences[0].uid: Invalid value: "": uid must not be empty
                metadata.ownerReferences[1]: Invalid value: {"apiVersion":"v1","kind":"Event","name":"a","uid":"1"}: /v1, Kind=Event is disallowed from being an owner
                metadata.finalizers[0]: Invalid value: "mine": name is neither a standard finalizer name nor is it fully qualified
                metadata.finalizers: Invalid value: ["mine","orphan","foregroundDeletion"]: finalizer orphan and foregroundDeletion cannot be both set
            "#]],
        );
    }

    #[test]
    fn finalizers_need_a_slash_only_in_some_built_in_groups() {
        let new = object(json!({"name": "a", "namespace": "a", "finalizers": ["finalizer.example.com"]}));
        for (api_version, errors) in [("v1", 1), ("apps/v1", 1), ("policy/v1", 0), ("example.com/v1", 0)] {
            let mut old = object(json!({"name": "a", "namespace": "a"}));
            old.set(&["apiVersion"], api_version);
            assert_eq!(validate_update(&new, &old).len(), errors, "{api_version}");
        }
        assert_eq!(validate(resource_table::resolve("leases").expect("a row"), &new), []);
    }

    #[test]
    fn stored_violations_may_stay() {
        let bad = json!({"apiVersion": "v1", "kind": "ConfigMap", "name": "a", "controller": true});
        let large = "x".repeat(MAX_ANNOTATIONS_BYTES);
        let stored = json!({"name": "a", "labels": {"a b": "c d"}, "annotations": {"a b": large},
            "finalizers": ["mine"], "ownerReferences": [bad, bad]});
        let mut changed = stored.clone();
        changed["labels"]["new"] = "fine".into();
        changed["annotations"]["a b"] = "shorter".into();
        changed["ownerReferences"] = json!([
            {"apiVersion": "v1", "kind": "ConfigMap", "name": "b", "uid": "2"}, bad, bad]);
        check_update(&stored, &changed, expect![""]);
        changed["labels"]["a b"] = "e f".into();
        changed["ownerReferences"][1]["name"] = "c".into();
        check_update(
            &stored,
            &changed,
            expect![[r#"
            metadata.labels: Invalid value: "e f": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')
            metadata.ownerReferences[1].uid: Invalid value: "": uid must not be empty
            metadata.ownerReferences: Only one reference can have Controller set to true. Found "true" in references for c and a
        "#]],
        );
    }
}
