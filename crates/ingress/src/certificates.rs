//! TLS certificates by server name.
//!
//! A changed Secret applies to the next handshake. Hosts whose Secret is unusable get the default
//! certificate, which is self-signed and not meant to be trusted.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::crypto::ring::default_provider;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use xebec_api::object::Object;
use xebec_api::tls_secret::{self, TlsSecretError};
use xebec_dataplane::ingress::{IngressTable, SecretName, find_by_server_name};

/// The host name in the default certificate.
const DEFAULT_HOST: &str = "ingress.xebec.invalid";

/// Why there is no usable certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The Secret holds no certificate.
    #[error(transparent)]
    Secret(#[from] TlsSecretError),
    /// The key is unsupported or does not match the certificate.
    #[error("tls.key: {0}")]
    Key(#[from] rustls::Error),
    /// Generating the default certificate failed.
    #[error("cannot generate the default certificate: {0}")]
    Default(#[from] rcgen::Error),
}

/// The certificates of all hosts.
#[derive(Debug)]
pub(crate) struct Certificates {
    by_host: ArcSwap<BTreeMap<String, Arc<CertifiedKey>>>,
    default: Arc<CertifiedKey>,
}

/// Parsed Secrets with their resource versions, so that each version is parsed once.
#[derive(Default)]
pub(crate) struct CertificateCache(HashMap<SecretName, (String, Option<Arc<CertifiedKey>>)>);

impl Certificates {
    /// Generates a default certificate for this process.
    pub(crate) fn new() -> Result<Self, CertificateError> {
        let generated = rcgen::generate_simple_self_signed(vec![DEFAULT_HOST.to_owned()])?;
        let key = PrivateKeyDer::Pkcs8(generated.signing_key.serialize_der().into());
        let key = default_provider().key_provider.load_private_key(key)?;
        let default = Arc::new(CertifiedKey::new(vec![generated.cert.der().clone()], key));
        Ok(Self { by_host: ArcSwap::default(), default })
    }

    /// Applies a new table. `secret` finds a Secret by namespace and name.
    pub(crate) fn update(
        &self,
        table: &IngressTable,
        cache: &mut CertificateCache,
        secret: impl Fn(&SecretName) -> Option<Arc<Object>>,
    ) {
        let mut next = CertificateCache::default();
        let mut by_host = BTreeMap::new();
        for (host, name) in &table.certificates {
            if !next.0.contains_key(name) {
                let Some(secret) = secret(name) else { continue };
                next.0.insert(name.clone(), cache.read(name, &secret));
            }
            if let Some((_, Some(key))) = next.0.get(name) {
                by_host.insert(host.clone(), Arc::clone(key));
            }
        }
        *cache = next;
        self.by_host.store(Arc::new(by_host));
    }

    fn find(&self, name: Option<&str>) -> Arc<CertifiedKey> {
        let by_host = self.by_host.load();
        let found = name.and_then(|name| find_by_server_name(&by_host, name));
        Arc::clone(found.unwrap_or(&self.default))
    }
}

impl ResolvesServerCert for Certificates {
    fn resolve(&self, hello: ClientHello<'_>) -> Option<Arc<CertifiedKey>> {
        Some(self.find(hello.server_name()))
    }
}

impl CertificateCache {
    fn read(&mut self, name: &SecretName, secret: &Object) -> (String, Option<Arc<CertifiedKey>>) {
        let version = secret.resource_version();
        if let Some(entry) = self.0.remove(name).filter(|(cached_version, _)| cached_version == version) {
            return entry;
        }
        let key = parse_certificate(secret).inspect_err(|error| {
            let (namespace, name) = name;
            tracing::warn!(%namespace, %name, %error, "the Secret contains no usable certificate");
        });
        (version.to_owned(), key.ok())
    }
}

fn parse_certificate(secret: &Object) -> Result<Arc<CertifiedKey>, CertificateError> {
    let (chain, key) = tls_secret::read(secret)?;
    // Some key types cannot be checked against the certificate, and are accepted.
    Ok(Arc::new(CertifiedKey::from_der(chain, key, &default_provider())?))
}

#[cfg(test)]
mod tests;
