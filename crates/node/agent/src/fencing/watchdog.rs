//! The watchdog device, which resets the host unless it is fed. Opening it feeds it. Dropping it leaves it
//! running, so that it outlives the agent.
//!
//! A named pipe can stand for the device. Its reader gets the same bytes and must do the device's work.
#![allow(unsafe_code, reason = "the watchdog's requests have no wrapper in our dependencies")]

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::fd::AsRawFd as _;
use std::os::unix::fs::{FileTypeExt as _, OpenOptionsExt as _};

use crate::config::fencing::FencingConfig;

// From <linux/watchdog.h>.
const WDIOC_GETSUPPORT: libc::c_ulong = 0x8028_5700;
const WDIOC_SETTIMEOUT: libc::c_ulong = 0xC004_5706;
const WDIOF_MAGICCLOSE: u32 = 0x0100;

/// A watchdog that runs.
pub(super) struct WatchdogDevice(File);

impl WatchdogDevice {
    /// Starts the watchdog, or takes over one that runs.
    pub(super) fn arm(config: &FencingConfig) -> io::Result<Self> {
        let file_type = fs::metadata(&config.watchdog)?.file_type();
        if !file_type.is_char_device() && !file_type.is_fifo() {
            return Err(io::Error::other("not a watchdog device"));
        }
        // With this flag, a pipe without a reader is an error.
        let device = Self(File::options().write(true).custom_flags(libc::O_NONBLOCK).open(&config.watchdog)?);
        if file_type.is_fifo() {
            return Ok(device);
        }
        if device.options()? & WDIOF_MAGICCLOSE == 0 {
            return Err(io::Error::other("its driver stops it when the agent dies"));
        }
        match device.set_timeout(config.timeout_seconds) {
            Ok(()) => Ok(device),
            Err(error) => device.disarm().and(Err(error)),
        }
    }

    pub(super) fn feed(&mut self) -> io::Result<()> {
        self.0.write_all(b".")
    }

    /// Stops the watchdog, unless its driver has the option `nowayout`.
    pub(super) fn disarm(mut self) -> io::Result<()> {
        self.0.write_all(b"V")
    }

    fn options(&self) -> io::Result<u32> {
        let mut info = [0_u32; 10];
        // SAFETY: the request writes a `struct watchdog_info`, which has 40 bytes and begins with the options.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), WDIOC_GETSUPPORT, info.as_mut_ptr()) };
        if result == 0 { Ok(info[0]) } else { Err(io::Error::other("not a watchdog device")) }
    }

    /// A driver may round the timeout up, beyond what the leader waits for.
    fn set_timeout(&self, seconds: u16) -> io::Result<()> {
        let mut actual = libc::c_int::from(seconds);
        // SAFETY: the request reads and writes one int.
        let result = unsafe { libc::ioctl(self.0.as_raw_fd(), WDIOC_SETTIMEOUT, &raw mut actual) };
        if result != 0 || actual != libc::c_int::from(seconds) {
            return Err(io::Error::other(format!("it does not support fencing.timeout_seconds = {seconds}")));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_watchdog_or_a_pipe_with_a_reader_is_accepted() {
        let dir = tempfile::tempdir().expect("a folder");
        let file = dir.path().join("file");
        let pipe = dir.path().join("pipe");
        fs::write(&file, "").expect("written");
        nix::unistd::mkfifo(&pipe, nix::sys::stat::Mode::S_IRWXU).expect("a pipe");
        for (watchdog, expected) in [
            (file, "not a watchdog device"),
            ("/dev/null".into(), "not a watchdog device"),
            (pipe, "No such device or address (os error 6)"),
        ] {
            let error = WatchdogDevice::arm(&FencingConfig { watchdog, timeout_seconds: 30 }).err();
            assert_eq!(error.expect("refused").to_string(), expected);
        }
    }
}
