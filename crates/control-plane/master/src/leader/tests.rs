//! Tests of the leader's loops with a store in memory and paused time. Without leadership they write
//! nothing.

mod device_scheduling;
mod isolation;
mod lost_events;
mod preemption;
mod reconciled_kinds;
mod slow_webhooks;
mod volume_scheduling;

use std::sync::Arc;
use std::time::Duration;

use expect_test::expect;
use prometheus_client::registry::Registry;
use tokio::sync::watch;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::error::Reason;
use xebec_apimachinery::object::Object;
use xebec_apiserver::clock::{Clock as _, SystemClock};
use xebec_apiserver::fake::{MemoryStore, ProposalFault};
use xebec_apiserver::store::decode_entry;
use xebec_apiserver::{ApiServer, ApiServerSettings, DeleteOptions, RequestContext, Target, system_objects};
use xebec_controllers::{Action, ClusterSettings};
use xebec_json::{Value, json};
use xebec_kinds::resource_table;
use xebec_raft::Leadership;

use super::execute::execute;
use super::{LeaderContext, LeaderTerm, QueueMetrics, SchedulerMetrics, lead, wakeups};
use crate::events::EventRecorder;
use crate::pki::ClusterKeys;

struct TestCluster {
    store: Arc<MemoryStore>,
    api: Arc<ApiServer>,
    leadership: watch::Sender<Leadership>,
    stop: CancellationToken,
    loops: JoinHandle<()>,
}

fn leading(term: Option<u64>) -> Leadership {
    Leadership { leading: term, ..Leadership::default() }
}

fn term(api: &Arc<ApiServer>) -> LeaderTerm {
    let context = leader_context(api);
    let cancellation = CancellationToken::new();
    LeaderTerm {
        number: 1,
        since: Instant::now(),
        events: Arc::new(EventRecorder::new(context.api.clone())),
        context,
        settings: Arc::default(),
        objects: Arc::default(),
        queue_metrics: QueueMetrics::new(&mut Registry::default()),
        scheduler_metrics: Arc::new(SchedulerMetrics::new(&mut Registry::default())),
        cancellation,
    }
}

fn leader_context(api: &Arc<ApiServer>) -> Arc<LeaderContext> {
    let store = api.store().clone();
    let (sender, revisions) = watch::channel(0);
    tokio::spawn(async move { wakeups::relay(&*store, sender).await });
    Arc::new(LeaderContext {
        duties: super::LeaderDuties::WholeCluster,
        max_held_bytes: 32 << 10,
        master: std::sync::Weak::new(),
        api: api.clone(),
        revisions,
        settings: ClusterSettings::default(),
        keys: watch::channel(Arc::new(ClusterKeys::create("test", SystemClock.now()).expect("keys"))).1,
        clock: Arc::new(SystemClock),
        last_seen: Arc::new(|_| Some(SystemClock.now())),
        running_since: Instant::now(),
        listening_since: Arc::new(Instant::now),
        unavailable_masters: Arc::new(Vec::new),
        masters: Arc::new(|| vec!["10.99.0.11:6443".to_owned()]),
        peers: Arc::new(Vec::new),
        disabled_parts: Arc::new(Vec::new),
        returned_nodes: Arc::default(),
    })
}

impl TestCluster {
    async fn start() -> Self {
        let store = Arc::new(MemoryStore::default());
        let api = Arc::new(ApiServer::new(store.clone(), ApiServerSettings::default()));
        let (leadership, receiver) = watch::channel(leading(None));
        let stop = CancellationToken::new();
        let loops = tokio::spawn(lead(leader_context(&api), receiver, stop.clone()));
        let cluster = Self { store, api, leadership, stop, loops };
        for object in system_objects::all() {
            cluster.create(object).await;
        }
        cluster
    }

    async fn create(&self, object: Object) {
        let kinds = self.api.kinds(&self.api.state());
        let row = kinds.by_kind(object.api_version(), object.kind()).expect("a known kind");
        let target = Target::object(row, object.namespace(), "");
        self.api.create(&RequestContext::system("test", 1), &target, object).await.expect("created");
    }

    async fn create_json(&self, value: Value) {
        self.create(Object::from_typed(&value)).await;
    }

    /// Creates a Node and reports its status, as an agent does.
    async fn join_node(&self, name: &str, cpu: &str) {
        let node = json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "status": {
            "allocatable": {"cpu": cpu, "memory": "1Gi", "pods": "110"},
            "conditions": [{"type": "Ready", "status": "True"}]}});
        self.create_json(node.clone()).await;
        let row = resource_table::find("", "nodes").expect("nodes are in the table");
        let target = Target::object(row, "", name).subresource("status");
        let context = RequestContext::system("test", 1);
        self.api.update(&context, &target, Object::from_typed(&node)).await.expect("status is updated");
    }

    /// Waits until the loops are idle. Paused time advances only when no task can run.
    async fn settle(&self) {
        tokio::time::sleep(Duration::from_secs(2)).await;
    }

    fn list(&self, resource: &str, namespace: &str) -> Vec<Object> {
        let state = self.api.store().state();
        state.list(resource, Some(namespace)).filter_map(|(_, _, entry)| decode_entry(entry)).collect()
    }

    fn pods(&self) -> Vec<String> {
        let pod = |pod: &Object| {
            let scheduled = xebec_model::condition::find(pod, "PodScheduled");
            let message =
                scheduled.and_then(|scheduled| scheduled.json()["message"].as_str()).unwrap_or_default();
            let name = pod.text(&["metadata", "generateName"]);
            let node = pod.text(&["spec", "nodeName"]);
            let name = name.rsplitn(3, '-').last().unwrap_or_default();
            format!("{name} on {node:?} {message}").trim().to_owned()
        };
        self.list("pods", "default").iter().map(pod).collect()
    }

    fn events(&self) -> Vec<String> {
        let is_about_pod = |event: &&Object| event.text(&["involvedObject", "kind"]) == "Pod";
        let events = self.list("events", "default");
        let summary = |event: &Object| format!("{} {}", event.text(&["type"]), event.text(&["reason"]));
        events.iter().filter(is_about_pod).map(summary).collect()
    }

    async fn shutdown(self) {
        self.stop.cancel();
        self.loops.await.expect("task does not panic");
    }
}

fn config_map(namespace: &str, name: &str) -> Value {
    json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": namespace, "name": name}})
}

fn deployment(name: &str, replicas: u32) -> Value {
    json!({"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "default", "name": name},
        "spec": {"replicas": replicas, "selector": {"matchLabels": {"app": name}}, "template": {
            "metadata": {"labels": {"app": name}},
            "spec": {"containers": [{"name": "main", "image": "busybox", "resources": {"requests": {"cpu": "100m"}}}]}}}})
}

#[tokio::test(start_paused = true)]
async fn a_deleted_definition_takes_its_objects_and_their_dependents() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    let versions = [("v1", false), ("v2", true)].map(|(name, served)| {
        json!({"name": name, "served": served, "storage": !served, "schema": {"openAPIV3Schema": {"type": "object"}}})
    });
    let definition = Object::from_typed(
        &json!({"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition",
        "metadata": {"name": "boats.a.io"},
        "spec": {"group": "a.io", "scope": "Cluster", "names": {"plural": "boats", "kind": "Boat"}, "versions": versions}}),
    );
    let target = Target::from_object(&definition).expect("a known kind");
    cluster.create(definition).await;
    cluster.settle().await;
    cluster.create_json(json!({"apiVersion": "a.io/v2", "kind": "Boat", "metadata": {"name": "a"}})).await;
    let boats = cluster.list("a.io/boats", "");
    let mut log = config_map("default", "log");
    log["metadata"]["ownerReferences"] =
        json!([{"apiVersion": "a.io/v2", "kind": "Boat", "name": "a", "uid": boats[0].uid()}]);
    cluster.create_json(log).await;
    cluster.settle().await;
    let has_log = || cluster.list("configmaps", "default").iter().any(|map| map.name() == "log");
    assert!(has_log());

    let context = RequestContext::system("test", 1);
    cluster.api.delete(&context, &target, &DeleteOptions::default()).await.expect("deleted");
    cluster.settle().await;
    assert_eq!((cluster.api.state().get(&target.key()), cluster.api.state().count("a.io/boats")), (None, 0));
    assert!(!has_log());
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn unschedulable_pods_report_the_reason_and_are_bound_later() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.create_json(deployment("web", 2)).await;
    cluster.settle().await;
    expect![[r#"
        [
            "web on \"\" no nodes available to schedule pods",
            "web on \"\" no nodes available to schedule pods",
        ]
    "#]]
    .assert_debug_eq(&cluster.pods());
    cluster.join_node("n1", "4").await;
    cluster.settle().await;
    expect![[r#"
        [
            "web on \"n1\"",
            "web on \"n1\"",
        ]
    "#]]
    .assert_debug_eq(&cluster.pods());
    let mut events = cluster.events();
    events.sort();
    expect![[r#"
        [
            "Normal Scheduled",
            "Normal Scheduled",
            "Normal WaitingForNode",
            "Normal WaitingForNode",
        ]
    "#]]
    .assert_debug_eq(&events);
    let before = cluster.api.store().state().revision();
    cluster.settle().await;
    assert_eq!(cluster.api.store().state().revision(), before, "idle loops write nothing");
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn metrics_show_the_work_of_the_leader() {
    let cluster = TestCluster::start().await;
    let value = |series: &str| {
        let text = cluster.api.scrape_metrics();
        text.lines().find_map(|line| line.strip_prefix(series)?.trim().parse::<usize>().ok())
    };
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.join_node("n1", "200m").await;
    cluster.create_json(deployment("web", 3)).await;
    cluster.settle().await;
    let pending = r#"scheduler_pending_pods{queue="unschedulable"}"#;
    let scheduled = r#"scheduler_schedule_attempts_total{profile="default-scheduler",result="scheduled"}"#;
    let pods = ["default", "kube-system"].map(|namespace| cluster.list("pods", namespace)).concat();
    let bound = pods.iter().filter_map(xebec_model::pod::node_name).count();
    assert!(0 < bound && bound < pods.len());
    assert_eq!([pending, scheduled].map(value), [Some(pods.len() - bound), Some(bound)]);
    let queue = |metric: &str| value(&format!(r#"workqueue_{metric}{{name="deployment"}}"#));
    assert!(queue("adds_total") > Some(0));
    assert_eq!(["depth", "work_duration_seconds_count"].map(queue), [Some(0), queue("adds_total")]);
    cluster.leadership.send_replace(leading(None));
    cluster.settle().await;
    assert_eq!((value(pending), queue("depth")), (Some(0), None));
    cluster.shutdown().await;
}

/// Events expire after an hour, but `describe` must still show the reason later.
#[tokio::test(start_paused = true)]
async fn unschedulable_pod_repeats_its_event() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.create_json(deployment("web", 1)).await;
    cluster.settle().await;
    assert_eq!(cluster.events(), ["Normal WaitingForNode"]);
    let row = resource_table::find("", "events").expect("events are in the table");
    for event in cluster.list("events", "default") {
        let target = Target::object(row, "default", event.name());
        let context = RequestContext::system("test", 1);
        cluster.api.delete(&context, &target, &DeleteOptions::default()).await.expect("deleted");
    }
    cluster.settle().await;
    assert_eq!(cluster.events(), Vec::<String>::new());
    tokio::time::sleep(Duration::from_secs(300)).await;
    assert_eq!(cluster.events(), ["Warning FailedScheduling"]);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn leader_still_schedules_after_an_hour() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.join_node("n1", "4").await;
    tokio::time::sleep(Duration::from_secs(3600)).await;
    cluster.create_json(deployment("web", 1)).await;
    cluster.settle().await;
    assert_eq!(cluster.pods(), ["web on \"n1\""]);
    assert_eq!(cluster.events(), ["Normal Scheduled"]);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn loops_write_nothing_without_leadership_or_in_another_term() {
    let cluster = TestCluster::start().await;
    cluster.create_json(deployment("early", 1)).await;
    cluster.settle().await;
    assert_eq!(cluster.pods(), Vec::<String>::new(), "the master does not lead yet");
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.settle().await;
    assert_eq!(cluster.pods().len(), 1, "a new leader reconciles existing objects");
    cluster.leadership.send_replace(leading(None));
    cluster.settle().await;
    cluster.create_json(deployment("late", 1)).await;
    cluster.settle().await;
    assert_eq!(cluster.pods().len(), 1, "the loops have stopped");
    // The store is in term 1, so it refuses writes that are fenced with term 2.
    cluster.leadership.send_replace(leading(Some(2)));
    cluster.settle().await;
    assert_eq!(cluster.pods().len(), 1, "a deposed leader's loops change nothing");
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.settle().await;
    assert_eq!(cluster.pods().len(), 2);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn failed_binding_is_retried_without_changes() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.join_node("n1", "4").await;
    cluster.settle().await;
    let spec = json!({"containers": [{"name": "main", "image": "busybox"}]});
    let metadata = json!({"namespace": "default", "name": "lone"});
    cluster.create_json(json!({"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec})).await;
    cluster.store.inject(ProposalFault::NoLeader);
    cluster.settle().await;
    assert_eq!(cluster.pods(), ["on \"n1\""]);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn concurrent_creates_complete_despite_a_refusal() {
    let cluster = TestCluster::start().await;
    let maps = [config_map("nowhere", "a"), config_map("default", "b"), config_map("default", "c")];
    let creates = maps.iter().map(|map| Action::Create(Object::from_typed(map))).collect();
    let refused = execute(&term(&cluster.api), "test", creates).await;
    assert_eq!(refused.expect_err("there is no such namespace").reason, Reason::NotFound);
    let maps = cluster.list("configmaps", "default");
    assert_eq!(maps.iter().map(Object::name).collect::<Vec<_>>(), ["b", "c"]);
    cluster.shutdown().await;
}

#[tokio::test(start_paused = true)]
async fn events_of_many_pods_become_one() {
    let cluster = TestCluster::start().await;
    cluster.leadership.send_replace(leading(Some(1)));
    cluster.create_json(deployment("web", 12)).await;
    cluster.settle().await;
    let events = cluster.list("events", "default");
    let created = events.iter().filter(|event| event.text(&["reason"]) == "SuccessfulCreate");
    let (combined, single): (Vec<&Object>, Vec<&Object>) =
        created.partition(|event| event.text(&["message"]).starts_with("(combined from similar events): "));
    assert_eq!((combined.len(), single.len()), (1, 9));
    cluster.shutdown().await;
}
