//! The time and the random ids of the server. Tests inject fixed ones; [`SystemClock`] reads the
//! wall clock.

use jiff::Timestamp;
use rand::RngExt as _;
pub use xebec_apimachinery::time::{rfc3339, rfc3339_micro};
use xebec_state::ProposalId;

/// A source of the current time.
pub trait Clock: Send + Sync + 'static {
    /// The current time.
    fn now(&self) -> Timestamp;
}

/// A source of ids.
pub trait IdGenerator: Send + Sync + 'static {
    /// A new UUID as a string.
    fn uid(&self) -> String;
    /// A random number, for name suffixes and address allocation.
    fn random(&self) -> u64;
    /// The id of a new proposal.
    fn proposal(&self) -> ProposalId;
}

/// The system clock.
#[derive(Clone, Copy, Debug, Default)]
pub struct SystemClock;

impl Clock for SystemClock {
    #[allow(clippy::disallowed_methods)]
    fn now(&self) -> Timestamp {
        Timestamp::now()
    }
}

/// Random ids.
#[derive(Clone, Copy, Debug, Default)]
pub struct RandomIds;

impl IdGenerator for RandomIds {
    #[allow(clippy::disallowed_methods)]
    fn uid(&self) -> String {
        // `new_v4` would ask the kernel for each request.
        uuid::Builder::from_random_bytes(rand::rng().random()).into_uuid().to_string()
    }

    #[allow(clippy::disallowed_methods)]
    fn random(&self) -> u64 {
        rand::rng().random()
    }

    fn proposal(&self) -> ProposalId {
        ProposalId::from_random(self.random())
    }
}

/// Kubernetes' alphabet for generated names: no vowels and no look-alikes.
const ALPHABET: &[u8; 27] = b"bcdfghjklmnpqrstvwxz2456789";

/// A random suffix of five characters for `generateName`.
#[must_use]
pub fn suffix(mut random: u64) -> String {
    (0..5)
        .map(|_| {
            let character = ALPHABET[usize::try_from(random % 27).expect("below 27")];
            random /= 27;
            char::from(character)
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suffixes_have_five_characters() {
        assert_eq!(suffix(0), "bbbbb");
        assert_eq!(suffix(27 + 5), "hcbbb");
        assert_eq!(suffix(u64::MAX).len(), 5);
    }
}
