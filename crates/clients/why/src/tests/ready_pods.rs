//! Tests for ready pods that the counts of calls do not find at fault.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_traffic::{ContainerKey, ResourceUsage, Series, SeriesPoint, TrafficReport, Workload};

use super::traffic::now;
use super::{CREATED_AT, Situation, event, node, owned_by, pod_with_state, ready};

/// The StatefulSet `web` with its pod `web-0`, which has run for ten minutes.
fn running(edit: impl FnOnce(&mut Value)) -> Situation {
    let mut pod = owned_by(ready("web-0"), "StatefulSet/web");
    edit(&mut pod["spec"]);
    let set = json!({"kind": "StatefulSet", "metadata": {"name": "web", "namespace": "default"},
        "status": {"availableReplicas": 1, "updatedReplicas": 1}});
    let settings = json!({"kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "default"}});
    let mut situation = Situation::default().with(node("n1", "2", "4Gi")).with(set).with(settings).with(pod);
    situation.traffic = Some(TrafficReport { now: now(), ..TrafficReport::default() });
    situation
}

fn with_variable() -> Situation {
    let source = json!({"configMapKeyRef": {"name": "settings", "key": "url"}});
    running(|spec| spec["containers"][0]["env"] = json!([{"name": "URL", "valueFrom": source}]))
}

fn with_mount(sub_path: &str) -> Situation {
    running(|spec| {
        spec["volumes"] = json!([{"name": "conf", "configMap": {"name": "settings"}}]);
        spec["containers"][0]["volumeMounts"] =
            json!([{"name": "conf", "mountPath": "/conf", "subPath": sub_path}]);
    })
}

impl Situation {
    fn changed_setting(self, key: &str, seconds_ago: u32) -> Self {
        self.changed("ConfigMap/settings", &format!("data.{key}"), ["old", "new"], seconds_ago)
    }

    /// Adds a measurement of the pod that was added last.
    fn used(mut self, amount: ResourceUsage, seconds_ago: u32) -> Self {
        let pod = self.objects.last().expect("a pod");
        let key = ContainerKey {
            workload: Workload::from_pod(pod),
            pod: pod.name().to_owned(),
            container: "web".to_owned(),
        };
        self.report()
            .usage
            .push(Series { key, points: vec![SeriesPoint { at: now() - seconds_ago, amount }] });
        self
    }

    #[track_caller]
    fn assert_plainly_healthy(&self) {
        let paragraph = self.explain("StatefulSet", "web").paragraph();
        assert_eq!(paragraph, "StatefulSet web is healthy: 1 of 1 replicas are available.");
    }
}

#[test]
fn a_setting_has_changed_after_the_start() {
    with_variable().changed_setting("url", 40).check("StatefulSet/web", &expect!["(healthy) StatefulSet web is up, but the key url of ConfigMap settings has changed 40s ago, after the container web of pod web-0 started, and its environment variable URL still has the old value; put the change into effect with `xctl rollout restart statefulset/web`."]);
    with_mount("").changed_setting("url", 40).check("StatefulSet/web", &expect!["(healthy) StatefulSet web is up, but the key url of ConfigMap settings has changed 40s ago, after the container web of pod web-0 started, and many programs read their files only at the start; put the change into effect with `xctl rollout restart statefulset/web`."]);
    with_mount("url").changed_setting("url", 40).check("Pod/web-0", &expect!["(healthy) Pod web-0 is up, but the key url of ConfigMap settings has changed 40s ago, after the container web of pod web-0 started, and a file with a subPath is never updated; put the change into effect with `xctl rollout restart statefulset/web`. A recent change concerns it: at 10:09, ann changed url in ConfigMap settings; `xctl undo configmap/settings` takes that back."]);
    with_variable()
        .changed_setting("url", 40)
        .log(&["request failed"; 3])
        .check("StatefulSet/web", &expect!["Pod web-0 is ready, but its container web keeps logging an error: request failed; find its cause with `xctl logs web-0 -c web`. StatefulSet web is up, but the key url of ConfigMap settings has changed 40s ago, after the container web of pod web-0 started, and its environment variable URL still has the old value. Put the change into effect with `xctl rollout restart statefulset/web`."]);
}

#[test]
fn an_added_or_removed_key_has_no_old_value() {
    let doubt = |before: Option<&str>, after: Option<&str>| {
        let all_keys = json!([{"configMapRef": {"name": "settings"}}]);
        let mut situation =
            running(|spec| spec["containers"][0]["envFrom"] = all_keys).changed_setting("url", 40);
        let field = &mut situation.changes[0].diff.fields[0];
        field.before = before.map(str::to_owned);
        field.after = after.map(str::to_owned);
        situation.explain("StatefulSet", "web").reasons.remove(0)
    };
    expect!["StatefulSet web is up, but the key url of ConfigMap settings was added 40s ago, after the container web of pod web-0 started, and its envFrom does not have it yet."]
        .assert_eq(&doubt(None, Some("new")));
    expect!["StatefulSet web is up, but the key url of ConfigMap settings was removed 40s ago, after the container web of pod web-0 started, and its envFrom still has it."]
        .assert_eq(&doubt(Some("old"), None));
}

#[test]
fn a_change_that_is_earlier_unused_or_taken_back_is_no_doubt() {
    with_variable().changed_setting("url", 700).assert_plainly_healthy();
    with_variable().changed_setting("color", 40).assert_plainly_healthy();
    with_mount("url").changed_setting("color", 40).assert_plainly_healthy();
    let changed = with_variable().changed_setting("url", 40);
    changed.changed("ConfigMap/settings", "data.url", ["new", "old"], 20).assert_plainly_healthy();
}

#[test]
fn evicted_pods_were_replaced() {
    let message = "Usage of EmptyDir volume \"tmp\" exceeds the limit \"10Mi\". ";
    let evicted =
        |pod: &str, times| running(|_| ()).with(event(&format!("Pod/{pod}"), "Evicted", message, times));
    evicted("web-0", 1).check("StatefulSet/web", &expect![[r#"(healthy) StatefulSet web is up, but its pod web-0 was evicted 10s ago: Usage of EmptyDir volume "tmp" exceeds the limit "10Mi"; raise the sizeLimit of that volume, or write less to it."#]]);
    evicted("web-0", 2).check("StatefulSet/web", &expect![[r#"StatefulSet web keeps losing pods, and its pod web-0 was evicted 10s ago: Usage of EmptyDir volume "tmp" exceeds the limit "10Mi"; raise the sizeLimit of that volume, or write less to it. It has had 2 evictions in the last 10m."#]]);
    evicted("web-api-0", 2).assert_plainly_healthy();
    let limit = "spec.template.spec.volumes[tmp].emptyDir.sizeLimit";
    evicted("web-0", 2).changed("StatefulSet/web", limit, ["10Mi", "1Gi"], 5).assert_plainly_healthy();
}

#[test]
fn a_worker_is_killed_while_its_container_runs_on() {
    let killed = |seconds_ago: u32| {
        let limited =
            running(|spec| spec["containers"][0]["resources"] = json!({"limits": {"memory": "128Mi"}}));
        limited.used(ResourceUsage { memory_kills: 3, ..ResourceUsage::default() }, seconds_ago)
    };
    killed(20).check("StatefulSet/web", &expect!["Pod web-0 runs on, but a process of its container web is killed for exceeding its memory limit of 128Mi (OOMKilled); raise its resources.limits.memory, or reduce its memory usage. That has happened 3 times."]);
    // That was an earlier run.
    killed(601).assert_plainly_healthy();
}

#[test]
fn errors_in_the_log_are_never_passed_over() {
    let logging = |lines: &[&str]| running(|_| ()).log(lines);
    let [served, failed] = [200, 500].map(|status| format!(r#"10.42.0.3 - - "GET / HTTP/1.1" {status} 12"#));
    logging(&[&served, &failed, &failed, &failed]).check("StatefulSet/web", &expect![[r#"Pod web-0 is ready, but its container web keeps logging an error: 10.42.0.3 - - "GET / HTTP/1.1" 500 12; find its cause with `xctl logs web-0 -c web`."#]]);
    logging(&["KeyError: 'id'", &served, &served]).check("StatefulSet/web", &expect!["(healthy) StatefulSet web is up, but the container web of pod web-0 has logged 1 error in the last minute, most recently: KeyError: 'id'; find its cause with `xctl logs web-0 -c web`."]);
    logging(&[&served, "DENIED Redis is running in protected mode"]).check("StatefulSet/web", &expect!["(healthy) StatefulSet web is up, but the container web of pod web-0 calls a Redis that only serves its own pod, because it has no password; give that Redis a password, or start it with --protected-mode no. It has logged 1 error in the last minute, most recently: DENIED Redis is running in protected mode."]);
    logging(&["KeyError: 'id'", &served, &served, &served]).check("StatefulSet/web", &expect!["(healthy) StatefulSet web is healthy: 1 of 1 replicas are available. The container web of pod web-0 has logged 1 error in the last minute, most recently: KeyError: 'id'."]);
    logging(&["KeyError: 'id'", &failed, &failed]).check("StatefulSet/web", &expect!["Pod web-0 is ready, but its container web keeps logging an error: KeyError: 'id'; find its cause with `xctl logs web-0 -c web`."]);
    logging(&[&served, &served]).assert_plainly_healthy();
}

#[test]
fn a_cpu_limit_makes_a_probe_time_out() {
    let mut slow =
        pod_with_state("web", &json!({"running": {"startedAt": CREATED_AT}}), &json!({"started": true}));
    slow["spec"]["containers"][0]["readinessProbe"] = json!({"httpGet": {"path": "/", "port": 8080}});
    slow["spec"]["containers"][0]["resources"] = json!({"limits": {"cpu": "20m"}});
    let failure = event("Pod/web", "Unhealthy", "Readiness probe failed: no answer within 1s", 9);
    let situation = running(|_| ()).with(failure).with(slow);
    let throttled = ResourceUsage { seconds: 30.0, throttled_seconds: 9.0, ..ResourceUsage::default() };
    situation.used(throttled, 0).check("Pod/web", &expect!["Pod web is throttled: its container web runs into its CPU limit of 20m 30% of the time; raise its resources.limits.cpu, or remove that limit. As a result, Pod web is not ready: its container web does not answer its probe within 1s. Its readiness probe (HTTP GET / on port 8080) failed 9 times, most recently 10s ago: no answer within 1s. Run `xctl logs web -c web` to see what delays it, or raise the probe's timeoutSeconds."]);
}
