//! TLS certificates by server name.
//!
//! A changed Secret applies to the next handshake. Hosts whose Secret is unusable get the default
//! certificate, which is self-signed and not meant to be trusted.

use std::collections::{BTreeMap, HashMap};
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::pki_types::PrivateKeyDer;
use rustls::server::{ClientHello, ResolvesServerCert};
use rustls::sign::CertifiedKey;
use serde_json::json;
use xebec_api::object::Object;
use xebec_dataplane::ingress::{IngressTable, SecretName, find_by_server_name};
use xebec_model::object::metadata;
use xebec_model::secret;
use xebec_tls::{KeyPairError, MAX_SECRET_FIELD_BYTES, key_pair, key_pair_of_secret};

/// The host name in the default certificate.
const DEFAULT_HOST: &str = "ingress.xebec.invalid";

/// Why there is no default certificate.
#[derive(Debug, thiserror::Error)]
pub enum CertificateError {
    /// The generated key is unusable.
    #[error("cannot load the default certificate: {0}")]
    Key(#[from] KeyPairError),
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
        let default = Arc::new(key_pair(vec![generated.cert.der().clone()], key)?);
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
        let key = key_pair_of_secret(secret).map(Arc::new).inspect_err(|error| {
            let (namespace, name) = name;
            tracing::warn!(%namespace, %name, %error, "the Secret contains no usable certificate");
        });
        (version.to_owned(), key.ok())
    }
}

/// The part of a Secret that is worth caching. An oversized field is cut, and stays oversized.
pub(crate) fn trim_secret(secret: Object) -> Object {
    let mut trimmed = Object::default();
    for field in [metadata::NAMESPACE, metadata::NAME, metadata::RESOURCE_VERSION] {
        field.set(&mut trimmed, field.get(&secret));
    }
    for field in ["tls.crt", "tls.key"] {
        let base64 = secret::DATA.get(&secret).text(field);
        let kept = base64.get(..MAX_SECRET_FIELD_BYTES / 3 * 4 + 4).unwrap_or(base64);
        secret::DATA.insert(&mut trimmed, field, json!(kept));
    }
    trimmed
}

#[cfg(test)]
mod tests;
