//! Updates of pods.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{create_errors, update_errors};
use super::pod;

#[test]
fn mutable_fields_of_a_pod() {
    let old = pod(json!({"containers": [{"name": "a", "image": "b:1"}], "activeDeadlineSeconds": 10,
        "tolerations": [{"key": "a", "operator": "Exists"}]}));
    let new = pod(json!({"containers": [{"name": "a", "image": "b:2"}], "activeDeadlineSeconds": 5,
        "tolerations": [{"key": "a", "operator": "Exists"}, {"key": "b", "operator": "Exists"}]}));
    assert_eq!(update_errors(&new, &old), "");
    let new = pod(
        json!({"containers": [{"name": "a", "image": "b:1", "command": ["x"]}], "restartPolicy": "Never",
        "activeDeadlineSeconds": 20}),
    );
    expect![[r#"
        spec.activeDeadlineSeconds: Invalid value: 20: must be less than or equal to previous value 10
        spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds
        spec: Forbidden: pod updates may not change fields other than `spec.containers[*].image`,`spec.initContainers[*].image`,`spec.activeDeadlineSeconds`,`spec.tolerations` (only additions to existing tolerations),`spec.terminationGracePeriodSeconds` (allow it to be set to 1 if it was previously negative); changed: spec.containers, spec.restartPolicy
    "#]].assert_eq(&update_errors(&new, &old));
}

fn with_container(mut spec: Value) -> Value {
    spec["containers"] = json!([{"name": "a", "image": "b:1"}]);
    pod(spec)
}

/// The violations of an update of a few fields.
fn changed(old: Value, new: Value) -> String {
    update_errors(&with_container(new), &with_container(old))
}

#[test]
fn equivalent_notation_is_not_a_change() {
    let empty = json!({"nodeSelector": {}, "tolerations": [], "schedulerName": "", "hostNetwork": false});
    assert_eq!(changed(json!({}), empty.clone()), "");
    assert_eq!(changed(empty, json!({})), "");
}

#[test]
fn toleration_seconds_may_change() {
    let toleration = |seconds: Option<i64>, effect: &str| json!({"tolerations": [{"key": "a", "operator": "Exists", "effect": effect, "tolerationSeconds": seconds}]});
    assert_eq!(changed(toleration(Some(300), "NoExecute"), toleration(Some(60), "NoExecute")), "");
    assert_eq!(changed(toleration(Some(300), "NoExecute"), toleration(None, "NoExecute")), "");
    assert_eq!(
        changed(toleration(Some(300), "NoExecute"), toleration(None, "NoSchedule")),
        "spec.tolerations: Forbidden: existing toleration can not be modified except its tolerationSeconds\n"
    );
}

#[test]
fn negative_grace_periods_may_become_one_second() {
    let grace = |seconds: i64| json!({"terminationGracePeriodSeconds": seconds});
    assert_eq!(create_errors(&with_container(grace(-1))), "");
    assert_eq!(changed(grace(-1), grace(1)), "");
    for (old, new) in [(-1, 2), (5, 1)] {
        let errors = changed(grace(old), grace(new));
        assert!(errors.ends_with("changed: spec.terminationGracePeriodSeconds\n"), "{old} {new}: {errors}");
    }
}

#[test]
fn scheduling_gates_can_only_be_removed() {
    let gates = |names: &[&str]| {
        let gates: Vec<Value> = names.iter().map(|name| json!({"name": name})).collect();
        json!({"schedulingGates": gates})
    };
    let both = ["example.com/quota", "example.com/data"];
    assert_eq!(changed(gates(&both), gates(&both[1..])), "");
    assert_eq!(changed(gates(&both), gates(&[])), "");
    assert_eq!(changed(gates(&both), json!({})), "");
    assert_eq!(
        changed(gates(&both[..1]), gates(&both)),
        "spec.schedulingGates[1].name: Forbidden: only deletion is allowed, but found new scheduling gate 'example.com/data'\n"
    );
    expect![[r#"
        spec.schedulingGates[1]: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]')
        spec.schedulingGates[2]: Duplicate value: "a"
        spec.nodeName: Forbidden: cannot be set until all schedulingGates have been cleared
    "#]]
    .assert_eq(&create_errors(&with_container(
        json!({"nodeName": "n1", "schedulingGates": [{"name": "a"}, {"name": "a b"}, {"name": "a"}]}),
    )));
}

/// A gated pod with this node selector and these node affinity terms.
fn gated(selector: Value, terms: Value) -> Value {
    let required = json!({"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}});
    json!({"schedulingGates": [{"name": "a"}], "nodeSelector": selector, "affinity": {"nodeAffinity": required}})
}

#[test]
fn node_selection_of_a_gated_pod_may_narrow() {
    let zone = json!({"key": "zone", "operator": "In", "values": ["a"]});
    let disk = json!({"key": "disk", "operator": "Exists"});
    let old = gated(json!({"a": "b"}), json!([{"matchExpressions": [zone]}]));
    let new = gated(json!({"a": "b", "c": "d"}), json!([{"matchExpressions": [zone, disk]}]));
    assert_eq!(changed(old.clone(), new.clone()), "");
    let free = json!({"schedulingGates": [{"name": "a"}]});
    assert_eq!(changed(free, old.clone()), "", "a pod without constraints may get any");
    let mut released = new;
    released["schedulingGates"] = json!([]);
    assert_eq!(changed(old.clone(), released.clone()), "", "also in the update that removes the last gate");
    let errors = changed(released, old);
    assert!(errors.ends_with("changed: spec.affinity, spec.nodeSelector\n"), "{errors}");
}

#[test]
fn node_selection_of_a_gated_pod_may_not_widen() {
    let zone =
        |name: &str| json!({"matchExpressions": [{"key": "zone", "operator": "In", "values": [name]}]});
    let old = gated(json!({"a": "b"}), json!([zone("a")]));
    expect![[r#"
        spec.nodeSelector: Invalid value: {"a":"c"}: only additions to spec.nodeSelector are allowed (no mutations or deletions)
        spec.affinity.nodeAffinity.requiredDuringSchedulingIgnoredDuringExecution.nodeSelectorTerms[0]: Invalid value: {"matchExpressions":[{"key":"zone","operator":"In","values":["b"]}]}: only additions are allowed (no mutations or deletions)
    "#]]
    .assert_eq(&changed(old.clone(), gated(json!({"a": "c"}), json!([zone("b")]))));
    let more = changed(old.clone(), gated(json!({"a": "b"}), json!([zone("a"), zone("b")])));
    assert!(
        more.contains("no additions/deletions to non-empty NodeSelectorTerms list are allowed"),
        "{more}"
    );
    let gone = changed(old, json!({"schedulingGates": [{"name": "a"}]}));
    assert_eq!(gone.lines().count(), 2, "{gone}");
}
