//! Tests for containers that run but are killed or not ready: limits, probes, permissions.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{Situation, node, pod_with_state};
use super::{crashing, deployed, ended_run, event, ready, unready, with_field};

fn http(path: &str, port: i64) -> Value {
    json!({"httpGet": {"path": path, "port": port}, "periodSeconds": 3, "failureThreshold": 3})
}

#[test]
fn memory_limit_that_is_too_small() {
    let pod = with_field(
        crashing(&ended_run(137, "OOMKilled", 20)),
        "resources",
        json!({"limits": {"memory": "64Mi"}}),
    );
    deployed(pod)
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web is killed for exceeding its memory limit of 64Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. Its container web was restarted 3 times and last ran for 20s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed for exceeding its memory limit of 64Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. Its container web was restarted 3 times and last ran for 20s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn memory_limit_too_small_while_running_again() {
    let mut pod = with_field(ready("web-a"), "resources", json!({"limits": {"memory": "64Mi"}}));
    pod["status"]["containerStatuses"][0]["restartCount"] = 1.into();
    pod["status"]["containerStatuses"][0]["lastState"] = ended_run(137, "OOMKilled", 20);
    pod["status"]["containerStatuses"][0]["state"] =
        json!({"running": {"startedAt": "2026-11-24T10:09:32Z"}});
    deployed(pod)
        .check("Deployment/web", &expect!["Pod web-a was restarted: its container web is killed for exceeding its memory limit of 64Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. Its container web was restarted 1 time and last ran for 20s, ending 30s ago. As a result, Deployment web has 1 of 1 replicas available only between restarts."])
        .check("Pod/web-a", &expect!["Pod web-a was restarted: its container web is killed for exceeding its memory limit of 64Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. Its container web was restarted 1 time and last ran for 20s, ending 30s ago."]);
}

/// Without a readiness probe, a container counts as ready between two crashes.
fn killed_during_startup() -> Value {
    let mut pod = with_field(ready("web-a"), "livenessProbe", http("/healthz", 8080));
    pod["status"]["containerStatuses"][0]["restartCount"] = 4.into();
    pod["status"]["containerStatuses"][0]["lastState"] = ended_run(137, "Error", 9);
    pod["status"]["containerStatuses"][0]["state"] =
        json!({"running": {"startedAt": "2026-11-24T10:09:55Z"}});
    pod
}

#[test]
fn liveness_probe_starts_too_early() {
    let refused = "Liveness probe failed: Get 10.42.0.5:8080: Connection refused (os error 111)";
    let killed = json!({"kind": "Event", "metadata": {"name": "k", "namespace": "default"},
        "involvedObject": {"kind": "Pod", "name": "web-a", "namespace": "default"}, "reason": "Killing", "count": 4,
        "message": "Container web failed liveness probe, will be restarted", "lastTimestamp": "2026-11-24T10:09:28Z"});
    deployed(killed_during_startup())
        .with(event("Pod/web-a", "Unhealthy", refused, 12))
        .with(killed)
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 8080) 7s after each start, and has not opened that port by then; check that it uses the probe's port. If it only needs longer, give it time to start: add a startupProbe with the same check, or raise the livenessProbe's initialDelaySeconds (currently 0) or failureThreshold (currently 3). The probe failed 12 times, most recently 10s ago: Get 10.42.0.5:8080: Connection refused (os error 111). Its container web was restarted 4 times and last ran for 9s, ending 30s ago. As a result, Deployment web has 1 of 1 replicas available only between restarts."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 8080) 7s after each start, and has not opened that port by then; check that it uses the probe's port. If it only needs longer, give it time to start: add a startupProbe with the same check, or raise the livenessProbe's initialDelaySeconds (currently 0) or failureThreshold (currently 3). The probe failed 12 times, most recently 10s ago: Get 10.42.0.5:8080: Connection refused (os error 111). Its container web was restarted 4 times and last ran for 9s, ending 30s ago."]);
    // The same after the events have expired.
    deployed(killed_during_startup())
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 8080) 9s after each start, before it is up; give it time to start: add a startupProbe with the same check, or raise the livenessProbe's initialDelaySeconds (currently 0) or failureThreshold (currently 3). Its container web was restarted 4 times and last ran for 9s, ending 30s ago. If it does start within that time, correct its liveness probe."]);
}

#[test]
fn liveness_probe_beside_a_readiness_probe() {
    let mut pod = with_field(killed_during_startup(), "readinessProbe", http("/", 8080));
    pod["status"]["conditions"] = json!([]);
    pod["status"]["containerStatuses"][0]["ready"] = false.into();
    let mut unready =
        event("Pod/web-a", "Unhealthy", "Readiness probe failed: Connection refused (os error 111)", 9);
    unready["lastTimestamp"] = "2026-11-24T10:09:58Z".into();
    deployed(pod).with(unready).check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 8080) 9s after each start, before it is up; give it time to start: add a startupProbe with the same check, or raise the livenessProbe's initialDelaySeconds (currently 0) or failureThreshold (currently 3). Its container web was restarted 4 times and last ran for 9s, ending 30s ago. If it does start within that time, correct its liveness probe."]);
}

#[test]
fn liveness_probe_with_graceful_exit() {
    let pod = with_field(crashing(&ended_run(0, "Completed", 9)), "livenessProbe", http("/", 8080));
    deployed(pod.clone())
        .with(event("Pod/web-a", "Unhealthy", "Liveness probe failed: no answer within 1s", 12))
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET / on port 8080) 9s after each start, because it does not answer within 1s; raise the probe's timeoutSeconds. The probe failed 12 times, most recently 10s ago: no answer within 1s. Its container web was restarted 3 times and last ran for 9s, ending 30s ago. The next restart is in 10s. Give it time to start: add a startupProbe with the same check, or raise the livenessProbe's initialDelaySeconds (currently 0) or failureThreshold (currently 3)."]);
    // Without any event about the probe, the program exited by itself.
    deployed(pod).check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web exits successfully, and restartPolicy Always starts it again; give it a long-running command, or use a Pod with restartPolicy OnFailure if it is meant to exit. Its container web was restarted 3 times and last ran for 9s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn recovered_pod_names_the_probe_that_killed_it() {
    let mut pod = with_field(ready("web-a"), "livenessProbe", http("/", 8080));
    pod["status"]["containerStatuses"][0]["restartCount"] = 1.into();
    pod["status"]["containerStatuses"][0]["lastState"] = json!({"terminated": {"exitCode": 0, "reason": "Completed",
        "startedAt": "2026-11-24T07:00:00Z", "finishedAt": "2026-11-24T07:00:09Z"}});
    deployed(pod).check("Pod/web-a", &expect!["(healthy) Pod web-a is healthy: it runs on node n1, and its container has been ready for 10m. Its container web was restarted 1 time, most recently 3h9m ago, when it was killed by its liveness probe (HTTP GET / on port 8080)."]);
}

#[test]
fn liveness_probe_on_the_wrong_port() {
    let pod = with_field(crashing(&ended_run(137, "Error", 9)), "livenessProbe", http("/", 9090));
    deployed(pod)
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET / on port 9090), which checks a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 9090. Its container web was restarted 3 times and last ran for 9s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its liveness probe (HTTP GET / on port 9090), which checks a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 9090. Its container web was restarted 3 times and last ran for 9s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn startup_probe_with_too_few_attempts() {
    let probe = json!({"exec": {"command": ["cat", "/tmp/up"]}, "periodSeconds": 2, "failureThreshold": 5});
    let pod = with_field(crashing(&ended_run(143, "Error", 11)), "startupProbe", probe);
    deployed(pod)
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web is killed by its startup probe (the command `cat /tmp/up`) 11s after each start, before it is up; give it more time to start: raise the startupProbe's failureThreshold, which is 5. Its container web was restarted 3 times and last ran for 11s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available. If it does start within that time, correct its startup probe."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web is killed by its startup probe (the command `cat /tmp/up`) 11s after each start, before it is up; give it more time to start: raise the startupProbe's failureThreshold, which is 5. Its container web was restarted 3 times and last ran for 11s, ending 30s ago. The next restart is in 10s. If it does start within that time, correct its startup probe."]);
}

fn probed(path: &str, port: i64, detail: &str) -> Situation {
    deployed(with_field(unready(), "readinessProbe", http(path, port))).with(event(
        "Pod/web-a",
        "Unhealthy",
        &format!("Readiness probe failed: {detail}"),
        12,
    ))
}

#[test]
fn application_reports_not_ready() {
    // The port answers, so it does not matter that it is not declared.
    probed("/ready", 9090, "HTTP probe failed with statuscode: 503")
        .log(&["warming up", "waiting for the price list"])
        .check("Deployment/web", &expect!["Pod web-a is not ready: its container web answers its probe with status 503, so the application itself is not ready; run `xctl logs web-a -c web` to see what it is waiting for. Its readiness probe (HTTP GET /ready on port 9090) failed 12 times, most recently 10s ago: HTTP probe failed with statuscode: 503. Its log ends with: waiting for the price list. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is not ready: its container web answers its probe with status 503, so the application itself is not ready; run `xctl logs web-a -c web` to see what it is waiting for. Its readiness probe (HTTP GET /ready on port 9090) failed 12 times, most recently 10s ago: HTTP probe failed with statuscode: 503. Its log ends with: waiting for the price list."]);
}

#[test]
fn readiness_probe_with_the_wrong_path() {
    probed("/raedy", 8080, "HTTP probe failed with statuscode: 404")
        .check("Deployment/web", &expect!["Pod web-a is not ready: its container web answers its probe with status 404, so the path does not exist; correct the probe's path. Its readiness probe (HTTP GET /raedy on port 8080) failed 12 times, most recently 10s ago: HTTP probe failed with statuscode: 404. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is not ready: its container web answers its probe with status 404, so the path does not exist; correct the probe's path. Its readiness probe (HTTP GET /raedy on port 8080) failed 12 times, most recently 10s ago: HTTP probe failed with statuscode: 404."]);
}

#[test]
fn readiness_probe_on_the_wrong_port() {
    probed("/", 80, "Get 10.42.0.5:80: Connection refused (os error 111)")
        .check("Deployment/web", &expect!["Pod web-a is not ready: its container web is probed on a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 80. Its readiness probe (HTTP GET / on port 80) failed 12 times, most recently 10s ago: Get 10.42.0.5:80: Connection refused (os error 111). As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is not ready: its container web is probed on a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 80. Its readiness probe (HTTP GET / on port 80) failed 12 times, most recently 10s ago: Get 10.42.0.5:80: Connection refused (os error 111)."]);
}

#[test]
fn application_that_listens_on_localhost_only() {
    probed("/", 8080, "Get 10.42.0.5:8080: Connection refused (os error 111)")
        .check("Deployment/web", &expect!["Pod web-a is not ready: its container web is not listening on port 8080; make it listen on all addresses, not only on localhost, or correct the probe's port (see `xctl logs web-a -c web`). Its readiness probe (HTTP GET / on port 8080) failed 12 times, most recently 10s ago: Get 10.42.0.5:8080: Connection refused (os error 111). As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is not ready: its container web is not listening on port 8080; make it listen on all addresses, not only on localhost, or correct the probe's port (see `xctl logs web-a -c web`). Its readiness probe (HTTP GET / on port 8080) failed 12 times, most recently 10s ago: Get 10.42.0.5:8080: Connection refused (os error 111)."]);
}

#[test]
fn missing_permission_of_the_service_account() {
    let mut pod = crashing(&ended_run(1, "Error", 2));
    pod["spec"]["serviceAccountName"] = "web".into();
    deployed(pod)
        .log(&["Error: pods is forbidden: User \"system:serviceaccount:default:web\" cannot list resource \"pods\" in API group \"\" in the namespace \"default\""])
        .check("Deployment/web", &expect![[r#"Pod web-a keeps restarting: its container web is not allowed to list pods in namespace default as ServiceAccount web; grant the permission with `xctl create role web-pods --verb get,list,watch --resource pods` and `xctl create rolebinding web-pods --role web-pods --serviceaccount default:web`. Its log ends with: Error: pods is forbidden: User "system:serviceaccount:default:web" cannot list resource "pods" in API group "" in the namespace "default". Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a keeps restarting: its container web is not allowed to list pods in namespace default as ServiceAccount web; grant the permission with `xctl create role web-pods --verb get,list,watch --resource pods` and `xctl create rolebinding web-pods --role web-pods --serviceaccount default:web`. Its log ends with: Error: pods is forbidden: User "system:serviceaccount:default:web" cannot list resource "pods" in API group "" in the namespace "default". Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."#]]);
}

#[test]
fn job_whose_pod_fails() {
    let mut pod = pod_with_state("sum-x", &ended_run(2, "Error", 1), &json!({}));
    pod["status"]["phase"] = "Failed".into();
    pod["spec"]["restartPolicy"] = "Never".into();
    let failed = json!([{"type": "Failed", "status": "True", "reason": "BackoffLimitExceeded",
        "message": "Job has reached the specified backoff limit"}]);
    Situation::default()
        .with(node("n1", "2", "4Gi"))
        .with(json!({"kind": "Job", "metadata": {"name": "sum", "namespace": "default"},
            "spec": {"backoffLimit": 0}, "status": {"conditions": failed}}))
        .with(super::owned_by(pod, "Job/sum"))
        .log(&["usage: sum FILE"])
        .check("Job/sum", &expect!["Job sum has failed at its backoffLimit of 0 because Pod sum-x has failed: its container web exits with code 2 after printing: usage: sum FILE; fix this error (`xctl logs sum-x -c web` shows the full log). Its container web last ran for 1s, ending 30s ago. Then recreate the Job, because a failed one is not retried."])
        .check("Pod/sum-x", &expect!["Pod sum-x has failed: its container web exits with code 2 after printing: usage: sum FILE; fix this error (`xctl logs sum-x -c web` shows the full log). Its container web last ran for 1s, ending 30s ago."]);
}
