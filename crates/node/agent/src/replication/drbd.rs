//! All that depends on DRBD's version, which is 8.4: the calls of `drbdsetup` and `drbdmeta`, and its status.
//!
//! The model in `xebec-replication` assumes these options. `drbdadm` and its configuration files are not used.

mod kernel_status;

use std::path::Path;
use std::process::Stdio;
use std::time::Duration;
use std::{fs, future, io};

use tokio::io::{AsyncBufReadExt as _, BufReader, Lines};
use tokio::process::{Child, ChildStdout, Command};
use tokio::time::{Instant, sleep_until, timeout};
use xebec_runtime::VolumeLink;

pub(super) use self::kernel_status::{BlockCounter, BlockTransfer, KernelDevice, KernelStatus};
use crate::pod::volumes::host_program;
use crate::replicated_devices::CopyIdentity;

/// It is on no `PATH`. The `drbdsetup` there is that of version 9, which looks for it too.
const SETUP_PROGRAMS: [&str; 3] =
    ["/lib/drbd/drbdsetup-84", "/usr/lib/drbd/drbdsetup-84", "/usr/libexec/drbd/drbdsetup-84"];
const METADATA_PROGRAM: &str = "drbdmeta";
const HELPER_PARAMETER: &str = "/sys/module/drbd/parameters/usermode_helper";
/// A call can wait for a device that is stalled, and only a later step ends the stall.
const SETUP_TIMEOUT: Duration = Duration::from_secs(20);
const EVENTS_RESTART_DELAY: Duration = Duration::from_secs(5);
const MEBIBYTE: u64 = 1 << 20;

/// A primary that loses its peer confirms nothing until it is told to.
const FENCING: &str = "--fencing=resource-and-stonith";
const DISK_OPTIONS: [&str; 7] = [
    FENCING,
    "--on-io-error=detach",
    // Otherwise a discard would punch holes into the reserved file.
    "--discard-zeroes-if-aligned=no",
    // A resync takes what the link has, and backs off to 4 MiB/s while pods use the disk.
    "--c-fill-target=1M",
    "--c-max-rate=1G",
    "--c-min-rate=4M",
    "--resync-rate=32M",
];
const NET_OPTIONS: [&str; 10] = [
    "--protocol=C",
    // A silent peer counts as lost after 5 s. The timeouts are in tenths of a second.
    "--ping-int=3",
    "--ping-timeout=20",
    "--timeout=50",
    "--socket-check-timeout=5",
    "--connect-int=2",
    "--max-buffers=8192",
    "--cram-hmac-alg=sha256",
    // A resync sends no block that the copy has, such as the zeros of a new volume.
    "--csums-alg=sha256",
    "--verify-alg=sha256",
];

fn find_setup_program() -> Option<&'static str> {
    SETUP_PROGRAMS.into_iter().find(|path| Path::new(path).is_file())
}

fn setup_command() -> Command {
    Command::new(find_setup_program().unwrap_or(SETUP_PROGRAMS[0]))
}

pub(super) fn has_programs() -> bool {
    find_setup_program().is_some() && host_program::is_installed(METADATA_PROGRAM)
}

/// The length of an image with this much data. The metadata follows it: a bit for each 4 KiB, and 36 KiB.
pub(super) fn image_bytes(data_bytes: u64) -> u64 {
    data_bytes.saturating_add((data_bytes / 32_000).next_multiple_of(MEBIBYTE) + MEBIBYTE)
}

/// The stock helper, `drbdadm`, fails for a resource that it does not know, and DRBD then drops the connection.
pub(super) async fn load_module() -> io::Result<()> {
    if !Path::new(HELPER_PARAMETER).exists() {
        let mut command = Command::new("modprobe");
        command.arg("drbd");
        host_program::run(command, 0).await?;
    }
    if !KernelStatus::read()?.is_some_and(|status| status.is_version_84()) {
        return Err(io::Error::other(
            "the module drbd is not of version 8.4: use the one of the kernel's package",
        ));
    }
    fs::write(HELPER_PARAMETER, "/bin/true")
}

async fn run_setup(arguments: &[&str]) -> io::Result<()> {
    let mut command = setup_command();
    command.args(arguments);
    let outcome = timeout(SETUP_TIMEOUT, host_program::run(command, 0)).await;
    outcome.map_err(|_| io::Error::other(format!("`drbdsetup {}` hangs", arguments[0])))?.map(drop)
}

/// A resource with one device. It has the name of its volume.
pub(super) struct DrbdResource {
    name: String,
    minor: String,
}

impl DrbdResource {
    pub(super) fn new(identity: &CopyIdentity) -> Self {
        Self { name: identity.volume.clone(), minor: identity.number.to_string() }
    }

    async fn run_metadata_program(&self, disk: &Path, arguments: &[&str]) -> io::Result<String> {
        let mut command = Command::new(METADATA_PROGRAM);
        command.args(["--force", &self.minor, "v08"]).arg(disk).arg("internal").args(arguments);
        host_program::run(command, 0).await
    }

    /// Marks a disk as one that needs all data.
    pub(super) async fn write_blank_metadata(&self, disk: &Path) -> io::Result<()> {
        self.run_metadata_program(disk, &["create-md"]).await.map(drop)
    }

    /// Marks a disk as up to date, with a generation of data that no other copy has.
    pub(super) async fn write_first_metadata(&self, disk: &Path) -> io::Result<()> {
        self.write_blank_metadata(disk).await?;
        // The lowest bit is DRBD's own.
        let generation = format!("{:016X}:0:0:0:1:1", rand::random::<u64>() << 8);
        self.run_metadata_program(disk, &["set-gi", &generation]).await.map(drop)
    }

    /// Creates the device, disconnected and secondary.
    pub(super) async fn attach(&self, disk: &Path) -> io::Result<()> {
        // It marks the blocks that were being written at a crash. Before that, the state cannot be read.
        self.run_metadata_program(disk, &["apply-al"]).await?;
        if self.run_metadata_program(disk, &["dstate"]).await?.starts_with("Inconsistent") {
            self.write_blank_metadata(disk).await?;
        }
        run_setup(&["new-resource", &self.name, "--on-no-data-accessible=suspend-io"]).await?;
        run_setup(&["new-minor", &self.name, &self.minor, "0"]).await?;
        let disk = disk.to_string_lossy();
        run_setup(&[&["attach", &self.minor, &disk, &disk, "internal"], &DISK_OPTIONS[..]].concat()).await
    }

    /// Succeeds if there is no such resource. It must be disconnected, or its peer would stop stalling for it.
    pub(super) async fn remove(&self) -> io::Result<()> {
        run_setup(&["down", &self.name]).await
    }

    pub(super) async fn connect(
        &self,
        link: VolumeLink,
        secret: &str,
        discards_changes: bool,
    ) -> io::Result<()> {
        // An agent that was killed in `promote_alone` has left it off.
        run_setup(&["disk-options", &self.minor, FENCING]).await?;
        let [own, peer] = format_ends(link);
        let secret = format!("--shared-secret={secret}");
        let discard = format!("--discard-my-data={}", if discards_changes { "yes" } else { "no" });
        run_setup(&[&["connect", &self.name, &own, &peer, &secret, &discard], &NET_OPTIONS[..]].concat())
            .await
    }

    pub(super) async fn disconnect(&self, link: VolumeLink) -> io::Result<()> {
        let [own, peer] = format_ends(link);
        run_setup(&["disconnect", &own, &peer, "--force"]).await
    }

    pub(super) async fn promote(&self) -> io::Result<()> {
        run_setup(&["primary", &self.minor]).await
    }

    /// Without fencing, DRBD asks no peer. Force would do too, but can leave copies that take each other for strangers.
    pub(super) async fn promote_alone(&self, is_outdated: bool) -> io::Result<()> {
        run_setup(&["disk-options", &self.minor, "--fencing=dont-care"]).await?;
        // Only a person's decision makes an outdated copy the primary, and the other one is then created anew.
        let force = format!("--force={}", if is_outdated { "yes" } else { "no" });
        let promoted = run_setup(&["primary", &self.minor, &force]).await;
        run_setup(&["disk-options", &self.minor, FENCING]).await.and(promoted)
    }

    pub(super) async fn resume(&self) -> io::Result<()> {
        run_setup(&["resume-io", &self.minor]).await
    }

    /// Runs in the background, at the pace of a resync. DRBD would go on where an earlier one was interrupted.
    ///
    /// It must be the secondary. The call waits for all writes, as [`Self::resize`] does.
    pub(super) async fn start_comparison(&self) -> io::Result<()> {
        run_setup(&["verify", &self.minor, "--start=0"]).await
    }

    /// Fails while the device is open.
    pub(super) async fn demote(&self) -> io::Result<()> {
        run_setup(&["secondary", &self.minor]).await
    }

    /// Moves the metadata to the end of a disk that has grown. The device grows once the peer's disk has too.
    ///
    /// It must be disconnected. The call waits for all writes, and if the peer died meanwhile, nothing could end the stall.
    pub(super) async fn resize(&self, ignores_peer: bool) -> io::Result<()> {
        let assumption = format!("--assume-peer-has-space={}", if ignores_peer { "yes" } else { "no" });
        run_setup(&["resize", &self.minor, &assumption]).await
    }
}

fn format_ends(link: VolumeLink) -> [String; 2] {
    [link.own, link.peer].map(|end| format!("{}:{end}", if end.is_ipv4() { "ipv4" } else { "ipv6" }))
}

/// Tells which resource has changed, by a `drbdsetup events2` that runs while there are any.
#[derive(Default)]
pub(super) struct DrbdEvents {
    running: Option<(Child, Lines<BufReader<ChildStdout>>)>,
    restart_at: Option<Instant>,
}

impl DrbdEvents {
    /// `None` if any resource may have changed. It can be canceled without a loss.
    pub(super) async fn next(&mut self, is_wanted: bool) -> Option<String> {
        if !is_wanted {
            self.running = None;
            return future::pending().await;
        }
        if self.running.is_none() {
            sleep_until(self.restart_at.unwrap_or_else(Instant::now)).await;
            self.restart_at = Some(Instant::now() + EVENTS_RESTART_DELAY);
            let started = start_events();
            self.running =
                started.inspect_err(|error| tracing::warn!(%error, "cannot follow DRBD's events")).ok();
        }
        let (_, lines) = self.running.as_mut()?;
        let Ok(Some(line)) = lines.next_line().await else {
            self.running = None;
            return None;
        };
        line.split_whitespace().find_map(|word| word.strip_prefix("name:")).map(str::to_owned)
    }
}

/// If the agent is killed, the program ends by itself, since nobody reads its output.
fn start_events() -> io::Result<(Child, Lines<BufReader<ChildStdout>>)> {
    let mut command = setup_command();
    command.args(["events2", "all"]).stdin(Stdio::null()).stdout(Stdio::piped()).kill_on_drop(true);
    let mut child = command.spawn()?;
    let lines = BufReader::new(child.stdout.take().expect("it is piped")).lines();
    Ok((child, lines))
}
