//! The message of the condition `DiskPressure` while a local-path claim is larger than its request.

use std::fmt;

use xebec_apimachinery::quantity::{self, Quantity};

use super::word_after;

const CLAIM: &str = "kubelet has disk pressure: the claim ";
const USES: &str = " uses ";
const REQUESTS: &str = ", but requests ";

/// The claim of a node that exceeds its request the most.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OversizedClaim {
    /// `NAMESPACE/NAME`.
    pub claim: String,
    /// The size of its files.
    pub used: Quantity,
    /// The size of its volume.
    pub requested: Quantity,
}

impl OversizedClaim {
    /// Reads the condition's message.
    #[must_use]
    pub fn parse(message: &str) -> Option<Self> {
        let size = |marker| quantity::parse(word_after(message, marker)?).ok();
        Some(Self {
            claim: word_after(message, CLAIM)?.to_owned(),
            used: size(USES)?,
            requested: size(REQUESTS)?,
        })
    }

    /// How much it uses beyond its request.
    #[must_use]
    pub fn excess_bytes(&self) -> i128 {
        self.used.value() - self.requested.value()
    }
}

impl fmt::Display for OversizedClaim {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(formatter, "{CLAIM}{}{USES}{}{REQUESTS}{}", self.claim, self.used, self.requested)
    }
}
