//! An emulated host from `scripts/minimal-guest.sh`, on the bridge `lan` of a sandbox. Its disks outlast a power cut, and
//! its cache does not.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::os::unix::net::UnixStream;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::child_process::{KillOnDrop, expect_success, run_command_line};
use crate::sandbox::downloading_command;
use crate::waiting::eventually;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/minimal-guest.sh");
const SHELL_PORT: u16 = 23;
const TIMEOUT: Duration = Duration::from_secs(120);
const STATUS_MARK: &str = "exit status ";

/// Returns the folder with the kernel and the files of a guest. The first call of a user downloads them.
///
/// `kernel` is a series, such as `6.12`.
#[must_use]
pub fn provide_system(kernel: Option<&str>) -> PathBuf {
    expect_success(downloading_command(SCRIPT).args(kernel)).trim_end().into()
}

/// One guest. Dropping it cuts its power.
pub struct MinimalGuest {
    number: u8,
    system: PathBuf,
    system_disk: PathBuf,
    volume_disk: PathBuf,
    monitor: PathBuf,
    console: PathBuf,
    emulator: Option<KillOnDrop>,
}

impl MinimalGuest {
    /// Makes guest 1 to 9 from the files in `root`. It is off.
    #[must_use]
    pub fn new(number: u8, system: &Path, root: &Path, dir: &Path) -> Self {
        let system_disk = dir.join(format!("system{number}"));
        let volume_disk = dir.join(format!("volumes{number}"));
        // Otherwise the guest would fill its tables while it is measured.
        let format = || {
            let mut command = Command::new("mkfs.ext4");
            command.args(["-q", "-b", "4096", "-E", "lazy_itable_init=0", "-T", "huge"]);
            command
        };
        expect_success(format().arg("-d").arg(root).arg(&system_disk).arg("4G"));
        expect_success(format().arg(&volume_disk).arg("4G"));
        run_command_line(&format!("ip tuntap add guest{number} mode tap"));
        run_command_line(&format!("ip link set guest{number} master lan up"));
        Self {
            number,
            system: system.to_owned(),
            system_disk,
            volume_disk,
            monitor: dir.join(format!("monitor{number}")),
            console: dir.join(format!("console{number}")),
            emulator: None,
        }
    }

    /// Its IP address.
    #[must_use]
    pub fn address(&self) -> String {
        format!("10.0.2.1{}", self.number)
    }

    /// Returns when its shell answers.
    ///
    /// # Panics
    /// If it does not boot.
    pub fn power_on(&mut self) {
        let number = self.number;
        let console = File::options().create(true).append(true).open(&self.console).expect("the file opens");
        let mut qemu = Command::new("qemu-system-x86_64");
        qemu.args("-cpu Westmere -accel tcg -m 1024 -nodefaults -display none -serial stdio".split(' '));
        qemu.arg("-kernel").arg(self.system.join("vmlinuz")).arg("-initrd").arg(self.system.join("initrd"));
        qemu.arg("-append").arg(format!("console=ttyS0 quiet mitigations=off address={}/24", self.address()));
        for (id, disk) in [("system", &self.system_disk), ("volumes", &self.volume_disk)] {
            // The host stays up, so it need not flush.
            qemu.arg("-drive")
                .arg(format!("id={id},file={},if=virtio,format=raw,cache=unsafe", disk.display()));
        }
        qemu.arg("-monitor").arg(format!("unix:{},server,nowait", self.monitor.display()));
        qemu.arg("-netdev").arg(format!("tap,id=lan,ifname=guest{number},script=no,downscript=no"));
        qemu.arg("-device").arg(format!("virtio-net-pci,romfile=,netdev=lan,mac=52:54:00:00:00:0{number}"));
        qemu.args(["-device", "virtio-rng-pci"]).stdin(Stdio::null()).stdout(console);
        self.emulator = Some(KillOnDrop(qemu.spawn().expect("QEMU starts")));
        eventually("the guest to boot", TIMEOUT, || self.run("true"));
    }

    /// Ends it at once.
    pub fn cut_power(&mut self) {
        self.emulator = None;
    }

    /// Has the disk of the volumes answer each request with an error, until the next boot.
    ///
    /// # Panics
    /// If it is off.
    pub fn fail_volume_disk(&self) {
        let mut monitor = UnixStream::connect(&self.monitor).expect("the emulator runs");
        writeln!(monitor, "drive_del volumes").expect("the emulator listens");
        eventually("the disk to fail", TIMEOUT, || {
            self.run("! dd if=/dev/vdb of=/dev/null count=1 iflag=direct")
        });
    }

    /// Two isolated guests reach the masters, but not each other.
    pub fn set_isolated(&self, is_isolated: bool) {
        let state = if is_isolated { "on" } else { "off" };
        run_command_line(&format!("ip link set guest{} type bridge_slave isolated {state}", self.number));
    }

    /// Plugs its cable in, or pulls it.
    pub fn set_link(&self, is_plugged: bool) {
        let bridge = if is_plugged { "master lan" } else { "nomaster" };
        run_command_line(&format!("ip link set guest{} {bridge}", self.number));
    }

    /// Runs shell commands as root, and returns all that they print.
    ///
    /// # Errors
    /// If the guest does not answer, or the last command fails.
    pub fn run(&self, commands: &str) -> Result<String> {
        self.run_with_timeout(TIMEOUT, commands)
    }

    /// As [`Self::run`], for commands that may print nothing for this long.
    ///
    /// # Errors
    /// As there.
    pub fn run_with_timeout(&self, timeout: Duration, commands: &str) -> Result<String> {
        let address = SocketAddr::new(self.address().parse()?, SHELL_PORT);
        let mut shell = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
        shell.set_read_timeout(Some(timeout))?;
        writeln!(shell, "({commands}\n) </dev/null 2>&1; echo {STATUS_MARK}$?; exit")?;
        let mut output = String::new();
        shell.read_to_string(&mut output)?;
        let (printed, status) = output.rsplit_once(STATUS_MARK).context("the shell has ended early")?;
        ensure!(status == "0\n", "`{commands}` has failed: {printed}");
        Ok(printed.to_owned())
    }

    /// What it has written to its console, in all boots.
    #[must_use]
    pub fn console(&self) -> String {
        String::from_utf8_lossy(&fs::read(&self.console).unwrap_or_default()).into_owned()
    }
}
