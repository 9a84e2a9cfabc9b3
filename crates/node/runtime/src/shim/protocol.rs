//! The protocol between agent and shim: JSON documents in frames.
//!
//! A shim outlives the agent that started it, so both can have different versions. Fields and
//! requests may be added, but never changed or removed. Each request carries the minimum version
//! that it needs, and a shim rejects requests that are newer than itself.

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::{Path, PathBuf};

use serde::{Deserialize, Serialize};

use crate::id_range::IdRange;
use crate::image::ProcessConfig;
use crate::{ContainerSpec, ContainerState, Resources, SandboxSpec, TerminalSize};

/// The protocol version.
pub(crate) const VERSION: u32 = 7;
/// The name of the socket in the sandbox's directory.
pub(crate) const SOCKET: &str = "shim.sock";
/// The [`ShimConfig`], written by the agent.
pub(crate) const CONFIG: &str = "config.json";
/// The [`ShimIdentity`], written by the shim.
pub(crate) const IDENTITY: &str = "shim.json";
/// The last [`Response::State`], written by the shim.
pub(crate) const STATE: &str = "state.json";
/// The [`Resources`] of a pod whose limits have changed, written by the agent.
pub(crate) const RESIZED: &str = "resources.json";

/// Reads one of these files. `None` if it is missing or damaged, which happens after an interrupted
/// start or a reboot.
pub(crate) fn read_json<T: serde::de::DeserializeOwned>(path: &Path) -> Option<T> {
    serde_json::from_slice(&std::fs::read(path).ok()?).ok()
}

/// The configuration of a shim. It never changes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShimConfig {
    /// The pod.
    pub(crate) spec: SandboxSpec,
    /// The pod's addresses.
    pub(crate) ips: Vec<IpAddr>,
    /// The pod's cgroup, absolute below each hierarchy.
    pub(crate) cgroup: String,
    /// The directory for sockets, bundles and files in /etc.
    pub(crate) run_dir: PathBuf,
    /// The directory for the containers' writable layers.
    pub(crate) work_dir: PathBuf,
    /// The ids of the pod's user namespace, if it has one.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) id_range: Option<IdRange>,
}

impl ShimConfig {
    /// The current limits of the pod.
    pub(super) fn pod_resources(&self) -> Resources {
        read_json(&self.run_dir.join(RESIZED)).unwrap_or_else(|| self.spec.resources.clone())
    }

    /// The cgroup of a container, absolute within each hierarchy.
    pub(super) fn container_cgroup(&self, id: &str) -> String {
        format!("{}/{id}", self.cgroup)
    }
}

/// Identifies the process of a shim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShimIdentity {
    /// Its process id.
    pub(crate) pid: i32,
    /// Its start time in clock ticks since the boot.
    pub(crate) start_ticks: u64,
    /// The id of the boot. Together, the three fields identify a process uniquely.
    pub(crate) boot_id: String,
    /// The protocol version that it supports.
    pub(crate) version: u32,
}

/// A request with its minimum protocol version.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct RequestEnvelope {
    pub(crate) version: u32,
    pub(crate) request: Request,
}

/// A request of the agent.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Request {
    /// Requests the state of the containers, as one [`Response::State`].
    State,
    /// Requests the state of the containers now and after every change.
    Watch,
    /// Starts a container. The response is [`Response::Done`] once its command runs.
    Start(Box<StartRequest>),
    /// Sends a signal to a container's main process.
    Signal {
        /// The container id.
        id: String,
        /// The signal number.
        signal: i32,
    },
    /// Kills and removes a container.
    Remove {
        /// The container id.
        id: String,
    },
    /// Runs a command. The response is [`Response::Done`], followed by output frames and
    /// [`Response::Exit`]. Closing the connection kills the command.
    Exec {
        /// The container id.
        id: String,
        /// The command.
        command: Vec<String>,
        /// Whether its stdin is connected.
        stdin: bool,
        /// Whether it has a terminal.
        tty: bool,
        /// The initial size of the terminal.
        size: Option<TerminalSize>,
    },
    /// Attaches to the streams of a container. The response is [`Response::Done`], followed by
    /// output frames and, when the container exits, [`Response::Exit`]. Closing the connection does
    /// not affect the container.
    Attach {
        /// The container id.
        id: String,
        /// Whether to pass input to the container, if it has a stdin.
        stdin: bool,
    },
    /// Closes the stdin of this connection's command.
    CloseStdin,
    /// Resizes the terminal of this connection.
    Resize {
        /// Characters per line.
        columns: u16,
        /// Lines.
        rows: u16,
    },
    /// Kills all containers, responds, and exits.
    Shutdown,
}

impl Request {
    /// The version that a shim needs for the request. Only a start needs the current one, so any shim can be
    /// watched and stopped, and none ignores a setting that it does not know.
    pub(crate) fn min_version(&self) -> u32 {
        if matches!(self, Request::Start(_)) { VERSION } else { 1 }
    }
}

/// A container to start, with its resolved image.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct StartRequest {
    /// The spec from the agent.
    pub(crate) spec: ContainerSpec,
    /// See [`ContainerState::image_id`].
    #[serde(rename = "image_digest")]
    pub(crate) image_id: String,
    /// The unpacked layers, lowest first.
    pub(crate) layers: Vec<PathBuf>,
    /// The process settings of the image.
    pub(crate) process: ProcessConfig,
    /// The layers of the images that the container mounts, by their names in the spec.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) volume_layers: BTreeMap<String, Vec<PathBuf>>,
}

/// A response of the shim.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Response {
    /// The request succeeded.
    Done {
        /// Settings that the host does not support, one sentence each.
        warnings: Vec<String>,
    },
    /// The containers.
    State {
        /// Increases with every change, so that outdated responses can be detected.
        revision: u64,
        /// In the order in which they started.
        containers: Vec<ContainerState>,
    },
    /// The exit code of this connection's command or container.
    Exit(i32),
    /// The request failed.
    Failed(ShimFailure),
}

/// Why a request failed.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum ShimFailure {
    /// The container does not exist or is not running.
    NoContainer,
    /// The container exists already.
    Exists,
    /// The request is invalid.
    Invalid(String),
    /// The command could not be started.
    Start {
        /// The program.
        command: String,
        /// The cause.
        message: String,
        /// 126, 127 or 128.
        exit_code: i32,
    },
    /// Any other error.
    Other(String),
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn version_1_request_still_parses() {
        let exec =
            r#"{"version":1,"request":{"Exec":{"id":"a-0","command":["ls"],"stdin":false,"tty":true}}}"#;
        let envelope: RequestEnvelope = serde_json::from_str(exec).expect("an exec of version 1");
        let request = Request::Exec {
            id: "a-0".into(),
            command: vec!["ls".into()],
            stdin: false,
            tty: true,
            size: None,
        };
        assert_eq!(envelope, RequestEnvelope { version: 1, request });
        assert_eq!(envelope.request.min_version(), 1);
    }

    #[test]
    fn start_asks_for_no_more_than_the_previous_release_speaks() {
        assert_eq!(Request::Start(Box::default()).min_version(), 7);
    }
}
