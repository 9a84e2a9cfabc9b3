//! A pod with scheduling gates, until they are removed.

use xebec_apimachinery::error::Reason;
use xebec_json::{Value, json};

use super::{admin, api, object, pod, target};
use crate::{Binding, Patch};

#[tokio::test]
async fn a_pod_is_bound_once_its_gates_are_gone() {
    let api = api().await;
    api.create("nodes", object(json!({"metadata": {"name": "n1"}}))).await;
    let mut gated = pod("web");
    gated.set(
        &["spec", "schedulingGates"],
        json!([{"name": "example.com/quota"}, {"name": "example.com/data"}]),
    );
    let created = api.create("pods", gated).await;
    assert_eq!(created.get(&["status", "conditions"]).expect("conditions")[0]["reason"], "SchedulingGated");
    let binding =
        Binding { namespace: "default".into(), name: "web".into(), uid: String::new(), node: "n1".into() };
    let refused =
        api.0.bind_many(&admin(), std::slice::from_ref(&binding)).await.remove(0).expect_err("it is gated");
    assert_eq!(refused.reason, Reason::Conflict);
    assert!(refused.message.contains("has non-empty .spec.schedulingGates"), "{}", refused.message);

    // A controller removes its own gate, and `kubectl edit` the last one.
    let own = json!({"spec": {"schedulingGates": [{"$patch": "delete", "name": "example.com/quota"}]}});
    let web = target("pods", "web");
    let left = api.0.patch(&admin(), &web, &Patch::Strategic(own)).await.expect("one gate less");
    let gates = |pod: &xebec_apimachinery::object::Object| {
        pod.get(&["spec", "schedulingGates"]).and_then(Value::as_array).map(Vec::len).unwrap_or_default()
    };
    assert_eq!(gates(&left), 1);
    let more = json!({"spec": {"schedulingGates": [{"name": "example.com/new"}]}});
    let refused = api.0.patch(&admin(), &web, &Patch::Strategic(more)).await.expect_err("none is added");
    assert_eq!(refused.reason, Reason::Invalid);
    let last = api.patch(&web, json!({"spec": {"schedulingGates": null}})).await;
    assert_eq!(gates(&last), 0);
    api.0.bind_many(&admin(), &[binding]).await.remove(0).expect("bound");
}
