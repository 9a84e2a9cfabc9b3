//! Certificates: the cluster's CA, the certificates that it issues, and the certificate files of a
//! master.

mod authority;
mod files;
mod serving;

pub(crate) use authority::certificate_der;
pub(crate) use authority::{CertificateAuthority, CertificatePurpose, key_and_csr, requested_key};
pub(crate) use files::{PkiFiles, private_folder, write_private};
pub(crate) use serving::ServingCertificate;
