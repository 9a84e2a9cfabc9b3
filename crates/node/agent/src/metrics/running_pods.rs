//! `/runningpods`: the pods as the runtime knows them, whatever the API says.

use xebec_json::{Value, json};
use xebec_runtime::Sandbox;

use crate::container_run::{is_running, parse_run_id};

pub(super) fn list(sandboxes: &[Sandbox]) -> Value {
    let pods = sandboxes.iter().filter(|it| it.alive && !it.stopped).map(|pod| {
        let runs =
            pod.containers.iter().filter(|run| is_running(run)).filter_map(|run| parse_run_id(&run.id));
        let metadata = json!({"name": pod.name, "namespace": pod.namespace, "uid": pod.pod_uid});
        let containers = Value::from_iter(runs.map(|(name, _)| json!({"name": name})));
        json!({"metadata": metadata, "spec": {"containers": containers}})
    });
    json!({"kind": "PodList", "apiVersion": "v1", "metadata": {}, "items": Value::from_iter(pods)})
}
