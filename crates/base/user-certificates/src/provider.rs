//! The cryptography of every TLS configuration: ring, and what this crate adds to it.

use rustls::crypto::CryptoProvider;

use crate::ecdsa_verification;
use crate::p521_key_exchange::P521KeyExchange;
use crate::private_keys::PrivateKeys;

/// ring's algorithms alone.
#[expect(deprecated, reason = "it lacks only a post-quantum key exchange, and the manual says so")]
pub(crate) fn ring_provider() -> CryptoProvider {
    rustls::crypto::ring::default_provider()
}

/// ring's algorithms, and ECDSA with P-521 or SHA-512.
#[must_use]
pub fn provider() -> CryptoProvider {
    CryptoProvider {
        signature_verification_algorithms: ecdsa_verification::signature_algorithms(),
        key_provider: &PrivateKeys,
        ..ring_provider()
    }
}

/// The provider for calls to the servers of others. It also offers a key exchange on P-521, because a
/// TLS 1.2 server uses its certificate only if the client offers that certificate's curve. Our own
/// servers leave it out, as it would let any client choose the most expensive handshake.
#[must_use]
pub fn client_provider() -> CryptoProvider {
    let mut provider = provider();
    provider.kx_groups.push(&P521KeyExchange);
    provider
}
