//! Explains a container whose image is not available.

use xebec_apimachinery::object::Object;
use xebec_messages::image_pull::{self, ImageProblem, PullErrorKind};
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
    let cause = inline_message(image_pull::cause(container.waiting_message()));
    let image_problem = ImageProblem::parse(&cause);
    // Each node has its own image store in its data directory.
    let import = format!(
        "on {node} with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR \
         is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)"
    );
    let (problem, fix) = if let ImageProblem::PullFailed(kind) = image_problem {
        (format!("cannot be pulled ({cause})"), pull_fix(facts, pod, image, kind))
    } else if image_problem == ImageProblem::Withheld {
        let fix = format!(
            "Set the imagePullPolicy IfNotPresent, with imagePullSecrets if the image is private, or run `xebec \
             image pull` on {node}."
        );
        (format!("is on node {node}, but {}, and the imagePullPolicy is Never", image_pull::WITHHELD), fix)
    } else if let Some(reason) = reason_for_not_pulling(container, image_problem) {
        let fix = format!("Correct the name if it is misspelled, or import the image {import}.");
        (format!("is not on node {node}, and {reason}"), fix)
    } else if container.waiting_reason() == "InvalidImageName" {
        (format!("cannot be used ({cause})"), NAME_FIX.to_owned())
    } else {
        let fix = format!("Correct the name if you meant another image, or import a valid one {import}.");
        (format!("cannot be used ({cause})"), fix)
    };
    let has_version = image.rsplit('/').next().is_some_and(|name| name.contains([':', '@']));
    let may_lack_latest = !has_version && container.waiting_reason() != "InvalidImageName";
    let container = container.description();
    let summary = format!("cannot start its {container}: the image {image} {problem}.");
    let explanation = Explanation::unhealthy(pod, summary)
        .fix(fix)
        .reason_if_some(may_lack_latest.then(|| "A name without a tag means the tag latest.".to_owned()));
    if image_problem == ImageProblem::PullFailed(PullErrorKind::Credentials)
        && let Some(event) = facts.latest_event(pod, "FailedToRetrieveImagePullSecret")
    {
        return explanation
            .reason(format!("The node has reported: {}.", inline_message(event::MESSAGE.get(event))));
    }
    explanation
}

/// Explains a container that waits for the first pull of its image.
pub(crate) fn explain_running_pull(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
) -> Option<Explanation> {
    let image = container.image();
    let node = pod::spec::NODE_NAME.get(pod);
    let find_event = |reason: &str| {
        let mut events = facts.events(pod).filter(|event| event::REASON.get(event) == reason);
        events.find(|event| image_pull::image_of_event(event::MESSAGE.get(event)) == Some(image))
    };
    if find_event("Pulled").is_some() {
        return None;
    }
    let pulling = find_event("Pulling")?;
    let since = since(event::LAST_TIMESTAMP.text(pulling), facts.now);
    let summary = format!("is waiting for the image {image}, which node {node} has been pulling{since}.");
    let fix =
        format!("Wait, or check the node's connection to {} if the image is small.", registry_host(image));
    Some(Explanation::unhealthy(pod, summary).fix(fix))
}

/// Why the node does not try to pull a missing image.
fn reason_for_not_pulling(container: &ContainerInfo<'_>, problem: ImageProblem) -> Option<&'static str> {
    if container.waiting_reason() == "ErrImageNeverPull" {
        Some("the imagePullPolicy is Never")
    } else if problem != ImageProblem::NotOnNode {
        None
    } else if registry_host(container.image()) == "xebec.local" {
        Some("names under xebec.local are never pulled")
    } else {
        Some("that node's version does not pull from registries")
    }
}

/// The fix for a failed pull.
fn pull_fix(facts: &ClusterFacts, pod: &Object, image: &str, kind: PullErrorKind) -> String {
    let registry = registry_host(image);
    let node = pod::spec::NODE_NAME.get(pod);
    let settings = format!("in /etc/xebec/registries.yaml on {node} and restart its agent");
    match kind {
        PullErrorKind::InvalidName => NAME_FIX.to_owned(),
        PullErrorKind::NotFound => format!("Correct the name or the tag, or push the image to {registry}."),
        PullErrorKind::Credentials => credentials_fix(facts, pod, registry),
        PullErrorKind::Certificate => format!(
            "Correct what the error names in the certificate of {registry}. If a private CA signed it, \
             set configs.\"{registry}\".tls.ca_file {settings}."
        ),
        PullErrorKind::Network => format!(
            "Check that {node} can resolve and reach {registry}. Behind a proxy, set HTTPS_PROXY for the agent. \
             For a mirror or plain HTTP, set mirrors.\"{registry}\".endpoint {settings}. Without a network, \
             use `xebec image import`."
        ),
        PullErrorKind::RateLimit => {
            format!("Wait for the next attempt, log in with imagePullSecrets, or set a mirror {settings}.")
        }
        PullErrorKind::Platform => "Use an image that is built for the node's architecture.".to_owned(),
        PullErrorKind::Corrupt => format!("Push the image to {registry} again."),
        PullErrorKind::Disk => {
            format!("Check the disk of the data_dir on {node}, and free up space with `xebec image prune`.")
        }
    }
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
