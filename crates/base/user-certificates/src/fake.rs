//! Certificates for tests, made by `fake/generate.sh` with openssl. Those of servers are for
//! `a.test`. Their keys are public and protect nothing.

use xebec_apimachinery::object::Object;
use xebec_model::tls_secret::TLS_SECRET_TYPE;
use xebec_model::{object, secret};

/// A certificate, its key and its CA.
#[derive(Clone, Copy, Debug)]
pub struct SampleCertificate {
    /// The certificate and the key.
    pub pem: &'static str,
    /// The certificate that signed it.
    pub issuer: &'static str,
}

macro_rules! samples {
    ($($(#[$doc:meta])* $name:ident = $file:literal by $issuer:literal;)*) => {$(
        $(#[$doc])*
        pub const $name: SampleCertificate = SampleCertificate {
            pem: include_str!(concat!("fake/", $file, ".pem")),
            issuer: include_str!(concat!("fake/", $issuer, ".pem")),
        };
    )*};
}

samples! {
    /// A P-521 key in SEC 1, signed by a P-256 key over SHA-512.
    P521 = "p521" by "ca";
    /// Another P-521 key, in PKCS #8, signed by a P-521 key over SHA-256.
    P521_ISSUER = "p521-issuer" by "ca-p521";
    /// X.509 version 1, with an RSA key.
    VERSION_1 = "version-1" by "ca";
    /// Version 3 with only a Common Name.
    WITHOUT_NAMES = "without-names" by "ca";
    /// Signed over SHA-1.
    SHA1 = "sha1" by "ca";
    /// A self-signed CA, signed over SHA-1.
    SELF_SIGNED = "self-signed" by "self-signed";
    /// A CA below another one.
    MARKED_AS_CA = "marked-as-ca" by "ca";
    /// A key that is too short.
    RSA_1024 = "rsa-1024" by "ca";
    /// A key that can be verified, but is too long to sign with.
    RSA_8192 = "rsa-8192" by "ca";
    /// A curve that TLS 1.3 does not have.
    SECP256K1 = "secp256k1" by "ca";
}

impl SampleCertificate {
    /// The pair as a Secret.
    #[must_use]
    pub fn secret(&self) -> Object {
        tls_secret(self.pem, self.pem)
    }
}

/// A Secret of type `kubernetes.io/tls` without metadata.
#[must_use]
pub fn tls_secret(certificate: &str, key: &str) -> Object {
    let mut secret = Object::default();
    object::API_VERSION.set(&mut secret, "v1");
    object::KIND.set(&mut secret, "Secret");
    secret::TYPE.set(&mut secret, TLS_SECRET_TYPE);
    secret::DATA.insert(&mut secret, "tls.crt", certificate.as_bytes());
    secret::DATA.insert(&mut secret, "tls.key", key.as_bytes());
    secret
}
