//! MinIO, SeaweedFS and rclone on loopback, each with one empty bucket, and without telemetry or checks for updates.

use std::process::{Command, Stdio};
use std::sync::LazyLock;
use std::time::Duration;
use std::{env, fs};

use anyhow::{Result, ensure};
use tempfile::TempDir;
use xebec_tests::child_process::{KillOnDrop, expect_success};
use xebec_tests::sandbox::downloading_command;
use xebec_tests::skips::skip;
use xebec_tests::waiting::eventually;

pub(crate) const BUCKET: &str = "hold";
pub(crate) const KEY: &str = "harbour";
pub(crate) const SECRET: &str = "three-masts";
const INSTALL_SCRIPT: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../scripts/s3-servers.sh");

static PROGRAMS: LazyLock<String> =
    LazyLock::new(|| expect_success(&mut downloading_command(INSTALL_SCRIPT)));

#[derive(Clone, Copy)]
pub(crate) enum ServerProgram {
    Minio,
    SeaweedFs,
    Rclone,
}

pub(crate) struct RealServer {
    pub(crate) port: u16,
    _process: KillOnDrop,
    _folder: TempDir,
}

impl RealServer {
    /// Skips the test outside a sandbox.
    pub(crate) fn start(program: ServerProgram) -> Option<Self> {
        if env::var_os("XEBEC_SANDBOX").is_none() {
            skip("it needs the sandbox that `cargo xtask test` gives it as root");
            return None;
        }
        let port = 9000 + program as u16;
        let words = match program {
            ServerProgram::Minio => format!("minio server --address 127.0.0.1:{port} data"),
            ServerProgram::SeaweedFs => format!(
                "weed server -s3 -s3.port={port} -ip=127.0.0.1 -dir=data -master.telemetry=false \
                 -master.volumeSizeLimitMB=64 -volume.max=100 -volume.minFreeSpace=0"
            ),
            ServerProgram::Rclone => {
                format!("rclone serve s3 --addr 127.0.0.1:{port} --auth-key {KEY},{SECRET} data")
            }
        };
        let (name, arguments) = words.split_once(' ').expect("it has arguments");
        let folder = tempfile::tempdir().expect("a folder");
        fs::create_dir(folder.path().join("data")).expect("created");
        let mut command = Command::new(format!("{}/{name}", PROGRAMS.trim_end()));
        command.args(arguments.split(' ')).current_dir(&folder).env_clear().env("HOME", folder.path()).envs(
            [
                ("MINIO_ROOT_USER", KEY),
                ("MINIO_ROOT_PASSWORD", SECRET),
                ("MINIO_DOMAIN", "localhost"),
                ("MINIO_BROWSER", "off"),
                ("MINIO_CALLHOME_ENABLE", "off"),
                ("MINIO_UPDATE", "off"),
                ("AWS_ACCESS_KEY_ID", KEY),
                ("AWS_SECRET_ACCESS_KEY", SECRET),
            ],
        );
        let process = command.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
        let server = Self { port, _process: KillOnDrop(process), _folder: folder };
        eventually(&words, Duration::from_secs(120), || server.put("", ""));
        Some(server)
    }

    /// Replaces a setting of the bucket.
    pub(crate) fn configure(&self, setting: &str, xml: &str) {
        self.put(&format!("?{setting}="), xml).expect("the server takes the setting");
    }

    fn put(&self, query: &str, body: &str) -> Result<()> {
        let script = r#"curl --silent --show-error --fail-with-body --noproxy '*' --max-time 20 -X PUT \
            --aws-sigv4 aws:amz:us-east-1:s3 --user "$1" --data-raw "$2" -H 'content-type: text/xml' \
            -H 'x-amz-content-sha256: UNSIGNED-PAYLOAD' \
            -H "content-md5: $(printf %s "$2" | openssl md5 -binary | base64)" "$3""#;
        let url = format!("http://127.0.0.1:{}/{BUCKET}{query}", self.port);
        let output = Command::new("sh")
            .args(["-c", script, "put", &format!("{KEY}:{SECRET}"), body, &url])
            .output()?;
        ensure!(
            output.status.success(),
            "{}",
            String::from_utf8_lossy(&[output.stderr, output.stdout].concat())
        );
        Ok(())
    }
}

/// Lets a name stand for loopback, in this sandbox only.
pub(crate) fn add_host_name(name: &str) {
    let hosts = "/run/hosts";
    fs::write(hosts, format!("127.0.0.1 localhost {name}\n")).expect("written");
    expect_success(Command::new("mount").args(["--bind", hosts, "/etc/hosts"]));
}
