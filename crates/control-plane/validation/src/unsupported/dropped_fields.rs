//! The fields of features that Kubernetes has turned off by default. It drops them, and so does Xebec where it
//! cannot honor them.

use xebec_apimachinery::object::Object;
use xebec_kinds::resource::Resource;
use xebec_model::field::is_empty;
use xebec_model::{persistent_volume_claim as claim, pod};

use crate::name_path::{remove_at, values_at};

const ALONE: &str = "each pod is scheduled on its own";
const OFF: &str = "its feature is off";
const ONLY_NEW: &str = "only a new pod can get it";

struct DroppedFields {
    /// `Pod` also stands for the templates of other kinds.
    kind: &'static str,
    parent: &'static [&'static str],
    names: &'static [&'static str],
    /// What happens instead, or what to use.
    reason: &'static str,
}

const fn dropped(
    kind: &'static str,
    parent: &'static [&'static str],
    names: &'static [&'static str],
    reason: &'static str,
) -> DroppedFields {
    DroppedFields { kind, parent, names, reason }
}

const DROPPED: &[DroppedFields] = &[
    dropped("CronJob", &["spec", "jobTemplate", "spec"], &["scheduling"], ALONE),
    dropped("EndpointSlice", &["endpoints"], &["deprecatedTopology"], "use zone and nodeName"),
    dropped("Job", &["spec"], &["scheduling"], ALONE),
    dropped(
        "Lease",
        &["spec"],
        &["preferredHolder", "strategy"],
        "the candidates elect their leader themselves",
    ),
    dropped("Node", &["spec"], &["configSource", "podPreemptionPolicy"], OFF),
    dropped("Node", &["status"], &["config"], OFF),
    dropped("PersistentVolumeClaim", &["status"], &["healthStatus"], OFF),
    dropped("Pod", &["spec"], &["evictionResponders"], "use a PodDisruptionBudget or a preStop hook"),
    dropped("Pod", &["spec"], &["schedulingGroup", "workloadRef"], ALONE),
    dropped("Pod", &["status"], &["nodeAllocatableResourceClaimStatuses", "volumeHealth"], OFF),
    dropped("ResourceClaim", &["status", "allocation", "devices", "results"], &["skipNodeOperations"], OFF),
    dropped("ResourceClaim", &["spec", "devices", "requests", "*"], &["derivedAttributes"], OFF),
    dropped(
        "ResourceClaimTemplate",
        &["spec", "spec", "devices", "requests", "*"],
        &["derivedAttributes"],
        OFF,
    ),
    dropped("ResourceSlice", &["spec"], &["partitionTypeAttribute", "skipNodeOperations"], OFF),
    dropped(
        "ResourceSlice",
        &["spec", "devices", "attributes", "*"],
        &["bools", "ints", "strings", "versions"],
        OFF,
    ),
];

/// Xebec has these features, but cannot give them to a pod that exists.
const DROPPED_FROM_POD_UPDATES: &[DroppedFields] = &[
    dropped("Pod", &["spec", "*", "lifecycle"], &["stopSignal"], ONLY_NEW),
    dropped("Pod", &["spec", "*", "*", "grpc"], &["mode"], ONLY_NEW),
    dropped("Pod", &["spec", "*", "*", "httpGet"], &["protocol"], ONLY_NEW),
    dropped("Pod", &["spec", "volumes", "*"], &["defaultUser", "mode"], ONLY_NEW),
    dropped("Pod", &["spec", "volumes", "*", "items"], &["user"], ONLY_NEW),
    dropped("Pod", &["spec", "volumes", "projected", "sources", "*"], &["user"], ONLY_NEW),
    dropped("Pod", &["spec", "volumes", "projected", "sources", "*", "items"], &["user"], ONLY_NEW),
];

/// Removes these fields from what a client sent, unless the object was stored with them. Returns a warning for each one
/// that had a value. Controllers keep them, since they compare a stored template with its copies.
pub fn drop_fields(row: &Resource, new: &mut Object, old: Option<&Object>) -> Vec<String> {
    let kind = row.built_in_kind().unwrap_or_default();
    let template = pod::template_field(kind);
    let mut warnings = Vec::new();
    let changes_pod =
        kind == pod::KIND.name && old.is_some_and(|old| pod::SPEC.json(old) != pod::SPEC.json(new));
    let of_update = if changes_pod { DROPPED_FROM_POD_UPDATES } else { &[] };
    for fields in DROPPED.iter().chain(of_update) {
        let prefix = match template {
            _ if fields.kind == kind => &[],
            Some(template) if fields.kind == pod::KIND.name => template.path(),
            _ => continue,
        };
        for name in fields.names {
            let path = [prefix, fields.parent, &[name]].concat();
            let sent = values_at(new, &path);
            if sent.is_empty() || old.is_some_and(|old| !values_at(old, &path).is_empty()) {
                continue;
            }
            if !sent.into_iter().all(is_empty) {
                warnings.push(format!("{} is dropped, as in Kubernetes: {}", path.join("."), fields.reason));
            }
            remove_at(new.as_map_mut(), &path);
        }
    }
    if kind == claim::KIND.name && old.is_none_or(|old| !claim::spec::DATA_SOURCE.is_set(old)) {
        warnings.extend(drop_unknown_data_source(new));
    }
    warnings
}

/// A snapshot without its API group is left for validation to refuse: its user would not expect an empty volume.
fn drop_unknown_data_source(sent: &mut Object) -> Option<String> {
    let kind = claim::spec::data_source::KIND.get(sent);
    let has_group = claim::spec::data_source::API_GROUP.non_empty(sent).is_some();
    let is_known = has_group || kind == claim::KIND.name || kind == "VolumeSnapshot";
    if is_known || claim::spec::DATA_SOURCE_REF.is_set(sent) {
        return None;
    }
    let warning = format!(
        "spec.dataSource is dropped, as in Kubernetes, so the volume will be empty: \
         set its kind to PersistentVolumeClaim instead of {kind:?}, or give it an apiGroup"
    );
    let dropped = claim::spec::DATA_SOURCE.remove(sent)?;
    (!is_empty(&dropped)).then_some(warning)
}

#[cfg(test)]
mod tests {
    use xebec_schema::schema_table::{Shape, TypeSchema};

    use super::*;

    fn type_has(schema: &TypeSchema, path: &[&str]) -> bool {
        let mut named = schema.fields.iter().filter(|field| path[0] == "*" || field.name == path[0]);
        named.any(|field| shape_has(&field.shape, &path[1..]))
    }

    fn shape_has(shape: &Shape, path: &[&str]) -> bool {
        match shape {
            _ if path.is_empty() => true,
            Shape::List(item) => shape_has(item, path),
            Shape::Map(item) => path[0] == "*" && shape_has(item, &path[1..]),
            _ => shape.struct_type().is_some_and(|schema| type_has(schema, path)),
        }
    }

    #[test]
    fn each_dropped_field_is_in_the_schema() {
        for fields in DROPPED.iter().chain(DROPPED_FROM_POD_UPDATES) {
            let row = xebec_kinds::resource_table::all().iter().find(|row| row.kind() == fields.kind);
            let schema = row.and_then(|row| row.schema()).expect("a built-in kind");
            for name in fields.names {
                let path = [fields.parent, &[name]].concat();
                assert!(type_has(schema, &path), "{} has no {}", fields.kind, path.join("."));
            }
        }
    }

    #[test]
    fn a_data_source_of_no_known_kind_is_dropped_with_a_warning() {
        let row = xebec_kinds::resource_table::resolve("pvc").expect("a kind");
        for (kind, is_dropped) in
            [("", true), ("Claim", true), ("PersistentVolumeClaim", false), ("VolumeSnapshot", false)]
        {
            let mut sent = Object::default();
            claim::spec::data_source::KIND.set(&mut sent, kind);
            assert_eq!(
                drop_fields(row, &mut sent, None).concat().contains("will be empty"),
                is_dropped,
                "{kind}"
            );
            assert_eq!(claim::spec::DATA_SOURCE.is_set(&sent), !is_dropped, "{kind}");
        }
    }
}
