//! Explains a container whose image is not available. The message of a failed pull starts with the kind of
//! the failure, such as `access denied: `.

use xebec_api::object::Object;
use xebec_model::{event, local_object_reference, pod};

use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::explanation::Explanation;
use crate::wording::{inline_message, since};

const NAME_FIX: &str = "Write the image name as NAME:TAG or REGISTRY/NAME:TAG, in lower case.";

/// Explains why a node does not have an image, and how to provide it.
pub(crate) fn explain(facts: &ClusterFacts, pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let image = container.image();
    let node = pod::spec::NODE_NAME.get(pod);
    let message = container.waiting_message();
    // A back-off message contains the image and the reason before the cause.
    let cause = inline_message(message.split_once("ErrImagePull: ").map_or(message, |(_, cause)| cause));
    // Each node has its own image store in its data directory.
    let import = format!(
        "on {node} with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR \
         is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)"
    );
    let (problem, fix) = if let Some(fix) = pull_fix(facts, pod, image, &cause) {
        (format!("cannot be pulled ({cause})"), fix)
    } else if let Some(reason) = reason_for_not_pulling(container, &cause) {
        let fix = format!("Correct the name if it is misspelled, or import the image {import}.");
        (format!("is not on node {node}, and {reason}"), fix)
    } else if container.waiting_reason() == "InvalidImageName" {
        (format!("cannot be used ({cause})"), NAME_FIX.to_owned())
    } else {
        let fix = format!("Correct the name if you meant another image, or import a valid one {import}.");
        (format!("cannot be used ({cause})"), fix)
    };
    let container = container.description();
    let summary = format!("cannot start its {container}: the image {image} {problem}.");
    let secret_warning = facts
        .latest_event(pod, "FailedToRetrieveImagePullSecret")
        .filter(|_| cause.starts_with("access denied"))
        .map(|event| format!("The node has reported: {}.", inline_message(event::MESSAGE.get(event))));
    Explanation::unhealthy(pod, summary).fix(fix).reason_if_some(secret_warning)
}

/// Explains a container that waits for the first pull of its image.
pub(crate) fn explain_running_pull(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    let image = container.image();
    let node = pod::spec::NODE_NAME.get(pod);
    let quoted_image = format!("{image:?}");
    let find_event = |reason: &str| {
        let mut events = facts.events(pod).filter(|event| event::REASON.get(event) == reason);
        events.find(|event| event::MESSAGE.get(event).contains(&quoted_image))
    };
    let pulling = find_event("Pulling").filter(|_| find_event("Pulled").is_none())?;
    let since = since(event::LAST_TIMESTAMP.text(pulling), facts.now);
    let summary = format!("is waiting for the image {image}, which node {node} has been pulling{since}.");
    let fix =
        format!("Wait, or check the node's connection to {} if the image is small.", registry_host(image));
    Some(Explanation::unhealthy(pod, summary).fix(fix))
}

/// Why the node does not try to pull a missing image.
fn reason_for_not_pulling(container: &ContainerInfo<'_>, cause: &str) -> Option<&'static str> {
    if container.waiting_reason() == "ErrImageNeverPull" {
        Some("the imagePullPolicy is Never")
    } else if !cause.contains("is not on this node") {
        None
    } else if registry_host(container.image()) == "xebec.local" {
        Some("names under xebec.local are never pulled")
    } else {
        Some("that node's version does not pull from registries")
    }
}

/// The fix for a failed pull. `None` if the cause is not a pull's.
fn pull_fix(facts: &ClusterFacts, pod: &Object, image: &str, cause: &str) -> Option<String> {
    let registry = registry_host(image);
    let node = pod::spec::NODE_NAME.get(pod);
    let settings = format!("in /etc/xebec/registries.yaml on {node} and restart its agent");
    Some(match cause.split_once(": ")?.0 {
        "invalid name" => NAME_FIX.to_owned(),
        "not found" => format!("Correct the name or the tag, or push the image to {registry}."),
        "access denied" => credentials_fix(facts, pod, registry),
        "certificate error" => format!(
            "Correct what the error names in the certificate of {registry}. If a private CA signed it, \
             set configs.\"{registry}\".tls.ca_file {settings}."
        ),
        "network error" => format!(
            "Check that {node} can resolve and reach {registry}. Behind a proxy, set HTTPS_PROXY for the agent. \
             For a mirror or plain HTTP, set mirrors.\"{registry}\".endpoint {settings}. Without a network, \
             use `xebec image import`."
        ),
        "rate limited" => {
            format!("Wait for the next attempt, log in with imagePullSecrets, or set a mirror {settings}.")
        }
        "unsupported platform" => "Use an image that is built for the node's architecture.".to_owned(),
        "corrupt image" => format!("Push the image to {registry} again."),
        "disk error" => {
            format!("Check the disk of the data_dir on {node}, and free up space with `xebec image prune`.")
        }
        _ => return None,
    })
}

/// Registries also deny access to repositories that do not exist, so the name may be the mistake.
fn credentials_fix(facts: &ClusterFacts, pod: &Object, registry: &str) -> String {
    let secrets = pod::spec::IMAGE_PULL_SECRETS.get(pod);
    let secrets: Vec<&str> = secrets.map(|secret| local_object_reference::NAME.get(secret)).collect();
    let name = if let [name] = secrets[..] { name } else { "NAME" };
    let flags = format!("--docker-server {registry} --docker-username USER --docker-password PASSWORD");
    let create = facts.command(pod.namespace(), format!("create secret docker-registry {name} {flags}"));
    if secrets.is_empty() {
        format!(
            "Correct the name if it is misspelled, or run {create} and list NAME in the pod's imagePullSecrets."
        )
    } else {
        format!(
            "Check the name, and that the pod's imagePullSecrets ({}) hold a valid login for {registry}, as \
             {create} writes it.",
            secrets.join(", ")
        )
    }
}

fn registry_host(image: &str) -> &str {
    match image.split_once('/') {
        Some((host, _)) if host.contains(['.', ':']) || host == "localhost" => host,
        _ => "docker.io",
    }
}
