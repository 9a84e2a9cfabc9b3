//! A command that runs in a container.

use super::stdio::ProcessStreams;

pub(super) struct ExecCommand {
    pub(super) connection: u64,
    /// 0 before the start.
    pub(super) pid: i32,
    pub(super) streams: ProcessStreams,
    /// The client disconnected before the command started.
    pub(super) abandoned: bool,
}
