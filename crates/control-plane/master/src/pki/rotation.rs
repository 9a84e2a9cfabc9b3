//! Replaces the CA and the token key. Pure: each function returns the transaction that follows from a state.
//!
//! | step | the masters | then they wait for |
//! |---|---|---|
//! | `Trust` | accept the new keys too | aggregated API servers to learn of them |
//! | `Sign` | sign with the new keys | |
//! | `Renew` | publish the new CA, so that nodes renew their certificate and the tokens of their pods | pods to read those |
//! | `Refuse` | no longer accept the old keys | |
//!
//! A step ends only after every member has recorded that it follows it. So no master ever sees a credential that it does
//! not know yet, and a master that is down holds the rotation instead of being locked out. Any master takes the next step.

use std::collections::BTreeSet;

use jiff::{SignedDuration, Timestamp};
use serde::{Deserialize, Serialize};
use xebec_apiserver::authentication::certificate_revocation::replaced_ca_key;
use xebec_state::{Operation, Precondition, State, Transaction};

use super::cluster_keys::{
    KeyGeneration, OTHER_RECORDS, ReplacedKeys, SERVER_CA_RECORD, SIGNING_RECORDS, SealedKeyPair, record_key,
};
use super::{CertificateAuthority, SealingKey};
use crate::error::MasterError;
use xebec_apiserver::store::put_json;

const RECORD: &str = "rotation";
/// The longest wait after [`RotationStep::Trust`].
const TRUST_PAUSE: SignedDuration = SignedDuration::from_secs(10);

/// How far a rotation is.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RotationStep {
    Trust,
    Sign,
    Renew,
    Refuse,
}

/// A rotation in progress.
#[derive(Clone, Serialize, Deserialize)]
pub(crate) struct KeyRotation {
    pub(crate) step: RotationStep,
    /// The wait after [`RotationStep::Renew`].
    overlap: SignedDuration,
    /// The Raft ids of the masters that follow this step, and when the last one recorded that.
    pub(crate) followers: BTreeSet<u64>,
    followed_at: Timestamp,
}

impl KeyRotation {
    pub(crate) fn read(state: &State) -> Option<Self> {
        serde_json::from_slice(&state.get(&record_key(RECORD))?.value).ok()
    }

    /// Begins a rotation, unless one is in progress.
    pub(crate) fn begin(
        new: &KeyGeneration,
        cipher: &SealingKey,
        overlap: SignedDuration,
        now: Timestamp,
    ) -> Result<Transaction, MasterError> {
        let rotation =
            Self { step: RotationStep::Trust, overlap, followers: BTreeSet::new(), followed_at: now };
        let mut operations = new.put(OTHER_RECORDS, cipher)?;
        operations.push(put_json(record_key(RECORD), &rotation));
        Ok(unless_rotating(operations))
    }

    /// Lets the CA that signs for clients sign for servers too.
    pub(crate) fn retire_server_ca() -> Transaction {
        unless_rotating(vec![Operation::Delete(record_key(SERVER_CA_RECORD))])
    }

    /// When the step ends, once all members follow it.
    pub(crate) fn step_end(&self) -> Timestamp {
        let pause = match self.step {
            RotationStep::Trust => self.overlap.min(TRUST_PAUSE),
            RotationStep::Renew => self.overlap,
            RotationStep::Sign | RotationStep::Refuse => SignedDuration::ZERO,
        };
        self.followed_at.saturating_add(pause).unwrap_or(Timestamp::MAX)
    }

    /// Records that a master uses the keys of `state`, from which this rotation was read.
    pub(crate) fn follow(mut self, state: &State, raft_id: u64, now: Timestamp) -> Transaction {
        self.followers.insert(raft_id);
        if_unchanged(state, vec![put_json(record_key(RECORD), &Self { followed_at: now, ..self })])
    }

    /// The next step, if it is due.
    pub(crate) fn advance(
        self,
        state: &State,
        members: &BTreeSet<u64>,
        now: Timestamp,
    ) -> Result<Option<Transaction>, MasterError> {
        if !members.is_subset(&self.followers) || now < self.step_end() {
            return Ok(None);
        }
        let (step, mut operations) = match self.step {
            RotationStep::Trust => (Some(RotationStep::Sign), swap_generations(state)),
            RotationStep::Sign => (Some(RotationStep::Renew), Vec::new()),
            RotationStep::Renew => (Some(RotationStep::Refuse), drop_other_generation(state, now)?),
            RotationStep::Refuse => (None, Vec::new()),
        };
        operations.push(match step {
            Some(step) => put_json(record_key(RECORD), &Self { step, followers: BTreeSet::new(), ..self }),
            None => Operation::Delete(record_key(RECORD)),
        });
        Ok(Some(if_unchanged(state, operations)))
    }
}

fn swap_generations(state: &State) -> Vec<Operation> {
    let mut moves: Vec<_> = SIGNING_RECORDS
        .into_iter()
        .zip(OTHER_RECORDS)
        .flat_map(|(old, new)| [(old, new), (new, old)])
        .collect();
    if state.get(&record_key(SERVER_CA_RECORD)).is_none() {
        moves.push((SIGNING_RECORDS[0], SERVER_CA_RECORD));
    }
    let put = |(from, to)| Some(Operation::Put(record_key(to), state.get(&record_key(from))?.value.clone()));
    moves.into_iter().filter_map(put).collect()
}

fn drop_other_generation(state: &State, now: Timestamp) -> Result<Vec<Operation>, MasterError> {
    let public = |record| Ok::<_, MasterError>(SealedKeyPair::read(state, record)?.map(|pair| pair.public));
    let [certificate, accounts_public] =
        OTHER_RECORDS.map(|record| public(record).map(Option::unwrap_or_default));
    let replaced =
        ReplacedKeys { certificate: certificate?, accounts_public: accounts_public?, replaced_at: now };
    let subject = CertificateAuthority::load(&replaced.certificate, "")?.subject()?;
    let deletions = OTHER_RECORDS.map(|record| Operation::Delete(record_key(record)));
    Ok(deletions.into_iter().chain([put_json(replaced_ca_key(&subject), &replaced)]).collect())
}

fn unless_rotating(operations: Vec<Operation>) -> Transaction {
    let preconditions = vec![Precondition::Absent(record_key(RECORD))];
    Transaction { preconditions, operations, ..Transaction::default() }
}

fn if_unchanged(state: &State, operations: Vec<Operation>) -> Transaction {
    let revision = state.get(&record_key(RECORD)).map_or(0, |entry| entry.revision);
    let preconditions = vec![Precondition::AtRevision(record_key(RECORD), revision)];
    Transaction { preconditions, operations, ..Transaction::default() }
}

#[cfg(test)]
mod tests {
    use xebec_state::TransactionReply;

    use super::*;
    use crate::pki::{ClusterKeys, MasterPort, certificate_der, pem_certificates};

    const SEALING_KEY: [u8; 32] = [7; 32];

    fn apply(state: &mut State, transaction: &Transaction) -> bool {
        matches!(state.apply(transaction, 1), TransactionReply::Applied { .. })
    }

    /// Which CAs have which part, by their names.
    fn describe(state: &State) -> String {
        let keys = ClusterKeys::load(state, &SEALING_KEY).expect("decrypted").expect("exists");
        let names = |bundle: &str| -> String {
            let name = |pem: &String| {
                let der = certificate_der(pem).expect("a certificate");
                let subject =
                    x509_parser::parse_x509_certificate(&der).expect("parses").1.subject().to_string();
                subject.replace("CN=xebec-ca-", "")
            };
            let mut names: Vec<_> = pem_certificates(bundle).iter().map(name).collect();
            names[1..].sort();
            names.concat()
        };
        format!(
            "{:<13} sign {}, serve {}, peers {}, handshake {}, ca.crt {}\n",
            format!("{:?}", KeyRotation::read(state).map(|rotation| rotation.step)),
            names(keys.authority().certificate()),
            names(keys.server_authority().certificate()),
            names(&keys.port_bundle(MasterPort::Peer)),
            names(&keys.port_bundle(MasterPort::Client)),
            names(&keys.client_bundle()),
        )
    }

    #[test]
    fn each_step_waits_for_all_members_and_for_its_pause() {
        let cipher = SealingKey::new(&SEALING_KEY).expect("a key");
        let members = BTreeSet::from([1, 2]);
        let mut state = State::default();
        let mut now = Timestamp::constant(1_800_000_000, 0);
        let first = ClusterKeys::create("A", now).expect("keys");
        assert!(apply(&mut state, &first.bootstrap_transaction("c", &cipher).expect("sealed")));
        let mut output = describe(&state);
        for name in ["B", "C"] {
            let new = KeyGeneration::create(name, now).expect("keys");
            let started = now;
            let begin =
                KeyRotation::begin(&new, &cipher, SignedDuration::from_secs(60), now).expect("sealed");
            assert!(apply(&mut state, &begin));
            assert!(!apply(&mut state, &begin) && !apply(&mut state, &KeyRotation::retire_server_ca()));
            while KeyRotation::read(&state).is_some() {
                output += &describe(&state);
                let rotation = |state: &State| KeyRotation::read(state).expect("in progress");
                for id in &members {
                    assert!(
                        rotation(&state).advance(&state, &members, Timestamp::MAX).expect("valid").is_none()
                    );
                    let follow = rotation(&state).follow(&state, *id, now);
                    assert!(apply(&mut state, &follow));
                }
                let next = loop {
                    match rotation(&state).advance(&state, &members, now).expect("valid") {
                        Some(next) => break next,
                        None => now += SignedDuration::from_secs(1),
                    }
                };
                assert!(
                    apply(&mut state, &next) && !apply(&mut state, &next),
                    "two masters take a step once"
                );
            }
            assert_eq!(now.duration_since(started).as_secs(), 70);
        }
        assert!(apply(&mut state, &KeyRotation::retire_server_ca()));
        expect_test::expect![[r#"
            None          sign A, serve A, peers A, handshake A, ca.crt A
            Some(Trust)   sign A, serve A, peers AB, handshake AB, ca.crt A
            Some(Sign)    sign B, serve A, peers BA, handshake BA, ca.crt A
            Some(Renew)   sign B, serve A, peers BA, handshake BA, ca.crt BA
            Some(Refuse)  sign B, serve A, peers B, handshake BA, ca.crt BA
            Some(Trust)   sign B, serve A, peers BC, handshake BAC, ca.crt BA
            Some(Sign)    sign C, serve A, peers CB, handshake CAB, ca.crt BA
            Some(Renew)   sign C, serve A, peers CB, handshake CAB, ca.crt CA
            Some(Refuse)  sign C, serve A, peers C, handshake CAB, ca.crt CA
            None          sign C, serve C, peers C, handshake CAB, ca.crt C
        "#]]
        .assert_eq(&(output + &describe(&state)));
    }
}
