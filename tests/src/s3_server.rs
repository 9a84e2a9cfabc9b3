//! An S3-compatible server: gofakes3, installed on demand. It does not check signatures.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use nix::sys::signal::{Signal, kill};
use nix::unistd::Pid;

use crate::child_process::KillOnDrop;
use crate::go;

const PROGRAM: &str = "github.com/johannesboyne/gofakes3/cmd/gofakes3@v1.4.0";

/// A running server with one bucket. Dropping this kills it.
pub struct S3Server {
    /// The value for `AWS_ENDPOINT_URL`.
    pub url: String,
    process: KillOnDrop,
}

impl S3Server {
    /// Starts a server on loopback, with this empty bucket.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start(bucket: &str) -> Self {
        Self::start_at("127.0.0.1", bucket)
    }

    /// Like [`S3Server::start`], at another address of this host.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start_at(ip: &str, bucket: &str) -> Self {
        let mut command = Command::new(go::install(PROGRAM));
        command
            .args(["-backend=memory", &format!("-host={ip}:0"), "-initialbucket", bucket])
            .stderr(Stdio::piped());
        let mut process = KillOnDrop(command.spawn().expect("gofakes3 starts"));
        let mut log = BufReader::new(process.0.stderr.take().expect("piped")).lines().map_while(Result::ok);
        let port = log.find_map(|line| line.split_once("using port: ")?.1.parse::<u16>().ok());
        std::thread::spawn(move || log.count());
        Self { url: format!("http://{ip}:{}", port.expect("it logs its port")), process }
    }

    /// Sends it a signal, as to freeze it.
    ///
    /// # Panics
    /// If the signal is invalid.
    pub fn signal(&self, signal: Signal) {
        kill(Pid::from_raw(self.process.0.id().cast_signed()), signal)
            .expect("a child exists until it is reaped");
    }
}
