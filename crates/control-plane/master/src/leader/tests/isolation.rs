//! Objects that must not hold up the others: those that are refused, and those on which a controller panics.

use xebec_apimachinery::object::Object;
use xebec_controllers::{Action, ClusterView, Controller, ObjectKey, Plan};
use xebec_json::json;

use super::{TestCluster, config_map, deployment, leading, term};
use crate::leader::driver;
use crate::leader::execute::execute;

/// Marks every ConfigMap as seen. Panics on the key of `no-key`, and on the plan of `no-plan`.
struct PanickingController;

impl Controller for PanickingController {
    fn name(&self) -> &'static str {
        "panicking"
    }

    fn keys(&self, _view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey> {
        assert_ne!(object.name(), "no-key", "intentional panic");
        let is_watched = resource == "configmaps";
        is_watched.then(|| ObjectKey::from_object(resource, object)).into_iter().collect()
    }

    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, _now: jiff::Timestamp) -> Plan {
        assert_ne!(key.name, "no-plan", "intentional panic");
        let mut plan = Plan::empty();
        let seen = view.get(&key.resource, &key.namespace, &key.name);
        if let Some(mut map) = seen.filter(|map| map.get(&["data"]).is_none()) {
            map.set(&["data", "seen"], "yes");
            plan.actions.push(Action::Update(map));
        }
        plan
    }

    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey> {
        view.list("configmaps", None).iter().flat_map(|map| self.keys(view, "configmaps", map)).collect()
    }
}

#[tokio::test(start_paused = true)]
async fn controller_panic_affects_only_its_object_and_is_reported() {
    let cluster = TestCluster::start().await;
    let create_all = async |namespace| {
        for name in ["no-key", "no-plan", "ok"] {
            cluster.create_json(config_map(namespace, name)).await;
        }
    };
    create_all("kube-public").await;
    let term = term(&cluster.api);
    let driver = tokio::spawn(driver::run(term.clone(), vec![Box::new(PanickingController)]));
    cluster.settle().await;
    create_all("default").await;
    cluster.settle().await;
    for namespace in ["kube-public", "default"] {
        let maps = cluster.list("configmaps", namespace);
        let events = cluster.list("events", namespace);
        let seen: Vec<_> = maps.iter().map(|map| (map.name(), map.text(&["data", "seen"]))).collect();
        assert_eq!(seen, [("no-key", ""), ("no-plan", ""), ("ok", "yes")]);
        let reported: Vec<_> =
            events.iter().map(|it| (it.text(&["involvedObject", "name"]), it.text(&["reason"]))).collect();
        assert_eq!(reported, [("no-plan", "ControllerPanicked")]);
    }
    term.cancellation.cancel();
    driver.await.expect("task does not panic");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn pods_start_slowly() {
    // The batches are 0, 1 to 2, 3 to 6, and 7 to 14.
    for (refused, created) in [(0, 0), (1, 2), (3, 6)] {
        let cluster = TestCluster::start().await;
        let pod = |number: usize| {
            let metadata = json!({"namespace": "default", "name": format!("p{number}")});
            let containers = if number == refused { json!([]) } else { json!([{"name": "c", "image": "i"}]) };
            let pod = json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": {"containers": containers}});
            Action::Create(Object::from_typed(&pod))
        };
        execute(&term(&cluster.api), "test", (0..15).map(pod).collect()).await.expect_err("one is invalid");
        assert_eq!(cluster.list("pods", "default").len(), created);
        cluster.shutdown().await;
    }
}

#[tokio::test(start_paused = true)]
async fn large_set_under_a_quota_reports_it_and_delays_no_other() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    let metadata = json!({"namespace": "kube-public", "name": "none"});
    let spec = json!({"hard": {"pods": "0"}});
    cluster
        .create_json(json!({"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": spec}))
        .await;
    cluster.settle().await;
    let mut large = deployment("large", 2_000_000_000);
    large["metadata"]["namespace"] = "kube-public".into();
    large["spec"]["template"]["spec"]["containers"][0]["args"] = json!(["x".repeat(1 << 20)]);
    cluster.create_json(large).await;
    cluster.create_json(deployment("web", 2)).await;
    cluster.settle().await;
    assert_eq!((cluster.pods().len(), cluster.list("pods", "kube-public").len()), (2, 0));
    let events = cluster.list("events", "kube-public");
    assert!(events.iter().any(|event| event.text(&["message"]).contains("exceeded quota")), "{events:?}");
    cluster.shutdown().await;
}
