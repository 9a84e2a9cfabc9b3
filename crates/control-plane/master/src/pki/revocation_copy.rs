//! The copy of the revocations that each node keeps, so that a restore from an older backup revives no certificate.
//!
//! It is JSON behind a signature by the masters' key. So a node can withhold revocations, but make up none.

use std::cmp::Reverse;

use ring::hmac;
use xebec_apiserver::authentication::certificate_revocation::Revocation;
use xebec_apiserver::store::put_json;
use xebec_state::{Operation, State};

/// A copy has only the newest revocations. One takes about 200 bytes.
const MAX_REVOCATIONS: usize = 1000;
const SIGNATURE_BYTES: usize = ring::digest::SHA256_OUTPUT_LEN;

/// The copy for nodes. Equal revocations give equal bytes, and none give no bytes.
pub(crate) fn encode(state: &State, sealing_key: &[u8]) -> Vec<u8> {
    let mut revocations = Vec::from_iter(Revocation::list(state));
    if revocations.is_empty() {
        return Vec::new();
    }
    revocations.sort_by_key(|revocation| Reverse(revocation.revoked_at));
    revocations.truncate(MAX_REVOCATIONS);
    let json = serde_json::to_vec(&revocations).expect("plain data serializes");
    [hmac::sign(&signing_key(sealing_key), &json).as_ref(), &json].concat()
}

/// The revocations of a copy. One that this cluster has not signed has none.
pub(crate) fn decode(copy: &[u8], sealing_key: &[u8]) -> Vec<Revocation> {
    let verified = copy
        .split_at_checked(SIGNATURE_BYTES)
        .filter(|(signature, json)| hmac::verify(&signing_key(sealing_key), json, signature).is_ok());
    verified.and_then(|(_, json)| serde_json::from_slice(json).ok()).unwrap_or_default()
}

/// Stores those revocations that the state lacks, or has only with an earlier time.
pub(crate) fn plan_missing(state: &State, known: impl IntoIterator<Item = Revocation>) -> Vec<Operation> {
    let is_missing = |revocation: &Revocation| {
        let entry = state.get(&revocation.store_key());
        let stored = entry.and_then(|entry| serde_json::from_slice::<Revocation>(&entry.value).ok());
        stored.is_none_or(|stored| stored.revoked_at < revocation.revoked_at)
    };
    known
        .into_iter()
        .filter(is_missing)
        .map(|revocation| put_json(revocation.store_key(), &revocation))
        .collect()
}

/// The sealing key itself only encrypts.
fn signing_key(sealing_key: &[u8]) -> hmac::Key {
    let derived = hmac::sign(&hmac::Key::new(hmac::HMAC_SHA256, sealing_key), b"xebec revocations");
    hmac::Key::new(hmac::HMAC_SHA256, derived.as_ref())
}

#[cfg(test)]
mod tests {
    use jiff::Timestamp;
    use xebec_state::Transaction;

    use super::*;

    fn revocation(user: &str, second: i64) -> Revocation {
        let revoked_at = Timestamp::from_second(second).expect("a time");
        Revocation { user: user.into(), key: None, revoked_at, revoked_by: "admin".into() }
    }

    fn state_with(revocations: &[Revocation]) -> State {
        let mut state = State::default();
        let operations = plan_missing(&state, revocations.to_vec());
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
        state
    }

    #[test]
    fn only_an_unchanged_copy_of_this_cluster_counts() {
        let revocations = [revocation("jane", 2), revocation("joe", 1)];
        let copy = encode(&state_with(&revocations), b"own key");
        assert_eq!(decode(&copy, b"own key"), revocations);
        let mut forged = copy.clone();
        let name = forged.windows(3).position(|bytes| bytes == b"joe").expect("it has the name");
        forged[name] = b'z';
        for (copy, key) in [(&copy[..], "other key"), (&forged, "own key"), (&copy[..9], "own key")] {
            assert_eq!(decode(copy, key.as_bytes()), []);
        }
    }

    #[test]
    fn a_later_revocation_of_a_user_replaces_an_earlier_one() {
        let restored = state_with(&[revocation("jane", 5), revocation("joe", 5)]);
        let known = [revocation("jane", 4), revocation("joe", 6), revocation("ann", 1)];
        let expected = known[1..].iter().map(|revocation| put_json(revocation.store_key(), revocation));
        assert_eq!(plan_missing(&restored, known.clone()), Vec::from_iter(expected));
    }
}
