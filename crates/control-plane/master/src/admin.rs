//! Kubeconfigs for the cluster's admin, with a client certificate that is valid for one year.
//!
//! The master that creates the cluster writes one, and so does every master whose `admin_kubeconfig`
//! is missing. A master gives its own file a new certificate after a revocation or a rotation, and before it expires.
//! `xebec kubeconfig` writes further ones on the host of any master. It authenticates to the running master with that
//! master's own files, so it works even after the admin's certificate has expired.

pub(crate) mod key_rotation;
mod kubeconfig;
mod local_master;

use std::path::{Path, PathBuf};

use futures::future::BoxFuture;
use jiff::Timestamp;
use xebec_apiserver::authentication::certificate_revocation;
use xebec_files::text_file;
use xebec_raft::proto::v1;
use xebec_state::State;

use self::kubeconfig::AdminKubeconfig;
use self::local_master::{LocalMaster, call_error};
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{
    CertificateAuthority, CertificatePurpose, ClusterKeys, MasterPort, certificate_der, expires_at,
    generate_key_and_csr, pem_certificates, write_private,
};

const ADMIN_NAME: &str = "xebec-admin";
/// How long before its expiry the certificate is renewed. xctl warns only later, so a new copy of the file helps.
const RENEWAL_SECONDS: i64 = 60 * 24 * 3600;

/// The name and groups in the admin's certificate.
pub(crate) fn certificate_purpose() -> CertificatePurpose {
    CertificatePurpose::Client { name: ADMIN_NAME.to_owned(), groups: vec!["system:masters".to_owned()] }
}

/// The default path of the admin's kubeconfig.
pub(crate) fn kubeconfig_path(config: &MasterConfig) -> PathBuf {
    config.admin_kubeconfig.clone().unwrap_or_else(|| config.data_dir.join("admin.kubeconfig"))
}

/// Writes the admin's kubeconfig with a new certificate and these servers.
pub(crate) fn issue_kubeconfig(
    config: &MasterConfig,
    servers: &[String],
    keys: &ClusterKeys,
    now: Timestamp,
) -> Result<(), MasterError> {
    let (key, certificate) = keys.authority().issue(&certificate_purpose(), now)?;
    let text =
        AdminKubeconfig::new(&config.kubeconfig_servers(servers), &keys.client_bundle(), &certificate, &key)
            .to_string();
    store_kubeconfig(&kubeconfig_path(config), &text)
}

/// Gives the admin's kubeconfig these servers and CAs, and a new certificate if its own is revoked, of an old CA or
/// about to expire. Does nothing unless a master of this cluster wrote the file.
pub(crate) fn refresh_kubeconfig(
    config: &MasterConfig,
    servers: &[String],
    keys: &ClusterKeys,
    state: &State,
    now: Timestamp,
) -> Result<(), MasterError> {
    let path = kubeconfig_path(config);
    let Some(old) = read_kubeconfig(&path, keys) else { return Ok(()) };
    let mut file = old.clone();
    file.set_cluster(&config.kubeconfig_servers(servers), &keys.client_bundle());
    file.convert_key();
    if file.certificate().is_some_and(|pem| needs_new_certificate(&pem, keys, state, now)) {
        let (key, certificate) = keys.published_authority().issue(&certificate_purpose(), now)?;
        file.set_user(&certificate, &key);
        tracing::info!(path = %path.display(), "giving the admin kubeconfig a new certificate");
    }
    if file == old { Ok(()) } else { write_private(&path, file.to_string().as_bytes()) }
}

/// `None` unless the file has a present or a replaced CA of this cluster.
fn read_kubeconfig(path: &Path, keys: &ClusterKeys) -> Option<AdminKubeconfig> {
    let text = std::fs::read(path).and_then(text_file::decode).ok()?;
    let known = pem_certificates(&keys.port_bundle(MasterPort::Client));
    let is_own_ca = |bundle: &str| pem_certificates(bundle).iter().any(|ca| known.contains(ca));
    let is_own_admin = |pem: &str| {
        let mut users =
            known.iter().filter_map(|ca| CertificateAuthority::load(ca, "").ok()?.user_ignoring_expiry(pem));
        users.any(|user| user.name == ADMIN_NAME)
    };
    AdminKubeconfig::parse(&text, is_own_ca, is_own_admin)
}

fn needs_new_certificate(pem: &str, keys: &ClusterKeys, state: &State, now: Timestamp) -> bool {
    let Some(user) = keys.published_authority().user_ignoring_expiry(pem) else { return true };
    let der = certificate_der(pem).unwrap_or_default();
    expires_at(&der).is_none_or(|end| end - now.as_second() < RENEWAL_SECONDS)
        || certificate_revocation::check(&der, &user, state).is_err()
}

/// When the certificate in the admin's kubeconfig expires, in seconds since 1970.
pub(crate) fn kubeconfig_expires_at(config: &MasterConfig, keys: &ClusterKeys) -> Option<i64> {
    let file = read_kubeconfig(&kubeconfig_path(config), keys)?;
    expires_at(&certificate_der(&file.certificate()?).ok()?)
}

/// What a client needs to act as the admin. The key and the certificates are PEM.
pub struct AdminCredentials {
    /// The addresses of the masters.
    pub servers: Vec<String>,
    /// The cluster's CAs.
    pub ca: String,
    /// The admin's certificate.
    pub certificate: String,
    /// Its private key.
    pub key: String,
}

/// Gets new credentials from the master of this configuration, which must be running on this host.
///
/// # Errors
/// [`MasterError`]. The message says what to do.
pub fn request_admin_credentials(
    config: &MasterConfig,
) -> BoxFuture<'_, Result<AdminCredentials, MasterError>> {
    Box::pin(async move {
        let LocalMaster { mut client, envelope } = LocalMaster::connect(config).await?;
        let (key, csr) = generate_key_and_csr()?;
        let response = client.issue_admin(v1::IssueAdminRequest { envelope, csr }).await;
        let response = response.map_err(|status| call_error(config, &status))?.into_inner();
        Ok(AdminCredentials {
            servers: response.client_addresses,
            ca: response.ca_certificate,
            certificate: response.certificate,
            key,
        })
    })
}

/// Writes a new admin kubeconfig with its own key and certificate, and returns its path. The master
/// of this configuration must be running on this host.
///
/// # Errors
/// [`MasterError`]. The message says what to do.
pub fn write_kubeconfig<'a>(
    config: &'a MasterConfig,
    to: Option<&'a Path>,
) -> BoxFuture<'a, Result<PathBuf, MasterError>> {
    Box::pin(async move {
        let AdminCredentials { servers, ca, certificate, key } = request_admin_credentials(config).await?;
        let text = AdminKubeconfig::new(&servers, &ca, &certificate, &key).to_string();
        let path = to.map_or_else(|| kubeconfig_path(config), Path::to_owned);
        store_kubeconfig(&path, &text)?;
        Ok(path)
    })
}

/// Writes the kubeconfig, readable by its owner only. Creates its folder, such as `/etc/xebec` on a new host.
pub(crate) fn store_kubeconfig(path: &Path, text: &str) -> Result<(), MasterError> {
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder)
            .map_err(|source| MasterError::Io { path: folder.to_owned(), source })?;
    }
    write_private(path, text.as_bytes())
}

#[cfg(test)]
mod tests {
    use std::os::unix::fs::PermissionsExt as _;

    use jiff::SignedDuration;
    use xebec_apiserver::clock::{Clock as _, SystemClock};
    use xebec_json::Value;
    use xebec_schema::text_format::yaml;

    use super::*;
    use crate::config::founder_config;

    #[test]
    fn only_a_kubeconfig_of_this_cluster_is_refreshed() {
        let root = tempfile::tempdir().expect("temporary folder");
        let now = SystemClock.now();
        let config = founder_config(root.path(), "");
        let [own, other] = ["own", "other"].map(|id| ClusterKeys::create(id, now).expect("keys"));
        for (writer, expected) in [(&own, "https://new:1"), (&other, "https://old:1")] {
            issue_kubeconfig(&config, &["old:1".to_owned()], writer, now).expect("written");
            refresh_kubeconfig(&config, &["new:1".to_owned()], &own, &State::default(), now)
                .expect("no error");
            let text = std::fs::read_to_string(kubeconfig_path(&config)).expect("a file");
            assert!(text.contains(expected), "{expected}");
        }
    }

    #[test]
    fn missing_kubeconfig_folder_is_created() {
        let root = tempfile::tempdir().expect("temporary folder");
        let path = root.path().join("etc/xebec/admin.kubeconfig");
        store_kubeconfig(&path, "apiVersion: v1\n").expect("written");
        assert_eq!(std::fs::read_to_string(&path).expect("a file"), "apiVersion: v1\n");
        assert_eq!(std::fs::metadata(&path).expect("a file").permissions().mode() & 0o777, 0o600);
    }

    #[test]
    fn kubeconfig_that_kubectl_has_merged_is_renewed_before_and_after_its_expiry() {
        let root = tempfile::tempdir().expect("temporary folder");
        let issued = SystemClock.now();
        let config = founder_config(root.path(), "");
        let path = kubeconfig_path(&config);
        let servers = ["m1:1".to_owned()];
        let read = || -> Value {
            yaml::deserialize(&std::fs::read_to_string(&path).expect("a file")).expect("YAML")
        };
        let [own, other] = ["own", "other"].map(|id| ClusterKeys::create(id, issued).expect("keys"));
        let [ours, mut merged] = [&own, &other].map(|keys| {
            issue_kubeconfig(&config, &servers, keys, issued).expect("written");
            read()
        });
        for list in ["clusters", "users"] {
            merged[list].as_array_mut().expect("a list").push(ours[list][0].clone());
        }
        for (age_days, days_left) in [(300, 65), (310, 365), (400, 365)] {
            store_kubeconfig(&path, &yaml::to_string(&merged)).expect("written");
            let now = issued + SignedDuration::from_hours(24 * age_days);
            refresh_kubeconfig(&config, &servers, &own, &State::default(), now).expect("no error");
            let end = kubeconfig_expires_at(&config, &own).expect("a certificate");
            assert_eq!(end / 86_400 - now.as_second() / 86_400, days_left);
            let mut rest = read();
            rest["users"][1] = ours["users"][0].clone();
            assert_eq!(rest, merged);
        }
    }
}
