//! The attributes, facts about the pod, Secrets and tokens that a driver gets with a call. They are read for each
//! call, and never stored on the node.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::prelude::{BASE64_STANDARD, BASE64_URL_SAFE_NO_PAD};
use jiff::Timestamp;
use serde_json::{Map, Value, json};
use xebec_api::object::list;
use xebec_api::time::rfc3339;

use super::CsiVolumes;
use super::publication::CsiPublication;
use crate::pod::volumes::external::request::VolumeRequest;
use crate::pod::volumes::token::{DEFAULT_SECONDS, service_account_name};

const KEY_PREFIX: &str = "csi.storage.k8s.io/";

pub(super) type TextMap = BTreeMap<String, String>;

/// The `volumeAttributes`.
pub(super) fn attributes(request: &VolumeRequest) -> TextMap {
    let attributes = request.volume.text_map(&["spec", "csi", "volumeAttributes"]);
    attributes.map(|(key, value)| (key.to_owned(), value.to_owned())).collect()
}

impl CsiVolumes {
    /// The volume context and the secrets of NodePublishVolume.
    pub(super) async fn publish_inputs(
        &self,
        publication: &CsiPublication<'_>,
    ) -> Result<(TextMap, TextMap), String> {
        let mut context = attributes(publication.request);
        let mut secrets = self.secrets(publication.request, "nodePublishSecretRef").await?;
        if publication.driver_sets("podInfoOnMount") {
            context.extend(pod_info(publication.request));
        }
        if let Some(tokens) = self.requested_tokens(publication).await? {
            let place = if publication.driver_sets("serviceAccountTokenInSecrets") {
                &mut secrets
            } else {
                &mut context
            };
            place.insert(format!("{KEY_PREFIX}serviceAccount.tokens"), tokens);
        }
        Ok((context, secrets))
    }

    /// The entries of the Secret that a field of the volume refers to, if it is set.
    pub(super) async fn secrets(&self, request: &VolumeRequest, field: &str) -> Result<TextMap, String> {
        let reference = |part| request.volume.text(&["spec", "csi", field, part]);
        let name = reference("name");
        if name.is_empty() {
            return Ok(TextMap::new());
        }
        let namespace =
            if request.claim.is_some() { reference("namespace") } else { request.pod.namespace() };
        let secret = self.client.get(("", "secrets"), namespace, name).await;
        let secret = secret.map_err(|error| format!("{field}: {}", error.message))?;
        let decode = |(key, encoded): (&str, &str)| {
            let text = BASE64_STANDARD.decode(encoded).ok().and_then(|bytes| String::from_utf8(bytes).ok());
            Ok((
                key.to_owned(),
                text.ok_or_else(|| format!("{field}: key {key:?} of Secret {name:?} is not UTF-8"))?,
            ))
        };
        secret.text_map(&["data"]).map(decode).collect()
    }

    /// The tokens of the CSIDriver's `tokenRequests` by audience, as JSON.
    async fn requested_tokens(&self, publication: &CsiPublication<'_>) -> Result<Option<String>, String> {
        let mut tokens = Map::new();
        let requests: Vec<&Value> = list(&publication.settings, &["spec", "tokenRequests"]).collect();
        for wanted in requests {
            let audience = wanted["audience"].as_str().unwrap_or_default();
            let seconds = wanted["expirationSeconds"].as_i64().unwrap_or(DEFAULT_SECONDS);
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
    let claims = BASE64_URL_SAFE_NO_PAD.decode(token.split('.').nth(1)?).ok()?;
    let seconds = serde_json::from_slice::<Value>(&claims).ok()?["exp"].as_i64()?;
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
