//! `create secret`: a generic Secret, a TLS certificate with its key, or credentials of an image registry.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, bail};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use clap::{Args, Subcommand};
use rustls::InconsistentKeys;
use rustls::pki_types::{CertificateDer, PrivateKeyDer};
use rustls::sign::CertifiedKey;
use xebec_apimachinery::object::Object;
use xebec_files::pem::{self, PemError};
use xebec_files::text_file;
use xebec_json::json;
use xebec_model::secret;
use xebec_model::tls_secret::TLS_SECRET_TYPE;

use super::data::{DataArgs, read_entries};
use super::new_object;
use crate::cli::dry_run_output::DryRunOutputArgs;

/// The advice for a damaged PEM file.
const COPY_AGAIN: &str = "copy the file again from its source";

#[derive(Subcommand)]
pub(crate) enum SecretKind {
    /// Create a Secret from files or literal values
    Generic(GenericArgs),
    /// Create a Secret from a certificate and its private key
    Tls(TlsArgs),
    /// Create a Secret with credentials for an image registry
    DockerRegistry(RegistryArgs),
}

#[derive(Args)]
pub(crate) struct GenericArgs {
    #[command(flatten)]
    pub(crate) data: DataArgs,
    /// The Secret's type, such as kubernetes.io/basic-auth
    #[arg(long, default_value = "Opaque")]
    pub(crate) r#type: String,
}

#[derive(Args)]
pub(crate) struct TlsArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// Path to the certificate chain in PEM format
    #[arg(long, value_name = "FILE")]
    pub(crate) cert: PathBuf,
    /// Path to the unencrypted private key in PEM format
    #[arg(long, value_name = "FILE")]
    pub(crate) key: PathBuf,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

#[derive(Args)]
pub(crate) struct RegistryArgs {
    /// The name of the new object
    pub(crate) name: String,
    /// The registry's address
    #[arg(long, value_name = "ADDRESS", default_value = "https://index.docker.io/v1/")]
    pub(crate) docker_server: String,
    /// The user at the registry
    #[arg(long, value_name = "NAME")]
    pub(crate) docker_username: String,
    /// That user's password or token
    #[arg(long, value_name = "PASSWORD")]
    pub(crate) docker_password: String,
    /// That user's email address
    #[arg(long, value_name = "ADDRESS")]
    pub(crate) docker_email: Option<String>,
    #[command(flatten)]
    pub(crate) output_args: DryRunOutputArgs,
}

/// Builds the Secret and returns it with its output options.
pub(super) fn build_secret(kind: &SecretKind) -> Result<(Object, &DryRunOutputArgs)> {
    Ok(match kind {
        SecretKind::Generic(args) => {
            (new_secret(&args.data.name, &args.r#type, read_entries(&args.data)?), &args.data.output_args)
        }
        SecretKind::Tls(args) => (build_tls_secret(args)?, &args.output_args),
        SecretKind::DockerRegistry(args) => (build_registry_secret(args), &args.output_args),
    })
}

fn new_secret(name: &str, r#type: &str, data: Vec<(String, Vec<u8>)>) -> Object {
    let mut object = new_object("v1", "Secret", name);
    secret::TYPE.set(&mut object, r#type);
    let data: BTreeMap<_, _> = data.iter().map(|(key, value)| (key, value.as_slice())).collect();
    secret::DATA.set(&mut object, data);
    object
}

fn build_tls_secret(args: &TlsArgs) -> Result<Object> {
    let certificate = read_pem_file("--cert", &args.cert)?;
    let key = read_pem_file("--key", &args.key)?;
    let chain = parse_chain(&certificate).with_context(|| format!("--cert {}", args.cert.display()))?;
    let key_context = || format!("--key {}", args.key.display());
    parse_key(&key).and_then(|key| check_key_matches(chain, key)).with_context(key_context)?;
    let data = vec![("tls.crt".to_owned(), certificate), ("tls.key".to_owned(), key)];
    Ok(new_secret(&args.name, TLS_SECRET_TYPE, data))
}

fn read_pem_file(flag: &str, path: &Path) -> Result<Vec<u8>> {
    let bytes =
        std::fs::read(path).with_context(|| format!("{flag} {}: cannot read the file", path.display()))?;
    // Servers do not find a PEM block behind a byte-order mark or in UTF-16.
    Ok(text_file::to_utf8(&bytes))
}

fn parse_chain(bytes: &[u8]) -> Result<Vec<CertificateDer<'static>>> {
    match pem::certificates(bytes) {
        Ok(chain) => return Ok(chain),
        Err(PemError::NoBlock | PemError::Encrypted) => {}
        Err(error @ (PemError::Unfinished | PemError::Damaged)) => bail!("{error}: {COPY_AGAIN}"),
    }
    if matches!(pem::key(bytes), Ok(_) | Err(PemError::Encrypted)) {
        bail!("this is a private key: pass it to --key, and the certificate to --cert");
    }
    bail!(
        "expected a PEM certificate (-----BEGIN CERTIFICATE-----): to convert a DER file, run `openssl \
         x509 -inform der -in FILE -out FILE.pem`"
    )
}

fn parse_key(bytes: &[u8]) -> Result<PrivateKeyDer<'static>> {
    match pem::key(bytes) {
        Ok(key) => return Ok(key),
        Err(PemError::NoBlock) => {}
        Err(PemError::Encrypted) => {
            bail!("the key is encrypted: remove its passphrase with `openssl pkey -in FILE -out FILE.pem`")
        }
        Err(error @ (PemError::Unfinished | PemError::Damaged)) => bail!("{error}: {COPY_AGAIN}"),
    }
    if pem::certificates(bytes).is_ok() {
        bail!("this is a certificate: pass it to --cert, and its private key to --key");
    }
    bail!(
        "expected a PEM private key (-----BEGIN PRIVATE KEY-----): to convert a DER file, run `openssl \
         pkey -inform der -in FILE -out FILE.pem`"
    )
}

/// Rejects a key that does not match the certificate. Key types that the TLS library does not know are
/// accepted: another server may support them.
fn check_key_matches(chain: Vec<CertificateDer<'static>>, key: PrivateKeyDer<'static>) -> Result<()> {
    match CertifiedKey::from_der(chain, key, &xebec_transport::tls::provider()) {
        Err(rustls::Error::InconsistentKeys(InconsistentKeys::KeyMismatch)) => bail!(
            "the key does not match the certificate: use the matching key, and put the server's \
             certificate first in --cert"
        ),
        _ => Ok(()),
    }
}

fn build_registry_secret(args: &RegistryArgs) -> Object {
    let name = &args.docker_username;
    let password = &args.docker_password;
    let auth = STANDARD.encode(format!("{name}:{password}"));
    let mut entry = BTreeMap::from([("username", name), ("password", password), ("auth", &auth)]);
    entry.extend(args.docker_email.as_ref().map(|email| ("email", email)));
    // Unchecked keys: Docker's config.json.
    let config = json!({"auths": {&args.docker_server: entry}}).to_string().into_bytes();
    new_secret(&args.name, "kubernetes.io/dockerconfigjson", vec![(".dockerconfigjson".to_owned(), config)])
}
