//! The parts of Secrets that access rules need.
//!
//! The leader copies them into one Secret for each namespace, in `kube-system`. So the ingress never reads a Secret
//! with a password, only hashes and certificates that an Ingress of the same namespace names.

use std::collections::BTreeMap;
use std::sync::Arc;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use serde::{Deserialize, Serialize};
use xebec_apimachinery::object::Object;
use xebec_model::secret;

use crate::IngressTable;
use crate::gateway::digest;
use crate::problem::quoted_part;

/// With a namespace, the name of the Secret with its copies.
pub const CREDENTIALS_PREFIX: &str = "ingress-credentials-";
/// Each step doubles the time that any client can make the ingress spend.
const MAX_BCRYPT_COST: u8 = 14;
const MAX_SHA_ROUNDS: u32 = 1_000_000;
/// Stands in a copy for a hash that is not supported, and may be a plain password.
const LOCKED: &str = "!";

/// What is read of a Secret.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum CredentialKind {
    /// An htpasswd file in the key `auth`.
    PasswordFile,
    /// A hash in each key, which is the user's name.
    PasswordMap,
    /// `ca.crt`, and perhaps `ca.crl`.
    Issuers,
}

/// A part of a Secret.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct CredentialSource {
    /// The Secret's name.
    pub secret: String,
    /// The key of the copy.
    pub key: String,
    /// What is read of it.
    pub kind: CredentialKind,
    namespace: String,
}

/// Why a Secret is of no use. It never contains a hash.
#[derive(Clone, Debug, thiserror::Error)]
pub enum CredentialError {
    /// It does not exist.
    #[error("it does not exist: create it")]
    NotFound,
    /// It has no line with a user.
    #[error("it has no users: store the output of `htpasswd -nB USER` in its key auth")]
    NoUsers,
    /// A user's hash is unknown.
    #[error(
        "the hash of user {0:?} is not bcrypt up to cost {MAX_BCRYPT_COST}, SHA-2, MD5 or SHA-1: make it with `htpasswd -B`"
    )]
    UnknownHash(String),
    /// A key has something else.
    #[error("its key {0} is not in PEM: store it in that form")]
    NotPem(&'static str),
    /// Its bundle is damaged or too large.
    #[error("its key ca.crt has no usable certificate: check it with `openssl x509 -text`")]
    NoCertificate,
    /// There is no room for its copy.
    #[error("the namespace's users and CAs exceed 512 KiB: remove some")]
    TooLarge,
}

/// How a password is hashed.
#[derive(Clone, Copy, Debug)]
pub enum HashScheme {
    /// `htpasswd -B`.
    Bcrypt,
    /// `htpasswd -m`, or `openssl passwd -1`. They differ only in this prefix.
    Md5(&'static str),
    /// `htpasswd -s`.
    Sha1,
    /// `htpasswd -2` or `-5`, or `openssl passwd -5` or `-6`.
    Sha2,
}

impl HashScheme {
    /// The scheme of a hash, if it is supported.
    #[must_use]
    pub fn of(hash: &str) -> Option<Self> {
        if let Some(rest) = ["$2a$", "$2b$", "$2y$"].iter().find_map(|prefix| hash.strip_prefix(prefix)) {
            return (rest.split('$').next()?.parse::<u8>().ok()? <= MAX_BCRYPT_COST).then_some(Self::Bcrypt);
        }
        if let Some(rest) = ["$5$", "$6$"].iter().find_map(|prefix| hash.strip_prefix(prefix)) {
            let Some(rounds) = rest.split('$').next()?.strip_prefix("rounds=") else {
                return Some(Self::Sha2);
            };
            return (rounds.parse::<u32>().ok()? <= MAX_SHA_ROUNDS).then_some(Self::Sha2);
        }
        ["$apr1$", "$1$"]
            .into_iter()
            .find(|prefix| hash.starts_with(prefix))
            .map(Self::Md5)
            .or(hash.starts_with("{SHA}").then_some(Self::Sha1))
    }
}

impl CredentialSource {
    /// `reference` may begin with the namespace, but not with another one.
    pub(crate) fn new(namespace: &str, reference: &str, kind: CredentialKind) -> Option<Self> {
        let (named, secret) = reference.split_once('/').unwrap_or((namespace, reference));
        let key = digest(&format!("{}/{secret}", kind as u8));
        (named == namespace).then(|| Self {
            secret: secret.to_owned(),
            key,
            namespace: namespace.to_owned(),
            kind,
        })
    }

    /// The text of the copy: lines of `USER:HASH`, or PEM.
    ///
    /// # Errors
    /// If nobody could pass with it.
    pub fn extract(&self, secret: Option<&Object>) -> Result<String, CredentialError> {
        let data = secret::DATA.get(secret.ok_or(CredentialError::NotFound)?);
        let text = |key: &str| decode(data.text(key));
        match self.kind {
            CredentialKind::PasswordFile => read_users(&text("auth")),
            CredentialKind::PasswordMap => read_users(&String::from_iter(
                data.clone().map(|(user, _)| format!("{user}:{}\n", text(user).trim())),
            )),
            CredentialKind::Issuers => match (text("ca.crt"), text("ca.crl")) {
                (bundle, _) if !bundle.contains("-----BEGIN CERTIFICATE") => {
                    Err(CredentialError::NotPem("ca.crt"))
                }
                (_, list) if !list.is_empty() && !list.contains("-----BEGIN X509 CRL") => {
                    Err(CredentialError::NotPem("ca.crl"))
                }
                (bundle, list) => Ok(format!("{bundle}\n{list}")),
            },
        }
    }
}

impl CredentialKind {
    /// Whether an entry of a Secret's `data` can serve as a credential of any kind.
    #[must_use]
    pub fn can_use(key: &str, base64: &str) -> bool {
        matches!(key, "auth" | "ca.crt" | "ca.crl") || HashScheme::of(decode(base64).trim()).is_some()
    }
}

impl IngressTable {
    /// The leader's copy.
    #[must_use]
    pub fn credential(&self, source: &CredentialSource) -> Option<Arc<str>> {
        self.credentials.get(&source.namespace)?.texts.get(&source.key).cloned()
    }
}

/// The copies for one namespace.
#[derive(Debug, PartialEq, Serialize, Deserialize)]
pub struct CredentialCopies {
    /// The namespace of the Ingresses.
    pub namespace: String,
    /// By [`CredentialSource::key`].
    pub texts: BTreeMap<String, Arc<str>>,
}

impl CredentialCopies {
    /// Reads what the leader wrote.
    #[must_use]
    pub fn from_secret(copy: Object) -> Self {
        let data = secret::DATA.get(&copy);
        let texts = data.clone().map(|(key, _)| (key.to_owned(), decode(data.text(key)).into())).collect();
        Self { namespace: copy.name().strip_prefix(CREDENTIALS_PREFIX).unwrap_or_default().to_owned(), texts }
    }
}

fn decode(base64: &str) -> String {
    String::from_utf8_lossy(&BASE64_STANDARD.decode(base64).unwrap_or_default())
        .trim_start_matches('\u{feff}')
        .to_owned()
}

fn read_users(file: &str) -> Result<String, CredentialError> {
    let mut users = String::new();
    let mut has_usable_user = false;
    for (user, rest) in file
        .lines()
        .map(str::trim)
        .filter(|line| !line.starts_with('#'))
        .filter_map(|line| line.split_once(':'))
    {
        let hash = rest.split_once(':').map_or(rest, |(hash, _comment)| hash);
        let is_supported = HashScheme::of(hash).is_some();
        has_usable_user |= is_supported;
        users.extend([user, ":", if is_supported { hash } else { LOCKED }, "\n"]);
    }
    if has_usable_user {
        Ok(users)
    } else {
        Err(find_locked_user(&users).unwrap_or(CredentialError::NoUsers))
    }
}

/// Describes the first user of a copy who cannot log in, while the others can.
#[must_use]
pub fn find_locked_user(copy: &str) -> Option<CredentialError> {
    let (user, _) = copy.lines().filter_map(|line| line.split_once(':')).find(|(_, hash)| *hash == LOCKED)?;
    Some(CredentialError::UnknownHash(quoted_part(user).to_owned()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    #[test]
    fn an_unsupported_hash_locks_only_its_user_and_is_not_copied() {
        let copy =
            read_users("ann:plain\nbob:$6$salt$hash\neve:$5$rounds=999999999$salt$hash").expect("usable");
        assert_eq!(copy, "ann:!\nbob:$6$salt$hash\neve:!\n");
        assert_matches!(find_locked_user(&copy), Some(CredentialError::UnknownHash(user)) if user == "ann");
        assert_matches!(read_users("ann:plain"), Err(CredentialError::UnknownHash(_)));
    }
}
