//! The TLS settings of a registry: the host's roots, an own CA, and a client certificate.

use std::fs;
use std::path::Path;

use rustls::ClientConfig;
use rustls::pki_types::PrivateKeyDer;
use rustls::pki_types::pem::PemObject;
use xebec_files::text_file;
use xebec_transport::bundle_verifier::BundleVerifier;
use xebec_transport::tls::client_identity;

use super::config::TlsConfig;

/// Reads the files of `config` and the host's roots. Each pull does so, so that a new certificate counts
/// without a restart of the agent. Blocks on disk I/O.
pub(super) fn client_config(config: &TlsConfig) -> Result<ClientConfig, String> {
    let own_roots = match &config.ca_file {
        Some(path) => read_pem("ca_file", path)?,
        None => Vec::new(),
    };
    let verifier = if config.insecure_skip_verify {
        BundleVerifier::insecure()
    } else {
        BundleVerifier::new(own_roots, rustls_native_certs::load_native_certs().certs)
    };
    let builder = verifier.into_config();
    match (&config.cert_file, &config.key_file) {
        (None, None) => Ok(builder.with_no_client_auth()),
        (Some(cert_file), Some(key_file)) => {
            let key: PrivateKeyDer<'_> = read_pem("key_file", key_file)?.swap_remove(0);
            let identity = client_identity(read_pem("cert_file", cert_file)?, key).map_err(|error| {
                format!("tls.cert_file and tls.key_file are not a usable pair: {error}: {}", error.cure())
            })?;
            Ok(builder.with_client_cert_resolver(identity))
        }
        _ => Err("set both tls.cert_file and tls.key_file, or neither".into()),
    }
}

/// Returns at least one item.
fn read_pem<T: PemObject>(field: &str, path: &Path) -> Result<Vec<T>, String> {
    let text = fs::read(path).map(|bytes| text_file::to_utf8(&bytes));
    let text = text.map_err(|error| format!("reading tls.{field} {}: {error}", path.display()))?;
    match T::pem_slice_iter(&text).collect::<Result<Vec<T>, _>>() {
        Ok(items) if !items.is_empty() => Ok(items),
        _ => Err(format!("tls.{field} {} has no matching PEM section", path.display())),
    }
}
