//! Kinds that are served in two versions and stored in one.

use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_kinds::resource_table;

use super::{admin, api, events, object, target};
use crate::store::codec;
use crate::{DeleteOptions, ListOptions, Patch, Target, WatchKind};

fn named(group: &str, version: &str, plural: &str, name: &str) -> Target {
    Target::new(group, version, plural, "default", name, "").expect("it is served")
}

fn autoscaler(version: &str, name: &str) -> Target {
    named("autoscaling", version, "horizontalpodautoscalers", name)
}

#[tokio::test(start_paused = true)]
async fn autoscalers_are_shared_between_versions() {
    let api = api().await;
    let scale = json!({"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"});
    let spec = json!({"maxReplicas": 5, "scaleTargetRef": scale, "targetCPUUtilizationPercentage": 70});
    let manifest = object(json!({"apiVersion": "autoscaling/v1", "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web"}, "spec": spec}));
    let created = api.0.create(&admin(), &autoscaler("v1", ""), manifest.clone()).await.expect("created");
    let expected = json!({"maxReplicas": 5, "minReplicas": 1, "scaleTargetRef": scale, "targetCPUUtilizationPercentage": 70});
    assert_eq!((created.api_version(), created.get(&["spec"])), ("autoscaling/v1", Some(&expected)));
    let newer = api.0.get(&admin(), &autoscaler("v2", "web")).await.expect("get succeeds");
    assert_eq!((newer.api_version(), newer.uid()), ("autoscaling/v2", created.uid()));
    let metrics = json!([{"type": "Resource",
        "resource": {"name": "cpu", "target": {"type": "Utilization", "averageUtilization": 70}}}]);
    assert_eq!(newer.get(&["spec", "metrics"]), Some(&metrics));
    let preferred = api.0.get(&admin(), &autoscaler("", "web")).await.expect("get succeeds");
    assert_eq!(preferred, newer);

    // Fields that the older version does not have are preserved by every write.
    let more = json!({"spec": {"behavior": {"scaleDown": {"selectPolicy": "Disabled"}}}});
    let newer = api.0.patch(&admin(), &autoscaler("v2", "web"), &Patch::Merge(more)).await.expect("patched");
    let fewer = Patch::Strategic(json!({"spec": {"targetCPUUtilizationPercentage": 40}}));
    let older = api.0.patch(&admin(), &autoscaler("v1", "web"), &fewer).await.expect("patched");
    assert_eq!(older.get(&["spec", "targetCPUUtilizationPercentage"]), Some(&json!(40)));
    let now = api.0.get(&admin(), &autoscaler("v2", "web")).await.expect("get succeeds");
    assert_eq!(now.get(&["spec", "behavior"]), newer.get(&["spec", "behavior"]));
    let same = api.0.update(&admin(), &autoscaler("v1", "web"), older.clone()).await.expect("updated");
    assert_eq!(same, older, "written back as it was read, nothing changes");

    let page = api.0.list(&admin(), &autoscaler("v1", ""), &ListOptions::default()).await.expect("a list");
    assert_eq!(page.items, std::slice::from_ref(&older));
    let seen = events(&api, &autoscaler("v1", ""), "", 0).await;
    assert_eq!(seen.first(), Some(&(WatchKind::Added, "web".to_owned())));
    let invalid = Patch::Merge(json!({"spec": {"metrics": []}}));
    let refused =
        api.0.patch(&admin(), &autoscaler("v1", "web"), &invalid).await.expect_err("v1 has no such field");
    assert_eq!(refused.causes[0].field, "spec.metrics");
    let annotation = json!({"autoscaling.alpha.kubernetes.io/metrics": r#"[{"type": 7}]"#});
    let invalid = Patch::Merge(json!({"metadata": {"annotations": annotation}}));
    let refused = api.0.patch(&admin(), &autoscaler("v1", "web"), &invalid).await.expect_err("no metric");
    assert_eq!(refused.causes[0].field, "spec.metrics[0].type");
    let gone =
        api.0.delete(&admin(), &autoscaler("v1", "web"), &DeleteOptions::default()).await.expect("gone");
    assert_eq!(gone.api_version(), "autoscaling/v1");
    assert!(api.0.get(&admin(), &autoscaler("v2", "web")).await.is_err());
}

fn event(name: &str) -> Value {
    json!({"apiVersion": "events.k8s.io/v1", "kind": "Event", "metadata": {"name": name, "namespace": "default"},
        "regarding": {"kind": "Pod", "namespace": "default", "name": "web"}, "reason": "Started", "note": "It runs",
        "type": "Normal", "action": "Starting", "eventTime": "2026-11-24T10:00:00.000000Z",
        "reportingController": "example.com/runner", "reportingInstance": "runner-1"})
}

fn selecting(fields: &str) -> ListOptions {
    ListOptions { field_selector: fields.to_owned(), ..ListOptions::default() }
}

#[tokio::test(start_paused = true)]
async fn events_are_shared_between_groups() {
    let api = api().await;
    let newer = |name: &str| named("events.k8s.io", "v1", "events", name);
    let created = api.0.create(&admin(), &newer(""), object(event("a"))).await.expect("created");
    let core = api.0.get(&admin(), &target("events", "a")).await.expect("it is a core Event too");
    assert_eq!((core.uid(), core.text(&["message"])), (created.uid(), "It runs"));
    let about = selecting("involvedObject.name=web,involvedObject.kind=Pod");
    let found = api.0.list(&admin(), &target("events", ""), &about).await.expect("a list");
    assert_eq!(found.items, [core], "what `kubectl describe` asks for");
    let old = json!({"metadata": {"name": "b"}, "involvedObject": {"kind": "Pod", "namespace": "default", "name": "db"},
        "count": 3, "message": "Again"});
    api.create("events", object(old)).await;
    let about = selecting("regarding.name=db");
    let found = api.0.list(&admin(), &newer(""), &about).await.expect("a list");
    assert_eq!(found.items.iter().map(|event| event.text(&["note"])).collect::<Vec<_>>(), ["Again"]);
    assert_eq!(found.items[0].get(&["deprecatedCount"]), Some(&json!(3)));
    assert!(api.0.list(&admin(), &newer(""), &selecting("involvedObject.name=db")).await.is_err());

    let series = json!({"series": {"count": 2, "lastObservedTime": "2026-11-24T10:01:00.000000Z"}});
    api.0.patch(&admin(), &newer("a"), &Patch::Merge(series)).await.expect("it goes on");
    let other = Patch::Merge(json!({"note": "It does not"}));
    let refused = api.0.patch(&admin(), &newer("a"), &other).await.expect_err("the note is immutable");
    assert_eq!(refused.causes[0].message, "Invalid value: \"It does not\": field is immutable");
    let mut vague = event("c");
    vague["eventTime"] = Value::Null;
    let refused = api.0.create(&admin(), &newer(""), object(vague)).await.expect_err("eventTime is missing");
    assert_eq!(refused.causes[0].field, "eventTime");
}

#[tokio::test]
async fn separately_stored_events_are_migrated() {
    let api = api().await;
    let row = resource_table::find("events.k8s.io", "events").expect("a row");
    let apart = async |namespace: &str, name: &str| {
        let mut event: Object = object(event(name));
        event.set(&["metadata", "namespace"], namespace);
        let operations = vec![codec::put(Target::object(row, namespace, name).key(), &event)];
        let transaction = xebec_state::Transaction { operations, ..Default::default() };
        api.0.store().propose(transaction).await.expect("stored");
    };
    let old =
        json!({"metadata": {"name": "taken"}, "involvedObject": {"namespace": "default"}, "message": "Mine"});
    api.create("events", object(old)).await;
    for (namespace, name) in [("default", "a"), ("default", "taken"), ("gone", "b")] {
        apart(namespace, name).await;
    }
    api.0.move_separate_events(&admin()).await.expect("moved");
    assert_eq!(api.0.state().list(row.storage_name(), None).count(), 0);
    let found = api.0.list(&admin(), &target("events", ""), &ListOptions::default()).await.expect("a list");
    let actual: Vec<_> = found.items.iter().map(|event| (event.name(), event.text(&["message"]))).collect();
    assert_eq!(actual, [("a", "It runs"), ("taken", "Mine")]);
    let revision = api.0.state().revision();
    api.0.move_separate_events(&admin()).await.expect("nothing to do");
    assert_eq!(api.0.state().revision(), revision);
}

#[tokio::test]
async fn scaling_keeps_a_template_that_lacks_a_newer_default() {
    let api = api().await;
    let web = target("deployments", "web");
    let mut stored = api.create("deployments", super::samples::sample(&web.row, "web")).await;
    stored.set(&["spec", "template", "spec", "schedulerName"], "");
    let operations = vec![codec::put(web.key(), &stored)];
    api.0
        .store()
        .propose(xebec_state::Transaction { operations, ..Default::default() })
        .await
        .expect("stored");
    let scaled = api.patch(&web, json!({"spec": {"replicas": 3}})).await;
    assert_eq!(scaled.get(&["spec", "template"]), stored.get(&["spec", "template"]));
}
