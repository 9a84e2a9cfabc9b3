//! The cluster's secrets in the store: the CA and the ServiceAccount key pair, encrypted, under
//! `xebec/keys`. The cluster's id is under `xebec/cluster`.

use serde::{Deserialize, Serialize};
use xebec_apiserver::service_account::TokenKeys;
use xebec_state::{Key, Operation, Precondition, State, Transaction};

use crate::error::MasterError;
use crate::pki::{CertificateAuthority, SealingKey};

const CA_KEY_NAME: &str = "ca";
const SERVICE_ACCOUNT_KEY_NAME: &str = "serviceaccounts";

/// A key pair with an encrypted private part.
#[derive(Serialize, Deserialize)]
struct SealedKeyPair {
    public: String,
    sealed: String,
}

/// The keys that all masters of a cluster share.
pub(crate) struct ClusterKeys {
    /// The CA, which issues certificates.
    pub authority: CertificateAuthority,
    accounts_private: String,
    accounts_public: String,
}

impl ClusterKeys {
    /// Generates the keys of a new cluster.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn create(authority: CertificateAuthority) -> Result<Self, MasterError> {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        Ok(Self { authority, accounts_private: key.serialize_pem(), accounts_public: key.public_key_pem() })
    }

    /// The transaction that creates a cluster.
    ///
    /// # Errors
    /// [`MasterError::Certificate`].
    pub(crate) fn bootstrap_transaction(
        &self,
        cluster_id: &str,
        cipher: &SealingKey,
    ) -> Result<Transaction, MasterError> {
        let cluster = cluster_record_key();
        let cluster_info = serde_json::json!({"id": cluster_id, "featureLevel": 1}).to_string();
        let sealed = |name: &str, public: &str, private: &str| -> Result<Operation, MasterError> {
            let record = SealedKeyPair { public: public.to_owned(), sealed: cipher.encrypt(name, private)? };
            let record = serde_json::to_vec(&record).expect("plain data serializes");
            Ok(Operation::Put(key(name), record.into()))
        };
        Ok(Transaction {
            preconditions: vec![Precondition::Absent(cluster.clone())],
            operations: vec![
                Operation::Put(cluster, cluster_info.into()),
                sealed(CA_KEY_NAME, self.authority.certificate(), self.authority.key())?,
                sealed(SERVICE_ACCOUNT_KEY_NAME, &self.accounts_public, &self.accounts_private)?,
            ],
            ..Transaction::default()
        })
    }

    /// Reads the keys from a state. `None` if it does not contain them yet.
    ///
    /// # Errors
    /// If the keys cannot be decrypted.
    pub(crate) fn load(state: &State, cipher: &SealingKey) -> Result<Option<Self>, MasterError> {
        let read = |name: &str| -> Result<Option<(String, String)>, MasterError> {
            let Some(entry) = state.get(&key(name)) else { return Ok(None) };
            let record: SealedKeyPair = serde_json::from_slice(&entry.value)
                .map_err(|error| MasterError::Certificate(format!("{name} in the store: {error}")))?;
            let private = cipher.decrypt(name, &record.sealed)?;
            Ok(Some((record.public, private)))
        };
        let (Some((certificate, authority_key)), Some((public, private))) =
            (read(CA_KEY_NAME)?, read(SERVICE_ACCOUNT_KEY_NAME)?)
        else {
            return Ok(None);
        };
        let authority = CertificateAuthority::load(&certificate, &authority_key)?;
        Ok(Some(Self { authority, accounts_private: private, accounts_public: public }))
    }

    /// The keys that sign and verify ServiceAccount tokens.
    ///
    /// # Errors
    /// If the keys are invalid.
    pub(crate) fn token_keys(&self) -> Result<TokenKeys, MasterError> {
        let keys = TokenKeys::from_pem(self.accounts_private.as_bytes(), self.accounts_public.as_bytes());
        keys.map_err(|error| MasterError::Certificate(format!("ServiceAccount keys: {error}")))
    }
}

/// The cluster's id in a state.
pub(crate) fn stored_cluster_id(state: &State) -> Option<String> {
    #[derive(Deserialize)]
    struct ClusterRecord {
        id: String,
    }
    let record: ClusterRecord = serde_json::from_slice(&state.get(&cluster_record_key())?.value).ok()?;
    Some(record.id)
}

/// Replaces the cluster's id in a state that is not replicated yet.
pub(crate) fn set_cluster_id(state: &mut State, cluster_id: &str) {
    let stored = state.get(&cluster_record_key()).and_then(|entry| serde_json::from_slice(&entry.value).ok());
    let mut record: serde_json::Map<_, _> = stored.unwrap_or_default();
    record.insert("id".to_owned(), cluster_id.into());
    let record = serde_json::to_vec(&record).expect("plain data serializes");
    let operations = vec![Operation::Put(cluster_record_key(), record.into())];
    state.apply(&Transaction { operations, ..Transaction::default() }, 0).expect("no hash is compared");
}

fn cluster_record_key() -> Key {
    Key::new("xebec/cluster", "", "cluster")
}

fn key(name: &str) -> Key {
    Key::new("xebec/keys", "", name)
}
