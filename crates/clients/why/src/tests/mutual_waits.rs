//! Tests for pods that wait for something that waits for them.

use expect_test::expect;
use xebec_json::{Value, json};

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

/// Pod `db-0`, whose probe is refused, and Service `db` with this spec.
fn unready_member(service_spec: &Value) -> Situation {
    let mut pod =
        pod_with_state("db-0", &json!({"running": {"startedAt": CREATED_AT}}), &json!({"started": true}));
    pod["metadata"]["labels"] = json!({"app": "db"});
    pod["spec"]["subdomain"] = "db".into();
    pod["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 8080}});
    let service =
        json!({"kind": "Service", "metadata": {"name": "db", "namespace": "default"}, "spec": service_spec});
    let failure =
        event("Pod/db-0", "Unhealthy", "Readiness probe failed: Connection refused (os error 111)", 5);
    Situation::default().with(node("n1", "2", "4Gi")).with(pod).with(service).with(failure)
}

#[test]
fn a_member_waits_for_a_peer_without_a_name() {
    let headless = json!({"clusterIP": "None", "selector": {"app": "db"}});
    let waiting = ["waiting for db-0.db.default.svc:7000"];
    unready_member(&headless).log(&waiting).check("Pod/db-0", &expect!["Pod db-0 is not ready: it waits for db-0.db.default.svc, but pod db-0 has that name only while it is ready; if it needs the name earlier, set publishNotReadyAddresses: true in Service db."]);
    unready_member(&headless).log(&["failed to join db-2.db:7000"]).check("Pod/db-0", &expect!["Pod db-0 is not ready: it waits for db-2.db, but there is no pod db-2; correct the name, or the number of replicas."]);

    let with_address = json!({"clusterIP": "10.96.0.7", "selector": {"app": "db"}});
    unready_member(&with_address).log(&waiting).check("Pod/db-0", &expect!["Pod db-0 is not ready: it waits for db-0.db.default.svc, but Service db is not headless, so its pods have no names; create it again with clusterIP: None."]);

    let selects_others = json!({"clusterIP": "None", "selector": {"app": "cache"}});
    unready_member(&selects_others).log(&waiting).check("Pod/db-0", &expect!["Pod db-0 is not ready: it waits for db-0.db.default.svc, but Service db does not select pod db-0; correct the Service's selector."]);
}

#[test]
fn a_name_that_a_member_only_mentions_is_no_cause() {
    let headless = json!({"clusterIP": "None", "selector": {"app": "db"}});
    unready_member(&headless).log(&["removed member db-2.db.default.svc"]).check("Pod/db-0", &expect!["Pod db-0 is not ready: its container web is not listening on port 8080; make it listen on all addresses, not only on localhost, or correct the probe's port (see `xctl logs db-0 -c web`). Its readiness probe (TCP connection to port 8080) failed 5 times, most recently 10s ago: Connection refused (os error 111). Its log ends with: removed member db-2.db.default.svc."]);
    unready_member(&headless).log(&["advertising db-0.db:7000"]).check("Pod/db-0", &expect!["Pod db-0 is not ready: its container web is not listening on port 8080; make it listen on all addresses, not only on localhost, or correct the probe's port (see `xctl logs db-0 -c web`). Its readiness probe (TCP connection to port 8080) failed 5 times, most recently 10s ago: Connection refused (os error 111). Its log ends with: advertising db-0.db:7000."]);
}
