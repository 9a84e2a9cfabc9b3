//! A real image registry for one test: Debian's `docker-registry`, filled by `skopeo`.
//!
//! `XEBEC_TEST_REGISTRY` names another build of the same program, such as
//! `github.com/distribution/distribution/v3/cmd/registry`.

use std::fs::{self, File};
use std::net::{IpAddr, SocketAddr};
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::time::Duration;

use anyhow::{Context as _, Result, ensure};
use tempfile::TempDir;
use xebec_json::json;

use crate::child_process::{KillOnDrop, parse_command};
use crate::waiting::eventually;

/// The account of a registry with a password.
pub const USERNAME: &str = "tester";
/// The password of [`USERNAME`].
pub const PASSWORD: &str = "correct-horse";
/// [`PASSWORD`] in bcrypt at the lowest cost, since the registry checks it on every request.
const PASSWORD_HASH: &str = "$2b$04$pWj2Pu3Vxf28xPlhwYp7A.CmUnPL6b5NYMGBklf5Ga6hYvCAWsz/G";

/// What a registry demands of its clients.
#[derive(Debug, Clone, Copy, Default)]
pub struct RegistryOptions {
    /// Serves HTTPS with a certificate from [`Registry::ca_file`].
    pub tls: bool,
    /// Requires [`USERNAME`] and [`PASSWORD`].
    pub password: bool,
}

/// A running registry. It stops when dropped.
pub struct Registry {
    _process: KillOnDrop,
    dir: TempDir,
    address: SocketAddr,
    options: RegistryOptions,
}

impl Registry {
    /// Starts a registry on a free port.
    pub fn start(ip: IpAddr, options: RegistryOptions) -> Result<Registry> {
        Registry::start_at(SocketAddr::new(ip, 0), options)
    }

    /// Starts a registry, and waits until it listens.
    pub fn start_at(address: SocketAddr, options: RegistryOptions) -> Result<Registry> {
        Registry::start_with_overrides(address, options, &[])
    }

    /// Like [`Registry::start_at`], with `REGISTRY_…` variables that override the configuration. Paths are
    /// relative to [`Registry::dir`].
    pub fn start_with_overrides(
        address: SocketAddr,
        options: RegistryOptions,
        overrides: &[(&str, &str)],
    ) -> Result<Registry> {
        let dir = TempDir::new()?;
        write_config(dir.path(), address, options)?;
        let log = dir.path().join("log");
        let mut command =
            Command::new(std::env::var_os("XEBEC_TEST_REGISTRY").unwrap_or("docker-registry".into()));
        // Version 3 exports traces by default.
        command.args(["serve", "config.yml"]).env("OTEL_TRACES_EXPORTER", "none");
        command
            .current_dir(&dir)
            .envs(overrides.iter().copied())
            .stdout(Stdio::null())
            .stderr(File::create(&log)?);
        let process = KillOnDrop(command.spawn().context("start docker-registry")?);
        let address = eventually("the registry to listen", Duration::from_secs(60), || {
            let log = fs::read_to_string(&log)?;
            let address = log.split_once("listening on ").and_then(|(_, rest)| rest.split_once([',', '"']));
            Ok(address.with_context(|| log.clone())?.0.parse()?)
        });
        Ok(Registry { _process: process, dir, address, options })
    }

    /// The address that the registry listens on.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The address with its scheme.
    pub fn url(&self) -> String {
        format!("{}://{}", if self.options.tls { "https" } else { "http" }, self.address)
    }

    /// The directory with `storage/`. With TLS, it has `ca.crt` and `leaf.crt` with their `.key` files. The
    /// leaf is valid for servers and clients.
    pub fn dir(&self) -> &Path {
        self.dir.path()
    }

    /// The certificate of the CA, in PEM.
    pub fn ca_file(&self) -> PathBuf {
        self.dir().join("ca.crt")
    }

    /// Pushes an OCI archive as `repository:tag`, and returns the image's full name.
    pub fn push(&self, archive: &Path, name: &str) -> Result<String> {
        self.copy_from(&format!("oci-archive:{}", archive.display()), name, &[])
    }

    /// Like [`Registry::push`], with any source and further flags of `skopeo copy`.
    pub fn copy_from(&self, source: &str, name: &str, flags: &[&str]) -> Result<String> {
        let name = format!("{}/{name}", self.address);
        let mut command =
            parse_command("skopeo --insecure-policy copy --quiet --all --dest-tls-verify=false");
        command.arg(format!("--dest-creds={USERNAME}:{PASSWORD}")).env("NO_PROXY", "*");
        run(command.args(flags).arg(source).arg(format!("docker://{name}")))?;
        Ok(name)
    }
}

fn write_config(dir: &Path, address: SocketAddr, options: RegistryOptions) -> Result<()> {
    let mut config = json!({
        "version": "0.1",
        "storage": {"filesystem": {"rootdirectory": dir.join("storage")}},
        "http": {"addr": address},
    });
    if options.tls {
        create_certificates(dir, address.ip())?;
        config["http"]["tls"] = json!({"certificate": "leaf.crt", "key": "leaf.key"});
    }
    if options.password {
        fs::write(dir.join("htpasswd"), format!("{USERNAME}:{PASSWORD_HASH}\n"))?;
        config["auth"] = json!({"htpasswd": {"realm": "test", "path": "htpasswd"}});
    }
    Ok(fs::write(dir.join("config.yml"), format!("{config:#}"))?)
}

fn create_certificates(dir: &Path, ip: IpAddr) -> Result<()> {
    for (name, flags) in [("ca", ""), ("leaf", " -CA ca.crt -CAkey ca.key -addext basicConstraints=CA:FALSE")]
    {
        let line = format!(
            "openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -subj /CN={name} \
             -keyout {name}.key -out {name}.crt -addext subjectAltName=IP:{ip}{flags}"
        );
        run(parse_command(&line).current_dir(dir))?;
    }
    Ok(())
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().with_context(|| format!("start {command:?}"))?;
    ensure!(output.status.success(), "{command:?}: {}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}
