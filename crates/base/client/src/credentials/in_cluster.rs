//! API access for system pods, from the masters in the environment and the files of the
//! ServiceAccount.

use std::io;
use std::path::{Path, PathBuf};

use xebec_model::well_known::TOKEN_MOUNT_PATH;

use crate::client::Client;
use crate::credentials::{Credentials, Identity, TlsError, Trust, root_store};
use crate::server::{Server, ServerError};

/// A pod's shared memory outlives its containers, and only the pod can reach it.
const SHARED_MEMORY_PATH: &str = "/dev/shm";

/// The servers and credentials of a pod.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct InClusterConfig {
    servers: Vec<Server>,
    credentials: PathBuf,
    is_in_pod: bool,
}

/// Why a pod cannot reach the API.
#[derive(Debug, thiserror::Error)]
pub enum InClusterError {
    /// There is no server.
    #[error(
        "neither XEBEC_SERVERS nor KUBERNETES_SERVICE_HOST is set: list the masters as host:port,host:port"
    )]
    NoServers,
    /// The address of a master is invalid.
    #[error("XEBEC_SERVERS: {0}")]
    Server(#[from] ServerError),
    /// A file of the ServiceAccount cannot be read.
    #[error("cannot read {path}: {source}")]
    File {
        /// The file.
        path: PathBuf,
        /// The cause.
        source: io::Error,
    },
    /// The files have invalid content.
    #[error("invalid ServiceAccount credentials: {0}")]
    Tls(#[from] TlsError),
}

impl InClusterConfig {
    /// Reads the servers from the environment through `lookup`. First come the masters in
    /// `XEBEC_SERVERS` (`host:port`, optional), then the Service `kubernetes`, which balances over
    /// all masters and is in `KUBERNETES_SERVICE_HOST` and `KUBERNETES_SERVICE_PORT` of every pod.
    ///
    /// # Errors
    /// There is no server, or an address is invalid.
    pub fn from_environment(lookup: impl Fn(&str) -> Option<String>) -> Result<Self, InClusterError> {
        let mut servers = listed_masters(&lookup);
        let service_host = lookup("KUBERNETES_SERVICE_HOST").filter(|host| !host.is_empty());
        if let Some(host) = &service_host {
            let port = lookup("KUBERNETES_SERVICE_PORT").unwrap_or_else(|| "443".to_owned());
            servers.push(xebec_apimachinery::ip::join_host_port(host, port));
        }
        if servers.is_empty() {
            return Err(InClusterError::NoServers);
        }
        let servers = servers.iter().map(|server| server.parse()).collect::<Result<_, ServerError>>()?;
        Ok(Self { servers, credentials: TOKEN_MOUNT_PATH.into(), is_in_pod: service_host.is_some() })
    }

    /// The folder for the copies of a [`CacheGroup`](crate::CacheGroup), if this process runs in a pod.
    #[must_use]
    pub fn copy_folder(&self) -> Option<PathBuf> {
        self.is_in_pod.then(|| SHARED_MEMORY_PATH.into())
    }

    /// The servers, in the order in which they are tried.
    #[must_use]
    pub fn servers(&self) -> &[Server] {
        &self.servers
    }

    /// Creates a client with the ServiceAccount's token and CA, which are read again when they change.
    ///
    /// # Errors
    /// The account's files cannot be read or are invalid.
    pub fn connect(&self) -> Result<Client, InClusterError> {
        let ca_file = self.credentials.join("ca.crt");
        root_store(&read(&ca_file)?)?;
        let trust = Trust::CaFile(ca_file);
        let identity = Identity::TokenFile(self.credentials.join("token"));
        let client = Client::new(self.servers.clone(), &Credentials { trust, identity })?;
        Ok(match self.copy_folder() {
            Some(folder) => client.with_epoch_file(folder.join("xebec-epoch")),
            None => client,
        })
    }
}

fn listed_masters(lookup: &impl Fn(&str) -> Option<String>) -> Vec<String> {
    let list = lookup("XEBEC_SERVERS").unwrap_or_default();
    list.split(',').map(str::trim).filter(|server| !server.is_empty()).map(str::to_owned).collect()
}

fn read(path: &Path) -> Result<Vec<u8>, InClusterError> {
    std::fs::read(path).map_err(|source| InClusterError::File { path: path.to_owned(), source })
}

#[cfg(test)]
mod tests {
    use super::*;

    const SERVICE: (&str, &str) = ("KUBERNETES_SERVICE_HOST", "10.43.0.1");

    fn lookup(pairs: &[(&str, &str)]) -> impl Fn(&str) -> Option<String> {
        move |key| pairs.iter().find(|(name, _)| *name == key).map(|(_, value)| (*value).to_owned())
    }

    fn server_names(found: Result<InClusterConfig, InClusterError>) -> Vec<String> {
        found.expect("a valid configuration").servers().iter().map(ToString::to_string).collect()
    }

    #[test]
    fn listed_masters_come_before_the_service() {
        let both = [("XEBEC_SERVERS", "a:1, b:2,"), SERVICE];
        assert_eq!(
            server_names(InClusterConfig::from_environment(lookup(&both[..1]))),
            ["https://a:1", "https://b:2"]
        );
        assert_eq!(
            server_names(InClusterConfig::from_environment(lookup(&both))),
            ["https://a:1", "https://b:2", "https://10.43.0.1:443"]
        );
        let with_port = [SERVICE, ("KUBERNETES_SERVICE_PORT", "6443")];
        assert_eq!(
            server_names(InClusterConfig::from_environment(lookup(&with_port))),
            ["https://10.43.0.1:6443"]
        );
    }

    #[test]
    fn missing_or_invalid_settings_are_named() {
        let none = InClusterConfig::from_environment(lookup(&[])).expect_err("no master");
        assert_eq!(
            none.to_string(),
            "neither XEBEC_SERVERS nor KUBERNETES_SERVICE_HOST is set: list the masters as host:port,host:port"
        );
        let invalid =
            InClusterConfig::from_environment(lookup(&[("XEBEC_SERVERS", "a:1/x")])).expect_err("no server");
        assert_eq!(invalid.to_string(), "XEBEC_SERVERS: server \"a:1/x\": expected https://host:port");
    }

    #[test]
    fn the_service_accounts_files_are_used() {
        let folder = tempfile::tempdir().expect("a folder");
        let servers = vec!["a:1".parse().expect("a server")];
        let pod = InClusterConfig { servers, credentials: folder.path().to_owned(), is_in_pod: true };
        let missing = pod.connect().map(drop).expect_err("ca.crt is missing").to_string();
        assert!(
            missing.starts_with(&format!("cannot read {}/ca.crt: ", folder.path().display())),
            "{missing}"
        );
        std::fs::write(folder.path().join("ca.crt"), "no certificate").expect("written");
        let empty = pod.connect().map(drop).expect_err("no certificate").to_string();
        assert_eq!(empty, "invalid ServiceAccount credentials: certificate-authority: no certificate found");
        let generated = rcgen::generate_simple_self_signed(vec!["ca".to_owned()]).expect("a certificate");
        std::fs::write(folder.path().join("ca.crt"), generated.cert.pem()).expect("written");
        pod.connect().map(drop).expect("a client");
    }
}
