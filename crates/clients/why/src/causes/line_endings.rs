//! Finds a script from a ConfigMap that has Windows line ends.
//!
//! The kernel then looks for the interpreter `/bin/sh\r`, and a shell takes the carriage return for a part of each line's
//! last word. Both report something missing that is plainly there.

use xebec_apimachinery::object::Object;
use xebec_model::container_state_terminated::{EXIT_CODE, MESSAGE, REASON};
use xebec_model::{ContainerStateTerminated, config_map, container};

use super::log_clue::LogClue;
use crate::evidence::cluster_facts::ClusterFacts;
use crate::evidence::container::ContainerInfo;
use crate::evidence::pod_references::references;

pub(crate) fn find(
    facts: &ClusterFacts,
    pod: &Object,
    container: &ContainerInfo<'_>,
    termination: &ContainerStateTerminated,
    log_lines: &[String],
) -> Option<LogClue> {
    let words = container::COMMAND.get(container.spec).chain(container::ARGS.get(container.spec));
    let command = Vec::from_iter(words).join(" ");
    let is_not_found =
        REASON.get(termination) == "StartError" || matches!(EXIT_CODE.get(termination), 126 | 127);
    let is_reported =
        |key: &str| MESSAGE.get(termination).contains(key) || log_lines.iter().any(|line| line.contains(key));
    let volumes = references(pod).into_iter().filter(|it| it.kind == "ConfigMap" && it.container.is_none());
    volumes.filter_map(|volume| facts.find("ConfigMap", pod.namespace(), volume.name)).find_map(|map| {
        let (key, _) = config_map::DATA.get(map).find(|(key, text)| {
            let is_script = text.starts_with("#!") || key.ends_with(".sh");
            // Other interpreters than a shell read such a file well, once they have started.
            let is_for_shell =
                key.ends_with(".sh") || text.lines().next().is_some_and(|first| first.ends_with("sh"));
            is_script
                && text.contains("\r\n")
                && (is_not_found || is_for_shell)
                && (command.contains(key) || is_reported(key))
        })?;
        Some(LogClue {
            cause: format!(
                "cannot run {key} from ConfigMap {}, which has Windows line ends (CR LF)",
                map.name()
            ),
            fix: "Save the file with Unix line ends, for example with `dos2unix`, and update the ConfigMap."
                .to_owned(),
        })
    })
}
