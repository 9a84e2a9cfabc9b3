//! Runs the pod workers of an agent with a fake API, a fake runtime and a shared clock.

use std::sync::{Arc, Mutex};
use std::time::Duration;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use jiff::Timestamp;
use tempfile::TempDir;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::object::Object;
use xebec_client::fake::{FakeMaster, client_for};
use xebec_client::{Cache, Client};
use xebec_json::{Value, json};
use xebec_runtime::Runtime;
use xebec_runtime::fake::FakeRuntime;
use xebec_validation::validate_static_pod;

use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::config::eviction_signal::EvictionSignal;
use crate::config::eviction_thresholds::EvictionConfig;
use crate::drain::requests::DrainRequests;
use crate::node::drain_order::ShutdownWindow;
use crate::node::host_resources::{HostMonitor, HostResources, ResourceLevel};
use crate::run::{self, PodTasks};
use crate::session::node_service::NodeService;

/// How long a test waits for a condition, in paused time.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1000);
/// For tests whose clock is not paused.
const REAL_WAIT_TIMEOUT: Duration = Duration::from_secs(120);
/// The pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

pub(super) struct TestCluster {
    pub(super) api: FakeMaster,
    pub(super) runtime: Arc<FakeRuntime>,
    pub(super) config: AgentConfig,
    /// The agent's cache of Services.
    pub(super) services: Arc<Cache>,
    client: Client,
    clock: Clock,
    pub(super) host: HostMonitor,
    /// The resource levels of the fake host.
    resources: Arc<Mutex<HostResources>>,
    pub(crate) pod_tasks: PodTasks,
    stop: CancellationToken,
    _dir: TempDir,
}

impl TestCluster {
    /// Starts an agent without pods.
    pub(super) async fn start() -> Self {
        Self::start_with(EvictionConfig::default()).await
    }

    /// Starts an agent with these eviction thresholds.
    pub(super) async fn start_with(eviction: EvictionConfig) -> Self {
        let api = FakeMaster::start().await;
        let client = client_for(&[&api]);
        let dir = TempDir::new().expect("a folder");
        let config = AgentConfig {
            name: "n1".into(),
            taints: Vec::new(),
            external_address: None,
            data_dir: dir.path().to_owned(),
            address: [192, 0, 2, 1].into(),
            masters: Vec::new(),
            token_file: None,
            images_dir: None,
            registries: Default::default(),
            registries_file: None,
            network: Default::default(),
            labels: [("tier".to_owned(), "front".to_owned())].into(),
            system_reserved: Default::default(),
            eviction,
            pod_pids_limit: 4096,
            fencing: None,
            kubelet: Default::default(),
            static_pods_dir: None,
            allowed_unsafe_sysctls: Vec::new(),
            container_logs: Default::default(),
            cpu_manager_policy: Default::default(),
            deleted_volume_hours: 24,
            enable_selinux: false,
            allow_upgrades: false,
            image_credential_provider: None,
        };
        std::fs::create_dir(dir.path().join("pki")).expect("a folder");
        std::fs::write(dir.path().join("pki/ca.crt"), "the CA").expect("a file");
        let runtime = Arc::new(FakeRuntime::new());
        let base = "2026-01-01T00:00:00Z".parse::<Timestamp>().expect("a time");
        let started = Instant::now();
        let clock = Clock::new(move || base + started.elapsed());
        let resources = Arc::new(Mutex::new(HostResources::new()));
        let measured = resources.clone();
        let mut host = HostMonitor::new(move || measured.lock().expect("lock is not poisoned").clone());
        host.sysfs = dir.path().join("sys").into();
        let services = crate::cluster_caches::watch_services(&client);
        let stop = CancellationToken::new();
        let dyn_runtime: Arc<dyn Runtime> = runtime.clone();
        let inputs = run::PodInputs::without_policies(&services, validate_static_pod);
        let pod_tasks = run::spawn_pod_tasks(&config, &client, &dyn_runtime, &clock, &host, &inputs, &stop);
        Self { api, runtime, config, services, client, clock, host, resources, pod_tasks, stop, _dir: dir }
    }

    /// Restarts the agent. The new one knows only the data folder, the runtime and the API.
    pub(super) async fn restart(&mut self) {
        self.restart_after(|_| ()).await;
    }

    /// Restarts the agent, and calls `meanwhile` before the new one starts.
    pub(super) async fn restart_after(&mut self, meanwhile: impl FnOnce(&Self)) {
        self.restart_with(|cluster| {
            meanwhile(cluster);
            cluster.config.clone()
        })
        .await;
    }

    /// Restarts the agent with another configuration.
    pub(super) async fn restart_with(&mut self, configure: impl FnOnce(&Self) -> AgentConfig) {
        self.stop_tasks().await;
        self.config = configure(self);
        self.client = client_for(&[&self.api]);
        self.services = crate::cluster_caches::watch_services(&self.client);
        self.stop = CancellationToken::new();
        let runtime: Arc<dyn Runtime> = self.runtime.clone();
        let Self { config, client, clock, host, services, stop, .. } = &*self;
        let inputs = run::PodInputs::without_policies(services, validate_static_pod);
        self.pod_tasks = run::spawn_pod_tasks(config, client, &runtime, clock, host, &inputs, stop);
    }

    async fn stop_tasks(&mut self) {
        self.stop.cancel();
        while let Some(ended) = self.pod_tasks.tasks.join_next().await {
            ended.expect("no task panics");
        }
    }

    /// Starts the task that writes the Node object. It ends with the agent.
    pub(super) fn spawn_node_reporter(&self) -> JoinHandle<()> {
        let health = self.pod_tasks.health.clone();
        let reporter = run::node_reporter(&self.config, &self.client, &self.clock, &self.host, health, None);
        tokio::spawn(run::until_stopped(&self.stop, reporter.run()))
    }

    /// Makes the next node reporter depend on one more list.
    pub(super) fn require_list(&mut self, plural: &'static str, cache: Arc<Cache>) {
        self.pod_tasks.health.lists.0.push((plural, cache));
    }

    /// Starts the task that fences the node. It ends with the agent.
    pub(super) fn spawn_fencing(&mut self) {
        let fencing = self.pod_tasks.fencing.clone().run(self.clock.clone(), self.stop.clone());
        let fencing = Box::pin(fencing);
        self.pod_tasks.tasks.spawn(async { fencing.await.expect("the watchdog works") });
    }

    /// Starts the tasks for plugins and local-path volumes. They end with the agent.
    pub(super) fn spawn_storage_tasks(&mut self) {
        let PodTasks { tasks, volumes, folders, devices, health, .. } = &mut self.pod_tasks;
        run::spawn_storage_tasks(tasks, &self.config, volumes, folders, devices, health, &self.stop);
    }

    pub(super) fn drains(&self) -> &DrainRequests {
        &self.pod_tasks.drains
    }

    /// Announces a shutdown that the host delays for this long.
    pub(super) fn announce_shutdown(&self, length: Duration) {
        self.drains().set_shutdown(Some(ShutdownWindow { start: self.clock.now(), length }));
    }

    /// The service that masters call for streams.
    pub(super) fn node_service(&self) -> NodeService {
        let runtime: Arc<dyn Runtime> = self.runtime.clone();
        run::node_service(&self.config, &runtime, Some(self.pod_tasks.pods.clone()), &self.clock, &self.stop)
    }

    /// Sets the level of a host resource.
    pub(super) fn set_host_resource(&self, signal: EvictionSignal, available: u64, capacity: u64) {
        self.resources
            .lock()
            .expect("lock is not poisoned")
            .insert(signal, ResourceLevel { available, capacity });
    }

    /// Binds a pod to this node, as the API would store it. Returns its UID.
    pub(super) fn bind(&self, name: &str, spec: Value) -> String {
        self.put_pod(name, spec, json!([{"type": "PodScheduled", "status": "True"}]))
    }

    /// Like [`TestCluster::bind`], for a pod that names the node itself.
    pub(super) fn bind_without_scheduler(&self, name: &str, spec: Value) -> String {
        self.put_pod(name, spec, json!([]))
    }

    fn put_pod(&self, name: &str, mut spec: Value, conditions: Value) -> String {
        spec["nodeName"] = "n1".into();
        spec["automountServiceAccountToken"] =
            spec["automountServiceAccountToken"].as_bool().unwrap_or(false).into();
        self.put(json!({
            "apiVersion": "v1", "kind": "Pod", "metadata": {"name": name, "namespace": "default"},
            "spec": spec, "status": {"phase": "Pending", "qosClass": "BestEffort", "conditions": conditions},
        }))
    }

    /// Stores an object. Returns its UID.
    pub(super) fn put(&self, object: Value) -> String {
        let object = Object::from_json(object.to_string().as_bytes()).expect("an object");
        self.api.store.put(object).uid().to_owned()
    }

    /// Stores a ConfigMap or a Secret in the namespace of the pods.
    pub(super) fn put_source(&self, kind: &str, name: &str, entries: &[(&str, &str)]) {
        let encode = |text: &str| match kind {
            "Secret" => json!(BASE64_STANDARD.encode(text)),
            _ => json!(text),
        };
        let data: Value = entries.iter().map(|(key, text)| (*key, encode(text))).collect();
        self.put(
            json!({"apiVersion": "v1", "kind": kind, "metadata": {"name": name, "namespace": "default"},
            "data": data}),
        );
    }

    pub(super) fn pod(&self, name: &str) -> Option<Object> {
        self.api.store.get("pods", "default", name)
    }

    /// Changes a stored pod, as another client would.
    pub(super) fn update_pod(&self, name: &str, edit: impl FnOnce(&mut Object)) {
        let mut pod = self.pod(name).expect("a pod");
        edit(&mut pod);
        self.api.store.put(pod);
    }

    /// Marks a pod as deleted, with a grace period of 30 seconds.
    pub(super) fn delete_gracefully(&self, name: &str) {
        self.update_pod(name, |pod| {
            pod.set(&["metadata", "deletionTimestamp"], "2026-01-01T00:00:30Z");
            pod.set(&["metadata", "deletionGracePeriodSeconds"], 30);
        });
    }

    pub(super) fn status(&self, name: &str) -> Value {
        self.pod(name).and_then(|pod| pod.get(&["status"]).cloned()).unwrap_or_default()
    }

    /// The status of the pod's only container.
    pub(super) fn container(&self, name: &str) -> Value {
        self.status(name)["containerStatuses"][0].clone()
    }

    /// The status of one of the pod's conditions.
    pub(super) fn condition(&self, name: &str, kind: &str) -> Value {
        let conditions = self.status(name)["conditions"].as_array().cloned().unwrap_or_default();
        conditions.into_iter().find(|c| c["type"] == kind).map(|c| c["status"].clone()).unwrap_or_default()
    }

    /// Waits for a condition, in steps of paused time.
    pub(super) async fn until(&self, description: &str, condition: impl Fn(&Self) -> bool) {
        let deadline = Instant::now() + WAIT_TIMEOUT;
        let real_start = std::time::Instant::now();
        while !condition(self) {
            if Instant::now() > deadline || real_start.elapsed() > REAL_WAIT_TIMEOUT {
                let pods = self.api.store.list("pods", "");
                panic!("{description}: {pods:#?}");
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Waits until the pod's only container is in a state for a reason.
    pub(super) async fn until_state(&self, name: &str, state: &str, reason: &str) {
        let description = format!("{name} {state} {reason}");
        self.until(&description, |cluster| cluster.container(name)["state"][state]["reason"] == reason).await;
    }

    pub(super) async fn until_running(&self, name: &str) {
        self.until(name, |cluster| cluster.container(name)["state"]["running"].is_object()).await;
    }

    /// Advances the paused time, in small steps because requests are answered in real time.
    pub(super) async fn advance_seconds(&self, seconds: u64) {
        for _ in 0..seconds * 10 {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// All events in order of creation, as `COUNT TYPE REASON MESSAGE`.
    pub(super) fn events(&self) -> Vec<String> {
        let mut events = self.api.store.list("events", "");
        events.sort_by_key(|event| event.uid().trim_start_matches("uid-").parse::<u64>().expect("a number"));
        let line = |event: &Object| {
            let count = event.get(&["count"]).cloned().unwrap_or_default();
            let kind = event.text(&["type"]);
            let reason = event.text(&["reason"]);
            format!("{count} {kind} {reason} {}", event.text(&["message"]))
        };
        events.iter().map(line).collect()
    }

    /// Waits for an event.
    pub(super) async fn until_event(&self, line: &str) {
        self.until(line, |cluster| cluster.events().iter().any(|event| event == line)).await;
    }

    /// Stops the agent.
    pub(super) async fn stop(mut self) {
        self.stop_tasks().await;
    }
}

/// A spec of one container named `web`.
pub(super) fn single_container(image: &str, policy: &str) -> Value {
    json!({"restartPolicy": policy, "containers": [{"name": "web", "image": image}]})
}
