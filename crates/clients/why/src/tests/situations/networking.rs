//! Tests for Services, host names and Ingresses without a working target, and for pods that depend
//! on them.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::{Situation, pod_with_state};
use super::{crashing, deployed, ended_run, event, ready, service, unready, waiting, with_field};

/// A pod of the Service redis with a missing image.
fn broken_redis() -> Value {
    let message = "image \"redis:9\" is not on this node; import it with `xebec image import`";
    let mut pod = with_field(
        pod_with_state("redis-a", &waiting("ErrImagePull", message), &json!({})),
        "image",
        json!("redis:9"),
    );
    pod["metadata"]["labels"] = json!({"app": "redis"});
    pod
}

fn readiness_timeout(pod: Value) -> Situation {
    let probe = json!({"httpGet": {"path": "/ready", "port": 8080}});
    deployed(with_field(pod, "readinessProbe", probe)).with(event(
        "Pod/web-a",
        "Unhealthy",
        "Readiness probe failed: no answer within 1s",
        12,
    ))
}

#[test]
fn pod_that_waits_for_a_service_without_endpoints() {
    let env = json!([{"name": "CACHE", "value": "redis://redis:6379/0"}]);
    readiness_timeout(with_field(unready(), "env", env))
        .with(service("redis", "default", &json!({"app": "redis"})))
        .with(broken_redis())
        .check("Deployment/web", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). Its readiness probe (HTTP GET /ready on port 8080) failed 12 times, most recently 10s ago: no answer within 1s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). Its readiness probe (HTTP GET /ready on port 8080) failed 12 times, most recently 10s ago: no answer within 1s."])
        .check("Service/redis", &expect!["Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Service redis has no ready endpoints: 1 pod matches its selector, and it is not ready."]);
}

#[test]
fn pod_that_waits_for_a_service_with_a_wrong_selector() {
    let mut redis = ready("redis-a");
    redis["metadata"]["labels"] = json!({"app": "redis"});
    deployed(crashing(&ended_run(1, "Error", 5)))
        .with(service("redis", "default", &json!({"app": "rediss"})))
        .with(redis)
        .log(&["dial tcp 10.43.0.9:6379: connect: connection refused"])
        .check("Deployment/web", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because its selector app=rediss matches no pod in namespace default; set spec.selector of the Service to app=redis, which redis-a has, or label the intended pods with app=rediss. Its log ends with: dial tcp 10.43.0.9:6379: connect: connection refused. Its container web was restarted 3 times and last ran for 5s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because its selector app=rediss matches no pod in namespace default; set spec.selector of the Service to app=redis, which redis-a has, or label the intended pods with app=rediss. Its log ends with: dial tcp 10.43.0.9:6379: connect: connection refused. Its container web was restarted 3 times and last ran for 5s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn pods_that_depend_on_each_other() {
    let waits = |pod: Value, host: &str| with_field(pod, "env", json!([{"name": "PEER", "value": host}]));
    let probe = json!({"tcpSocket": {"port": 8080}});
    let mut redis = waits(with_field(unready(), "readinessProbe", probe), "web");
    redis["metadata"] = json!({"name": "redis-a", "namespace": "default", "labels": {"app": "redis"}});
    readiness_timeout(waits(unready(), "redis"))
        .with(event("Pod/redis-a", "Unhealthy", "Readiness probe failed: no answer within 1s", 12))
        .with(service("redis", "default", &json!({"app": "redis"})))
        .with(service("web", "default", &json!({"app": "web"})))
        .with(redis)
        .check("Pod/web-a", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because Pod redis-a is waiting for Service web, which has no ready endpoints because Pod web-a is not ready: its container web does not answer its probe within 1s; run `xctl logs web-a -c web` to see what delays it, or raise the probe's timeoutSeconds. Its readiness probe (HTTP GET /ready on port 8080) failed 12 times, most recently 10s ago: no answer within 1s."]);
}

#[test]
fn init_container_that_waits_for_a_service() {
    let mut pod = pod_with_state("web-a", &json!({"waiting": {"reason": "PodInitializing"}}), &json!({}));
    pod["spec"]["initContainers"] = json!([{"name": "wait", "image": "x",
        "command": ["sh", "-c", "until nc -z redis 6379; do sleep 1; done"]}]);
    pod["status"]["initContainerStatuses"] = json!([{"name": "wait", "ready": false, "restartCount": 0,
        "state": {"running": {"startedAt": super::CREATED_AT}}}]);
    deployed(pod)
        .with(service("redis", "default", &json!({"app": "redis"})))
        .with(broken_redis())
        .check("Deployment/web", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). Its init container wait has been running for 10m, and the other containers are waiting for it to finish. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a is waiting for Service redis, which has no ready endpoints because Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). Its init container wait has been running for 10m, and the other containers are waiting for it to finish."]);
}

#[test]
fn host_name_of_a_service_in_another_namespace() {
    deployed(crashing(&ended_run(1, "Error", 5)))
        .with(service("redis", "data", &json!({"app": "redis"})))
        .log(&["connecting", "Error: getaddrinfo ENOTFOUND redis"])
        .check("Deployment/web", &expect!["Pod web-a keeps restarting: its container web cannot resolve the host name redis: the Service redis is in namespace data, not in default; change the host name to redis.data. Its log ends with: connecting ⏎ Error: getaddrinfo ENOTFOUND redis. Its container web was restarted 3 times and last ran for 5s, ending 30s ago. The next restart is in 10s. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a keeps restarting: its container web cannot resolve the host name redis: the Service redis is in namespace data, not in default; change the host name to redis.data. Its log ends with: connecting ⏎ Error: getaddrinfo ENOTFOUND redis. Its container web was restarted 3 times and last ran for 5s, ending 30s ago. The next restart is in 10s."]);
}

#[test]
fn selector_that_matches_no_pod() {
    deployed(ready("web-a"))
        .with(service("web", "default", &json!({"app": "wbe"})))
        .check("Service/web", &expect!["Service web has no endpoints: its selector app=wbe matches no pod in namespace default; set spec.selector of the Service to app=web, which web-a has, or label the intended pods with app=wbe."]);
}

#[test]
fn target_port_that_no_container_has() {
    let mut misconfigured = service("web", "default", &json!({"app": "web"}));
    misconfigured["spec"]["ports"] = json!([{"port": 80, "targetPort": 80}]);
    deployed(ready("web-a")).with(misconfigured)
        .check("Service/web", &expect!["Service web has ready endpoints, but its port 80 targets port 80, and its pods only declare 8080 (http); set its targetPort to 8080 (http), or declare port 80. Connections are refused unless a container listens on the undeclared port."]);
}

fn ingress(service: &str, port: i64) -> Value {
    json!({"kind": "Ingress", "metadata": {"name": "shop", "namespace": "default"},
        "spec": {"ingressClassName": "xebec", "rules": [{"host": "shop.example.com", "http": {"paths": [
            {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": {"number": port}}}}]}}]}})
}

fn served(service: &str, port: i64) -> Situation {
    deployed(ready("web-a"))
        .with(json!({"kind": "IngressClass", "metadata": {"name": "xebec"},
        "spec": {"controller": xebec_model::ingress_class::CONTROLLER}}))
        .with(ingress(service, port))
}

#[test]
fn ingress_to_a_service_of_another_namespace() {
    served("web", 80)
        .with(service("web", "shop", &json!({"app": "web"})))
        .check("Ingress/shop", &expect!["Ingress shop has no backend for its rule shop.example.com/: the Service web is in namespace shop, and an Ingress can only route to Services in its own namespace, default; apply the Ingress in namespace shop, or create a Service web in default."]);
}

#[test]
fn ingress_to_a_port_that_its_service_lacks() {
    served("web", 80)
        .with(service("web", "default", &json!({"app": "web"})))
        .check("Ingress/shop", &expect!["Ingress shop has no backend for its rule shop.example.com/: the Service web has no port 80, only 6379; change the rule's port to 6379."]);
}

#[test]
fn ingress_to_a_service_without_endpoints() {
    let broken = broken_redis();
    served("redis", 6379)
        .with(service("redis", "default", &json!({"app": "redis"})))
        .with(broken)
        .check("Ingress/shop", &expect!["Pod redis-a cannot start its container web: the image redis:9 is not on node n1, and that node's version does not pull from registries; correct the name if it is misspelled, or import the image on n1 with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`). As a result, Service redis has no ready endpoints: 1 pod matches its selector, and it is not ready. As a result, Ingress shop has no backend for its rule shop.example.com/: its Service is unavailable."]);
}
