//! The cluster's secrets in the store, encrypted, under `xebec/keys`. The cluster's id is under `xebec/cluster`.
//!
//! | record | content |
//! |---|---|
//! | `ca`, `serviceaccounts` | the CA and the key pair that sign now |
//! | `other-ca`, `other-serviceaccounts` | during a [rotation](super::rotation), the pair that is only accepted |
//! | `server-ca` | a replaced CA that still signs the certificates of servers, because running programs trust only it |

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use xebec_apiserver::authentication::certificate_revocation::REPLACED_CAS;
use xebec_apiserver::service_account::{KeyValidity, TokenKeys};
use xebec_state::{Key, Operation, Precondition, State, Transaction};

use super::rotation::{KeyRotation, RotationStep};
use crate::error::MasterError;
use crate::pki::{CertificateAuthority, MasterPort, SealingKey};
use xebec_apiserver::store::put_json;

const KEYS_RESOURCE: &str = "xebec/keys";
/// The records of the CA and of the token key. A record keeps the name under which it was sealed when it moves.
pub(super) const SIGNING_RECORDS: [&str; 2] = ["ca", "serviceaccounts"];
pub(super) const OTHER_RECORDS: [&str; 2] = ["other-ca", "other-serviceaccounts"];
pub(super) const SERVER_CA_RECORD: &str = "server-ca";

/// A key pair with an encrypted private part.
#[derive(Serialize, Deserialize)]
pub(super) struct SealedKeyPair {
    pub(super) public: String,
    sealed: String,
}

/// A CA and a key pair for ServiceAccount tokens. They are made and replaced together.
#[derive(Clone, PartialEq)]
pub(crate) struct KeyGeneration {
    authority: CertificateAuthority,
    accounts_private: String,
    accounts_public: String,
}

/// What stays of a replaced generation. Both are PEM.
#[derive(PartialEq, Serialize, Deserialize)]
pub(super) struct ReplacedKeys {
    pub(super) certificate: String,
    pub(super) accounts_public: String,
    pub(super) replaced_at: Timestamp,
}

/// The keys that all masters of a cluster share.
#[derive(PartialEq)]
pub(crate) struct ClusterKeys {
    signing: KeyGeneration,
    other: Option<KeyGeneration>,
    server_ca: Option<CertificateAuthority>,
    replaced: Vec<ReplacedKeys>,
    step: Option<RotationStep>,
}

impl KeyGeneration {
    /// Generates keys. No other CA of the cluster may have this `name`.
    pub(crate) fn create(name: &str, now: Timestamp) -> Result<Self, MasterError> {
        let key = rcgen::KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256)?;
        let authority = CertificateAuthority::create(name, now)?;
        Ok(Self { authority, accounts_private: key.serialize_pem(), accounts_public: key.public_key_pem() })
    }

    /// The operations that store these keys as these records.
    pub(super) fn put(&self, records: [&str; 2], cipher: &SealingKey) -> Result<Vec<Operation>, MasterError> {
        let pairs = [
            (self.authority.certificate(), self.authority.key()),
            (&self.accounts_public, &self.accounts_private),
        ];
        let put = |((record, name), (public, private)): ((&str, &str), (&str, &str))| {
            let pair = SealedKeyPair { public: public.to_owned(), sealed: cipher.encrypt(name, private)? };
            Ok(put_json(record_key(record), &pair))
        };
        records.into_iter().zip(SIGNING_RECORDS).zip(pairs).map(put).collect()
    }

    fn load(state: &State, records: [&str; 2], cipher: &SealingKey) -> Result<Option<Self>, MasterError> {
        let authority = load_authority(state, records[0], cipher)?;
        let Some((authority, pair)) = authority.zip(SealedKeyPair::read(state, records[1])?) else {
            return Ok(None);
        };
        let accounts_private = cipher.decrypt(SIGNING_RECORDS[1], &pair.sealed)?;
        Ok(Some(Self { authority, accounts_private, accounts_public: pair.public }))
    }
}

impl SealedKeyPair {
    pub(super) fn read(state: &State, record: &str) -> Result<Option<Self>, MasterError> {
        let pair =
            state.get(&record_key(record)).map(|entry| serde_json::from_slice(&entry.value)).transpose();
        pair.map_err(|error| MasterError::Certificate(format!("{record} in the store: {error}")))
    }
}

fn load_authority(
    state: &State,
    record: &str,
    cipher: &SealingKey,
) -> Result<Option<CertificateAuthority>, MasterError> {
    let load = |pair: SealedKeyPair| {
        CertificateAuthority::load(&pair.public, &cipher.decrypt(SIGNING_RECORDS[0], &pair.sealed)?)
    };
    SealedKeyPair::read(state, record)?.map(load).transpose()
}

impl ClusterKeys {
    /// Generates the keys of a new cluster.
    pub(crate) fn create(cluster_id: &str, now: Timestamp) -> Result<Self, MasterError> {
        let signing = KeyGeneration::create(cluster_id, now)?;
        Ok(Self { signing, other: None, server_ca: None, replaced: Vec::new(), step: None })
    }

    /// The transaction that creates a cluster.
    pub(crate) fn bootstrap_transaction(
        &self,
        cluster_id: &str,
        cipher: &SealingKey,
    ) -> Result<Transaction, MasterError> {
        // Unchecked keys: Xebec's record of the cluster.
        let cluster_info = xebec_json::json!({"id": cluster_id, "featureLevel": 1});
        let mut operations = vec![put_json(cluster_record_key(), &cluster_info)];
        operations.extend(self.signing.put(SIGNING_RECORDS, cipher)?);
        let preconditions = vec![Precondition::Absent(cluster_record_key())];
        Ok(Transaction { preconditions, operations, ..Transaction::default() })
    }

    /// Reads the keys from a state. `None` if it does not contain them yet.
    ///
    /// # Errors
    /// If the keys cannot be decrypted.
    pub(crate) fn load(state: &State, sealing_key: &[u8]) -> Result<Option<Self>, MasterError> {
        let cipher = &SealingKey::new(sealing_key)?;
        let Some(signing) = KeyGeneration::load(state, SIGNING_RECORDS, cipher)? else { return Ok(None) };
        let replaced =
            state.list(REPLACED_CAS, None).map(|(_, _, entry)| serde_json::from_slice(&entry.value));
        Ok(Some(Self {
            signing,
            other: KeyGeneration::load(state, OTHER_RECORDS, cipher)?,
            server_ca: load_authority(state, SERVER_CA_RECORD, cipher)?,
            replaced: replaced.flatten().collect(),
            step: KeyRotation::read(state).map(|rotation| rotation.step),
        }))
    }

    /// While this revision stays the same, so does the result of [`Self::load`].
    pub(crate) fn changed_at(state: &State) -> u64 {
        state.changed_at(KEYS_RESOURCE).max(state.changed_at(REPLACED_CAS))
    }

    /// The CA that issues the certificates of clients and of the peer ports.
    pub(crate) fn authority(&self) -> &CertificateAuthority {
        &self.signing.authority
    }

    /// The CA that issues the certificates of the servers that clients verify.
    pub(crate) fn server_authority(&self) -> &CertificateAuthority {
        self.server_ca.as_ref().unwrap_or(&self.signing.authority)
    }

    /// The CAs whose certificates are valid, beginning with the one that signs.
    pub(crate) fn accepted_authorities(&self) -> impl Iterator<Item = &CertificateAuthority> {
        std::iter::once(&self.signing).chain(&self.other).map(|generation| &generation.authority)
    }

    /// The CAs, PEM, whose certificates pass the handshake of a port. The API judges those of replaced CAs itself.
    pub(crate) fn port_bundle(&self, port: MasterPort) -> String {
        let mut bundle: String = self.accepted_authorities().map(CertificateAuthority::certificate).collect();
        if port == MasterPort::Client {
            bundle.extend(self.replaced.iter().map(|keys| keys.certificate.as_str()));
        }
        bundle
    }

    /// The newest CA with which every master signs. Clients renew their credentials when it changes.
    pub(crate) fn published_authority(&self) -> &CertificateAuthority {
        match &self.other {
            Some(old) if self.step == Some(RotationStep::Sign) => &old.authority,
            _ => &self.signing.authority,
        }
    }

    /// What nodes, pods and kubeconfigs get as `ca.crt`: the published CA, and then that of the servers if it differs.
    pub(crate) fn client_bundle(&self) -> String {
        let mut certificates =
            vec![self.published_authority().certificate(), self.server_authority().certificate()];
        certificates.dedup();
        certificates.concat()
    }

    /// When the last rotation ended, if servers still use the CA from before it.
    pub(crate) fn server_ca_replaced_at(&self) -> Option<Timestamp> {
        if self.server_ca.is_some() { self.replaced.iter().map(|keys| keys.replaced_at).max() } else { None }
    }

    /// The keys that sign and verify ServiceAccount tokens.
    ///
    /// # Errors
    /// If the keys are invalid.
    pub(crate) fn token_keys(&self) -> Result<TokenKeys, MasterError> {
        let accepted = self.other.iter().map(|keys| (&keys.accounts_public, KeyValidity::AllTokens));
        let replaced = self.replaced.iter().map(|keys| (&keys.accounts_public, KeyValidity::SecretTokens));
        let KeyGeneration { accounts_private, accounts_public, .. } = &self.signing;
        let keys =
            TokenKeys::from_pem(accounts_private.as_bytes(), accounts_public.as_bytes()).and_then(|keys| {
                let mut others = accepted.chain(replaced);
                others.try_fold(keys, |keys, (public, validity)| {
                    keys.with_public_key(public.as_bytes(), validity)
                })
            });
        keys.map_err(|error| MasterError::Certificate(format!("ServiceAccount keys: {error}")))
    }
}

#[derive(Deserialize)]
struct ClusterRecord {
    id: String,
    #[serde(default)]
    epoch: u64,
}

impl ClusterRecord {
    fn read(state: &State) -> Option<Self> {
        serde_json::from_slice(&state.get(&cluster_record_key())?.value).ok()
    }
}

/// The cluster's id in a state.
pub(crate) fn stored_cluster_id(state: &State) -> Option<String> {
    ClusterRecord::read(state).map(|record| record.id)
}

/// The cluster's [epoch](xebec_transport::epoch) in a state.
pub(crate) fn stored_epoch(state: &State) -> u64 {
    ClusterRecord::read(state).map_or(0, |record| record.epoch)
}

/// Replaces the cluster's id and epoch in a state that is not replicated yet.
pub(crate) fn set_cluster_id(state: &mut State, cluster_id: &str, epoch: u64) {
    let stored = state.get(&cluster_record_key()).and_then(|entry| serde_json::from_slice(&entry.value).ok());
    let mut record: xebec_json::Map = stored.unwrap_or_default();
    record.insert("id".to_owned(), cluster_id.into());
    record.insert("epoch".to_owned(), epoch.into());
    let operations = vec![put_json(cluster_record_key(), &record)];
    state.apply(&Transaction { operations, ..Transaction::default() }, 0);
}

fn cluster_record_key() -> Key {
    Key::new("xebec/cluster", "", "cluster")
}

pub(super) fn record_key(name: &str) -> Key {
    Key::new(KEYS_RESOURCE, "", name)
}
