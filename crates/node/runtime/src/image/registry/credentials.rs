//! Credentials for a registry. Neither `Debug` nor parse errors show them.

use std::fmt;

use base64::prelude::{BASE64_STANDARD_NO_PAD, Engine as _};
use serde::de::Error as _;
use serde::{Deserialize, Deserializer};

/// Credentials for a registry, in the forms that Docker's `config.json` has.
#[derive(Clone, PartialEq, Eq)]
pub enum Credentials {
    /// For basic authentication at the registry or its token service.
    Basic {
        /// The account.
        username: String,
        /// Its password or access token.
        password: String,
    },
    /// An OAuth 2 refresh token for the token service.
    IdentityToken(String),
    /// A bearer token for the registry itself.
    RegistryToken(String),
}

impl Credentials {
    /// Decodes an `auth` field, which is `username:password` in base64.
    pub fn from_auth(auth: &str) -> Option<Credentials> {
        let decoded = BASE64_STANDARD_NO_PAD.decode(auth.trim().trim_end_matches('=')).ok()?;
        let (username, password) = str::from_utf8(&decoded).ok()?.split_once(':')?;
        Some(Credentials::Basic { username: username.into(), password: password.into() })
    }
}

impl fmt::Debug for Credentials {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Credentials::Basic { .. } => "Basic(..)",
            Credentials::IdentityToken(_) => "IdentityToken(..)",
            Credentials::RegistryToken(_) => "RegistryToken(..)",
        })
    }
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct AuthTable {
    username: String,
    password: String,
    auth: String,
    identity_token: String,
}

/// Reads the `auth` table of a registry, with containerd's order of precedence.
pub(super) fn deserialize_auth<'de, D: Deserializer<'de>>(table: D) -> Result<Option<Credentials>, D::Error> {
    // serde's own message would quote the offending value.
    let invalid = || {
        D::Error::custom(
            "auth must be a table with the strings username and password, or auth (username:password in \
             base64), or identity_token",
        )
    };
    let AuthTable { username, password, auth, identity_token } =
        AuthTable::deserialize(table).map_err(|_| invalid())?;
    if !username.is_empty() {
        Ok(Some(Credentials::Basic { username, password }))
    } else if !identity_token.is_empty() {
        Ok(Some(Credentials::IdentityToken(identity_token)))
    } else if auth.is_empty() && password.is_empty() {
        Ok(None)
    } else {
        Credentials::from_auth(&auth).map(Some).ok_or_else(invalid)
    }
}
