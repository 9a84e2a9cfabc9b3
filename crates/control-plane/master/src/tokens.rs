//! Join tokens: `xbc1<sha256 of the CA>.<id>.<secret>`. The store holds a hash of the secret, the
//! token's use, its expiry, and how many hosts may join with it.

use std::fmt;

use jiff::Timestamp;
use serde::{Deserialize, Serialize};
use sha2::{Digest, Sha256};
use xebec_state::{Key, Operation, Precondition, State, Transaction};

const PREFIX: &str = "xbc1";
const RESOURCE: &str = "xebec/tokens";
/// The highest limit of uses. The token's record lists the hosts that joined.
pub(crate) const MAX_USES: u32 = 1000;
/// The length of the hashes that identify those hosts, in hex digits.
const HOLDER_HASH_DIGITS: usize = 16;
/// How long to keep an expired token, in seconds, so that its holder gets a specific error.
const EXPIRED_RETENTION_SECONDS: i64 = 24 * 3600;
/// The maximum number of expired tokens that one transaction deletes.
const MAX_REMOVALS: usize = 100;

/// What a token permits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum TokenUse {
    /// Join as a node.
    Node,
    /// Join as a master.
    Master,
}

impl TokenUse {
    /// How many hosts may join if the token's creator names no number. A master gets all keys of the cluster.
    fn default_uses(self) -> Option<u32> {
        match self {
            Self::Node => None,
            Self::Master => Some(1),
        }
    }
}

/// A join token.
#[derive(Clone, PartialEq, Eq)]
pub(crate) struct JoinToken {
    /// SHA-256 of the CA's certificate, hex.
    pub ca_hash: String,
    /// The token's id in the store.
    pub id: String,
    secret: String,
}

/// The stored record of a token.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct TokenRecord {
    hash: String,
    /// What the token permits.
    pub r#use: TokenUse,
    /// Unix time, in seconds.
    pub expires: i64,
    /// A description by the token's creator.
    pub description: String,
    /// The maximum number of hosts that may join. Unlimited if missing.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub uses: Option<u32>,
    /// Hashes of the hosts that joined, if uses are limited. A host that repeats its request after
    /// a lost answer is not counted again.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub used_by: Vec<String>,
}

impl JoinToken {
    /// Generates a random token.
    #[must_use]
    pub(crate) fn generate(ca_hash: &str) -> Self {
        let id = rand::random::<[u8; 4]>();
        let secret = rand::random::<[u8; 16]>();
        Self { ca_hash: ca_hash.to_owned(), id: hex::encode(id), secret: hex::encode(secret) }
    }

    /// Parses a token.
    ///
    /// # Errors
    /// If the text is invalid. The message shows the correct format.
    pub(crate) fn parse(text: &str) -> Result<Self, String> {
        let format_hint = "a join token looks like xbc1<64 hex digits>.<id>.<secret>: copy the whole token";
        let rest = text.trim().strip_prefix(PREFIX).ok_or(format_hint)?;
        let mut parts = rest.split('.');
        let (Some(ca_hash), Some(id), Some(secret), None) =
            (parts.next(), parts.next(), parts.next(), parts.next())
        else {
            return Err(format_hint.to_owned());
        };
        let is_hex = |text: &str| !text.is_empty() && text.bytes().all(|b| b.is_ascii_hexdigit());
        if ca_hash.len() != 64 || ![ca_hash, id, secret].into_iter().all(is_hex) {
            return Err(format_hint.to_owned());
        }
        Ok(Self { ca_hash: ca_hash.to_owned(), id: id.to_owned(), secret: secret.to_owned() })
    }

    /// The record to store for this token.
    #[must_use]
    pub(crate) fn record(
        &self,
        r#use: TokenUse,
        expires: i64,
        uses: Option<u32>,
        description: &str,
    ) -> TokenRecord {
        let hash = hash(&self.secret);
        let description = description.to_owned();
        let uses = uses.or(r#use.default_uses());
        TokenRecord { hash, r#use, expires, description, uses, used_by: Vec::new() }
    }

    /// The token's key in the store.
    #[must_use]
    pub(crate) fn key(&self) -> Key {
        key(&self.id)
    }

    /// Checks that the token exists, permits this use, and has not expired.
    ///
    /// # Errors
    /// If it is invalid. The message reveals nothing that the holder does not know.
    pub(crate) fn verify(&self, r#use: TokenUse, state: &State, now: Timestamp) -> Result<(), String> {
        self.find(r#use, state, now).map(drop)
    }

    /// The transaction that counts a use. `None` if the token is unlimited, or if this host was
    /// counted before.
    ///
    /// # Errors
    /// Like [`JoinToken::verify`], and if the limit of uses is reached.
    pub(crate) fn count_use(
        &self,
        r#use: TokenUse,
        holder: &str,
        state: &State,
        now: Timestamp,
    ) -> Result<Option<Transaction>, String> {
        let (mut record, revision) = self.find(r#use, state, now)?;
        let Some(uses) = record.uses else { return Ok(None) };
        let holder = &hash(holder)[..HOLDER_HASH_DIGITS];
        if record.used_by.iter().any(|known| known == holder) {
            return Ok(None);
        }
        if record.used_by.len() >= uses as usize {
            let option = if r#use == TokenUse::Master { " --master" } else { "" };
            return Err(format!(
                "the token has no uses left: create a new one with `xctl token create{option}`"
            ));
        }
        record.used_by.push(holder.to_owned());
        Ok(Some(Transaction {
            preconditions: vec![Precondition::AtRevision(self.key(), revision)],
            operations: vec![Operation::Put(self.key(), record.encode().into())],
            ..Transaction::default()
        }))
    }

    fn find(&self, r#use: TokenUse, state: &State, now: Timestamp) -> Result<(TokenRecord, u64), String> {
        let unknown = "the token is unknown: create a new one with `xctl token create`";
        let entry = state.get(&self.key()).ok_or(unknown)?;
        let record = TokenRecord::decode(&entry.value).ok_or(unknown)?;
        // Both are hashes of random secrets, so the comparison's timing reveals nothing useful.
        if record.hash != hash(&self.secret) {
            return Err(unknown.to_owned());
        }
        if record.expires <= now.as_second() {
            return Err("the token has expired: create a new one with `xctl token create`".to_owned());
        }
        if record.r#use != r#use {
            let actual = record.r#use;
            let expected = r#use;
            return Err(
                format!("this is a {actual:?} token, but a {expected:?} token is needed").to_lowercase()
            );
        }
        Ok((record, entry.revision))
    }
}

impl TokenRecord {
    /// Release 0.4.0 stored tokens for masters without a limit.
    fn decode(stored: &[u8]) -> Option<Self> {
        let record: Self = serde_json::from_slice(stored).ok()?;
        Some(Self { uses: record.uses.or(record.r#use.default_uses()), ..record })
    }

    /// Encodes the record for the store.
    #[must_use]
    pub(crate) fn encode(&self) -> Vec<u8> {
        serde_json::to_vec(self).expect("plain data serializes")
    }
}

/// The store key of the token with this id.
pub(crate) fn key(id: &str) -> Key {
    Key::new(RESOURCE, "", id)
}

/// The ids and records of all valid tokens.
pub(crate) fn list(state: &State, now: Timestamp) -> Vec<(String, TokenRecord)> {
    let all = records(state).filter(|(_, record)| record.expires > now.as_second());
    all.collect()
}

/// The operations that delete tokens which expired some time ago.
pub(crate) fn remove_expired(state: &State, now: Timestamp) -> Vec<Operation> {
    let old =
        records(state).filter(|(_, record)| record.expires + EXPIRED_RETENTION_SECONDS < now.as_second());
    old.take(MAX_REMOVALS).map(|(id, _)| Operation::Delete(key(&id))).collect()
}

fn records(state: &State) -> impl Iterator<Item = (String, TokenRecord)> {
    let entries = state.list(RESOURCE, None);
    entries.filter_map(|(_, id, entry)| Some((id.to_string(), TokenRecord::decode(&entry.value)?)))
}

impl fmt::Display for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{PREFIX}{}.{}.{}", self.ca_hash, self.id, self.secret)
    }
}

impl fmt::Debug for JoinToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "token {}", self.id)
    }
}

fn hash(secret: &str) -> String {
    hex::encode(Sha256::digest(secret.as_bytes()))
}

#[cfg(test)]
mod tests {
    use std::assert_matches;

    use super::*;

    fn at(second: i64) -> Timestamp {
        Timestamp::from_second(second).expect("a time")
    }

    fn apply(state: &mut State, operations: Vec<Operation>) {
        state.apply(&Transaction { operations, ..Transaction::default() }, 1);
    }

    /// A state with one token, which expires at 100.
    fn state_with_token(r#use: TokenUse, uses: Option<u32>) -> (JoinToken, State) {
        let token = JoinToken::generate(&"a".repeat(64));
        let record = token.record(r#use, 100, uses, "test");
        let mut state = State::default();
        apply(&mut state, vec![Operation::Put(token.key(), record.encode().into())]);
        (token, state)
    }

    #[test]
    fn token_is_valid_for_its_role_until_it_expires() {
        let (token, state) = state_with_token(TokenUse::Node, None);
        let read = JoinToken::parse(&token.to_string()).expect("reads back");
        assert_eq!(read.verify(TokenUse::Node, &state, at(99)), Ok(()));
        assert!(read.verify(TokenUse::Node, &state, at(100)).expect_err("expired").contains("has expired"));
        let error = read.verify(TokenUse::Master, &state, at(99)).expect_err("a node's token");
        assert_eq!(error, "this is a node token, but a master token is needed");
        let other = JoinToken { secret: "00".into(), ..read };
        assert!(
            other.verify(TokenUse::Node, &state, at(99)).expect_err("wrong secret").contains("is unknown")
        );
    }

    #[test]
    fn token_uses_are_limited_and_retries_are_free() {
        let (token, mut state) = state_with_token(TokenUse::Node, Some(2));
        let mut joins = |holder: &str| match token.count_use(TokenUse::Node, holder, &state, at(1)) {
            Ok(Some(transaction)) => {
                let reply = state.apply(&transaction, 1);
                assert_matches!(reply, xebec_state::TransactionReply::Applied { .. }, "{reply:?}");
                "counted".to_owned()
            }
            Ok(None) => "known".to_owned(),
            Err(why) => why,
        };
        assert_eq!(["n1", "n1", "n2", "n1"].map(&mut joins), ["counted", "known", "counted", "known"]);
        assert_eq!(joins("n3"), "the token has no uses left: create a new one with `xctl token create`");
        let (unlimited, state) = state_with_token(TokenUse::Node, None);
        for holder in ["n1", "n2", "n3"] {
            assert_eq!(unlimited.count_use(TokenUse::Node, holder, &state, at(1)), Ok(None));
        }
    }

    #[test]
    fn token_for_masters_works_once_unless_it_has_more_uses() {
        let admitted = |uses: Option<u32>, is_of_earlier_release: bool| {
            let (token, mut state) = state_with_token(TokenUse::Master, uses);
            if is_of_earlier_release {
                let record = TokenRecord { uses: None, ..token.record(TokenUse::Master, 100, None, "") };
                apply(&mut state, vec![Operation::Put(token.key(), record.encode().into())]);
            }
            let joins = ["m2", "m3", "m4"].map(|holder| {
                let counted = token.count_use(TokenUse::Master, holder, &state, at(1));
                counted.map(|transaction| state.apply(&transaction.expect("counted"), 1)).is_ok()
            });
            joins.into_iter().filter(|is_admitted| *is_admitted).count()
        };
        assert_eq!([admitted(None, false), admitted(None, true), admitted(Some(2), false)], [1, 1, 2]);
    }

    /// Two masters may admit hosts concurrently, based on the same state.
    #[test]
    fn concurrent_token_uses_are_counted_separately() {
        let (token, mut state) = state_with_token(TokenUse::Node, Some(1));
        let [one, other] = ["n1", "n2"].map(|holder| {
            token.count_use(TokenUse::Node, holder, &state, at(1)).expect("valid").expect("counted")
        });
        assert_matches!(state.apply(&one, 1), xebec_state::TransactionReply::Applied { .. });
        assert_matches!(state.apply(&other, 1), xebec_state::TransactionReply::Refused(_));
    }

    #[test]
    fn record_without_a_count_is_read_and_written_as_before() {
        let text = r#"{"hash":"00","use":"node","expires":100,"description":"old"}"#;
        let record: TokenRecord = serde_json::from_str(text).expect("reads");
        assert_eq!((record.uses, record.used_by.len()), (None, 0));
        assert_eq!(String::from_utf8(record.encode()).expect("text"), text);
    }

    #[test]
    fn expired_tokens_are_hidden_and_deleted_a_day_later() {
        let (token, mut state) = state_with_token(TokenUse::Master, Some(3));
        assert_eq!(
            list(&state, at(99)),
            [(token.id.clone(), token.record(TokenUse::Master, 100, Some(3), "test"))]
        );
        assert_eq!(list(&state, at(100)), []);
        assert_eq!(remove_expired(&state, at(100 + EXPIRED_RETENTION_SECONDS)), []);
        let removed = remove_expired(&state, at(101 + EXPIRED_RETENTION_SECONDS));
        assert_eq!(removed, [Operation::Delete(token.key())]);
        apply(&mut state, removed);
        assert_eq!(state.get(&token.key()).map(|entry| entry.revision), None);
    }

    #[test]
    fn invalid_token_error_shows_the_format() {
        for text in ["", "xbc1", "xbc1abc.d.e", &format!("xbc1{}.x y.z", "a".repeat(64)), "kubeadm"] {
            assert!(JoinToken::parse(text).expect_err(text).contains("xbc1<64 hex digits>"), "{text}");
        }
    }
}
