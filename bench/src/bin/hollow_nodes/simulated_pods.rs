//! Answers the pods of a simulated node with the requests of an agent: a token, three events, a status, and a watch
//! of each mounted ConfigMap.

use std::collections::HashSet;
use std::net::IpAddr;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;

use jiff::Timestamp;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_client::{ApiError, Cache, CacheSelection, Client, DeleteParams, Reason};
use xebec_json::{Value, json};
use xebec_model::{PodPhase, config_map, container, event, pod, service_account, volume, volume_mount};

use crate::simulated_watches;

const RETRY_INTERVAL: Duration = Duration::from_secs(1);

struct SimulatedNode {
    client: Client,
    name: String,
    address: IpAddr,
    /// By namespace and name.
    watched_config_maps: Mutex<HashSet<(String, String)>>,
}

/// Runs until the process ends.
pub(crate) async fn run(client: Client, name: String, address: IpAddr) {
    let selection =
        CacheSelection { field_selector: format!("spec.nodeName={name}"), ..CacheSelection::all(pod::KIND) };
    let if_waiting =
        |pod: Object| (pod.is_terminating() || pod::phase(&pod) == PodPhase::Pending).then_some(pod);
    let (pods, mut changes) = Cache::start_with(client.clone(), selection, if_waiting);
    let node = Arc::new(SimulatedNode { client, name, address, watched_config_maps: Mutex::default() });
    let mut handled = HashSet::new();
    loop {
        for pod in pods.list().iter().filter_map(|pod| Option::as_ref(pod)) {
            if handled.insert((pod.uid().to_owned(), pod.is_terminating())) {
                tokio::spawn(node.clone().handle(pod.clone(), handled.len()));
            }
        }
        // Missed changes lead to another look too.
        let _ = changes.recv().await;
    }
}

impl SimulatedNode {
    /// `number` tells the pod from the others of its node.
    async fn handle(self: Arc<Self>, pod: Object, number: usize) {
        if !pod.is_terminating() {
            self.watch_config_maps(&pod).await;
        }
        loop {
            let outcome = if pod.is_terminating() {
                let params = DeleteParams {
                    grace_period_seconds: Some(0),
                    uid: pod.uid().into(),
                    ..DeleteParams::default()
                };
                self.client.delete(pod::KIND, pod.namespace(), pod.name(), &params).await.map(drop)
            } else {
                self.start(pod.clone(), number).await
            };
            if !outcome.is_err_and(|error| {
                !matches!(error.reason, Reason::NotFound | Reason::Forbidden | Reason::Conflict)
            }) {
                return;
            }
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
    }

    async fn watch_config_maps(&self, pod: &Object) {
        for mounted in pod::spec::VOLUMES.get(pod) {
            let Some(name) = volume::config_map::NAME.find(mounted) else { continue };
            let key = (pod.namespace().to_owned(), name.to_owned());
            if !self.watched_config_maps.lock().unwrap_or_else(PoisonError::into_inner).insert(key) {
                continue;
            }
            let selection = CacheSelection {
                namespace: pod.namespace().to_owned(),
                field_selector: format!("metadata.name={name}"),
                ..CacheSelection::all(config_map::KIND)
            };
            simulated_watches::follow(&self.client, selection).await;
        }
    }

    async fn start(&self, mut pod: Object, number: usize) -> Result<(), ApiError> {
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()});
        let request =
            Object::from_typed(&json!({"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest",
            "spec": {"expirationSeconds": 3607, "boundObjectRef": owner}}));
        let account = pod::spec::SERVICE_ACCOUNT_NAME.get(&pod);
        self.client
            .create_subresource(service_account::KIND, pod.namespace(), account, "token", &request)
            .await?;
        let events = self.start_events(&pod);
        let status = self.running_status(&pod, number);
        pod::STATUS.untyped().set(&mut pod, status);
        xebec_model::object::metadata::RESOURCE_VERSION.remove(&mut pod);
        xebec_model::object::metadata::MANAGED_FIELDS.remove(&mut pod);
        let send_events = async {
            for event in events {
                // An agent does not repeat an event either.
                let _ = self.client.create(event::KIND, &event).await;
            }
        };
        tokio::join!(self.client.update_status(pod::KIND, &pod), send_events).0.map(drop)
    }

    fn start_events(&self, pod: &Object) -> [Object; 3] {
        let first = pod::spec::CONTAINERS.get(pod).next();
        let [name, image] =
            [container::NAME, container::IMAGE].map(|field| first.map_or("", |it| field.get(it)));
        let messages = [
            ("Pulled", format!("Container image {image:?} already present on machine")),
            ("Created", format!("Created container: {name}")),
            ("Started", format!("Started container {name}")),
        ];
        messages.map(|(reason, message)| {
            let now = Timestamp::now();
            Object::from_typed(&json!({
                "apiVersion": "v1", "kind": "Event",
                "metadata": {"name": format!("{}.{:x}", pod.name(), now.as_nanosecond()), "namespace": pod.namespace()},
                "involvedObject": {"apiVersion": "v1", "kind": "Pod", "namespace": pod.namespace(), "name": pod.name(),
                    "uid": pod.uid(), "fieldPath": format!("spec.containers{{{name}}}")},
                "type": "Normal", "reason": reason, "message": message,
                "source": {"component": "kubelet", "host": self.name},
                "reportingComponent": "kubelet", "reportingInstance": self.name,
                "firstTimestamp": rfc3339(now), "lastTimestamp": rfc3339(now), "count": 1,
            }))
        })
    }

    fn running_status(&self, pod: &Object, number: usize) -> Value {
        let now = rfc3339(Timestamp::now());
        let conditions =
            ["PodReadyToStartContainers", "Initialized", "Ready", "ContainersReady", "PodScheduled"]
                .map(|kind| json!({"type": kind, "status": "True", "lastTransitionTime": now}));
        let containers = pod::spec::CONTAINERS.get(pod).map(|it| {
            let mounts = container::VOLUME_MOUNTS.get(it).map(|mount| {
                json!({"mountPath": volume_mount::MOUNT_PATH.get(mount), "name": volume_mount::NAME.get(mount),
                    "readOnly": true, "recursiveReadOnly": "Disabled"})
            });
            let name = container::NAME.get(it);
            json!({"name": name, "containerID": format!("xebec://{}/{name}.0", pod.uid()),
                "image": container::IMAGE.get(it), "imageID": format!("sha256:{:064}", 0), "ready": true, "started": true,
                "resources": container::RESOURCES.json(it), "restartCount": 0, "state": {"running": {"startedAt": now}},
                "volumeMounts": mounts.collect::<Value>()})
        });
        let address = self.pod_address(number);
        json!({"phase": "Running", "conditions": conditions, "containerStatuses": containers.collect::<Value>(),
            "hostIP": self.address, "hostIPs": [{"ip": self.address}], "podIP": address, "podIPs": [{"ip": address}],
            "observedGeneration": pod.generation(), "qosClass": pod::status::QOS_CLASS.json(pod), "startTime": now})
    }

    /// Unique in the cluster, but not from the node's range: nothing routes to it.
    fn pod_address(&self, number: usize) -> String {
        let IpAddr::V4(host) = self.address else { return self.address.to_string() };
        let [.., high, low] = host.octets();
        format!("10.{}.{low}.{}", 128 + high, number % 250 + 2)
    }
}
