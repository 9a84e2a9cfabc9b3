//! An emulated host from `scripts/minimal-guest.sh`, on the bridge `lan` of a sandbox. Its disk outlasts a power cut, and
//! its cache does not.

use std::fs::{self, File};
use std::io::{Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};

use crate::child_process::{KillOnDrop, expect_success, run_command_line};
use crate::sandbox::downloading_command;
use crate::waiting::eventually;

const SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scripts/minimal-guest.sh");
/// The environment variable that names a Debian package with another kernel.
const KERNEL_VARIABLE: &str = "XEBEC_GUEST_KERNEL";
const SHELL_PORT: u16 = 23;
const TIMEOUT: Duration = Duration::from_secs(120);
const STATUS_MARK: &str = "exit status ";

/// Returns the folder with the kernel and the files of a guest. The first call of a user downloads them.
#[must_use]
pub fn provide_system() -> PathBuf {
    expect_success(downloading_command(SCRIPT).args(std::env::var_os(KERNEL_VARIABLE))).trim_end().into()
}

/// One guest. Dropping it cuts its power.
pub struct MinimalGuest {
    number: u8,
    system: PathBuf,
    disk: PathBuf,
    console: PathBuf,
    emulator: Option<KillOnDrop>,
}

impl MinimalGuest {
    /// Makes guest 1 to 9 from the files in `root`. It is off.
    #[must_use]
    pub fn new(number: u8, system: &Path, root: &Path, dir: &Path) -> Self {
        let disk = dir.join(format!("disk{number}"));
        expect_success(Command::new("mkfs.ext4").args(["-q", "-d"]).arg(root).arg(&disk).arg("4G"));
        run_command_line(&format!("ip tuntap add guest{number} mode tap"));
        run_command_line(&format!("ip link set guest{number} master lan up"));
        Self {
            number,
            system: system.to_owned(),
            disk,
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
        // The host stays up, so it need not flush.
        qemu.arg("-drive").arg(format!("file={},if=virtio,format=raw,cache=unsafe", self.disk.display()));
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
        let address = SocketAddr::new(self.address().parse()?, SHELL_PORT);
        let mut shell = TcpStream::connect_timeout(&address, Duration::from_secs(1))?;
        shell.set_read_timeout(Some(TIMEOUT))?;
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
