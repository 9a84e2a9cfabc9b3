//! Explains a container whose image is not available.

use xebec_api::object::Object;

use crate::evidence::container::ContainerInfo;
use crate::evidence::json_fields::text;
use crate::explanation::Explanation;
use crate::wording::{inline_message, kind_and_name};

/// Explains which image is missing on which node, and how to provide it.
pub(crate) fn explain(pod: &Object, container: &ContainerInfo<'_>) -> Explanation {
    let (image, node) = (text(container.spec, "/image"), pod.text(&["spec", "nodeName"]));
    let message = container.status_text("/state/waiting/message");
    // Each node has its own image store in its data directory.
    let import = format!(
        "on {node} with `xebec image import ARCHIVE --data-dir DIR` (ARCHIVE comes from `docker save`; DIR \
         is the agent's data_dir, which is /var/lib/xebec/node for `xebec up`)"
    );
    let is_missing =
        message.contains("is not on this node") || container.waiting_reason() == "ErrImageNeverPull";
    let summary = if is_missing {
        format!(
            "{} cannot start its {}: the image {image} is not on node {node}, and nodes do not pull from \
             registries.",
            kind_and_name(pod),
            container.description()
        )
    } else {
        // A back-off message contains the image and the reason before the cause.
        let cause = inline_message(message.split_once("ErrImagePull: ").map_or(message, |(_, cause)| cause));
        format!(
            "{} cannot start its {}: the image {image} cannot be used ({cause}).",
            kind_and_name(pod),
            container.description()
        )
    };
    Explanation::unhealthy(pod, summary).fix(if container.waiting_reason() == "InvalidImageName" {
        "Write the image name as NAME:TAG or REGISTRY/NAME:TAG, in lower case.".to_owned()
    } else if is_missing {
        format!("Correct the name if it is misspelled, or import the image {import}.")
    } else {
        format!("Correct the name if you meant another image, or import a valid one {import}.")
    })
}
