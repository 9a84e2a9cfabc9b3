//! Cases from the Kubernetes documentation, and properties of all patches.

mod cases;
mod diff;
mod kubernetes;

use proptest::prelude::*;
use xebec_json::{Value, json};

use super::*;
use crate::schema_table;

fn deployment() -> &'static TypeSchema {
    schema_table::for_kind("apps/v1", "Deployment").expect("a schema")
}

fn map(value: Value) -> Map {
    if let Value::Object(map) = value { map } else { panic!("{value} is not a map") }
}

/// The result of patching a pod spec.
fn patched(spec: Value, patch: Value) -> Result<Value, String> {
    let pod = schema_table::for_kind("v1", "Pod").expect("a schema");
    let patched = apply(pod, map(json!({"spec": spec})), &map(json!({"spec": patch})));
    patched.map(|mut object| object.remove("spec").unwrap_or_default()).map_err(|error| error.to_string())
}

/// Comparing each item with each other takes minutes here.
#[test]
fn long_lists_merge_in_linear_time() {
    let variables = |value: &str| -> Vec<Value> {
        (0..20_000).map(|n| json!({"name": format!("V{n}"), "value": value})).collect()
    };
    let reversed: Vec<Value> = variables("new").into_iter().rev().collect();
    let spec = json!({"containers": [{"name": "a", "env": variables("old")}]});
    let patch =
        json!({"containers": [{"name": "a", "env": variables("new"), "$setElementOrder/env": reversed}]});
    assert!(patched(spec, patch) == Ok(json!({"containers": [{"name": "a", "env": reversed}]})));
}

#[test]
fn few_items_may_share_a_merge_key() {
    let refused = patched(json!({"containers": []}), json!({"containers": vec![json!({"name": "a"}); 33]}));
    let expected = "spec.containers: more than 32 items have the merge key \"a\": \
                    remove the duplicates, or use a JSON patch";
    assert_eq!(refused, Err(expected.into()));
}

/// A container from a small set of names, ports and variables, so that generated cases overlap.
fn container() -> impl Strategy<Value = Value> {
    let ports = prop::collection::btree_map(0..4_u16, any::<bool>(), 0..3);
    let env = prop::collection::btree_map("[A-C]", prop::option::of("[xy]"), 0..3);
    let args = prop::collection::vec("[ab]", 0..3);
    ("[abc]", "[xyz]", ports, env, args).prop_map(|(name, image, ports, env, args)| {
        let ports: Vec<Value> = ports
            .into_iter()
            .map(|(port, named)| {
                let mut item = json!({"containerPort": 50 + port / 2, "protocol": if port % 2 == 0 { "TCP" } else { "UDP" }});
                if named {
                    item["name"] = format!("p{port}").into();
                }
                item
            })
            .collect();
        let env: Vec<Value> =
            env.into_iter().map(|(name, value)| json!({"name": name, "value": value})).collect();
        let mut container = map(json!({"name": name, "image": image, "args": args, "ports": ports, "env": env}));
        container.retain(|_, value| value.as_array().is_none_or(|items| !items.is_empty()));
        without_nulls(Value::Object(container))
    })
}

/// Removes nulls, which are not stored.
fn without_nulls(mut value: Value) -> Value {
    match &mut value {
        Value::Object(map) => {
            map.retain(|_, value| !value.is_null());
            map.values_mut().for_each(|value| *value = without_nulls(value.take()));
        }
        Value::Array(items) => items.iter_mut().for_each(|value| *value = without_nulls(value.take())),
        _ => {}
    }
    value
}

fn object() -> impl Strategy<Value = Map> {
    let containers = prop::collection::vec(container(), 0..4).prop_map(|mut containers| {
        let mut seen = Vec::new();
        containers.retain(|container| {
            let new = !seen.contains(&container["name"]);
            seen.push(container["name"].clone());
            new
        });
        containers
    });
    let labels = prop::collection::btree_map("[a-c]", "[xy]", 0..3);
    let finalizers = prop::collection::btree_set("[a-d]", 0..4);
    (containers, labels, finalizers, prop::option::of(0..3_u8)).prop_map(
        |(containers, labels, finalizers, replicas)| {
            let finalizers: Vec<String> = finalizers.into_iter().collect();
            map(without_nulls(json!({
                "metadata": {"labels": labels, "finalizers": finalizers},
                "spec": {"replicas": replicas, "template": {"spec": {"containers": containers}}},
            })))
        },
    )
}

proptest! {
    #[test]
    fn applying_a_generated_patch_gives_the_new_object(old in object(), new in object()) {
        let patch = diff::between(&old, &new, merge_schema::MergeSchema::Struct(deployment()));
        let patched = apply(deployment(), old, &patch).expect("a patch");
        prop_assert_eq!(Value::Object(patched), Value::Object(new), "by {}", Value::Object(patch));
    }

    #[test]
    fn patches_are_idempotent(old in object(), a in object(), b in object()) {
        let patch = diff::between(&a, &b, merge_schema::MergeSchema::Struct(deployment()));
        let once = apply(deployment(), old, &patch).expect("a patch");
        let twice = apply(deployment(), once.clone(), &patch).expect("a patch");
        prop_assert_eq!(Value::Object(once), Value::Object(twice), "by {}", Value::Object(patch));
    }

    #[test]
    fn patching_an_object_with_itself_changes_nothing(object in object()) {
        let patched = apply(deployment(), object.clone(), &object).expect("a patch");
        prop_assert_eq!(patched, object);
    }
}
