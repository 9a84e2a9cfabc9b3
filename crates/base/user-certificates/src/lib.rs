//! The keys and certificates that users bring: to an Ingress, a registry, a webhook or an aggregated
//! API.
//!
//! rustls with ring accepts fewer of them than Go does. This crate adds the missing ECDSA algorithms. For whatever
//! still cannot work, it names the cause and the cure.
//!
//! This crate is pure: it does no I/O and reads no clock.
//!
//! # Invariants
//!
//! - The process that serves a certificate and those that report on it call the same function, so `why` never calls a
//!   refused certificate healthy.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod certificate_defect;
mod ecdsa_verification;
#[cfg(any(test, feature = "fake"))]
pub mod fake;
mod key_pair;
mod key_type;
mod p521_key_exchange;
mod peer_trust;
mod private_keys;
mod provider;

pub use certificate_defect::CertificateDefect;
pub use ecdsa_verification::signature_algorithms;
pub use key_pair::{KeyPairError, MAX_SECRET_FIELD_BYTES, key_pair, key_pair_of_secret};
pub use key_type::KeyType;
pub use peer_trust::{ca_certificates, distinguished_names, has_alternative_name};
pub use provider::{client_provider, provider};
