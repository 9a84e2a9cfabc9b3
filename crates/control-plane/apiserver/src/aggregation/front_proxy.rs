//! How an aggregated API server learns who the user is: from headers, which it believes because of the
//! master's front-proxy certificate. A ConfigMap tells it the CA and the names of the headers.

use http::{HeaderMap, HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, utf8_percent_encode};
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_apimachinery::object::Object;
use xebec_json::json;
use xebec_model::config_map::DATA;
use xebec_state::Key;

use crate::User;
use crate::outbound::ClientCredentials;

const CONFIG_MAP_NAMESPACE: &str = "kube-system";
const CONFIG_MAP_NAME: &str = "extension-apiserver-authentication";
const USER_HEADER: &str = "X-Remote-User";
const UID_HEADER: &str = "X-Remote-Uid";
const GROUP_HEADER: &str = "X-Remote-Group";
const EXTRA_PREFIX: &str = "X-Remote-Extra-";
const ESCAPED_IN_NAMES: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'.').remove(b'_');

/// The identity of a master toward aggregated API servers. All fields are PEM.
pub struct FrontProxy {
    /// The CA of the users' client certificates.
    pub client_ca: String,
    /// The CA of `certificate`. It must sign nothing else, since its certificates speak for every user.
    pub proxy_ca: String,
    /// A client certificate for [`FrontProxy::COMMON_NAME`].
    pub certificate: String,
    /// The key of `certificate`.
    pub key: String,
}

impl FrontProxy {
    /// The name in the certificate.
    pub const COMMON_NAME: &str = "front-proxy-client";

    pub(super) fn credentials(&self) -> ClientCredentials {
        let certificate_pem = self.certificate.clone().into();
        let key_pem = self.key.clone().into();
        ClientCredentials { certificate_pem, key_pem, token: String::new() }
    }

    /// The ConfigMap as it should be. Other keys of the stored one stay.
    pub(super) fn config_map(&self, stored: Option<Object>) -> Object {
        let mut config_map = stored.unwrap_or_else(|| {
            let metadata = json!({"namespace": CONFIG_MAP_NAMESPACE, "name": CONFIG_MAP_NAME});
            Object::from_typed(&json!({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata}))
        });
        DATA.insert(&mut config_map, "client-ca-file", &self.client_ca);
        DATA.insert(&mut config_map, "requestheader-client-ca-file", &self.proxy_ca);
        for (key, item) in [
            ("requestheader-allowed-names", Self::COMMON_NAME),
            ("requestheader-username-headers", USER_HEADER),
            ("requestheader-uid-headers", UID_HEADER),
            ("requestheader-group-headers", GROUP_HEADER),
            ("requestheader-extra-headers-prefix", EXTRA_PREFIX),
        ] {
            DATA.insert(&mut config_map, key, json!([item]).to_string());
        }
        config_map
    }
}

pub(super) fn config_map_key() -> Key {
    Key::new("configmaps", CONFIG_MAP_NAMESPACE, CONFIG_MAP_NAME)
}

/// Adds the headers that name a user.
pub(crate) fn add_identity(headers: &mut HeaderMap, user: &User) -> Result<(), ApiError> {
    append(headers, USER_HEADER, &user.name)?;
    if !user.uid.is_empty() {
        append(headers, UID_HEADER, &user.uid)?;
    }
    user.groups.iter().try_for_each(|group| append(headers, GROUP_HEADER, group))?;
    user.extra.iter().try_for_each(|(key, values)| {
        let name = format!("{EXTRA_PREFIX}{}", utf8_percent_encode(key, ESCAPED_IN_NAMES));
        values.iter().try_for_each(|value| append(headers, &name, value))
    })
}

fn append(headers: &mut HeaderMap, name: &str, text: &str) -> Result<(), ApiError> {
    // A receiver trims spaces, and would see another user.
    let value = if text == text.trim_ascii() { HeaderValue::from_bytes(text.as_bytes()).ok() } else { None };
    let added = HeaderName::try_from(name)
        .ok()
        .zip(value)
        .and_then(|(name, value)| headers.try_append(name, value).ok());
    added.map(drop).ok_or_else(|| bad_request(format!("{name}: {text:?} cannot be sent in a header")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_identity_is_sent_exactly_or_not_at_all() {
        let extra = [("example.com/scope".to_owned(), vec!["read".to_owned()])].into();
        let mut headers = HeaderMap::new();
        let user = User { name: "jane".into(), extra, ..User::default() };
        add_identity(&mut headers, &user).expect("valid");
        assert_eq!(headers["x-remote-extra-example.com%2fscope"], "read");
        for name in [" admin", "a\nb"] {
            add_identity(&mut headers, &User { name: name.into(), ..User::default() }).expect_err(name);
        }
    }
}
