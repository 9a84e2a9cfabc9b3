//! Tests for pods on a node that do not start, terminate, or are not ready.

use expect_test::expect;
use xebec_json::{Value, json};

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
    situation(pod_with_state("web", &waiting("ErrImagePull", message), &json!({}))).check("Pod/web", &expect!["Pod web cannot start its container web: the image example.com/web:1 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
    situation(pod_with_state("web", &waiting("ErrImageNeverPull", "Container image \"example.com/web:1\" is not present with pull policy of Never"), &json!({}))).check("Pod/web", &expect!["Pod web cannot start its container web: the image example.com/web:1 is not on node n1, and the imagePullPolicy is Never; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."]);
    let broken = "Back-off pulling image \"example.com/web:1\": ErrImagePull: image \"example.com/web:1\": layer 2 has another digest";
    situation(pod_with_state("web", &waiting("ImagePullBackOff", broken), &json!({}))).check("Pod/web", &expect![[r#"Pod web cannot start its container web: the image example.com/web:1 cannot be used (image "example.com/web:1": layer 2 has another digest); correct the name if you meant another image, or import a valid one on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)."#]]);
}

#[test]
fn missing_configuration() {
    let state = waiting("CreateContainerConfigError", "couldn't find key greting in ConfigMap default/web");
    let mut keyed = pod_with_state("web", &state, &json!({}));
    keyed["spec"]["containers"][0]["env"] =
        json!([{"name": "GREETING", "valueFrom": {"configMapKeyRef": {"name": "web", "key": "greting"}}}]);
    let map = json!({"kind": "ConfigMap", "metadata": {"name": "web", "namespace": "default"},
        "data": {"greeting": "hello", "color": "red"}});
    situation(keyed.clone()).with(map.clone()).check("Pod/web", &expect!["Pod web cannot start its container web: its environment variable GREETING refers to the key greting of the ConfigMap web, which only has color and greeting; change the key to greeting in the pod's manifest, or add greting to the ConfigMap."]);
    situation(keyed.clone()).check("Pod/web", &expect!["Pod web cannot start its container web: its environment variable GREETING refers to the ConfigMap web, which does not exist; correct the name in the pod's manifest, or create it with `xctl create configmap web --from-literal greting=VALUE`."]);
    keyed["spec"]["containers"][0]["env"] =
        json!([{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "redis", "key": "password"}}}]);
    let secret = json!({"kind": "Secret", "metadata": {"name": "reddis", "namespace": "default"}, "data": {"a": "aHVzaA=="}});
    let hidden = situation(keyed).with(secret);
    hidden.check("Pod/web", &expect!["Pod web cannot start its container web: its environment variable PASSWORD refers to the Secret redis, which does not exist (but reddis does); change the name to reddis in the pod's manifest, or create it with `xctl create secret generic redis --from-literal password=VALUE`."]);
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
    situation(mounting).with(map).with(failed).check("Pod/web", &expect!["Pod web cannot start its container web: its volume config refers to the ConfigMap wbe, which does not exist (but web does); change the name to web in the pod's manifest, or create it with `xctl create configmap wbe --from-literal KEY=VALUE`."]);
}

#[test]
fn terminated_containers() {
    situation(crashing(1, "Error")).log(&["starting", "cannot reach redis"]).check("Pod/web", &expect!["Pod web keeps restarting: its container web exits with code 1 after printing: cannot reach redis; fix this error (`xctl logs web -c web` shows the full log). Its log ends with: starting ⏎ cannot reach redis. Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."]);
    situation(crashing(139, "Error")).log(&[]).check("Pod/web", &expect!["Pod web keeps restarting: its container web is terminated by SIGSEGV (exit code 139); run `xctl logs web -c web` to see what led to it. Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."]);
    situation(crashing(0, "Completed")).check("Pod/web", &expect!["Pod web keeps restarting: its container web exits successfully, and restartPolicy Always starts it again; give it a long-running command, or use a Pod with restartPolicy OnFailure if it is meant to exit. Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."]);
    situation(crashing(127, "StartError")).check("Pod/web", &expect![[r#"Pod web keeps restarting: its container web failed to start: cannot start ["/wbe"]: no such file; correct its command or args, which refer to a file that is missing from the image or not executable. Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."#]]);
    let mut large = crashing(137, "OOMKilled");
    large["spec"]["containers"][0]["resources"] = json!({"limits": {"memory": "64Mi"}});
    situation(large).check("Pod/web", &expect!["Pod web keeps restarting: its container web is killed for exceeding its memory limit of 64Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."]);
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
        .check("Pod/web", &expect!["Pod web keeps restarting: its container web is killed by its liveness probe (HTTP GET /healthz on port 9090), which checks a port where nothing is listening; point the probe at the declared port 8080 (http) instead of 9090. The probe failed 9 times, most recently 10s ago: Get 10.42.0.5:9090: Connection refused (os error 111). Its container web was restarted 3 times and last ran for 2s, ending 30s ago. The next restart is in 10s."]);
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
    situation(probed("readinessProbe", http.clone(), true)).check("Pod/web", &expect!["Pod web is not ready yet: its container web has been running for 10m and has not passed its readiness probe (HTTP GET /ready on port http); check again in a few seconds, since nothing has failed so far."]);
    situation(probed("readinessProbe", http, true))
        .with(event(
            "Pod/web",
            "Unhealthy",
            "Readiness probe failed: HTTP probe failed with statuscode: 503",
            12,
        ))
        .check("Pod/web", &expect!["Pod web is not ready: its container web answers its probe with status 503, so the application itself is not ready; run `xctl logs web -c web` to see what it is waiting for. Its readiness probe (HTTP GET /ready on port http) failed 12 times, most recently 10s ago: HTTP probe failed with statuscode: 503."]);
    let exec = json!({"exec": {"command": ["cat", "/tmp/up"]}});
    situation(probed("startupProbe", exec, false))
        .with(event("Pod/web", "Unhealthy", "Startup probe failed: cat: can't open '/tmp/up'", 2))
        .check("Pod/web", &expect!["Pod web is not ready: its container web fails its exec probe: cat: can't open '/tmp/up'; fix the reported problem, or correct the probe's command (see `xctl logs web -c web`). Its startup probe (the command `cat /tmp/up`) failed 2 times, most recently 10s ago: cat: can't open '/tmp/up'."]);
}

#[test]
fn init_containers() {
    let mut pod = pod_with_state("web", &json!({"waiting": {"reason": "PodInitializing"}}), &json!({}));
    pod["spec"]["initContainers"] = json!([{"name": "setup", "image": "x"}]);
    pod["status"]["initContainerStatuses"] = json!([{"name": "setup", "ready": false, "restartCount": 0, "state": {"running": {"startedAt": CREATED_AT}}}]);
    situation(pod.clone()).check("Pod/web", &expect!["Pod web is waiting for its init container setup, which has been running for 10m; run `xctl logs web -c setup` to see why it does not finish."]);
    pod["status"]["initContainerStatuses"] = json!([{"name": "setup", "ready": false, "restartCount": 2,
        "state": waiting("CrashLoopBackOff", "back-off 20s restarting failed container=web pod=web_default(u1)"), "lastState": terminated(3, "Error")}]);
    situation(pod).log(&["no such table"]).check("Pod/web", &expect!["Pod web keeps restarting: its init container setup exits with code 3 after printing: no such table; fix this error (`xctl logs web -c setup` shows the full log). Its init container setup was restarted 2 times and last ran for 2s, ending 30s ago. The next restart is due now."]);
}

#[test]
fn terminating_pods() {
    let mut terminating = ready("web");
    terminating["metadata"]["deletionTimestamp"] = "2026-11-24T10:10:20Z".into();
    terminating["metadata"]["deletionGracePeriodSeconds"] = 30.into();
    situation(terminating.clone()).check("Pod/web", &expect!["Pod web was deleted 10s ago, and its containers have 20s left of their 30s grace period; wait for them to stop, or make them exit on SIGTERM if they always take this long."]);
    terminating["metadata"]["finalizers"] = json!(["example.com/hold"]);
    terminating["metadata"]["deletionTimestamp"] = "2026-11-24T10:05:30Z".into();
    situation(terminating.clone()).check("Pod/web", &expect![[r#"Pod web was deleted 5m ago but is blocked by the finalizer example.com/hold, which a controller must remove; check that the finalizer's controller is running. If that controller no longer exists, run `xctl patch pod web --type merge -p '{"metadata":{"finalizers":null}}'` to release Pod web."#]]);
    let mut lost = node("n1", "2", "4Gi");
    lost["status"]["conditions"][0]["status"] = "Unknown".into();
    Situation::default().with(lost).with(terminating).check("Pod/web", &expect![[r#"Pod web was deleted 5m ago, but its node n1 is not ready and cannot confirm that the containers have stopped; bring the node back (see `xctl why node/n1`). Pod web was deleted 5m ago but is blocked by the finalizer example.com/hold, which a controller must remove. If the node is permanently lost, remove the pod with `xctl delete pod web --force`. Check that the finalizer's controller is running. If that controller no longer exists, run `xctl patch pod web --type merge -p '{"metadata":{"finalizers":null}}'` to release Pod web."#]]);
}

#[test]
fn lost_nodes() {
    let mut lost = node("n1", "2", "4Gi");
    lost["status"]["conditions"][0] =
        json!({"type": "Ready", "status": "Unknown", "lastTransitionTime": "2026-11-24T10:08:00Z"});
    Situation::default().with(lost).with(ready("web")).check("Pod/web", &expect!["Node n1 has been unreachable for 2m: no master has a session with its agent; check that `xebec node` is running on n1 and can reach a master. No controller owns web, so it will not be replaced. As a result, the state of Pod web on that node is unknown. If n1 is permanently lost, remove it with `xctl delete node n1`."]);
    Situation::default().with(node("n2", "2", "4Gi")).with(ready("web")).check("Pod/web", &expect!["Pod web is bound to node n1, which does not exist; delete the pod with `xctl delete pod web`, or start an agent with the node name n1."]);
}

#[test]
fn healthy_and_completed_pods() {
    situation(ready("web")).check(
        "Pod/web",
        &expect![
            "(healthy) Pod web is healthy: it runs on node n1, and its container has been ready for 10m."
        ],
    );
    let mut restarted = ready("web");
    restarted["status"]["containerStatuses"][0]["restartCount"] = 2.into();
    restarted["status"]["containerStatuses"][0]["lastState"] = terminated(137, "OOMKilled");
    situation(restarted).check("Pod/web", &expect!["(healthy) Pod web is healthy: it runs on node n1, and its container has been ready for 10m. Its container web was restarted 2 times, most recently 30s ago, when it was killed for exceeding its memory limit (OOMKilled, exit code 137)."]);
    let mut done = pod_with_state("web", &terminated(0, "Completed"), &json!({}));
    done["status"]["phase"] = "Succeeded".into();
    done["spec"]["restartPolicy"] = "Never".into();
    situation(done).check(
        "Pod/web",
        &expect!["(healthy) Pod web completed successfully 30s ago and is not restarted because its restartPolicy is Never."],
    );
    let mut failed = pod_with_state("web", &terminated(2, "Error"), &json!({}));
    failed["status"]["phase"] = "Failed".into();
    situation(failed).log(&["usage: web PORT"]).check("Pod/web", &expect!["Pod web has failed: its container web exits with code 2 after printing: usage: web PORT; fix this error (`xctl logs web -c web` shows the full log). Its container web last ran for 2s, ending 30s ago."]);
    let mut new = pod("web");
    new["status"] = json!({"phase": "Pending"});
    situation(new.clone()).check("Pod/web", &expect!["Pod web has been starting on node n1 for 10m; check again in a few seconds, since nothing has failed so far."]);
    situation(new)
        .with(event("Pod/web", "FailedCreatePodSandBox", "pod network: no address is left.", 3))
        .check("Pod/web", &expect!["Pod web has been starting on node n1 for 10m and reports an error: pod network: no address is left; check the node with `xctl why node/n1`."]);
}
