//! The two ports of a master, and the certificate that each one needs.

use std::net::SocketAddr;

use xebec_apimachinery::ip::address_at;
use xebec_model::well_known::DEFAULT_SERVICE_CIDR;

use super::{CertificatePurpose, PkiFiles};
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::further_addresses::FurtherAddresses;

/// The names under which pods and the master's own host reach the API.
const API_NAMES: [&str; 5] = [
    "localhost",
    "kubernetes",
    "kubernetes.default",
    "kubernetes.default.svc",
    "kubernetes.default.svc.cluster.local",
];

/// A port of a master.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum MasterPort {
    /// For gRPC and REST.
    Client,
    /// For the other masters.
    Peer,
}

impl MasterPort {
    pub(crate) fn certificate_purpose(self, config: &MasterConfig) -> CertificatePurpose {
        let host =
            |address: &str| address.parse::<SocketAddr>().map(|it| it.ip().to_string()).unwrap_or_default();
        let name = config.name.clone();
        match self {
            Self::Client => {
                let services = config.cluster.service_cidr().parse().unwrap_or(DEFAULT_SERVICE_CIDR);
                let addresses = [
                    host(&config.client_address),
                    "127.0.0.1".to_owned(),
                    address_at(services.primary(), 1).to_string(),
                ];
                let names = addresses.into_iter().chain(API_NAMES.map(str::to_owned)).chain([name.clone()]);
                let names = names.chain(FurtherAddresses::find(config).into_all().map(|it| it.to_string()));
                CertificatePurpose::Serving { names: names.chain(config.cluster.api_names()).collect(), name }
            }
            Self::Peer => {
                CertificatePurpose::Peer { names: vec![host(&config.peer_address), name.clone()], name }
            }
        }
    }

    pub(crate) fn save_certificate(
        self,
        files: &PkiFiles,
        key: String,
        certificate: String,
    ) -> Result<(), MasterError> {
        match self {
            Self::Client => {
                files.write("serving.key", key)?;
                files.write_serving_certificate(&certificate)
            }
            Self::Peer => {
                files.write("peer.key", key)?;
                files.write("peer.crt", certificate)
            }
        }
    }
}
