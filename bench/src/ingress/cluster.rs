//! The ingress under test: a real master, a Service with its endpoint, an Ingress with a
//! certificate, and `xebec ingress` as its pod runs it.

use std::fs;
use std::net::TcpStream;
use std::path::PathBuf;
use std::process::Command;

use anyhow::{Context, Result};
use tempfile::TempDir;
use xebec_json::{Value, json};

use super::{PROXY_CORE, baselines};
use crate::BenchOptions;
use crate::hosts::run;
use crate::masters::{MasterGroup, client_address};
use crate::objects::create;
use crate::process::ChildProcess;
use crate::sandbox::HOST_ADDRESS;
use crate::service_account::PodCredentials;
use crate::wait::eventually;

/// The host name of the Ingress. It resolves to loopback.
pub(crate) const HOST: &str = "bench.example";
pub(crate) const HTTP_PORT: u16 = 8081;
pub(crate) const HTTPS_PORT: u16 = 8441;

/// The running cluster. Dropping this kills its processes.
pub(crate) struct IngressCluster {
    pub(crate) ingress: ChildProcess,
    pub(crate) certificate: Certificate,
    _credentials: PodCredentials,
    pub(crate) masters: MasterGroup,
}

/// The certificate and key for [`HOST`], shared by all proxies.
pub(crate) struct Certificate {
    certificate: String,
    key: String,
    dir: TempDir,
}

impl IngressCluster {
    /// Starts the master and the ingress, and waits until the ingress listens.
    pub(crate) async fn start(options: &BenchOptions) -> Result<Self> {
        let certificate = Certificate::generate()?;
        certificate.add_host_entry()?;
        let masters = MasterGroup::boot(&options.xebec, 1).await?;
        let client = masters.client(0)?;
        for object in [service(), slice(), certificate.secret(), ingress()] {
            create(&client, &object).await?;
        }
        let credentials = PodCredentials::for_account(&client, "ingress").await?;
        let mut command = Command::new("taskset");
        command.args(["-c", PROXY_CORE, "unshare"]);
        credentials
            .mount_in(&mut command)
            .arg(&options.xebec)
            .arg("ingress")
            .env("XEBEC_SERVERS", client_address(0));
        command.env("XEBEC_INGRESS_HTTP", format!("127.0.0.1:{HTTP_PORT}"));
        command.env("XEBEC_INGRESS_HTTPS", format!("127.0.0.1:{HTTPS_PORT}"));
        let ingress = ChildProcess::start(&mut command, &masters.path(0, "ingress-log"))?;
        eventually("the ingress", || Ok(TcpStream::connect(("127.0.0.1", HTTP_PORT)).map(drop)?))?;
        Ok(Self { ingress, certificate, _credentials: credentials, masters })
    }
}

impl Certificate {
    fn generate() -> Result<Self> {
        let dir = TempDir::with_prefix("xebec-bench-certificate-")?;
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let signed = rcgen::CertificateParams::new([HOST.to_owned()])?
            .self_signed(&key)
            .context("cannot generate a certificate")?;
        let certificate = Self { certificate: signed.pem(), key: key.serialize_pem(), dir };
        fs::write(certificate.path("crt"), &certificate.certificate)?;
        fs::write(certificate.path("key"), &certificate.key)?;
        fs::write(certificate.path("pem"), certificate.certificate.clone() + &certificate.key)?;
        Ok(certificate)
    }

    /// The path of a file: `crt` is the certificate, `key` is the key, and `pem` has both.
    pub(crate) fn path(&self, name: &str) -> PathBuf {
        self.dir.path().join(name)
    }

    /// Makes [`HOST`] resolve to loopback, only in the benchmark's mount namespace.
    fn add_host_entry(&self) -> Result<()> {
        let hosts = self.path("hosts");
        fs::write(&hosts, format!("127.0.0.1 localhost {HOST}\n"))?;
        run(&format!("mount --bind {} /etc/hosts", hosts.display()))
    }

    fn secret(&self) -> Value {
        json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "default", "name": "bench"},
            "type": "kubernetes.io/tls", "stringData": {"tls.crt": self.certificate, "tls.key": self.key}})
    }
}

fn service() -> Value {
    json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "bench"},
        "spec": {"ports": [{"name": "http", "port": 80, "targetPort": baselines::BACKEND_PORT}]}})
}

fn slice() -> Value {
    json!({"apiVersion": "discovery.k8s.io/v1", "kind": "EndpointSlice", "addressType": "IPv4",
        "metadata": {"namespace": "default", "name": "bench", "labels": {"kubernetes.io/service-name": "bench"}},
        "ports": [{"name": "http", "port": baselines::BACKEND_PORT}],
        "endpoints": [{"addresses": [HOST_ADDRESS.to_string()], "conditions": {"ready": true}}]})
}

fn ingress() -> Value {
    let backend = json!({"service": {"name": "bench", "port": {"number": 80}}});
    // Unchecked keys: annotations.
    let annotations = json!({"nginx.ingress.kubernetes.io/ssl-redirect": "false"});
    json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress",
        "metadata": {"namespace": "default", "name": "bench", "annotations": annotations},
        "spec": {"ingressClassName": "xebec", "tls": [{"hosts": [HOST], "secretName": "bench"}],
            "rules": [{"host": HOST, "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]}})
}
