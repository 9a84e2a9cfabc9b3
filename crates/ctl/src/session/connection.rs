//! Selects the kubeconfig and opens a session with its cluster. The order is `--kubeconfig`, `$KUBECONFIG`,
//! then the default paths.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, anyhow};
use xebec_client::{Client, ClientSettings, Identity, Kubeconfig};

use crate::cli::GlobalArgs;
use crate::output;
use crate::session::server_warnings::deduplicated;
use crate::session::{Session, certificate_expiry};

/// The path where a master writes the administrator's kubeconfig.
const SYSTEM_KUBECONFIG: &str = "/etc/xebec/admin.kubeconfig";

/// The field manager of all writes. It is kubectl's, so that both tools can change the same objects.
pub(crate) const FIELD_MANAGER: &str = "kubectl-client-side-apply";

/// Opens a session. The first request connects.
pub(crate) fn open_session(global: &GlobalArgs) -> Result<Session> {
    Ok(open_session_with_warning(global)?.0)
}

/// Opens a session like [`open_session`]. Also returns a warning if the client certificate expires soon.
pub(crate) fn open_session_with_warning(global: &GlobalArgs) -> Result<(Session, Option<String>)> {
    let path = kubeconfig_path(global)?;
    let config = Kubeconfig::read_context(&path, global.context.as_deref())?;
    let settings = ClientSettings {
        deadline: global.request_timeout,
        field_manager: FIELD_MANAGER.to_owned(),
        ..ClientSettings::default()
    };
    let client = Client::new(config.servers, &config.credentials)
        .with_context(|| format!("kubeconfig {}", path.display()))?
        .with_settings(settings)
        .with_program_name("xctl")
        .on_warning(deduplicated(output::warning));
    let session = Session {
        client,
        namespace: global.namespace.clone().unwrap_or(config.namespace),
        namespace_is_forced: global.namespace.is_some(),
        custom_kinds: Default::default(),
        now: || jiff::Timestamp::now().as_second(),
    };
    let expiry_warning = match &config.credentials.identity {
        Identity::Certificate { certificate, .. } => {
            certificate_expiry::expiry_warning(certificate, &path, (session.now)())
        }
        Identity::Anonymous | Identity::Token(_) | Identity::TokenFile(_) => None,
    };
    Ok((session, expiry_warning))
}

/// Returns the path of the selected kubeconfig.
pub(crate) fn kubeconfig_path(global: &GlobalArgs) -> Result<PathBuf> {
    find_kubeconfig(global.kubeconfig.as_deref(), &environment())
}

struct Environment {
    kubeconfig: Option<String>,
    home: Option<PathBuf>,
}

#[allow(clippy::disallowed_methods, reason = "the environment selects the kubeconfig")]
fn environment() -> Environment {
    Environment {
        kubeconfig: std::env::var("KUBECONFIG").ok().filter(|value| !value.is_empty()),
        home: std::env::var_os("HOME").map(PathBuf::from),
    }
}

fn find_kubeconfig(option: Option<&Path>, environment: &Environment) -> Result<PathBuf> {
    if let Some(path) = option {
        return Ok(path.to_owned());
    }
    let candidates: Vec<PathBuf> = match (&environment.kubeconfig, &environment.home) {
        (Some(list), _) => list.split(':').filter(|path| !path.is_empty()).map(PathBuf::from).collect(),
        (None, Some(home)) => vec![SYSTEM_KUBECONFIG.into(), home.join(".kube/config")],
        (None, None) => vec![SYSTEM_KUBECONFIG.into()],
    };
    candidates.iter().find(|path| path.exists()).cloned().ok_or_else(|| {
        let searched: Vec<String> = candidates.iter().map(|path| path.display().to_string()).collect();
        anyhow!(
            "no kubeconfig found at {}: specify one with --kubeconfig FILE or KUBECONFIG",
            searched.join(" or ")
        )
    })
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

    #[test]
    fn kubeconfig_option_precedes_environment_and_default_paths() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let file = directory.path().join("config");
        std::fs::write(&file, "").expect("file is written");
        let environment = |kubeconfig: Option<String>| Environment { kubeconfig, home: None };
        let option = Path::new("/given");
        assert_eq!(find_kubeconfig(Some(option), &environment(None)).expect("option is used"), option);
        let list = format!("/nowhere:{}", file.display());
        assert_eq!(find_kubeconfig(None, &environment(Some(list))).expect("second path exists"), file);
        let error =
            find_kubeconfig(None, &environment(Some("/nowhere".into()))).expect_err("file is missing");
        let expected = "no kubeconfig found at /nowhere: specify one with --kubeconfig FILE or KUBECONFIG";
        assert_eq!(error.to_string(), expected);
    }
}
