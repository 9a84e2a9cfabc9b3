//! Kills a command with all processes of its session, including background jobs in their own
//! process groups.

use std::fs;

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

/// How often to search for processes that were forked in the meantime.
const MAX_ATTEMPTS: usize = 8;

/// Kills the session of a process. Processes that created their own session are not affected.
pub(super) fn kill_session(leader: i32) {
    // Processes may have exited already, here and below.
    let _ = kill(Pid::from_raw(-leader), Signal::SIGKILL);
    let _ = kill(Pid::from_raw(leader), Signal::SIGKILL);
    for _ in 0..MAX_ATTEMPTS {
        let left = members(leader);
        if left.is_empty() {
            return;
        }
        for pid in left {
            let _ = kill(Pid::from_raw(pid), Signal::SIGKILL);
        }
    }
}

/// The running processes of a session.
fn members(session: i32) -> Vec<i32> {
    let processes = fs::read_dir("/proc").into_iter().flatten().flatten();
    let pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.filter(|pid| {
        fs::read_to_string(format!("/proc/{pid}/stat"))
            .is_ok_and(|stat| parse_session_id(&stat) == Some(session))
    })
    .collect()
}

/// Parses the session id from `/proc/PID/stat`. `None` for zombies.
fn parse_session_id(stat: &str) -> Option<i32> {
    super::parse_stat_field(stat, 6)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn session_id_is_parsed_after_any_process_name() {
        assert_eq!(parse_session_id("12 (a) b) (c) S 1 11 10 0 -1 4194560"), Some(10));
        assert_eq!(parse_session_id("12 (a) Z 1 11 10 0 -1"), None);
        assert_eq!(parse_session_id(""), None);
    }
}
