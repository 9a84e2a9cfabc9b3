//! A master's configuration, one TOML file. An unknown key is an error that names it.

mod cluster_config;

use std::net::{IpAddr, SocketAddr};
use std::path::PathBuf;
use std::time::Duration;

use serde::Deserialize;
use xebec_apimachinery::ip::check_external_address;
pub use xebec_apiserver::audit::AuditConfig;
pub use xebec_apiserver::authentication::login::{OidcConfig, TokenWebhookConfig};
use xebec_files::config_text;

pub use self::cluster_config::ClusterConfig;
pub(crate) use self::cluster_config::parse_port_range;
use crate::envtest::EnvtestSettings;

/// The configuration of a master.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct MasterConfig {
    /// The master's name, unique in the cluster.
    pub name: String,
    /// The folder for all data. `${NAME}` is replaced from the environment.
    pub data_dir: PathBuf,
    /// host:port of the client API, reachable by clients and nodes.
    pub client_address: String,
    /// host:port of the peer port, reachable by the other masters.
    pub peer_address: String,
    /// The address of a NAT that passes the client port on to this host.
    pub external_address: Option<IpAddr>,
    /// Creates the cluster. Set it on exactly one master, with an empty data folder. If the admin's
    /// kubeconfig exists or a master in `join` answers, there is a cluster already. This master
    /// then joins it if it has a token, and otherwise refuses to start.
    #[serde(default)]
    pub bootstrap: bool,
    /// The client addresses of masters to join on the first start. Later, the hosts on which to look
    /// for masters that have moved.
    #[serde(default)]
    pub join: Vec<String>,
    /// The file that contains a master token, for joining.
    #[serde(default)]
    pub token_file: Option<PathBuf>,
    /// Where this master writes the admin's kubeconfig, if the file is missing.
    #[serde(default)]
    pub admin_kubeconfig: Option<PathBuf>,
    /// Login with the tokens of an OpenID provider.
    pub oidc: Option<OidcConfig>,
    /// Login with tokens that a webhook reviews.
    pub token_webhook: Option<TokenWebhookConfig>,
    /// The audit log of this master.
    pub audit: Option<AuditConfig>,
    /// The file with the `EncryptionConfiguration` for this master's data folder.
    pub encryption_provider_config: Option<PathBuf>,
    /// A folder of manifests that this master keeps applied.
    pub manifests_dir: Option<PathBuf>,
    /// Whether `xctl cluster upgrade` may install packages on this host.
    #[serde(default)]
    pub allow_upgrades: bool,
    /// Settings of the whole cluster.
    #[serde(default)]
    pub cluster: ClusterConfig,
    /// Set if this master stands in for the kube-apiserver of a test suite. No file can set it.
    #[serde(skip)]
    pub envtest: Option<Box<EnvtestSettings>>,
}

impl MasterConfig {
    /// Parses and validates a configuration. `lookup` returns the values of `${NAME}`.
    ///
    /// # Errors
    /// The invalid field, and how to correct it.
    pub fn parse(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let config: Self = config_text::parse(text, &[], lookup)?;
        config.check()?;
        Ok(config)
    }

    fn check(&self) -> Result<(), String> {
        xebec_apimachinery::name::dns_label(&self.name)
            .map_err(|why| format!("name = {:?}: {why}", self.name))?;
        for (field, address) in
            [("client_address", &self.client_address), ("peer_address", &self.peer_address)]
        {
            address.parse::<SocketAddr>().map_err(|_| {
                format!("{field} = {address:?}: expected an IP address and a port, such as \"10.0.0.1:6443\"")
            })?;
        }
        if let Some(shared) = self.virtual_address()
            && self
                .client_address
                .parse()
                .is_ok_and(|own: SocketAddr| own == shared || own.is_ipv4() != shared.is_ipv4())
        {
            return Err(format!(
                "cluster.virtual_ip = \"{}\": choose a free address in the masters' network",
                shared.ip()
            ));
        }
        if let Ok(own) = self.client_address.parse::<SocketAddr>() {
            check_external_address(self.external_address, own.ip())?;
        }
        self.cluster.check()
    }

    /// The settings of a cluster that this master founds.
    pub(crate) fn founding_settings(&self) -> Result<ClusterConfig, String> {
        let address = self.client_address.parse::<SocketAddr>().map_err(|error| error.to_string())?;
        self.cluster.check_room_for_nodes()?;
        self.cluster.clone().for_founder(address.ip())
    }

    /// The virtual IP with this master's port.
    pub(crate) fn virtual_address(&self) -> Option<SocketAddr> {
        Some(SocketAddr::new(
            self.cluster.virtual_ip?,
            self.client_address.parse::<SocketAddr>().ok()?.port(),
        ))
    }

    /// The servers of a kubeconfig. kubectl uses only the first.
    pub(crate) fn kubeconfig_servers(&self, masters: &[String]) -> Vec<String> {
        self.virtual_address()
            .map(|address| address.to_string())
            .into_iter()
            .chain(masters.iter().cloned())
            .collect()
    }

    /// The IP addresses in `join`.
    pub(crate) fn join_hosts(&self) -> Vec<IpAddr> {
        self.join.iter().filter_map(|address| Some(address.parse::<SocketAddr>().ok()?.ip())).collect()
    }

    /// How long a node may be silent before it is not ready, and before its pods are replaced.
    #[must_use]
    pub fn node_timeouts(&self) -> (Duration, Duration) {
        let seconds = Duration::from_secs;
        (
            seconds(self.cluster.node_timeout_seconds.unwrap_or(5)),
            seconds(self.cluster.eviction_timeout_seconds.unwrap_or(10)),
        )
    }
}

/// The configuration of a master that creates a cluster.
#[cfg(test)]
pub(crate) fn founder_config(data_dir: &std::path::Path, extra_lines: &str) -> MasterConfig {
    let text = format!(
        "name = 'm1'\ndata_dir = {data_dir:?}\nclient_address = '127.0.0.1:1'\npeer_address = '127.0.0.1:2'\n\
         bootstrap = true\n{extra_lines}"
    );
    MasterConfig::parse(&text, &|_| None).expect("valid")
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use xebec_apiserver::PodSecurityDefaults;

    use super::*;

    const VALID: &str = "name = \"m1\"\ndata_dir = \"${BASE}/m1\"\nclient_address = \"10.0.0.1:6443\"\npeer_address = \"10.0.0.1:6444\"\n";

    fn parse(text: &str) -> Result<MasterConfig, String> {
        MasterConfig::parse(text, &|name| (name == "BASE").then(|| "/data".to_owned()))
    }

    #[test]
    fn variables_are_expanded() {
        assert_eq!(parse(VALID).expect("valid").data_dir, Path::new("/data/m1"));
        let error = parse(&VALID.replace("BASE", "NOWHERE")).expect_err("not set");
        assert_eq!(error, "${NOWHERE}: environment variable NOWHERE is not set");
    }

    #[test]
    fn errors_name_the_invalid_field() {
        for (change, expected) in [
            ("boostrap = true", "unknown field `boostrap`"),
            ("[cluster]\nservice_cidr = \"10.43.0.0/24\"", "cluster.service_cidr"),
            ("[cluster]\nstore_quota = \"2GB\"", "cluster.store_quota = \"2GB\": expected a size"),
            ("[cluster]\nstore_quota = \"2\"", "at least 16Mi"),
            ("[cluster]\nhistory_size = \"0\"", "cluster.history_size = \"0\": expected 16Mi to 4Gi"),
            ("[cluster]\nnode_cidr_mask_size = 29", "cluster.node_cidr_mask_size = 29: expected 16 to 28"),
            ("[cluster]\npod_cidr = \"10.42.0.0\"", "cluster.pod_cidr"),
            ("[cluster]\npod_cidr = \"10.43.8.0/21\"", "overlaps cluster.service_cidr"),
            ("[cluster]\nexternal_ip_ranges = [\"anywhere\"]", "cluster.external_ip_ranges: \"anywhere\""),
            ("[cluster.pod_security]\nenforce = \"strict\"", "cluster.pod_security.enforce = \"strict\""),
            ("[cluster.pod_security]\nwarn_version = \"1.33\"", "cluster.pod_security.warn_version"),
            ("[cluster]\npod_cidr = \"10.0.0.0/8\"", "overlaps cluster.service_cidr"),
            ("[cluster]\nservice_cidr = \"10.42.0.0/16\"", "overlaps cluster.service_cidr"),
        ] {
            let error = parse(&format!("{VALID}{change}\n")).expect_err(change);
            assert!(error.contains(expected), "{error}");
        }
        let error = parse(&VALID.replace("10.0.0.1:6443", "here")).expect_err("invalid address");
        assert!(error.starts_with("client_address = \"here\""), "{error}");
    }

    #[test]
    fn new_pod_network_needs_room_for_a_node() {
        let check = |pods: &str| {
            ClusterConfig { pod_cidr: Some(pods.to_owned()), ..ClusterConfig::default() }
                .check_room_for_nodes()
        };
        assert_eq!(check("10.8.0.0/24"), Ok(()));
        let refusal = "cluster.pod_cidr = \"10.8.0.0/25\": each node needs a /24: choose a larger range";
        assert_eq!(check("10.8.0.0/25"), Err(refusal.to_owned()));
    }

    #[test]
    fn cluster_settings_are_parsed() {
        let text = "[cluster]\nexternal_ip_ranges = []\n[cluster.pod_security]\nenforce = \"baseline\"\n";
        let config = parse(&format!("{VALID}{text}")).expect("valid");
        assert_eq!(config.cluster.external_ip_ranges(), Ok(Some(Vec::new())));
        let levels = PodSecurityDefaults { enforce: "baseline".to_owned(), ..PodSecurityDefaults::default() };
        assert_eq!(config.cluster.pod_security, Some(levels));
        assert_eq!(parse(VALID).expect("valid").cluster.external_ip_ranges(), Ok(None));
    }

    #[test]
    fn example_configurations_parse() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-configs");
        let lookup = |name: &str| match name {
            "XEBEC_DEMO_DIR" => Some("/demo".to_owned()),
            "XEBEC_ADDRESS" => Some("10.0.0.1".to_owned()),
            _ => None,
        };
        let mut masters = Vec::new();
        for topology in std::fs::read_dir(root).expect("topologies") {
            let topology = topology.expect("a folder");
            for file in std::fs::read_dir(topology.path()).expect("files") {
                let path = file.expect("a file").path();
                let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
                assert!(name.starts_with(['m', 'n']), "{}: neither a master nor a node", path.display());
                if name.starts_with('n') {
                    continue;
                }
                let text = std::fs::read_to_string(&path).expect("text");
                let config = MasterConfig::parse(&text, &lookup);
                let config = config.unwrap_or_else(|why| panic!("{}: {why}", path.display()));
                assert_eq!(config.name, name);
                masters.push(format!("{}/{name}", topology.file_name().to_string_lossy()));
            }
        }
        masters.sort();
        assert_eq!(masters, ["single/m1", "three-masters/m1", "three-masters/m2", "three-masters/m3"]);
    }
}
