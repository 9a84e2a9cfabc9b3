//! `etcd` and `kube-apiserver` from a folder, started as controller-runtime's envtest starts them. The folder has the
//! programs of Kubernetes or those of `xebec envtest`.

use std::fs::{self, File};
use std::net::TcpStream;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use anyhow::Context as _;
use rcgen::{BasicConstraints, CertificateParams, CertifiedIssuer, DnType, IsCa, KeyPair};
use tempfile::TempDir;
use xebec_json::json;

use crate::child_process::{KillOnDrop, expect_success};
use crate::kubectl::Kubectl;
use crate::programs;
use crate::waiting::eventually;

const TIMEOUT: Duration = Duration::from_secs(60);
const API_SERVER_FLAGS: &str = "--secure-port=6443 --cert-dir=. --client-ca-file=ca.crt --allow-privileged=true \
    --authorization-mode=RBAC --disable-admission-plugins=ServiceAccount --service-cluster-ip-range=10.0.0.0/24 \
    --service-account-key-file=apiserver.crt --service-account-signing-key-file=apiserver.key \
    --service-account-issuer=https://issuer.test --advertise-address=192.0.2.1";

/// Returns a new folder that `xebec envtest` has filled.
#[must_use]
pub fn xebec_programs() -> TempDir {
    let dir = tempfile::tempdir().expect("a folder");
    let printed = expect_success(Command::new(programs::xebec()).args(["envtest", "--dir"]).arg(dir.path()));
    assert_eq!(Path::new(printed.trim_end()), dir.path());
    dir
}

/// The two processes and their files. Dropping it kills them.
pub struct ControlPlane {
    api_server: Option<KillOnDrop>,
    _etcd: KillOnDrop,
    dir: TempDir,
    programs: PathBuf,
    address: String,
}

impl ControlPlane {
    /// Starts both on a loopback address, and waits until they serve.
    #[must_use]
    pub fn start(programs: &Path, address: &str) -> Self {
        let dir = tempfile::tempdir().expect("a folder");
        write_credentials(dir.path(), address).expect("the credentials are written");
        let mut etcd = Command::new(programs.join("etcd"));
        etcd.arg("--data-dir").arg(dir.path().join("data"));
        for (urls, port) in [("listen-client", 2379), ("advertise-client", 2379), ("listen-peer", 2380)] {
            etcd.arg(format!("--{urls}-urls=http://{address}:{port}"));
        }
        let etcd = spawn(&mut etcd, &dir.path().join("etcd.log"));
        eventually("etcd to listen", TIMEOUT, || Ok(TcpStream::connect((address, 2379))?));
        let mut plane = Self {
            api_server: None,
            _etcd: etcd,
            dir,
            programs: programs.to_owned(),
            address: address.to_owned(),
        };
        plane.restart_api_server(&mut plane.api_server_command());
        plane
    }

    /// Returns the command with envtest's flags.
    #[must_use]
    pub fn api_server_command(&self) -> Command {
        let mut command = Command::new(self.programs.join("kube-apiserver"));
        command.current_dir(&self.dir).args(API_SERVER_FLAGS.split(' '));
        command.arg(format!("--bind-address={}", self.address));
        command.arg(format!("--etcd-servers=http://{}:2379", self.address));
        command
    }

    /// Kills the API server, and waits until this command serves in its place.
    pub fn restart_api_server(&mut self, command: &mut Command) {
        self.api_server = None;
        let log = self.dir.path().join("api-server.log");
        self.api_server = Some(spawn(command, &log));
        let kubectl = Kubectl::new(&self.kubeconfig());
        eventually("the API server to serve", TIMEOUT, || {
            let answer = kubectl.run(&["get", "--raw=/api/v1/namespaces/default/services/kubernetes"]);
            answer.with_context(|| fs::read_to_string(&log).unwrap_or_default())
        });
    }

    /// Returns the kubeconfig of an administrator.
    #[must_use]
    pub fn kubeconfig(&self) -> PathBuf {
        self.dir.path().join("kubeconfig")
    }
}

fn spawn(command: &mut Command, log: &Path) -> KillOnDrop {
    KillOnDrop(command.stderr(File::create(log).expect("a log")).spawn().expect("the program starts"))
}

/// The server and the administrator have the same certificate.
fn write_credentials(dir: &Path, address: &str) -> anyhow::Result<()> {
    let mut authority = CertificateParams::default();
    authority.is_ca = IsCa::Ca(BasicConstraints::Unconstrained);
    let authority =
        CertifiedIssuer::self_signed(authority, KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?)?;
    let mut subject = CertificateParams::new([address.to_owned()])?;
    subject.distinguished_name.push(DnType::CommonName, "admin");
    subject.distinguished_name.push(DnType::OrganizationName, "system:masters");
    let key = KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
    fs::write(dir.join("ca.crt"), authority.pem())?;
    fs::write(dir.join("apiserver.crt"), subject.signed_by(&key, &authority)?.pem())?;
    fs::write(dir.join("apiserver.key"), key.serialize_pem())?;
    let kubeconfig = json!({
        "clusters": [{"name": "it", "cluster": {"server": format!("https://{address}:6443"), "certificate-authority": "ca.crt"}}],
        "users": [{"name": "it", "user": {"client-certificate": "apiserver.crt", "client-key": "apiserver.key"}}],
        "contexts": [{"name": "it", "context": {"cluster": "it", "user": "it"}}],
        "current-context": "it",
    });
    Ok(fs::write(dir.join("kubeconfig"), kubeconfig.to_string())?)
}
