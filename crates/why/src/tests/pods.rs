//! Tests for pods on a node that do not start, terminate, or are not ready.

use expect_test::expect;
use serde_json::{Value, json};

use super::{CREATED_AT, Situation, event, node, pod, pod_with_state, ready};

fn situation(pod: Value) -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(pod)
}

fn waiting(reason: &str, message: &str) -> Value {
    json!({"waiting": {"reason": reason, "message": message}})
}

fn terminated(code: i64, reason: &str) -> Value {
    json!({"terminated": {"exitCode": code, "reason": reason, "startedAt": "2026-11-24T10:09:28Z",
        "finishedAt": "2026-11-24T10:09:30Z", "message": if reason == "StartError" { "cannot start [\"/wbe\"]: no such file" } else { "" }}})
}

fn crashing(code: i64, reason: &str) -> Value {
    let state =
        waiting("CrashLoopBackOff", "back-off 40s restarting failed container=web pod=web_default(u1)");
    pod_with_state("web", &state, &json!({"restartCount": 3, "lastState": terminated(code, reason)}))
}

#[test]
fn images() {
    let message = "image \"example.com/web:1\" is not on this node; import it with `xebec image import`";
    situation(pod_with_state("web", &waiting("ErrImagePull", message), &json!({}))).check("Pod/web", &expect!["Pod web cannot start its container web: the image example.com/web:1 is not on node n1, and nodes pull none from registries; correct the name if it is misspelled, or import the image on n1 by `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE from `docker save`, DIR the agent's data_dir, which is /var/lib/xebec/node under `xebec up`)."]);
    situation(pod_with_state("web", &waiting("ErrImageNeverPull", "Container image \"example.com/web:1\" is not present with pull policy of Never"), &json!({}))).check("Pod/web", &expect!["Pod web cannot start its container web: the image example.com/web:1 is not on node n1, and nodes pull none from registries; correct the name if it is misspelled, or import the image on n1 by `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE from `docker save`, DIR the agent's data_dir, which is /var/lib/xebec/node under `xebec up`)."]);
    let broken = "Back-off pulling image \"example.com/web:1\": ErrImagePull: image \"example.com/web:1\": layer 2 has another digest";
    situation(pod_with_state("web", &waiting("ImagePullBackOff", broken), &json!({}))).check("Pod/web", &expect![[r#"Pod web cannot start its container web: the image example.com/web:1 cannot be used (image "example.com/web:1": layer 2 has another digest); correct the name if another image is meant, or import a good one on n1 by `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE from `docker save`, DIR the agent's data_dir, which is /var/lib/xebec/node under `xebec up`)."#]]);
}

#[test]
fn missing_configuration() {
    let state = waiting("CreateContainerConfigError", "couldn't find key greting in ConfigMap default/web");
    let mut keyed = pod_with_state("web", &state, &json!({}));
    keyed["spec"]["containers"][0]["env"] =
        json!([{"name": "GREETING", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "greting"}}}]);
    let map = json!({"kind": "ConfigMap", "metadata": {"name": "web", "namespace": "default"},
        "data": {"greeting": "hello", "color": "red"}});
    situation(keyed.clone()).with(map.clone()).check("Pod/web", &expect!["Pod web cannot start its container web: its variable GREETING is to come from the key greting of the ConfigMap web, which has color and greeting; correct the key to greeting in the pod's manifest, or add greting to the ConfigMap."]);
    situation(keyed.clone()).check("Pod/web", &expect!["Pod web cannot start its container web: its variable GREETING is to come from the ConfigMap web, which is not there; correct the name in the pod's manifest, or create it by `xctl create configmap web --from-literal greting=VALUE`."]);
    keyed["spec"]["containers"][0]["env"] =
        json!([{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "redis", "key": "password"}}}]);
    let secret = json!({"kind": "Secret", "metadata": {"name": "reddis", "namespace": "default"}, "data": {"a": "aHVzaA=="}});
    let hidden = situation(keyed).with(secret);
    hidden.check("Pod/web", &expect!["Pod web cannot start its container web: its variable PASSWORD is to come from the Secret redis, which is not there, though there is one named reddis; correct the name to reddis in the pod's manifest, or create it by `xctl create secret generic redis --from-literal password=VALUE`."]);
    assert!(!hidden.explain("Pod", "web").paragraph().contains("aHVzaA"));
    let mut mounting =
        pod_with_state("web", &json!({"waiting": {"reason": "ContainerCreating"}}), &json!({}));
    mounting["spec"]["volumes"] = json!([{"name": "config", "configMap": {"name": "wbe"}}]);
    let failed = event(
        "Pod/web",
        "FailedMount",
        "MountVolume.SetUp failed for volume \"config\" : configmap \"wbe\" not found",
        4,
    );
    situation(mounting).with(map).with(failed).check("Pod/web", &expect!["Pod web cannot start its container web: its volume config is to come from the ConfigMap wbe, which is not there, though there is one named web; correct the name to web in the pod's manifest, or create it by `xctl create configmap wbe --from-literal KEY=VALUE`."]);
}

#[test]
fn terminated_containers() {
    situation(crashing(1, "Error")).log(&["starting", "cannot reach redis"]).check("Pod/web", &expect!["Pod web keeps restarting: its container web ends with exit code 1, and last says: cannot reach redis; correct what it complains of (`xctl logs web -c web` shows all of its log). The last it printed: starting ⏎ cannot reach redis. Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."]);
    situation(crashing(139, "Error")).log(&[]).check("Pod/web", &expect!["Pod web keeps restarting: its container web is ended by SIGSEGV (exit code 139); look in its log for what came before: `xctl logs web -c web`. Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."]);
    situation(crashing(0, "Completed")).check("Pod/web", &expect!["Pod web keeps restarting: its container web ends by itself without an error, and restartPolicy Always starts it again; have it run something that goes on, or make it a Pod with restartPolicy OnFailure if it is meant to end. Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."]);
    situation(crashing(127, "StartError")).check("Pod/web", &expect![[r#"Pod web keeps restarting: its container web cannot begin: cannot start ["/wbe"]: no such file; correct its command or args, which name what its image does not have or cannot run. Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."#]]);
    let mut large = crashing(137, "OOMKilled");
    large["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "64Mi"}});
    situation(large).check("Pod/web", &expect!["Pod web keeps restarting: its container web uses more memory than its limit of 64Mi and is killed for it (OOMKilled); raise its resources.limits.memory, or have it use less. Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."]);
    let log_key =
        situation(crashing(1, "Error")).explain("Pod", "web").missing_log.expect("log is requested");
    assert_eq!(
        (log_key.pod.as_str(), log_key.uid.as_str(), log_key.container.as_str(), log_key.previous),
        ("web", "Pod-web", "web", false)
    );
}

#[test]
fn containers_killed_by_a_probe() {
    let mut probed = crashing(137, "Error");
    probed["spec"]["containers"][0]["livenessProbe"] = json!({"httpGet": {"path": "/healthz", "port": 9090}});
    situation(probed)
        .with(event(
            "Pod/web",
            "Unhealthy",
            "Liveness probe failed: Get 10.42.0.5:9090: Connection refused (os error 111)",
            9,
        ))
        .with(event("Pod/web", "Killing", "Container web failed liveness probe, will be restarted", 3))
        .log(&["listening on 8080"])
        .check("Pod/web", &expect!["Pod web keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 9090), which asks a port where nothing listens; have the probe ask 8080 (http), which the container declares, and not 9090. The probe failed 9 times, last 10s ago: Get 10.42.0.5:9090: Connection refused (os error 111). Its container web was restarted 3 times and last ran for 2s until 30s ago. The next try is in 10s."]);
}

#[test]
fn failing_probes() {
    let running = json!({"running": {"startedAt": CREATED_AT}});
    let probed = |probe: &str, value: Value, started: bool| {
        let mut pod = pod_with_state("web", &running, &json!({"started": started}));
        pod["spec"]["containers"][0][probe] = value;
        pod
    };
    let http = json!({"httpGet": {"path": "/ready", "port": "http"}});
    situation(probed("readinessProbe", http.clone(), true)).check("Pod/web", &expect!["Pod web is not ready yet: its container web has been running for 10m and has not passed its readiness probe (HTTP GET /ready on port http); ask again in a few seconds, as nothing has gone wrong so far."]);
    situation(probed("readinessProbe", http, true))
        .with(event(
            "Pod/web",
            "Unhealthy",
            "Readiness probe failed: HTTP probe failed with statuscode: 503",
            12,
        ))
        .check("Pod/web", &expect!["Pod web is not ready: its container web answers its probe with status 503, so the application itself is not ready; look in its log for what it waits for: `xctl logs web -c web`. Its readiness probe (HTTP GET /ready on port http) failed 12 times, last 10s ago: HTTP probe failed with statuscode: 503."]);
    let exec = json!({"exec": {"command": ["cat", "/tmp/up"]}});
    situation(probed("startupProbe", exec, false))
        .with(event("Pod/web", "Unhealthy", "Startup probe failed: cat: can't open '/tmp/up'", 2))
        .check("Pod/web", &expect!["Pod web is not ready: its container web fails the command of its probe: cat: can't open '/tmp/up'; correct what the command finds, or the command (`xctl logs web -c web` shows what the container does). Its startup probe (the command `cat /tmp/up`) failed 2 times, last 10s ago: cat: can't open '/tmp/up'."]);
}

#[test]
fn init_containers() {
    let mut pod = pod_with_state("web", &json!({"waiting": {"reason": "PodInitializing"}}), &json!({}));
    pod["spec"]["initContainers"] = json!([{"name": "setup", "image": "x"}]);
    pod["status"]["initContainerStatuses"] = json!([{"name": "setup", "ready": false, "restartCount": 0, "state": {"running": {"startedAt": CREATED_AT}}}]);
    situation(pod.clone()).check("Pod/web", &expect!["Pod web waits for the end of its init container setup, which has been running for 10m; see what it waits for by `xctl logs web -c setup`."]);
    pod["status"]["initContainerStatuses"] = json!([{"name": "setup", "ready": false, "restartCount": 2,
        "state": waiting("CrashLoopBackOff", "back-off 20s restarting failed container=web pod=web_default(u1)"), "lastState": terminated(3, "Error")}]);
    situation(pod).log(&["no such table"]).check("Pod/web", &expect!["Pod web keeps restarting: its init container setup ends with exit code 3, and last says: no such table; correct what it complains of (`xctl logs web -c setup` shows all of its log). Its init container setup was restarted 2 times and last ran for 2s until 30s ago. The next try is due now."]);
}

#[test]
fn terminating_pods() {
    let mut terminating = ready("web");
    terminating["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    terminating["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    situation(terminating.clone()).check("Pod/web", &expect!["Pod web was deleted 10s ago, and its containers have 20s left of the 30s that they may take to end; wait for that, or have the container end on SIGTERM if it always takes so long."]);
    terminating["metadata"]["finalizers"] = json!(["example.com/hold"]);
    terminating["metadata"]["deletionTimestamp"] = "2026-11-24T10:05:30Z".into();
    situation(terminating.clone()).check("Pod/web", &expect![[r#"Pod web was deleted 5m ago and is held by the finalizer example.com/hold, until the controller that set it takes it away; see that this controller runs. If that controller is gone for good, `xctl patch pod web --type merge -p '{"metadata":{"finalizers":null}}'` lets Pod web go."#]]);
    let mut lost = node("n1", "2", "4Gi");
    lost["status"]["conditions"][0]["status"] = "Unknown".into();
    Situation::default().with(lost).with(terminating).check("Pod/web", &expect![[r#"Pod web was deleted 5m ago, and its node n1 is not ready, so nobody can say that its containers have ended; bring the node back (`xctl why node/n1` says how). Pod web was deleted 5m ago and is held by the finalizer example.com/hold, until the controller that set it takes it away. If the node is gone for good, `xctl delete pod web --force` gives the pod up. See that this controller runs. If that controller is gone for good, `xctl patch pod web --type merge -p '{"metadata":{"finalizers":null}}'` lets Pod web go."#]]);
}

#[test]
fn lost_nodes() {
    let mut lost = node("n1", "2", "4Gi");
    lost["status"]["conditions"][0] =
        json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": "2026-11-24T10:08:00Z"});
    Situation::default().with(lost).with(ready("web")).check("Pod/web", &expect!["Node n1 has not been heard of for 2m: no master has a session with its agent; see that `xebec node` runs on n1 and reaches a master. Nothing owns web, so nothing replaces it. So nobody knows how Pod web is, which runs on that node. If n1 is gone for good, `xctl delete node n1` gives it up."]);
    Situation::default().with(node("n2", "2", "4Gi")).with(ready("web")).check("Pod/web", &expect!["Pod web is bound to node n1, and there is no such node; delete the pod by `xctl delete pod web`, or start an agent by the name of n1."]);
}

#[test]
fn healthy_and_completed_pods() {
    situation(ready("web")).check(
        "Pod/web",
        &expect![
            "(well) Pod web is well: it runs on node n1, and its container is ready, as it has been for 10m."
        ],
    );
    let mut restarted = ready("web");
    restarted["status"]["containerStatuses"][0]["restartCount"] = 2.into();
    restarted["status"]["containerStatuses"][0]["lastState"] = terminated(137, "OOMKilled");
    situation(restarted).check("Pod/web", &expect!["(well) Pod web is well: it runs on node n1, and its container is ready, as it has been for 10m. Its container web was restarted 2 times, last 30s ago, when its run was killed for using more memory than its limit (OOMKilled, exit code 137)."]);
    let mut done = pod_with_state("web", &terminated(0, "Completed"), &json!({}));
    done["status"]["phase"] = "Succeeded".into();
    done["spec"]["restartPolicy"] = "Never".into();
    situation(done).check(
        "Pod/web",
        &expect![
            "(well) Pod web is done: it ended well 30s ago, and its restartPolicy Never has it stay so."
        ],
    );
    let mut failed = pod_with_state("web", &terminated(2, "Error"), &json!({}));
    failed["status"]["phase"] = "Failed".into();
    situation(failed).log(&["usage: web PORT"]).check("Pod/web", &expect!["Pod web has failed: its container web ends with exit code 2, and last says: usage: web PORT; correct what it complains of (`xctl logs web -c web` shows all of its log). Its container web last ran for 2s until 30s ago."]);
    let mut new = pod("web");
    new["status"] = json!({"phase": "Pending"});
    situation(new.clone()).check("Pod/web", &expect!["Pod web has been starting on node n1 for 10m; ask again in a few seconds, as nothing has gone wrong so far."]);
    situation(new)
        .with(event("Pod/web", "FailedCreatePodSandBox", "pod network: no address is left.", 3))
        .check("Pod/web", &expect!["Pod web has been starting on node n1 for 10m, and fails: pod network: no address is left; see how the node is by `xctl why node/n1`."]);
}
