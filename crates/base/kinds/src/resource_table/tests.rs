//! The rows are consistent, and every name of a kind resolves to its row.

mod known_fields;

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_json::json;

use super::*;

#[test]
fn names_are_unique() {
    let mut seen = BTreeSet::new();
    for row in all() {
        assert!(seen.insert(row.storage_name()), "{} is listed twice", row.storage_name());
        assert_eq!(by_storage_name(row.storage_name()).map(|r| r.kind()), Some(row.kind()));
        assert_eq!(by_kind(&row.api_version(), row.kind()).map(|r| r.plural()), Some(row.plural()));
    }
}

#[test]
fn stored_forms_refer_to_matching_resources() {
    let others = all_versions().filter_map(|row| Some((row, row.stored_as?)));
    let mut seen = Vec::new();
    for (row, form) in others {
        let stored = find(form.group, form.plural).expect("a row");
        assert!(stored.stored_as.is_none(), "{}: a stored form is not converted again", stored.kind());
        assert_eq!((row.kind(), row.namespaced), (stored.kind(), stored.namespaced));
        let metadata = json!({"name": "a", "namespace": "b", "annotations": {"c": "d"}});
        let mut object = Object::default();
        object.set(&["apiVersion"], row.api_version());
        object.set(&["kind"], row.kind());
        object.set(&["metadata"], metadata.clone());
        (form.encode)(&mut object);
        assert_eq!((object.api_version(), object.kind()), (stored.api_version().as_str(), row.kind()));
        assert_eq!(stored.unknown_fields(&object), Ok(Vec::new()), "{}", row.kind());
        (form.decode)(&mut object);
        assert_eq!((object.api_version(), object.kind()), (row.api_version().as_str(), row.kind()));
        assert_eq!(row.unknown_fields(&object), Ok(Vec::new()), "{}", row.kind());
        assert_eq!(object.get(&["metadata"]), Some(&metadata));
        seen.push(row.api_version());
    }
    assert_eq!(seen, ["events.k8s.io/v1", "autoscaling/v1"]);
    let preferred = find_version("autoscaling", "", "horizontalpodautoscalers").map(|row| row.version());
    assert_eq!(preferred, Some("v2"));
    assert!(find_version("autoscaling", "v3", "horizontalpodautoscalers").is_none());
}

#[test]
fn reviews_are_not_stored_resources() {
    for row in reviews() {
        assert!(is_review(row) && find(row.group(), row.plural()).is_none(), "{}", row.kind());
        assert!(by_kind(&row.api_version(), row.kind()).is_none(), "{}: reviews are not stored", row.kind());
    }
    assert!(all().iter().all(|row| !is_review(row)));
}

#[test]
fn every_resource_resolves_by_its_names() {
    for row in all() {
        for word in [row.plural(), row.singular(), row.kind()] {
            let word = format!("{word}.{}", row.group());
            let word = word.trim_end_matches('.');
            assert_eq!(resolve(word).map(|r| r.kind()), Some(row.kind()), "{word}");
        }
        for short in row.short_names() {
            assert_eq!(resolve(short).map(|r| r.kind()), Some(row.kind()), "{short}");
        }
    }
    assert!(resolve("nothing").is_none());
}

#[test]
fn every_resource_reports_unknown_fields() {
    for row in all() {
        let object = json!({"apiVersion": row.api_version(), "kind": row.kind(), "metadata": {"nmae": "a"}});
        let mut object = Object::from_typed(&object);
        let unknown = crate::decoding::decode(row, &mut object).expect("the object decodes");
        let unknown: Vec<String> = unknown.iter().map(|e| format!("{}: {}", e.field, e.message)).collect();
        assert_eq!(unknown, ["metadata.nmae: unknown field (did you mean \"name\"?)"], "{}", row.kind());
    }
}
