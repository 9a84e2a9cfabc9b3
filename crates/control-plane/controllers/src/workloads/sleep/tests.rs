//! Tests with all controllers together, which only events and their own timers drive.

use expect_test::expect;
use xebec_json::{Value, json};

use super::*;
use crate::all;
use crate::resources::{ENDPOINT_SLICES, EVENTS, VOLUME_CLAIMS};
use crate::tests::TestCluster;

struct SleepingShop {
    cluster: TestCluster,
    key: ObjectKey,
}

impl SleepingShop {
    /// A workload with two pods that sleeps after a minute, behind a Service with these further fields.
    fn new(kind: &str, service_spec: Value) -> Self {
        let mut cluster = TestCluster::new();
        let controllers = all();
        cluster.run_controllers(&Vec::from_iter(controllers.iter().map(AsRef::as_ref)));
        cluster.put_node("n1");
        cluster.put(json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop"}}));
        let metadata = json!({"namespace": "shop", "name": "web", "annotations": {SLEEP_AFTER: "1m"}});
        let template =
            json!({"metadata": {"labels": {"app": "web"}}, "spec": {"containers": [{"image": "v1"}]}});
        let mut spec =
            json!({"replicas": 2, "selector": {"matchLabels": {"app": "web"}}, "template": template});
        if kind == "StatefulSet" {
            spec["volumeClaimTemplates"] =
                json!([{"metadata": {"name": "data"}, "spec": {"storageClassName": ""}}]);
            spec["persistentVolumeClaimRetentionPolicy"] = json!({"whenScaled": "Delete"});
        }
        let workload =
            cluster.put(json!({"apiVersion": "apps/v1", "kind": kind, "metadata": metadata, "spec": spec}));
        let mut service = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "web"},
            "spec": {"selector": {"app": "web"}, "ports": [{"port": 80}]}});
        for (field, value) in service_spec.as_object().into_iter().flatten() {
            service["spec"][field] = value.clone();
        }
        cluster.put(service);
        cluster.run_by_events(&controllers);
        Self { cluster, key: key_of(&workload) }
    }

    fn asleep(kind: &str) -> Self {
        let mut shop = Self::new(kind, json!({}));
        assert_eq!(shop.wait(70), "asleep, 0 pods, 0 endpoints, 2 ready in the status");
        shop
    }

    /// Lets time pass, and describes the outcome.
    fn wait(&mut self, seconds: u64) -> String {
        self.cluster.run_by_events(&all());
        for _ in 0..seconds {
            self.cluster.advance(1);
            self.cluster.heartbeat_all_except(&[]);
            if !self.cluster.reconcile(&Sleep, &self.key).actions.is_empty() {
                self.cluster.run_by_events(&all());
            }
        }
        let workload = self.cluster.get(&self.key.resource, "shop", "web").expect("it exists");
        let slice = &self.cluster.list(ENDPOINT_SLICES, Some("shop"))[0];
        let endpoints = slice.get(&["endpoints"]).and_then(Value::as_array).into_iter().flatten();
        format!(
            "{}, {} pods, {} endpoints, {} ready in the status",
            if xebec_model::sleep_names::is_asleep(&workload) { "asleep" } else { "awake" },
            self.pod_uids().len(),
            endpoints.filter(|endpoint| endpoint["conditions"]["serving"] == true).count(),
            status::READY_REPLICAS.get(&workload)
        )
    }

    fn pod_uids(&self) -> Vec<String> {
        self.cluster.list(PODS, Some("shop")).iter().map(|pod| pod.uid().to_owned()).collect()
    }

    /// Does what a master does when a proxy reports a use.
    fn connect(&mut self) {
        let now = self.cluster.now;
        self.cluster.edit_unchecked(&self.key.resource, "shop", "web", |workload| {
            let state = SleepState::find(workload).expect("a state");
            state.after_use(Duration::from_secs(60), now).unwrap_or(state).write_to(workload);
        });
    }

    fn warnings(&self) -> String {
        let events = self.cluster.list(EVENTS, Some("shop"));
        let own = events.iter().filter(|event| event.text(&["reason"]).starts_with("Cannot"));
        own.map(|event| event.text(&["message"])).collect()
    }
}

const RUNNING: &str = "awake, 2 pods, 2 endpoints, 2 ready in the status";

#[test]
fn an_unused_workload_loses_its_endpoints_and_then_its_pods() {
    for kind in ["Deployment", "StatefulSet"] {
        let mut shop = SleepingShop::new(kind, json!({}));
        assert_eq!(shop.wait(50), RUNNING);
        shop.connect();
        assert_eq!(shop.wait(63), RUNNING);
        assert_eq!(shop.wait(1), "asleep, 2 pods, 0 endpoints, 2 ready in the status");
        assert_eq!(shop.wait(4), "asleep, 0 pods, 0 endpoints, 2 ready in the status");
        shop.connect();
        assert_eq!(shop.wait(0), RUNNING);
    }
}

#[test]
fn a_connection_between_the_two_steps_keeps_the_pods() {
    let mut shop = SleepingShop::new("Deployment", json!({}));
    let pods = shop.pod_uids();
    assert!(shop.wait(66).starts_with("asleep"));
    shop.connect();
    assert_eq!(shop.wait(10), RUNNING);
    assert_eq!(shop.pod_uids(), pods);
}

#[test]
fn a_new_leader_waits_for_the_proxies() {
    let mut shop = SleepingShop::new("Deployment", json!({}));
    assert!(shop.wait(66).starts_with("asleep, 2 pods"));
    shop.cluster.listening_since = shop.cluster.now;
    assert!(shop.wait(9).starts_with("asleep, 2 pods"));
    assert!(shop.wait(1).starts_with("asleep, 0 pods"));
}

#[test]
fn a_pod_that_has_just_crashed_keeps_it_awake() {
    let mut shop = SleepingShop::new("Deployment", json!({}));
    shop.cluster.advance(70);
    for pod in shop.cluster.list(PODS, Some("shop")) {
        shop.cluster
            .edit_unchecked(PODS, "shop", pod.name(), |it| it.set(&["status", "conditions"], json!([])));
    }
    assert!(shop.cluster.reconcile(&Sleep, &shop.key).actions.is_empty());
}

#[test]
fn sleep_is_no_scaling_that_deletes_claims() {
    let shop = SleepingShop::asleep("StatefulSet");
    assert_eq!(
        shop.cluster.list(VOLUME_CLAIMS, Some("shop")).iter().filter(|it| !it.is_terminating()).count(),
        2
    );
}

/// The claims, each with the workload that it is kept for.
fn claims(shop: &SleepingShop) -> String {
    let describe = |claim: &Object| {
        format!("{} {}; ", claim.name(), claim.annotation("xebec.io/kept-for").unwrap_or("-"))
    };
    shop.cluster.list(VOLUME_CLAIMS, Some("shop")).iter().map(describe).collect()
}

#[test]
fn a_deleted_claim_stays_through_sleep_and_waking_and_ends_with_its_pod() {
    let mut shop = SleepingShop::asleep("StatefulSet");
    shop.cluster.delete(VOLUME_CLAIMS, "shop", "data-web-1", None);
    shop.wait(0);
    assert_eq!(claims(&shop), "data-web-0 -; data-web-1 StatefulSet/web; ");
    shop.connect();
    assert_eq!(shop.wait(0), RUNNING);
    assert_eq!(claims(&shop), "data-web-0 -; data-web-1 -; ");
    let is_deleted = |shop: &SleepingShop| {
        shop.cluster.get(VOLUME_CLAIMS, "shop", "data-web-1").is_none_or(|claim| claim.is_terminating())
    };
    assert!(is_deleted(&shop), "the pod has woken on the old claim");
    shop.cluster.delete(PODS, "shop", "web-1", None);
    assert_eq!(shop.wait(0), RUNNING);
    assert!(!is_deleted(&shop), "the next pod gets a new claim");
}

#[test]
fn a_deleted_claim_goes_with_its_sleeping_deployment() {
    let mut shop = SleepingShop::new("Deployment", json!({}));
    for name in ["data", "unused"] {
        shop.cluster.put(json!({"apiVersion": "v1", "kind": "PersistentVolumeClaim",
            "metadata": {"namespace": "shop", "name": name}, "spec": {"storageClassName": ""}}));
    }
    let volumes = json!([{"name": "v", "persistentVolumeClaim": {"claimName": "data"}}]);
    shop.cluster
        .edit(DEPLOYMENTS, "shop", "web", |it| it.set(&["spec", "template", "spec", "volumes"], volumes));
    shop.wait(0);
    for name in ["data", "unused"] {
        shop.cluster.delete(VOLUME_CLAIMS, "shop", name, None);
    }
    assert!(shop.wait(70).starts_with("asleep, 0 pods"));
    assert_eq!(claims(&shop), "data Deployment/web; ");
    shop.cluster.delete(DEPLOYMENTS, "shop", "web", None);
    shop.cluster.run_by_events(&all());
    assert_eq!(claims(&shop), "");
}

#[test]
fn a_pod_that_is_woken_waits_for_the_one_that_falls_asleep() {
    let mut shop = SleepingShop::new("Deployment", json!({}));
    shop.cluster.edit(DEPLOYMENTS, "shop", "web", |deployment| {
        deployment.set(&["spec", "strategy"], json!({"type": "Recreate"}));
        deployment.set(&["spec", "replicas"], 1);
    });
    assert!(shop.wait(66).starts_with("asleep, 1 pods"));
    let old = shop.cluster.list(PODS, Some("shop")).remove(0);
    shop.cluster.advance(5);
    shop.cluster.reconcile(&Sleep, &shop.key);
    shop.connect();
    shop.cluster.run_controllers(&[&Sleep, &workloads::replica_set::ReplicaSet]);
    let pods = shop.cluster.list(PODS, Some("shop"));
    let new = pods.iter().find(|pod| pod.uid() != old.uid()).expect("a pod is woken");
    assert_eq!(new.annotation("xebec.io/starts-after"), Some(old.name()));
    shop.cluster.heartbeat_all_except(&[]);
    assert_eq!(shop.wait(0), "awake, 1 pods, 1 endpoints, 1 ready in the status");
}

#[test]
fn a_change_wakes_it() {
    for kind in ["Deployment", "StatefulSet"] {
        let mut shop = SleepingShop::asleep(kind);
        shop.cluster.edit(&shop.key.resource, "shop", "web", |it| it.set(&["spec", "replicas"], 3));
        assert_eq!(shop.wait(0), "awake, 3 pods, 3 endpoints, 3 ready in the status");

        let mut shop = SleepingShop::asleep(kind);
        shop.cluster
            .edit(&shop.key.resource, "shop", "web", |it| it.set(&["metadata", "annotations"], json!({})));
        assert_eq!(shop.wait(70), RUNNING);
        assert_eq!(shop.cluster.list(ENDPOINT_SLICES, Some("shop"))[0].annotations().count(), 0);

        let mut shop = SleepingShop::asleep(kind);
        shop.cluster.edit(SERVICES, "shop", "web", |it| it.set(&["spec", "selector", "app"], "other"));
        assert_eq!(shop.wait(0), "awake, 2 pods, 0 endpoints, 2 ready in the status");
    }
}

#[test]
fn what_cannot_wake_it_is_reported() {
    let mut headless = SleepingShop::new("StatefulSet", json!({"clusterIP": "None"}));
    assert_eq!(headless.wait(70), RUNNING);
    expect!["It stays awake, because no connection could wake it: it needs a Service with a ClusterIP and a TCP port, which selects at most 16 workloads that sleep"].assert_eq(&headless.warnings());
    let ports = json!([{"name": "tcp", "port": 53}, {"name": "udp", "port": 53, "protocol": "UDP"}]);
    expect!["Clients of the UDP ports of Service web neither wake it nor keep it awake"]
        .assert_eq(&SleepingShop::new("Deployment", json!({"ports": ports})).warnings());
}

#[test]
fn a_service_that_sleep_would_break_keeps_it_awake() {
    let mut local = SleepingShop::new("Deployment", json!({"internalTrafficPolicy": "Local"}));
    assert_eq!(local.wait(70), RUNNING);
    assert_eq!(local.warnings(), "It stays awake, because Service web has the internalTrafficPolicy Local");
    assert_eq!(local.cluster.list(ENDPOINT_SLICES, Some("shop"))[0].annotations().count(), 0);

    let mut shop = SleepingShop::new("StatefulSet", json!({}));
    shop.cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "zero"},
        "spec": {"selector": {"apps.kubernetes.io/pod-index": "0"}, "ports": [{"port": 80}]}}),
    );
    // Only its timer leads to this Service.
    shop.cluster.reconcile(&Sleep, &shop.key);
    assert_eq!(shop.wait(70), RUNNING);
    assert_eq!(
        shop.warnings(),
        "It stays awake, because Service zero selects its pods by a label that their template lacks"
    );
}

#[test]
fn sleep_does_not_upgrade_pods_that_were_kept_old() {
    let mut shop = SleepingShop::new("StatefulSet", json!({}));
    shop.cluster.edit(STATEFUL_SETS, "shop", "web", |set| {
        set.set(&["spec", "updateStrategy"], json!({"type": "OnDelete"}));
        set.set(&["spec", "template", "spec", "containers"], json!([{"image": "v2"}]));
    });
    assert_eq!(shop.wait(70), RUNNING);
}

#[test]
fn a_change_with_recreate_starts_no_old_pod() {
    let mut shop = SleepingShop::asleep("Deployment");
    shop.cluster.edit(DEPLOYMENTS, "shop", "web", |deployment| {
        deployment.set(&["spec", "strategy"], json!({"type": "Recreate"}));
        deployment.set(&["spec", "template", "spec", "containers"], json!([{"image": "v2"}]));
    });
    shop.cluster.run_controllers(&[&Sleep, &workloads::replica_set::ReplicaSet]);
    assert!(shop.pod_uids().is_empty());
    assert_eq!(shop.wait(0), RUNNING);
}
