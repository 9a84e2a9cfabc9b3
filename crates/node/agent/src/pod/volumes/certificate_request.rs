//! One PodCertificateRequest: its key, its object and the signer's answer.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::Timestamp;
use rcgen::{CertificateParams, DistinguishedName, KeyPair};
use xebec_apimachinery::object::Object;
use xebec_client::Client;
use xebec_json::json;
use xebec_model::pod_certificate_projection::{
    KEY_TYPE, MAX_EXPIRATION_SECONDS, SIGNER_NAME, USER_ANNOTATIONS,
};
use xebec_model::pod_certificate_request::{KIND as REQUESTS, status};
use xebec_model::{BuiltInKind, PodCertificateProjection, condition, node, pod, service_account};
use xebec_transport::pinned;

use super::token::service_account_name;

/// A key and its certificates, both in PEM.
#[derive(Clone)]
pub(super) struct PodCredentials {
    pub(super) key: String,
    pub(super) chain: String,
    pub(super) refresh_at: Timestamp,
    pub(super) expires_at: Timestamp,
}

pub(super) enum SignerAnswer {
    Missing,
    /// The request no longer exists.
    Deleted,
    /// The request is denied or has failed, with the signer's words.
    Refused(String),
    Issued(PodCredentials),
}

/// A request in the API, and the key that it is for.
pub(super) struct PendingRequest {
    namespace: String,
    name: String,
    key: String,
}

impl PendingRequest {
    /// Makes a key and requests a certificate for it.
    ///
    /// # Errors
    /// The key type is not supported, or the API refuses the request.
    pub(super) async fn create(
        client: &Client,
        pod: &Object,
        projection: &PodCertificateProjection,
    ) -> Result<Self, String> {
        let (key, stub) = generate_key(KEY_TYPE.get(projection))?;
        let name = format!("pod-{:.20}", pinned::hash(&stub));
        let node = pod::spec::NODE_NAME.get(pod);
        let account = service_account_name(pod);
        let node_uid = read_uid(client, node::KIND, "", node).await?;
        let account_uid = read_uid(client, service_account::KIND, pod.namespace(), account).await?;
        let owner = json!({"apiVersion": "v1", "kind": "Pod", "name": pod.name(), "uid": pod.uid()});
        let request = Object::from_typed(&json!({
            "apiVersion": "certificates.k8s.io/v1", "kind": "PodCertificateRequest",
            "metadata": {"name": name, "namespace": pod.namespace(), "ownerReferences": [owner]},
            "spec": {
                "signerName": SIGNER_NAME.get(projection), "stubPKCS10Request": STANDARD.encode(stub),
                "podName": pod.name(), "podUID": pod.uid(), "nodeName": node, "nodeUID": node_uid,
                "serviceAccountName": account, "serviceAccountUID": account_uid,
                "maxExpirationSeconds": MAX_EXPIRATION_SECONDS.find(projection),
                "unverifiedUserAnnotations": USER_ANNOTATIONS.json(projection),
            },
        }));
        client.create(REQUESTS, &request).await.map_err(|error| error.message)?;
        Ok(Self { namespace: pod.namespace().to_owned(), name, key })
    }

    pub(super) fn name(&self) -> &str {
        &self.name
    }

    /// # Errors
    /// The request cannot be read.
    pub(super) async fn read_answer(&self, client: &Client) -> Result<SignerAnswer, String> {
        let found =
            client.find(REQUESTS, &self.namespace, &self.name).await.map_err(|error| error.message)?;
        Ok(found.map_or(SignerAnswer::Deleted, |request| self.parse_answer(&request)))
    }

    fn parse_answer(&self, request: &Object) -> SignerAnswer {
        // The API server allows one condition: Issued, Denied or Failed.
        let Some(verdict) = status::CONDITIONS.get(request).next() else {
            return SignerAnswer::Missing;
        };
        let [kind, reason, message] =
            [condition::TYPE, condition::REASON, condition::MESSAGE].map(|field| field.get(verdict));
        match (kind, status::BEGIN_REFRESH_AT.find(request), status::NOT_AFTER.find(request)) {
            ("Issued", Some(refresh_at), Some(expires_at)) => {
                let chain = status::CERTIFICATE_CHAIN.get(request).to_owned();
                SignerAnswer::Issued(PodCredentials { key: self.key.clone(), chain, refresh_at, expires_at })
            }
            _ => SignerAnswer::Refused(format!("{kind}, {reason}: {message}")),
        }
    }
}

async fn read_uid(client: &Client, kind: BuiltInKind, namespace: &str, name: &str) -> Result<String, String> {
    let object = client.get(kind, namespace, name).await.map_err(|error| error.message)?;
    Ok(object.uid().to_owned())
}

/// Returns a new key in PEM, and a PKCS #10 request without names that proves its possession.
fn generate_key(key_type: &str) -> Result<(String, Vec<u8>), String> {
    let algorithm = match key_type {
        "ECDSAP256" => &rcgen::PKCS_ECDSA_P256_SHA256,
        "ECDSAP384" => &rcgen::PKCS_ECDSA_P384_SHA384,
        "ED25519" => &rcgen::PKCS_ED25519,
        // ring cannot generate the others.
        _ => {
            return Err(format!(
                "keyType {key_type:?} is not supported: use ECDSAP256, ECDSAP384 or ED25519"
            ));
        }
    };
    let key = KeyPair::generate_for(algorithm).map_err(|error| error.to_string())?;
    let mut params = CertificateParams::default();
    params.distinguished_name = DistinguishedName::new();
    let stub = params.serialize_request(&key).map_err(|error| error.to_string())?;
    Ok((key.serialize_pem(), stub.der().to_vec()))
}
