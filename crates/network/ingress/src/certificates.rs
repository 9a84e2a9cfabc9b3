//! TLS certificates by server name.
//!
//! A changed Secret applies to the next handshake. Hosts whose Secret is unusable get the default
//! certificate, which is self-signed and not meant to be trusted.

use std::collections::{BTreeMap, HashMap, HashSet};
use std::sync::Arc;

use arc_swap::ArcSwap;
use rustls::client::verify_server_name;
use rustls::pki_types::{PrivateKeyDer, ServerName};
use rustls::server::{ClientHello, ParsedCertificate};
use rustls::sign::CertifiedKey;
use xebec_apimachinery::object::{NamespacedName, Object};
use xebec_ingress_routes::IngressTable;
use xebec_json::json;
use xebec_model::object::metadata;
use xebec_model::secret;
use xebec_user_certificates::{KeyPairError, MAX_SECRET_FIELD_BYTES, key_pair, key_pair_of_secret};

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
    by_secret: ArcSwap<HashMap<NamespacedName, Arc<CertifiedKey>>>,
    default: Arc<CertifiedKey>,
}

/// Parsed Secrets with their resource versions, so that each version is parsed once.
#[derive(Default)]
pub(crate) struct CertificateCache(HashMap<NamespacedName, (String, Option<Arc<CertifiedKey>>)>);

impl Certificates {
    /// Generates a default certificate for this process.
    pub(crate) fn new() -> Result<Self, CertificateError> {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let certificate = rcgen::CertificateParams::new([DEFAULT_HOST.to_owned()])?.self_signed(&key)?;
        let key = PrivateKeyDer::Pkcs8(key.serialize_der().into());
        let default = Arc::new(key_pair(vec![certificate.into()], key)?);
        Ok(Self { by_host: ArcSwap::default(), by_secret: ArcSwap::default(), default })
    }

    /// Applies a new table. `secret` finds a Secret by namespace and name. One that has left since the table was
    /// built stays until the next table.
    pub(crate) fn update(
        &self,
        table: &IngressTable,
        cache: &mut CertificateCache,
        secret: impl Fn(&NamespacedName) -> Option<Arc<Object>>,
    ) {
        let of_gateways = table.gateway_ports.values().flat_map(|port| {
            port.listeners().flat_map(|it| &it.certificates).chain(&port.client_certificate)
        });
        let names: HashSet<_> = table.certificates.values().chain(of_gateways).collect();
        cache.0 = names
            .into_iter()
            .filter_map(|name| {
                Some((
                    name.clone(),
                    secret(name).map(|it| cache.read(name, &it)).or_else(|| cache.0.remove(name))?,
                ))
            })
            .collect();
        let by_secret: HashMap<_, _> =
            cache.0.iter().filter_map(|(name, (_, key))| Some((name.clone(), key.clone()?))).collect();
        let by_host = table
            .certificates
            .iter()
            .filter_map(|(host, name)| Some((host.clone(), Arc::clone(by_secret.get(name)?))));
        self.by_host.store(Arc::new(by_host.collect()));
        self.by_secret.store(Arc::new(by_secret));
    }

    pub(crate) fn of_secret(&self, name: &NamespacedName) -> Option<Arc<CertifiedKey>> {
        self.by_secret.load().get(name).cloned()
    }

    /// The first certificate of a listener that suits the client, or else the first.
    pub(crate) fn choose(
        &self,
        secrets: &[NamespacedName],
        hello: &ClientHello<'_>,
    ) -> Option<Arc<CertifiedKey>> {
        let name = hello.server_name().and_then(|name| ServerName::try_from(name).ok());
        let check = |pair: &CertifiedKey| {
            pair.key.choose_scheme(hello.signature_schemes())?;
            verify_server_name(&ParsedCertificate::try_from(pair.cert.first()?).ok()?, name.as_ref()?).ok()
        };
        let usable = || secrets.iter().filter_map(|secret| self.of_secret(secret));
        usable().find(|pair| check(pair).is_some()).or_else(|| usable().next())
    }

    /// The certificate of an Ingress's host.
    pub(crate) fn find(&self, table: &IngressTable, name: &str) -> Arc<CertifiedKey> {
        let by_host = self.by_host.load();
        let usable = table.certificates_for(name).find_map(|(host, _)| by_host.get(host));
        Arc::clone(usable.unwrap_or(&self.default))
    }
}

impl CertificateCache {
    fn read(&mut self, name: &NamespacedName, secret: &Object) -> (String, Option<Arc<CertifiedKey>>) {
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
