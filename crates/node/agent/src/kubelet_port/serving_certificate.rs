//! The certificate of the kubelet port: a configured one, or else one of the cluster's CA, or else a
//! self-signed one.
//!
//! Nothing proves that an address belongs to a node, so an administrator approves each request. Connections
//! drive all steps: a node that nobody scrapes makes no key and no request.

use std::net::IpAddr;
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use rcgen::{CertificateParams, DnType, KeyPair};
use rustls::client::verify_server_name;
use rustls::pki_types::pem::PemObject as _;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::server::{ParsedCertificate, WebPkiClientVerifier};
use rustls::{RootCertStore, ServerConfig};
use tokio::sync::Mutex;
use tokio::time::{Instant, timeout};
use tokio_rustls::TlsAcceptor;
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::json;
use xebec_model::certificate_signing_request::{KIND as REQUESTS, status};
use xebec_transport::{pinned, tls};

use crate::clock::Clock;
use crate::config::AgentConfig;
use crate::config::kubelet::CertificateFiles;
use crate::error::AgentError;
use crate::join::certificate::{CertificateAction, CertificateValidity, issuer_position};
use crate::join::pki::NodePki;

const KEY_FILE: &str = "kubelet.key";
const CERTIFICATE_FILE: &str = "kubelet.crt";
/// How long connections share one choice of the certificate.
const CHOICE_LIFETIME: Duration = Duration::from_secs(2);
/// How long a connection waits for the masters.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) struct ServingCertificate {
    node_name: String,
    address: IpAddr,
    configured: Option<CertificateFiles>,
    client: Client,
    pki: NodePki,
    clock: Clock,
    chosen: Mutex<Option<(Instant, Option<TlsAcceptor>)>>,
}

impl ServingCertificate {
    pub(super) fn new(config: &AgentConfig, client: &Client, pki: &NodePki, clock: &Clock) -> Self {
        Self {
            node_name: config.name.clone(),
            address: config.address,
            configured: config.kubelet.certificate.clone(),
            client: client.clone(),
            pki: pki.clone(),
            clock: clock.clone(),
            chosen: Mutex::default(),
        }
    }

    /// TLS with the best certificate that the node has now.
    pub(super) async fn acceptor(&self) -> Option<TlsAcceptor> {
        let mut chosen = self.chosen.lock().await;
        if chosen.as_ref().is_none_or(|(at, _)| at.elapsed() >= CHOICE_LIFETIME) {
            let acceptor = Box::pin(self.choose()).await;
            let acceptor =
                acceptor.inspect_err(|error| tracing::warn!(%error, "the kubelet port has no certificate"));
            *chosen = Some((Instant::now(), acceptor.ok()));
        }
        chosen.as_ref()?.1.clone()
    }

    async fn choose(&self) -> Result<TlsAcceptor, AgentError> {
        match self.configured.as_ref().map(|files| self.load_configured(files)) {
            Some(Ok(acceptor)) => return Ok(acceptor),
            Some(Err(error)) => tracing::warn!(%error, "ignoring kubelet.certificate: correct its files"),
            None => {}
        }
        let key = self.pki.load_or_create_key(KEY_FILE)?;
        if let Err(error) = timeout(REQUEST_TIMEOUT, self.renew_if_due(&key)).await.map_err(failure).flatten()
        {
            tracing::warn!(%error, "failed to request a certificate for the kubelet port");
        }
        let key_pem = key.serialize_pem();
        self.load(&self.issued(), key_pem.as_bytes()).or_else(|_| {
            let own = self.params()?.self_signed(&key).map_err(failure)?;
            self.load(own.pem().as_bytes(), key_pem.as_bytes())
        })
    }

    fn load_configured(&self, files: &CertificateFiles) -> Result<TlsAcceptor, AgentError> {
        let read = |path: &Path| std::fs::read(path).map_err(AgentError::at(path));
        self.load(&read(&files.cert_file)?, &read(&files.key_file)?)
    }

    /// The last certificate from the masters; empty if there is none.
    fn issued(&self) -> Vec<u8> {
        self.pki.read(CERTIFICATE_FILE).unwrap_or_default()
    }

    /// Creates the request for the next certificate, or stores its result.
    async fn renew_if_due(&self, key: &KeyPair) -> Result<(), AgentError> {
        let current = self.issued();
        let key_pem = key.serialize_pem().into_bytes();
        if self.load(&current, &key_pem).is_ok()
            && issuer_position(&current, &self.pki.read("ca.crt")?).is_some()
            && validity(&current)?.required_action(self.clock.now()) == CertificateAction::Keep
        {
            return Ok(());
        }
        // A restarted agent finds its request again, and nobody else can take the name first.
        let hash = pinned::hash(&[&key_pem, &current, self.address.to_string().as_bytes()].concat());
        let name = format!("kubelet-{hash:.12}");
        let Some(request) = self.client.find(REQUESTS, "", &name).await.map_err(failure)? else {
            return self.create_request(&name, key).await;
        };
        let signed = STANDARD.decode(status::CERTIFICATE.text(&request)).map_err(failure)?;
        if signed.is_empty() {
            return Ok(());
        }
        // Even an unusable one is stored: that gives the next request a new name.
        self.pki.write(CERTIFICATE_FILE, &signed)
    }

    async fn create_request(&self, name: &str, key: &KeyPair) -> Result<(), AgentError> {
        let pem = self.params()?.serialize_request(key).and_then(|request| request.pem()).map_err(failure)?;
        let request = Object::from_typed(&json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "CertificateSigningRequest", "metadata": {"name": name},
            "spec": {"request": STANDARD.encode(pem), "signerName": "kubernetes.io/kubelet-serving",
                "usages": ["digital signature", "server auth"]},
        }));
        self.client.create(REQUESTS, &request).await.map_err(failure)?;
        tracing::warn!("for scrapers that verify the kubelet port, run `kubectl certificate approve {name}`");
        Ok(())
    }

    fn params(&self) -> Result<CertificateParams, AgentError> {
        let mut params = CertificateParams::new([self.address.to_string()]).map_err(failure)?;
        params.distinguished_name.push(DnType::CommonName, format!("system:node:{}", self.node_name));
        params.distinguished_name.push(DnType::OrganizationName, "system:nodes");
        Ok(params)
    }

    /// Fails if the certificate has expired, or is for another address or key.
    fn load(&self, chain_pem: &[u8], key_pem: &[u8]) -> Result<TlsAcceptor, AgentError> {
        if validity(chain_pem)?.not_after <= self.clock.now() {
            return Err(failure("the certificate has expired"));
        }
        let leaf = CertificateDer::from_pem_slice(chain_pem).map_err(failure)?;
        ParsedCertificate::try_from(&leaf)
            .and_then(|leaf| verify_server_name(&leaf, &self.address.into()))
            .map_err(failure)?;
        let mut roots = RootCertStore::empty();
        roots.add_parsable_certificates(CertificateDer::pem_slice_iter(&self.pki.read("ca.crt")?).flatten());
        let clients = WebPkiClientVerifier::builder_with_provider(roots.into(), tls::provider());
        let config = ServerConfig::builder_with_provider(tls::provider())
            .with_safe_default_protocol_versions()
            .map_err(failure)?
            .with_client_cert_verifier(clients.allow_unauthenticated().build().map_err(failure)?)
            .with_single_cert(
                CertificateDer::pem_slice_iter(chain_pem).flatten().collect(),
                PrivateKeyDer::from_pem_slice(key_pem).map_err(failure)?,
            );
        Ok(Arc::new(config.map_err(failure)?).into())
    }
}

fn validity(pem: &[u8]) -> Result<CertificateValidity, AgentError> {
    CertificateValidity::from_pem(pem).map_err(AgentError::Certificate)
}

fn failure(cause: impl ToString) -> AgentError {
    AgentError::Certificate(cause.to_string())
}
