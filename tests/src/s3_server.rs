//! An S3-compatible server on loopback: gofakes3, installed on demand. It does not check signatures.

use std::io::{BufRead as _, BufReader};
use std::process::{Command, Stdio};

use crate::child_process::KillOnDrop;
use crate::go;

const PROGRAM: &str = "github.com/johannesboyne/gofakes3/cmd/gofakes3@v1.4.0";

/// A running server with one bucket. Dropping this kills it.
pub struct S3Server {
    /// The value for `AWS_ENDPOINT_URL`.
    pub url: String,
    _process: KillOnDrop,
}

impl S3Server {
    /// Starts a server with this empty bucket.
    ///
    /// # Panics
    /// If it does not start.
    #[must_use]
    pub fn start(bucket: &str) -> Self {
        let mut command = Command::new(go::install(PROGRAM));
        command
            .args(["-backend=memory", "-host=127.0.0.1:0", "-initialbucket", bucket])
            .stderr(Stdio::piped());
        let mut process = KillOnDrop(command.spawn().expect("gofakes3 starts"));
        let mut log = BufReader::new(process.0.stderr.take().expect("piped")).lines().map_while(Result::ok);
        let port = log.find_map(|line| line.split_once("using port: ")?.1.parse::<u16>().ok());
        std::thread::spawn(move || log.count());
        Self { url: format!("http://127.0.0.1:{}", port.expect("it logs its port")), _process: process }
    }
}
