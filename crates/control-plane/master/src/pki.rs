//! Certificates and keys: the cluster's CA and its other secrets, and the files of one master.

mod authority;
mod clock_check;
mod cluster_keys;
mod files;
mod front_proxy;
mod master_port;
mod port_tls;
mod requested_certificate;
mod reserved_addresses;
pub(crate) mod revocation_copy;
mod rotation;
mod sealing_key;
mod serving;
mod trust;

pub(crate) use authority::{CertificateAuthority, CertificatePurpose, generate_key_and_csr, requested_key};
pub(crate) use authority::{MASTERS_GROUP, certificate_der, expires_at, pem_certificates};
pub(crate) use clock_check::check_clock;
pub(crate) use cluster_keys::{ClusterKeys, KeyGeneration, set_cluster_id, stored_cluster_id, stored_epoch};
pub(crate) use files::{CA_FILE, PEER_CA_FILE, PkiFiles, create_private_folder, write_private};
pub(crate) use front_proxy::issue_front_proxy;
pub(crate) use master_port::MasterPort;
pub(crate) use port_tls::PortTls;
pub(crate) use reserved_addresses::ReservedAddresses;
pub(crate) use rotation::{KeyRotation, RotationStep};
pub(crate) use sealing_key::SealingKey;
pub(crate) use serving::ServingCertificate;
pub(crate) use trust::TrustedAuthorities;
