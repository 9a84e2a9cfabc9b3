//! Opens a session with the cluster of the kubeconfig.

use anyhow::{Context as _, Result};
use xebec_client::kubeconfig::path_list;
use xebec_client::{Client, ClientSettings, Identity, Kubeconfig};

use crate::cli::GlobalArgs;
use crate::cli::kubeconfig_paths::KubeconfigPaths;
use crate::output;
use crate::session::server_warnings::deduplicated;
use crate::session::{Session, certificate_expiry};

/// The field manager of all writes. It is kubectl's, so that both tools can change the same objects.
pub(crate) const FIELD_MANAGER: &str = "kubectl-client-side-apply";

/// Opens a session. The first request connects.
pub(crate) fn open_session(global: &GlobalArgs) -> Result<Session> {
    open_session_with_warning(global).map(|(session, _)| session)
}

/// Opens a session like [`open_session`]. Also returns a warning if the client certificate expires soon.
pub(crate) fn open_session_with_warning(global: &GlobalArgs) -> Result<(Session, Option<String>)> {
    let paths = KubeconfigPaths::select(global).to_read()?;
    let config = Kubeconfig::read_merged(&paths, global.context.as_deref())?;
    let settings = ClientSettings {
        deadline: global.request_timeout,
        field_manager: FIELD_MANAGER.to_owned(),
        ..ClientSettings::default()
    };
    let client = Client::new(config.servers, &config.credentials)
        .with_context(|| format!("kubeconfig {}", path_list(&paths).display()))?
        .with_settings(settings)
        .with_program_name("xctl")
        .on_warning(deduplicated(output::warning));
    // As in kubectl, `-n ""` chooses nothing. In a request, it would mean all namespaces.
    let chosen = global.namespace.clone().filter(|namespace| !namespace.is_empty());
    let session = Session {
        client,
        namespace_is_forced: chosen.is_some(),
        namespace: chosen.unwrap_or(config.namespace),
        custom_kinds: Default::default(),
        time_zone: jiff::tz::TimeZone::system,
        now: || jiff::Timestamp::now().as_second(),
    };
    let expiry_warning = match &config.credentials.identity {
        Identity::Certificate { certificate, .. } => {
            certificate_expiry::expiry_warning(certificate, &path_list(&paths), (session.now)())
        }
        Identity::Anonymous | Identity::Token(_) | Identity::TokenFile(_) => None,
    };
    Ok((session, expiry_warning))
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use rcgen::{CertificateParams, KeyPair};
    use xebec_client::{Credentials, Trust};

    use super::*;

    #[tokio::test]
    async fn warns_about_an_expired_certificate() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let path = directory.path().join("config");
        let mut params = CertificateParams::default();
        params.not_after = rcgen::date_time_ymd(2020, 1, 1);
        let key = KeyPair::generate().expect("key is generated");
        let certificate = params.self_signed(&key).expect("certificate is signed").pem().into_bytes();
        let trust = Trust::Ca(certificate.clone());
        let identity = Identity::Certificate { certificate, key: key.serialize_pem().into_bytes() };
        let kubeconfig = Kubeconfig {
            servers: vec!["https://127.0.0.1:1".parse().expect("valid server URL")],
            credentials: Credentials { trust, identity },
            namespace: "default".to_owned(),
            name: "xebec".to_owned(),
        };
        kubeconfig.write(&path).expect("file is written");
        let global = GlobalArgs {
            kubeconfig: Some(path.clone()),
            context: None,
            namespace: None,
            request_timeout: Duration::from_secs(1),
        };
        let (_, expiry_warning) = open_session_with_warning(&global).expect("session opens");
        let prefix = format!("the client certificate of {} expired on 2020-01-01: ", path.display());
        assert!(
            expiry_warning.as_ref().is_some_and(|expiry_warning| expiry_warning.starts_with(&prefix)),
            "{expiry_warning:?}"
        );
    }
}
