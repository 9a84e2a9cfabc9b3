//! The settings of `xebec up`, from which it derives those of its master and its node.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::path::PathBuf;

use serde::Deserialize;
use xebec_agent::{AgentConfig, CertificateFiles, EvictionConfig};
use xebec_apimachinery::ip::check_external_address;
use xebec_files::config_text;
use xebec_master::MasterConfig;
use xebec_master::config::{AuditConfig, ClusterConfig, OidcConfig, TokenWebhookConfig};

use crate::master::{CLIENT_PORT, PEER_PORT};

/// The folder of the node, inside the data folder.
pub(crate) const NODE_FOLDER: &str = "node";

/// The configuration of a cluster in one process.
#[derive(Debug, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(crate) struct UpConfig {
    pub(crate) data_dir: PathBuf,
    /// `None` follows the host's address.
    pub(crate) address: Option<IpAddr>,
    pub(crate) external_address: Option<IpAddr>,
    pub(crate) admin_kubeconfig: Option<PathBuf>,
    /// For a master that has lost its data and joins the others again.
    pub(crate) join: Vec<String>,
    pub(crate) token_file: Option<PathBuf>,
    pub(crate) oidc: Option<OidcConfig>,
    pub(crate) token_webhook: Option<TokenWebhookConfig>,
    pub(crate) audit: Option<AuditConfig>,
    pub(crate) encryption_provider_config: Option<PathBuf>,
    pub(crate) manifests_dir: Option<PathBuf>,
    pub(crate) allow_upgrades: bool,
    pub(crate) cluster: ClusterConfig,
    /// Any keys of a node's configuration, except those that tie it to the master.
    pub(crate) node: toml::Table,
    /// The flag that overrides `node.images_dir`.
    #[serde(skip)]
    pub(crate) images_dir: Option<PathBuf>,
    /// The flag that overrides `node.registries_file`.
    #[serde(skip)]
    pub(crate) registries_file: Option<PathBuf>,
}

impl Default for UpConfig {
    fn default() -> Self {
        Self {
            data_dir: "/var/lib/xebec".into(),
            address: None,
            external_address: None,
            admin_kubeconfig: None,
            join: Vec::new(),
            token_file: None,
            oidc: None,
            token_webhook: None,
            audit: None,
            encryption_provider_config: None,
            manifests_dir: None,
            allow_upgrades: false,
            cluster: ClusterConfig::default(),
            node: toml::Table::new(),
            images_dir: None,
            registries_file: None,
        }
    }
}

impl UpConfig {
    pub(crate) fn parse(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let config: Self = config_text::parse(text, AgentConfig::SECRET_TABLES, lookup)?;
        config.check()?;
        Ok(config)
    }

    /// Finds errors before the host has an address.
    pub(super) fn check(&self) -> Result<(), String> {
        self.cluster.check()?;
        let address = self.address.unwrap_or(Ipv4Addr::LOCALHOST.into());
        check_external_address(self.external_address, address)?;
        self.node_at(address).map(drop)
    }

    pub(super) fn kubeconfig_path(&self) -> PathBuf {
        self.admin_kubeconfig.clone().unwrap_or_else(|| self.data_dir.join("admin.kubeconfig"))
    }

    pub(super) fn master_at(&self, address: IpAddr) -> MasterConfig {
        MasterConfig {
            name: "m1".to_owned(),
            data_dir: self.data_dir.join("master"),
            client_address: SocketAddr::new(address, CLIENT_PORT).to_string(),
            peer_address: SocketAddr::new(address, PEER_PORT).to_string(),
            external_address: self.external_address,
            bootstrap: true,
            join: self.join.clone(),
            token_file: self.token_file.clone(),
            admin_kubeconfig: Some(self.kubeconfig_path()),
            oidc: self.oidc.clone(),
            token_webhook: self.token_webhook.clone(),
            audit: self.audit.clone(),
            encryption_provider_config: self.encryption_provider_config.clone(),
            manifests_dir: self.manifests_dir.clone(),
            allow_upgrades: self.allow_upgrades,
            envtest: None,
            cluster: self.cluster.clone(),
        }
    }

    pub(crate) fn node_at(&self, address: IpAddr) -> Result<AgentConfig, String> {
        let mut node = self.parse_node_table()?;
        // No node gets a certificate for a master's address, but this process holds the master's anyway.
        let [cert_file, key_file] =
            ["serving.crt", "serving.key"].map(|name| self.data_dir.join("master/pki").join(name));
        node.kubelet.certificate.get_or_insert(CertificateFiles { cert_file, key_file });
        let has_thresholds = self.node.contains_key("eviction");
        let node = AgentConfig {
            data_dir: self.data_dir.join(NODE_FOLDER),
            address,
            external_address: self.external_address,
            masters: vec![SocketAddr::new(address, CLIENT_PORT).to_string()],
            token_file: Some(self.data_dir.join("token")),
            images_dir: self.images_dir.clone().or(node.images_dir),
            registries_file: self.registries_file.clone().or(node.registries_file),
            eviction: if has_thresholds { node.eviction } else { EvictionConfig::for_shared_disk() },
            allow_upgrades: self.allow_upgrades,
            ..node
        };
        node.check().map_err(|message| format!("node.{message}"))?;
        Ok(node)
    }

    /// Reads `[node]`, with placeholders for the keys that [`Self::node_at`] sets.
    fn parse_node_table(&self) -> Result<AgentConfig, String> {
        let mut table = toml::toml! {
            data_dir = ""
            address = "0.0.0.0"
            external_address = "0.0.0.0"
            masters = []
            token_file = ""
            allow_upgrades = false
        };
        if let Some(key) = table.keys().find(|key| self.node.contains_key(*key)) {
            return Err(format!("node.{key}: `xebec up` sets this key itself: remove it"));
        }
        table.insert("name".into(), "n1".into());
        table.extend(self.node.clone());
        table.try_into().map_err(|error| format!("[node]: {}", error.to_string().trim().replace('\n', " ")))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Result<UpConfig, String> {
        UpConfig::parse(text, &|_| None)
    }

    #[test]
    fn node_table_takes_the_keys_of_a_node() {
        let config = parse("data_dir = '/d'\n[node]\nname = 'web'\npod_pids_limit = 7").expect("is valid");
        let node = config.node_at([10, 0, 0, 1].into()).expect("is valid");
        assert_eq!((node.name.as_str(), node.pod_pids_limit), ("web", 7));
        assert_eq!((node.data_dir, node.masters), ("/d/node".into(), vec!["10.0.0.1:6443".to_owned()]));
    }

    #[test]
    fn errors_name_the_key() {
        let texts =
            ["node.masters = []", "node.pod_pids_limit = 0", "node.labels = 1", "cluster.pod_cidr = 'x'"];
        let errors = texts.map(|text| parse(text).expect_err("is invalid") + "\n");
        expect_test::expect![[r#"
            node.masters: `xebec up` sets this key itself: remove it
            node.pod_pids_limit = 0: set the maximum number of processes per pod, or -1 for no limit
            [node]: invalid type: integer `1`, expected a map in `labels`
            cluster.pod_cidr = "x": expected a CIDR such as "10.42.0.0/16", or one of each family such as "10.42.0.0/16,fd42::/48"
        "#]]
        .assert_eq(&errors.concat());
    }
}
