//! The attributes, facts about the pod, Secrets and tokens that a driver gets with a call. They are read for each
//! call, and never stored on the node.

use base64::Engine as _;
use base64::prelude::BASE64_URL_SAFE_NO_PAD;
use jiff::Timestamp;
use serde::Deserialize;
use xebec_apimachinery::object::Object;
use xebec_apimachinery::time::rfc3339;
use xebec_json::{Map, Value, json};
use xebec_model::field::Field;
use xebec_model::persistent_volume::spec::csi;
use xebec_model::{SecretReference, csi_driver, csi_token_request, secret, secret_reference};

use super::CsiVolumes;
use super::publication::{CsiPublication, TextMap};
use crate::pod::volumes::error::VolumeError;
use crate::pod::volumes::external::request::VolumeRequest;
use crate::pod::volumes::token::{DEFAULT_SECONDS, service_account_name};

const KEY_PREFIX: &str = "csi.storage.k8s.io/";

impl CsiVolumes {
    /// The volume context and the secrets of NodePublishVolume.
    pub(super) async fn publish_inputs(
        &self,
        publication: &CsiPublication<'_>,
    ) -> Result<(TextMap, TextMap), VolumeError> {
        let mut context = publication.attributes();
        let mut secrets = self.secrets(publication.request, csi::NODE_PUBLISH_SECRET_REF).await?;
        if csi_driver::spec::POD_INFO_ON_MOUNT.get(&publication.settings) {
            context.extend(pod_info(publication.request));
        }
        if let Some(tokens) = self.requested_tokens(publication).await? {
            let place = if csi_driver::spec::SERVICE_ACCOUNT_TOKEN_IN_SECRETS.get(&publication.settings) {
                &mut secrets
            } else {
                &mut context
            };
            place.insert(format!("{KEY_PREFIX}serviceAccount.tokens"), tokens);
        }
        Ok((context, secrets))
    }

    /// The entries of the Secret that a field of the volume refers to, if it is set.
    pub(super) async fn secrets(
        &self,
        request: &VolumeRequest,
        field: Field<Object, SecretReference>,
    ) -> Result<TextMap, VolumeError> {
        let reference = field.get(&request.volume);
        let field = field.name();
        let name = secret_reference::NAME.get(reference);
        if name.is_empty() {
            return Ok(TextMap::new());
        }
        let namespace = if request.claim.is_some() {
            secret_reference::NAMESPACE.get(reference)
        } else {
            request.pod.namespace()
        };
        let secret = self.client.get(secret::KIND, namespace, name).await;
        let secret = secret.map_err(|source| VolumeError::Request { subject: field.to_owned(), source })?;
        let data = secret::DATA.get(&secret);
        let decode = |(key, _): (&str, _)| {
            let text = data.get(key).and_then(|bytes| String::from_utf8(bytes).ok());
            let error = || VolumeError::BinarySecret { field, key: key.to_owned(), secret: name.to_owned() };
            Ok((key.to_owned(), text.ok_or_else(error)?))
        };
        data.untyped().map(decode).collect()
    }

    /// The tokens of the CSIDriver's `tokenRequests` by audience, as JSON.
    async fn requested_tokens(
        &self,
        publication: &CsiPublication<'_>,
    ) -> Result<Option<String>, VolumeError> {
        let mut tokens = Map::new();
        for wanted in csi_driver::spec::TOKEN_REQUESTS.get(&publication.settings) {
            let audience = csi_token_request::AUDIENCE.get(wanted);
            let seconds = csi_token_request::EXPIRATION_SECONDS.find(wanted).unwrap_or(DEFAULT_SECONDS);
            let token = self.tokens.current(&publication.request.pod, audience, seconds).await?;
            tokens
                .insert(audience.to_owned(), json!({"expirationTimestamp": expiry(&token), "token": token}));
        }
        Ok((!tokens.is_empty()).then(|| Value::Object(tokens).to_string()))
    }
}

fn pod_info(request: &VolumeRequest) -> [(String, String); 5] {
    let pod = &request.pod;
    let facts = [
        ("pod.name", pod.name()),
        ("pod.namespace", pod.namespace()),
        ("pod.uid", pod.uid()),
        ("serviceAccount.name", service_account_name(pod)),
        ("ephemeral", if request.claim.is_none() { "true" } else { "false" }),
    ];
    facts.map(|(key, value)| (format!("{KEY_PREFIX}{key}"), value.to_owned()))
}

/// The `exp` claim of a JSON Web Token.
fn expiry(token: &str) -> Option<String> {
    #[derive(Deserialize)]
    struct Claims {
        exp: i64,
    }

    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let seconds = serde_json::from_slice::<Claims>(&claims).ok()?.exp;
    Some(rfc3339(Timestamp::from_second(seconds).ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn expiry_comes_from_the_token() {
        let token = format!("header.{}.signature", BASE64_URL_SAFE_NO_PAD.encode(r#"{"exp":86400}"#));
        assert_eq!(expiry(&token).as_deref(), Some("1970-01-02T00:00:00Z"));
    }
}
