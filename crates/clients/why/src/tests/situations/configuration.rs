//! Tests for missing ConfigMaps, Secrets and volumes.

use expect_test::expect;
use xebec_json::{Value, json};

use super::super::pod_with_state;
use super::{deployed, event, waiting, with_field};

fn pod_with_env_reference(source: &str, name: &str, key: &str) -> Value {
    let state = waiting("CreateContainerConfigError", "couldn't find it");
    let from = json!([{"name": "PASSWORD", "valueFrom": {source: {"name": name, "key": key}}}]);
    with_field(pod_with_state("web-a", &state, &json!({})), "env", from)
}

fn data_object(kind: &str, name: &str, data: &Value) -> Value {
    json!({"kind": kind, "metadata": {"name": name, "namespace": "default"}, "data": data})
}

#[test]
fn missing_config_map() {
    deployed(pod_with_env_reference("configMapKeyRef", "settings", "password"))
        .check("Deployment/web", &expect!["Pod web-a cannot start its container web: its environment variable PASSWORD refers to the ConfigMap settings, which does not exist; correct the name in the pod's manifest, or create it with `xctl create configmap settings --from-literal password=VALUE`. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a cannot start its container web: its environment variable PASSWORD refers to the ConfigMap settings, which does not exist; correct the name in the pod's manifest, or create it with `xctl create configmap settings --from-literal password=VALUE`."]);
}

#[test]
fn misspelled_key() {
    deployed(pod_with_env_reference("secretKeyRef", "redis", "pasword"))
        .with(data_object("Secret", "redis", &json!({"password": "aHVzaA=="})))
        .check("Deployment/web", &expect!["Pod web-a cannot start its container web: its environment variable PASSWORD refers to the key pasword of the Secret redis, which only has password; change the key to password in the pod's manifest, or add pasword to the Secret. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a cannot start its container web: its environment variable PASSWORD refers to the key pasword of the Secret redis, which only has password; change the key to password in the pod's manifest, or add pasword to the Secret."]);
}

#[test]
fn missing_secret_of_a_volume() {
    let mut pod = pod_with_state("web-a", &json!({"waiting": {"reason": "ContainerCreating"}}), &json!({}));
    pod["spec"]["volumes"] = json!([{"name": "tls", "secret": {"secretName": "web-tls"}}]);
    deployed(pod)
        .with(event(
            "Pod/web-a",
            "FailedMount",
            "MountVolume.SetUp failed for volume \"tls\" : secret \"web-tls\" not found",
            4,
        ))
        .check("Deployment/web", &expect!["Pod web-a cannot start its container web: its volume tls refers to the Secret web-tls, which does not exist; correct the name in the pod's manifest, or create it with `xctl create secret generic web-tls --from-literal KEY=VALUE`. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["Pod web-a cannot start its container web: its volume tls refers to the Secret web-tls, which does not exist; correct the name in the pod's manifest, or create it with `xctl create secret generic web-tls --from-literal KEY=VALUE`."]);
}

#[test]
fn unbound_claim() {
    let mut pod = pod_with_state("web-a", &json!({"waiting": {"reason": "ContainerCreating"}}), &json!({}));
    pod["spec"]["volumes"] = json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
    let claim = json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"},
        "spec": {"storageClassName": "fast", "resources": {"requests": {"storage": "1Gi"}}}, "status": {"phase": "Pending"}});
    deployed(pod)
        .with(claim)
        .check("Deployment/web", &expect!["PersistentVolumeClaim data is pending because its StorageClass fast does not exist; create that class, or create the claim again with storageClassName: local-path. As a result, Pod web-a is waiting for its volume. As a result, Deployment web has 0 of 1 replicas available."])
        .check("Pod/web-a", &expect!["PersistentVolumeClaim data is pending because its StorageClass fast does not exist; create that class, or create the claim again with storageClassName: local-path. As a result, Pod web-a is waiting for its volume."])
        .check("PersistentVolumeClaim/data", &expect!["PersistentVolumeClaim data is pending because its StorageClass fast does not exist; create that class, or create the claim again with storageClassName: local-path. Pods waiting for it: web-a."]);
}

#[test]
fn image_that_would_run_as_root() {
    let state = waiting(
        "CreateContainerConfigError",
        "container has runAsNonRoot and image will run as root (pod: \"web-a\", container: web)",
    );
    deployed(pod_with_state("web-a", &state, &json!({})))
        .check("Deployment/web", &expect![[r#"Pod web-a cannot start its container web: container has runAsNonRoot and image will run as root (pod: "web-a", container: web); set securityContext.runAsUser to a number other than 0, or use an image with a non-root user. As a result, Deployment web has 0 of 1 replicas available."#]])
        .check("Pod/web-a", &expect![[r#"Pod web-a cannot start its container web: container has runAsNonRoot and image will run as root (pod: "web-a", container: web); set securityContext.runAsUser to a number other than 0, or use an image with a non-root user."#]]);
}
