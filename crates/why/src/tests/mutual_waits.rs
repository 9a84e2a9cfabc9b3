//! Tests for pods that wait for something that waits for them.

use expect_test::expect;
use xebec_json::json;

use super::{CREATED_AT, Situation, event, node, pod_with_state};

#[test]
fn a_helper_keeps_a_finished_pod_running() {
    let mut pod =
        pod_with_state("report", &json!({"terminated": {"exitCode": 0, "reason": "Completed"}}), &json!({}));
    pod["spec"]["restartPolicy"] = "Never".into();
    pod["spec"]["containers"] = json!([{"name": "web"}, {"name": "shipper"}]);
    let shipper = json!({"name": "shipper", "ready": true, "state": {"running": {"startedAt": CREATED_AT}}});
    pod["status"]["containerStatuses"] = json!([pod["status"]["containerStatuses"][0], shipper]);
    Situation::default().with(node("n1", "2", "4Gi")).with(pod).check("Pod/report", &expect!["Pod report does not end: its container web has finished, but shipper runs on; if shipper is only a helper, move it to initContainers with restartPolicy: Always, which ends it with the others."]);
}

#[test]
fn members_wait_for_names_that_need_them_ready() {
    let mut pod =
        pod_with_state("db-0", &json!({"running": {"startedAt": CREATED_AT}}), &json!({"started": true}));
    pod["metadata"]["labels"] = json!({"app": "db"});
    pod["spec"]["subdomain"] = "db".into();
    pod["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 8080}});
    let service = json!({"kind": "Service", "metadata": {"name": "db", "namespace": "default"}, "spec": {"clusterIP": "None", "selector": {"app": "db"}}});
    let situation = Situation::default().with(node("n1", "2", "4Gi")).with(pod).with(service);
    let failure =
        event("Pod/db-0", "Unhealthy", "Readiness probe failed: Connection refused (os error 111)", 5);
    situation.with(failure).log(&["waiting for db-0.db.default.svc:7000"]).check("Pod/db-0", &expect!["Pod db-0 is not ready: it waits for db-0.db.default.svc, but pod db-0 has that name only while it is ready; if it needs the name earlier, set publishNotReadyAddresses: true in Service db."]);
}
