//! Termination messages of containers. The message is the content of `terminationMessagePath`. If that is
//! empty, the container failed and the pod requests it, the message is the end of the log.
//!
//! The file is stored beside the run's log and is removed with it.

use std::fs;
use std::io::Read;
use std::os::unix::fs::PermissionsExt;

use xebec_model::{Container, TerminationMessagePolicy, container, pod};
use xebec_runtime::{ContainerPhase, ContainerState, Mount};

use super::model::BoundPod;
use crate::container_run::parse_run_id;
use crate::data_dir::DataDir;
use crate::logs;
use crate::logs::kubelet_layout::KubeletLogLayout;

/// The size limit for the file.
const MAX_FILE_BYTES: usize = 4096;
/// The limit for the messages of a pod, so that its status fits into an object. Each container has an equal share.
const MAX_POD_BYTES: usize = 64 << 10;
/// The limits for the end of a log.
const MAX_LOG_BYTES: usize = 2048;
const MAX_LOG_LINES: usize = 80;
/// How much of a log is searched for its last lines.
const LOG_WINDOW_BYTES: u64 = 64 << 10;

/// Creates the message file of a run, writable by any user, and returns its mount.
///
/// # Errors
/// The file cannot be created.
pub(super) fn prepare_message_file(
    data_dir: &DataDir,
    bound: &BoundPod,
    container: &Container,
    attempt: u32,
) -> std::io::Result<Option<Mount>> {
    let Some(path) = container::TERMINATION_MESSAGE_PATH.non_empty(container) else {
        return Ok(None);
    };
    let file = data_dir.termination_message(bound.object.uid(), container::NAME.get(container), attempt);
    fs::create_dir_all(data_dir.container_logs(bound.object.uid(), container::NAME.get(container)))?;
    fs::write(&file, "")?;
    fs::set_permissions(&file, fs::Permissions::from_mode(0o666))?;
    Ok(Some(Mount::bind(file, path, false)))
}

/// Reads the termination message of a run; empty if there is none.
pub(super) fn read_message(data_dir: &DataDir, bound: &BoundPod, state: &ContainerState) -> String {
    let Some((name, attempt)) = parse_run_id(&state.id) else { return String::new() };
    let Some(container) = bound.container(name) else { return String::new() };
    let share_bytes = MAX_POD_BYTES / pod::regular_containers(&bound.object).count().max(1);
    let mut message = Vec::new();
    if let Ok(file) = fs::File::open(data_dir.termination_message(bound.object.uid(), name, attempt)) {
        // An unreadable file counts as empty.
        let _ = file.take(MAX_FILE_BYTES.min(share_bytes) as u64).read_to_end(&mut message);
    }
    let failed = matches!(state.phase, ContainerPhase::Exited { code, .. } if code != 0);
    let falls_back =
        container::TERMINATION_MESSAGE_POLICY.is(container, TerminationMessagePolicy::FallbackToLogsOnError);
    if message.is_empty() && failed && falls_back {
        let log = data_dir.run_log(bound.object.uid(), name, attempt);
        return logs::read_tail(&log, LOG_WINDOW_BYTES, MAX_LOG_LINES, MAX_LOG_BYTES.min(share_bytes));
    }
    String::from_utf8_lossy(&message).into_owned()
}

/// Removes the messages and logs, rotated ones too, of a container's runs before `first_kept`. The runtime
/// does not know them all: some never started, and some ran in a sandbox that was lost.
pub(super) fn remove_run_files(data_dir: &DataDir, bound: &BoundPod, container: &str, first_kept: u32) {
    let Ok(files) = fs::read_dir(data_dir.container_logs(bound.object.uid(), container)) else { return };
    let attempt = |file: &fs::DirEntry| file.file_name().to_str()?.split('.').next()?.parse::<u32>().ok();
    for file in files.flatten().filter(|file| attempt(file).is_some_and(|attempt| attempt < first_kept)) {
        // A file that stays is removed with the pod.
        let _ = fs::remove_file(file.path());
    }
    KubeletLogLayout::new(data_dir).remove_leftovers();
}
