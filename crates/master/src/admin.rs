//! Kubeconfigs for the cluster's admin, with a client certificate that is valid for one year.
//!
//! The master that creates the cluster writes one, and so does every master whose `admin_kubeconfig`
//! is missing. Nothing renews the certificate, because the file may be stored anywhere. `xebec kubeconfig`
//! writes further ones on the host of any master. It authenticates to the running master with that
//! master's own files, so it works even after the admin's certificate has expired.

pub(crate) mod kubeconfig;

use std::path::{Path, PathBuf};
use std::time::Duration;

use jiff::Timestamp;
use tonic::transport::{Channel, Endpoint};
use xebec_raft::identity::Identity;
use xebec_rpc::raft::v1;
use xebec_rpc::raft::v1::host_client::HostClient;

use crate::bootstrap;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{
    CertificateAuthority, CertificatePurpose, PkiFiles, ServingCertificate, certificate_der,
    generate_key_and_csr, write_private,
};
use crate::ports::listen;

/// The timeout for this host's master.
const LOCAL_MASTER_TIMEOUT: Duration = Duration::from_secs(10);

/// The name and groups in the admin's certificate.
pub(crate) fn certificate_purpose() -> CertificatePurpose {
    CertificatePurpose::Client { name: "xebec-admin".to_owned(), groups: vec!["system:masters".to_owned()] }
}

/// The default path of the admin's kubeconfig.
pub(crate) fn kubeconfig_path(config: &MasterConfig) -> PathBuf {
    config.admin_kubeconfig.clone().unwrap_or_else(|| config.data_dir.join("admin.kubeconfig"))
}

/// Writes the admin's kubeconfig with a new certificate and these servers.
pub(crate) fn issue_kubeconfig(
    config: &MasterConfig,
    servers: &[String],
    authority: &CertificateAuthority,
    now: Timestamp,
) -> Result<(), MasterError> {
    let (key, certificate) = authority.issue(&certificate_purpose(), now)?;
    let text = kubeconfig::render(servers, authority.certificate(), &certificate, &key);
    store_kubeconfig(&kubeconfig_path(config), &text)
}

/// Writes a new admin kubeconfig with its own key and certificate, and returns its path. The master
/// of this configuration must be running on this host.
///
/// # Errors
/// [`MasterError`]. The message says what to do.
pub async fn write_kubeconfig(config: &MasterConfig, to: Option<&Path>) -> Result<PathBuf, MasterError> {
    let Some(identity) = Identity::load(&config.data_dir, &config.name)? else {
        let dir = config.data_dir.display();
        let why = format!(
            "data_dir = {dir} contains no master data: pass the configuration of a master on this host"
        );
        return Err(MasterError::Refused(why));
    };
    if identity.removed {
        return Err(bootstrap::removed_error(config));
    }
    let files = PkiFiles::open(&config.data_dir)?;
    let ca = files.read_text("ca.crt")?;
    let mut client = HostClient::new(connect_to_local_master(config, &files, &ca).await?);
    let (key, csr) = generate_key_and_csr()?;
    let (own_id, cluster_id) = (identity.raft_id, identity.cluster_id);
    let envelope = Some(v1::Envelope { cluster_id, from: own_id, to: own_id });
    let response = client.issue_admin(v1::IssueAdminRequest { envelope, csr }).await;
    let response = response.map_err(|status| issue_error(config, status.message()))?.into_inner();
    let text = kubeconfig::render(&response.client_addresses, &ca, &response.certificate, &key);
    let path = to.map_or_else(|| kubeconfig_path(config), Path::to_owned);
    store_kubeconfig(&path, &text)?;
    Ok(path)
}

/// Writes the kubeconfig, readable by its owner only. Creates its folder, such as `/etc/xebec` on a new host.
pub(crate) fn store_kubeconfig(path: &Path, text: &str) -> Result<(), MasterError> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)
            .map_err(|source| MasterError::Io { path: folder.to_owned(), source })?;
    }
    write_private(path, text.as_bytes())
}

/// Connects to the peer port of this host's master, with that master's own certificate.
async fn connect_to_local_master(
    config: &MasterConfig,
    files: &PkiFiles,
    ca: &str,
) -> Result<Channel, MasterError> {
    let (key, certificate) = (files.read_text("peer.key")?, files.read_text("peer.crt")?);
    let certificate = ServingCertificate::new(&key, &certificate, ca)?;
    let connector = listen::peer_connector(certificate, &certificate_der(ca)?)?;
    let address = format!("http://{}", config.peer_address);
    let endpoint = Endpoint::from_shared(address)
        .map_err(|error| issue_error(config, &error.to_string()))?
        .connect_timeout(LOCAL_MASTER_TIMEOUT)
        .timeout(LOCAL_MASTER_TIMEOUT);
    let connected = tokio::time::timeout(LOCAL_MASTER_TIMEOUT, connector.connect(&endpoint)).await;
    connected
        .map_err(|_| issue_error(config, &format!("no answer within {LOCAL_MASTER_TIMEOUT:?}")))?
        .map_err(|error| issue_error(config, &xebec_rpc::error::with_causes(&error)))
}

fn issue_error(config: &MasterConfig, why: &str) -> MasterError {
    let (name, address) = (&config.name, &config.peer_address);
    MasterError::Refused(format!(
        "the master {name} issued no certificate at peer_address = {address:?}: {why}: check that it is \
         running on this host"
    ))
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use super::*;

    #[test]
    fn missing_kubeconfig_folder_is_created() {
        let root = tempfile::tempdir().expect("temporary folder");
        let path = root.path().join("etc/xebec/admin.kubeconfig");
        store_kubeconfig(&path, "apiVersion: v1\n").expect("written");
        assert_eq!(std::fs::read_to_string(&path).expect("a file"), "apiVersion: v1\n");
        assert_eq!(std::fs::metadata(&path).expect("a file").permissions().mode() & 0o777, 0o600);
    }
}
