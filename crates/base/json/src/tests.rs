//! Compares the values with those of serde_json, and the map with the standard library's.

use std::collections::{BTreeMap, HashSet};

use proptest::prelude::*;
use serde::{Deserialize, Serialize};

use crate::{Map, SortedMap, Value, from_value, json, merge_patch, parse, salvage, to_value};

fn any_json() -> impl Strategy<Value = serde_json::Value> {
    let leaf = prop_oneof![
        Just(serde_json::Value::Null),
        any::<bool>().prop_map(Into::into),
        any::<i64>().prop_map(Into::into),
        any::<u64>().prop_map(Into::into),
        any::<f64>().prop_map(Into::into),
        ".{0,40}".prop_map(Into::into),
    ];
    leaf.prop_recursive(3, 100, 40, |inner| {
        prop_oneof![
            prop::collection::vec(inner.clone(), 0..4).prop_map(Into::into),
            prop::collection::btree_map("[a-c/~é]{0,3}|.{20,30}", inner, 0..40)
                .prop_map(|map| map.into_iter().collect()),
        ]
    })
}

#[derive(Clone, Debug)]
enum MapChange {
    Insert(String, u8),
    AddThroughEntry(String),
    AddThroughGet(String),
    Remove(String),
    DropMultiplesOf(u8),
    AddToAll,
}

fn any_change() -> impl Strategy<Value = MapChange> {
    let key = || "[a-h]{0,2}";
    prop_oneof![
        10 => (key(), 0..9_u8).prop_map(|(key, value)| MapChange::Insert(key, value)),
        10 => key().prop_map(MapChange::AddThroughEntry),
        4 => key().prop_map(MapChange::AddThroughGet),
        4 => key().prop_map(MapChange::Remove),
        1 => (5..9_u8).prop_map(MapChange::DropMultiplesOf),
        1 => Just(MapChange::AddToAll),
    ]
}

fn as_model(map: &SortedMap<u8>) -> Vec<(String, u8)> {
    map.iter().map(|(key, value)| (key.to_string(), *value)).collect()
}

proptest! {
    #[test]
    fn a_value_reads_and_prints_as_in_serde_json(theirs in any_json()) {
        let text = theirs.to_string();
        let ours = parse(text.as_bytes()).expect("JSON");
        prop_assert_eq!(ours.to_string(), text);
        prop_assert_eq!(format!("{ours:#}"), format!("{theirs:#}"));
        prop_assert_eq!(&to_value(&theirs).expect("JSON"), &ours);
        prop_assert_eq!(from_value::<serde_json::Value>(&ours).expect("JSON"), theirs);
    }

    #[test]
    fn a_map_changes_like_a_b_tree_and_its_clones_stay(changes in prop::collection::vec(any_change(), 0..200)) {
        let mut map = SortedMap::new();
        let mut model = BTreeMap::<String, u8>::new();
        let mut clones = Vec::new();
        for (step, change) in changes.into_iter().enumerate() {
            match change {
                MapChange::Insert(key, value) => prop_assert_eq!(map.insert(&key, value), model.insert(key, value)),
                MapChange::AddThroughEntry(key) => {
                    *map.entry(&key).or_default() += 1;
                    *model.entry(key).or_default() += 1;
                }
                MapChange::AddThroughGet(key) => {
                    prop_assert_eq!(map.get(&key), model.get(&key));
                    map.get_mut(&key).into_iter().chain(model.get_mut(&key)).for_each(|value| *value += 1);
                }
                MapChange::Remove(key) => prop_assert_eq!(map.remove(&key), model.remove(&key)),
                MapChange::DropMultiplesOf(factor) => {
                    map.retain(|_, value| *value % factor != 0);
                    model.retain(|_, value| *value % factor != 0);
                }
                MapChange::AddToAll => map.values_mut().chain(model.values_mut()).for_each(|value| *value += 1),
            }
            if step % 3 == 0 {
                clones.push((map.clone(), model.clone()));
            }
        }
        for (clone, expected) in clones {
            prop_assert_eq!(clone == map, expected == model);
            prop_assert_eq!(as_model(&clone), Vec::from_iter(expected));
        }
    }
}

#[test]
fn a_map_that_was_large_equals_one_that_never_was() {
    let mut shrunk: Map = (0..100).map(|number| (number.to_string(), Value::Null)).collect();
    shrunk.retain(|key, _| key == "7");
    let values = HashSet::from([Value::Object(shrunk), json!({"7": null})]);
    assert_eq!(values.len(), 1);
}

#[test]
fn the_last_of_two_equal_keys_counts() {
    assert_eq!(parse(br#"{"b":1,"a":2,"b":3}"#).expect("JSON").to_string(), r#"{"a":2,"b":3}"#);
}

#[test]
fn a_literal_takes_expressions_as_keys_and_values() {
    let names = ["a", "b"];
    let value =
        json!({names[1]: [null, -1, names.len() * 2, [], {},], "c": [1, 2].map(|n| n + 1), "d": None::<u8>,});
    assert_eq!(value.to_string(), r#"{"b":[null,-1,4,[],{}],"c":[2,3],"d":null}"#);
}

#[test]
fn rust_types_have_the_form_that_serde_json_gives_them() {
    #[derive(Debug, PartialEq, Serialize, Deserialize)]
    enum Shape {
        Unit,
        Newtype(Option<char>),
        Tuple(u8, f32),
        Struct { by_name: BTreeMap<String, ()> },
    }
    let by_name = BTreeMap::from([("a".to_owned(), ())]);
    let shapes = vec![
        Shape::Unit,
        Shape::Newtype(None),
        Shape::Newtype(Some('x')),
        Shape::Tuple(1, 0.5),
        Shape::Struct { by_name },
    ];
    let value = json!(shapes);
    assert_eq!(value.to_string(), serde_json::to_string(&shapes).expect("JSON"));
    assert_eq!(from_value::<Vec<Shape>>(&value).expect("shapes"), shapes);
    assert_eq!(json!(BTreeMap::from([(1, f64::NAN)])).to_string(), r#"{"1":null}"#);
    assert!(to_value(BTreeMap::from([([1], 1)])).is_err());
    let error = from_value::<u8>(&json!(null)).expect_err("no number");
    assert_eq!(error.to_string(), "invalid type: null, expected u8");
}

#[test]
fn pointers_find_what_they_find_in_serde_json() {
    let text = r#"{"a/b":[1,{"~":2}],"":3,"0":4}"#;
    let ours: Value = text.parse().expect("JSON");
    let theirs: serde_json::Value = text.parse().expect("JSON");
    for pointer in ["", "/", "/0", "a", "/a~1b/1/~0", "/a~1b/01", "/a~1b/+1", "/a~1b/2", "/a~1b/0/x"] {
        let found = ours.pointer(pointer).map(Value::to_string);
        assert_eq!(found, theirs.pointer(pointer).map(ToString::to_string), "{pointer}");
        assert_eq!(ours.clone().pointer_mut(pointer).map(|value| value.to_string()), found, "{pointer}");
    }
}

#[test]
fn a_merge_patch_merges_maps_and_replaces_all_else() {
    let mut value = json!({"gone": 1, "kept": 1, "list": [1], "map": {"a": 1}, "scalar": 1});
    merge_patch(
        &mut value,
        &json!({"gone": null, "list": [null], "map": {"b": 2}, "scalar": {"a": null, "b": {}}}),
    );
    assert_eq!(value, json!({"kept": 1, "list": [null], "map": {"a": 1, "b": 2}, "scalar": {"b": {}}}));
}

#[test]
fn a_number_keeps_its_last_digit() {
    for text in ["0.9313225746154785", "51.248178375505404", "-93.31137037688033", "2.2250738585072014e-308"]
    {
        assert_eq!(parse(text.as_bytes()).expect("JSON").as_f64(), text.parse().ok(), "{text}");
    }
}

#[test]
fn the_private_keys_of_serde_json_are_ordinary_keys() {
    for key in ["$serde_json::private::RawValue", "$serde_json::private::Number"] {
        for content in [json!("x"), json!("1"), json!(r#"{"other":true}"#), json!([null, -1, 0.5])] {
            let value = json!({key: content, "list": [{key: content}]});
            let text = value.to_string();
            assert_eq!(parse(text.as_bytes()).expect("JSON"), value);
            assert_eq!(Value::deserialize(&value).expect("a tree"), value);
            assert_eq!(salvage(&text), value);
        }
    }
}

#[test]
fn the_most_extreme_numbers_stay_readable() {
    for step in 0..1000 {
        let largest = f64::from_bits(f64::MAX.to_bits() - step);
        let text = json!([largest, -largest, f64::from_bits(step), u64::MAX, i64::MIN]).to_string();
        assert!(parse(text.as_bytes()).is_ok(), "{text}");
    }
}
