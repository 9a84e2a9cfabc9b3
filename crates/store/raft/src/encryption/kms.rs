//! The client of a KMS v2 plugin: the gRPC service `v2.KeyManagementService` of `k8s.io/kms`, on a Unix
//! socket. A master calls it only while it starts.

use std::collections::BTreeMap;
use std::time::Duration;

use prost::Message;
use tonic::client::Grpc;
use tonic::transport::{Channel, Endpoint};
use tonic::{Request, Response};
use tonic_prost::ProstCodec;
use xebec_transport::error::with_causes;

use super::EncryptionError;
use super::provider::KeyEnvelope;

/// The protocol allows 32 KiB of annotations, and 1 KiB each for the ciphertext and the key's ID.
const MAX_ANSWER_BYTES: usize = 64 << 10;

/// A configured plugin.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct KmsPlugin {
    pub(super) name: String,
    /// `unix:///path`, or `unix:///@name` for an abstract socket.
    pub(super) endpoint: String,
    pub(super) timeout: Duration,
}

#[derive(Message)]
struct StatusResponse {
    #[prost(string, tag = "1")]
    version: String,
    #[prost(string, tag = "2")]
    healthz: String,
    #[prost(string, tag = "3")]
    key_id: String,
}

#[derive(Message)]
struct EncryptRequest {
    #[prost(bytes, tag = "1")]
    plaintext: Vec<u8>,
    #[prost(string, tag = "2")]
    uid: String,
}

#[derive(Message)]
struct DecryptRequest {
    #[prost(bytes, tag = "1")]
    ciphertext: Vec<u8>,
    #[prost(string, tag = "2")]
    uid: String,
    #[prost(string, tag = "3")]
    key_id: String,
    #[prost(btree_map = "string, bytes", tag = "4")]
    annotations: BTreeMap<String, Vec<u8>>,
}

#[derive(Message)]
struct DecryptResponse {
    #[prost(bytes, tag = "1")]
    plaintext: Vec<u8>,
}

impl KmsPlugin {
    /// The present key of a healthy plugin.
    pub(super) async fn key_id(&self) -> Result<String, EncryptionError> {
        let StatusResponse { version, healthz, key_id } = self.call("Status", ()).await?;
        if !matches!(version.as_str(), "v2" | "v2beta1") {
            return Err(self.error(format!("Status: version is {version:?}, expected \"v2\"")));
        }
        if healthz != "ok" {
            return Err(self.error(format!("Status: healthz is {healthz:?}")));
        }
        Ok(key_id)
    }

    pub(super) async fn encrypt(&self, plaintext: &[u8]) -> Result<KeyEnvelope, EncryptionError> {
        let request = EncryptRequest { plaintext: plaintext.to_vec(), uid: request_uid() };
        let envelope: KeyEnvelope = self.call("Encrypt", request).await?;
        if envelope.ciphertext.is_empty() || envelope.key_id.is_empty() {
            return Err(self.error("Encrypt: ciphertext or key_id is empty".to_owned()));
        }
        Ok(envelope)
    }

    pub(super) async fn decrypt(&self, envelope: KeyEnvelope) -> Result<Vec<u8>, EncryptionError> {
        let KeyEnvelope { ciphertext, key_id, annotations } = envelope;
        let request = DecryptRequest { ciphertext, uid: request_uid(), key_id: key_id.clone(), annotations };
        let answer = self.send::<_, DecryptResponse>("Decrypt", request).await;
        Ok(answer.map_err(|why| self.error(format!("Decrypt with key {key_id:?}: {why}")))?.plaintext)
    }

    async fn call<Q, A>(&self, method: &str, request: Q) -> Result<A, EncryptionError>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        self.send(method, request).await.map_err(|why| self.error(format!("{method}: {why}")))
    }

    async fn send<Q, A>(&self, method: &str, request: Q) -> Result<A, String>
    where
        Q: Message + 'static,
        A: Message + Default + 'static,
    {
        let exchange = async {
            let mut client = self.connect().await.map_err(|error| with_causes(&error))?;
            let path = format!("/v2.KeyManagementService/{method}").parse().expect("the path is valid");
            let answer = client.unary(Request::new(request), path, ProstCodec::<Q, A>::default()).await;
            answer
                .map(Response::into_inner)
                .map_err(|status| format!("{:?}: {}", status.code(), status.message()))
        };
        let answer = tokio::time::timeout(self.timeout, Box::pin(exchange)).await;
        answer.map_err(|_| format!("no answer within {:?}", self.timeout))?
    }

    async fn connect(&self) -> Result<Grpc<Channel>, tonic::transport::Error> {
        let endpoint = Endpoint::from_shared(self.endpoint.replacen("unix:///@", "unix://\0", 1))?;
        let mut client = Grpc::new(endpoint.connect().await?).max_decoding_message_size(MAX_ANSWER_BYTES);
        client.ready().await?;
        Ok(client)
    }

    fn error(&self, why: String) -> EncryptionError {
        EncryptionError::Plugin { name: self.name.clone(), endpoint: self.endpoint.clone(), why }
    }
}

fn request_uid() -> String {
    uuid::Uuid::new_v4().to_string()
}

#[cfg(test)]
mod tests;
