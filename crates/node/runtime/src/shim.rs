//! The shim: a process for each pod, and the parent of its containers.
//!
//! It is a fork of the agent's [launcher], and outlives both. The shim:
//!
//! - holds the namespaces of the sandbox,
//! - copies the output of containers to their logs,
//! - records their exit codes,
//! - serves requests on a socket in its directory.
//!
//! It has a single thread, which must not block. Blocking operations run in a helper process.

mod agent_mounts;
mod attach;
mod command;
mod connection;
mod container;
mod fdpass;
pub(crate) mod frame;
mod handlers;
mod helper;
pub(crate) mod launcher;
mod log;
mod output_budget;
mod overlay;
mod paths;
mod pod_init;
pub(crate) mod protocol;
mod reap;
mod sandbox;
pub(crate) mod seal;
mod server;
mod session;
mod staging;
mod stdin;
mod stdio;
mod sysctl;
mod termination;
mod user_namespace;

use std::ffi::OsString;
use std::fs::{self, File};
use std::io::{self, PipeWriter, Write};
use std::os::unix::fs::OpenOptionsExt as _;
use std::os::unix::net::UnixListener;
use std::path::Path;
use std::str::FromStr;

use nix::unistd::{dup2_stderr, dup2_stdin, dup2_stdout};

pub(crate) use helper::oci::{cpu_quota_us, cpu_shares};
pub use overlay::check_overlay_support;

use self::launcher::{READY, ShimOrder};
use self::protocol::{CONFIG, IDENTITY, SOCKET, ShimConfig, ShimIdentity, VERSION};

/// Runs the hidden command `shim` with its arguments, and returns the exit code. Must be called
/// before any threads, tokio runtime or logger exist. It also returns in each shim that it has forked.
/// A shim calls `on_idle` whenever it becomes idle.
pub fn shim_main(args: impl Iterator<Item = OsString>, on_idle: fn()) -> i32 {
    let args: Vec<OsString> = args.collect();
    let outcome = match args.as_slice() {
        [flag, _node_dir] if flag == launcher::FLAG => run_launcher(on_idle),
        [flag] if flag == pod_init::FLAG => Err(pod_init::run()),
        _ => Err(io::Error::other("only the node agent starts this command")),
    };
    let Err(error) = outcome else { return 0 };
    // There is no logger.
    let _ = writeln!(io::stderr(), "{error}");
    1
}

fn run_launcher(on_idle: fn()) -> io::Result<()> {
    match launcher::fork_for_each_pod()? {
        Some(ShimOrder { pod_dir, report }) => serve(&pod_dir, report, on_idle),
        None => Ok(()),
    }
}

/// Creates the sandbox, reports the result through `ready`, and serves requests until the shutdown.
fn serve(dir: &Path, mut ready: PipeWriter, on_idle: fn()) -> io::Result<()> {
    match prepare(dir, on_idle) {
        Ok((server, warnings)) => {
            let lines: String = warnings.iter().map(|warning| format!("{warning}\n")).collect();
            // If the agent has exited, the next one finds the shim by its directory.
            let _ = ready.write_all(format!("{READY}{lines}").as_bytes());
            drop(ready);
            server.run()
        }
        Err(error) => {
            let _ = write!(ready, "{error}");
            Err(error)
        }
    }
}

fn prepare(dir: &Path, on_idle: fn()) -> io::Result<(server::ShimServer, Vec<String>)> {
    let mut warnings = sandbox::become_subreaper()?;
    detach_stdio()?;
    let config: ShimConfig = serde_json::from_slice(&fs::read(dir.join(CONFIG))?)?;
    let namespaces = sandbox::enter(&config, &mut warnings)?;
    // A relative path, since the absolute one can exceed the length limit of socket addresses.
    std::env::set_current_dir(dir)?;
    let listener = UnixListener::bind(SOCKET)?;
    let identity = ShimIdentity {
        pid: std::process::id() as i32,
        start_ticks: start_ticks(std::process::id() as i32).unwrap_or(0),
        boot_id: xebec_files::boot_id(),
        version: VERSION,
    };
    xebec_files::write_without_sync(&dir.join(IDENTITY), &serde_json::to_vec(&identity)?)?;
    Ok((server::ShimServer::new(config, namespaces, listener, on_idle)?, warnings))
}

/// Closes stdin, stdout and stderr, so that the agent's terminal or log is not kept open.
fn detach_stdio() -> io::Result<()> {
    let null = File::options().read(true).write(true).open("/dev/null")?;
    dup2_stdin(&null)?;
    dup2_stdout(&null)?;
    dup2_stderr(&null)?;
    Ok(())
}

/// The start time of a process in clock ticks. `None` if it does not exist or is a zombie.
pub(crate) fn start_ticks(pid: i32) -> Option<u64> {
    parse_stat_field(&fs::read_to_string(format!("/proc/{pid}/stat")).ok()?, 22)
}

/// Parses a field of `/proc/PID/stat` by its number in proc(5), from the third on. `None` for a zombie.
fn parse_stat_field<T: FromStr>(stat: &str, number: usize) -> Option<T> {
    // The second field is the process name in parentheses, which can contain any character.
    let (_, after) = stat.rsplit_once(") ")?;
    if after.starts_with(['Z', 'X']) {
        return None;
    }
    after.split(' ').nth(number - 3)?.parse().ok()
}

/// Writes a file that only root can read, since container configurations contain Secrets.
pub(crate) fn write_private(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut options = fs::OpenOptions::new();
    options.write(true).create(true).truncate(true).mode(0o600).open(path)?.write_all(bytes)
}
