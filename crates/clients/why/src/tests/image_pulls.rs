//! Tests for pulls that fail or take long.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, event, node, pod_with_state};

fn situation(pod: Value) -> Situation {
    Situation::default().with(node("n1", "2", "4Gi")).with(pod)
}

fn backing_off(cause: &str) -> Value {
    let message = format!("Back-off pulling image \"example.com/web:1\": ErrImagePull: {cause}");
    pod_with_state("web", &json!({"waiting": {"reason": "ImagePullBackOff", "message": message}}), &json!({}))
}

#[test]
fn each_kind_of_failure_has_its_fix() {
    let kinds = [
        "invalid name",
        "not found",
        "access denied",
        "certificate error",
        "network error",
        "rate limited",
        "unsupported platform",
        "corrupt image",
        "disk error",
    ];
    let fixes = kinds.map(|kind| {
        let explanation = situation(backing_off(&format!("{kind}: details"))).explain("Pod", "web");
        format!("{kind}: {}", explanation.fixes.join(" "))
    });
    expect![[r#"
        invalid name: Write the image name as NAME:TAG or REGISTRY/NAME:TAG, in lower case.
        not found: Correct the name or the tag, or push the image to example.com.
        access denied: Correct the name if it is misspelled, or run `xctl create secret docker-registry NAME --docker-server example.com --docker-username USER --docker-password PASSWORD` and list NAME in the pod's imagePullSecrets.
        certificate error: Correct what the error names in the certificate of example.com. If a private CA signed it, set configs."example.com".tls.ca_file in /etc/xebec/registries.yaml on n1 and restart its agent.
        network error: Check that n1 can resolve and reach example.com. Behind a proxy, set HTTPS_PROXY for the agent. For a mirror or plain HTTP, set mirrors."example.com".endpoint in /etc/xebec/registries.yaml on n1 and restart its agent. Without a network, use `xebec image import`.
        rate limited: Wait for the next attempt, log in with imagePullSecrets, or set a mirror in /etc/xebec/registries.yaml on n1 and restart its agent.
        unsupported platform: Use an image that is built for the node's architecture.
        corrupt image: Push the image to example.com again.
        disk error: Check the disk of the data_dir on n1, and free up space with `xebec image prune`."#]].assert_eq(&fixes.join("\n"));
}

#[test]
fn missing_pull_secret() {
    let mut pod = backing_off("access denied: status 401");
    pod["spec"]["imagePullSecrets"] = json!([{"name": "login"}]);
    let message =
        "Unable to retrieve some image pull secrets (login); attempting to pull the image may not succeed.";
    situation(pod)
        .with(event("Pod/web", "FailedToRetrieveImagePullSecret", message, 1))
        .check("Pod/web", &expect!["Pod web cannot start its container web: the image example.com/web:1 cannot be pulled (access denied: status 401); check the name, and that the pod's imagePullSecrets (login) hold a valid login for example.com, as `xctl create secret docker-registry login --docker-server example.com --docker-username USER --docker-password PASSWORD` writes it. The node has reported: Unable to retrieve some image pull secrets (login); attempting to pull the image may not succeed."]);
}

#[test]
fn running_pull() {
    situation(pod_with_state("web", &json!({"waiting": {"reason": "ContainerCreating"}}), &json!({})))
        .with(event("Pod/web", "Pulling", "Pulling image \"example.com/web:1\"", 1))
        .check("Pod/web", &expect!["Pod web is waiting for the image example.com/web:1, which node n1 has been pulling for 10s; wait, or check the node's connection to example.com if the image is small."]);
}
