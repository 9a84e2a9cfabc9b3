//! The configuration of a node: one TOML file. Unknown keys are errors.

pub(crate) mod cpu_manager_policy;
pub(crate) mod credential_provider;
pub(crate) mod eviction_signal;
pub(crate) mod eviction_thresholds;
pub(crate) mod fencing;
pub(crate) mod kubelet;
pub(crate) mod network;
pub(crate) mod system_reserved;
pub(crate) mod taints;
mod unsafe_sysctls;

use std::collections::BTreeMap;
use std::net::IpAddr;
use std::path::PathBuf;

use serde::Deserialize;
use xebec_apimachinery::ip::check_external_address;
use xebec_apimachinery::name;
use xebec_files::config_text;
use xebec_runtime::image::RegistriesConfig;

use self::cpu_manager_policy::CpuManagerPolicy;
use self::credential_provider::CredentialProviderPaths;
use self::eviction_thresholds::EvictionConfig;
use self::fencing::FencingConfig;
use self::kubelet::KubeletConfig;
use self::network::NetworkConfig;
use self::system_reserved::SystemReserved;
use crate::logs::rotation_config::ContainerLogsConfig;

/// The default limit of processes and threads in a pod. It matches large managed Kubernetes services: far
/// above what a server needs, and far below the limit of a host.
pub const DEFAULT_POD_PIDS_LIMIT: i64 = 4096;

/// The configuration of one node.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AgentConfig {
    /// The node's name, unique in the cluster.
    pub name: String,
    /// The folder for all the node's data. `${NAME}` is replaced from the environment.
    pub data_dir: PathBuf,
    /// The address at which other nodes reach this one.
    pub address: IpAddr,
    /// The address of a NAT that passes this host's ports on to it.
    #[serde(default)]
    pub external_address: Option<IpAddr>,
    /// Client addresses of masters, `host:port`. The node finds the others from any one of them.
    pub masters: Vec<String>,
    /// A file with a node token, for the first start and after the certificate has expired.
    #[serde(default)]
    pub token_file: Option<PathBuf>,
    /// A folder of image archives to import at the start.
    #[serde(default)]
    pub images_dir: Option<PathBuf>,
    /// Mirrors, credentials and certificates of image registries.
    #[serde(default)]
    pub registries: RegistriesConfig,
    /// A `registries.yaml` to read instead of the default ones.
    #[serde(default)]
    pub registries_file: Option<PathBuf>,
    /// Programs that provide credentials for registries.
    #[serde(default)]
    pub image_credential_provider: Option<CredentialProviderPaths>,
    /// The way to other nodes' pods, and the host's firewall.
    #[serde(default)]
    pub network: NetworkConfig,
    /// Labels that the node sets on itself.
    #[serde(default)]
    pub labels: BTreeMap<String, String>,
    /// The taints of its new Node object, as `KEY[=VALUE]:EFFECT`.
    #[serde(default)]
    pub taints: Vec<String>,
    /// The resources that the host keeps for itself.
    #[serde(default)]
    pub system_reserved: SystemReserved,
    /// When the node is under pressure and evicts pods.
    #[serde(default)]
    pub eviction: EvictionConfig,
    /// How long the folder of a deleted claim is kept for an undo; 0 removes it at once.
    #[serde(default = "default_deleted_volume_hours")]
    pub deleted_volume_hours: u16,
    /// The limit of processes and threads in each pod; -1 for none, as in the kubelet.
    #[serde(default = "default_pids_limit")]
    pub pod_pids_limit: i64,
    /// The watchdog with which the node fences itself.
    #[serde(default)]
    pub fencing: Option<FencingConfig>,
    /// The HTTPS port for metrics.
    #[serde(default)]
    pub kubelet: KubeletConfig,
    /// A folder of pod manifests that this node runs on its own.
    #[serde(default)]
    pub static_pods_dir: Option<PathBuf>,
    /// Sysctls that pods may set besides the safe ones: dotted names, or prefixes that end in `*`.
    #[serde(default)]
    pub allowed_unsafe_sysctls: Vec<String>,
    /// How much of each container's log the node keeps.
    #[serde(default)]
    pub container_logs: ContainerLogsConfig,
    /// Whether containers can get CPUs of their own.
    #[serde(default)]
    pub cpu_manager_policy: CpuManagerPolicy,
    /// Whether new pods get SELinux labels, on a host with SELinux.
    #[serde(default)]
    pub enable_selinux: bool,
    /// Whether `xctl cluster upgrade` may install packages on this host.
    #[serde(default)]
    pub allow_upgrades: bool,
}

fn default_deleted_volume_hours() -> u16 {
    24
}

fn default_pids_limit() -> i64 {
    DEFAULT_POD_PIDS_LIMIT
}

impl AgentConfig {
    /// The tables with passwords.
    pub const SECRET_TABLES: &[&str] = &["registries"];

    /// Parses and validates a configuration. `lookup` returns the values of `${NAME}`.
    ///
    /// # Errors
    /// The invalid field, and how to correct it.
    pub fn parse(text: &str, lookup: &dyn Fn(&str) -> Option<String>) -> Result<Self, String> {
        let config: Self = config_text::parse(text, Self::SECRET_TABLES, lookup)?;
        config.check()?;
        Ok(config)
    }

    /// Checks values that parse but are invalid.
    ///
    /// # Errors
    /// The invalid field, and how to correct it.
    pub fn check(&self) -> Result<(), String> {
        name::dns_subdomain(&self.name).map_err(|message| format!("name = {:?}: {message}", self.name))?;
        if self.masters.is_empty() {
            return Err("masters: list at least one, such as [\"10.0.0.1:6443\"]".into());
        }
        // The API would refuse invalid labels at every attempt.
        for (key, value) in &self.labels {
            name::qualified(key)
                .map_err(|message| format!("labels: {key:?} is not a valid label key: {message}"))?;
            name::label_value(value).map_err(|message| format!("labels: {key:?} = {value:?}: {message}"))?;
        }
        check_external_address(self.external_address, self.address)?;
        taints::parse_all(&self.taints)?;
        self.eviction.check()?;
        self.fencing.iter().try_for_each(FencingConfig::check)?;
        self.container_logs.check()?;
        self.cpu_manager_policy.check(self.system_reserved)?;
        self.allowed_unsafe_sysctls.iter().try_for_each(|pattern| unsafe_sysctls::check_pattern(pattern))?;
        if self.pod_pids_limit != -1 && self.pod_pids_limit < 1 {
            let limit = self.pod_pids_limit;
            return Err(format!(
                "pod_pids_limit = {limit}: set the maximum number of processes per pod, or -1 for no limit"
            ));
        }
        Ok(())
    }

    /// Whether this node gives SELinux labels to pods.
    pub(crate) fn labels_pods(&self) -> bool {
        self.enable_selinux && xebec_runtime::host_has_selinux()
    }

    /// The limit of processes in each pod, if there is one.
    pub(crate) fn pids_limit(&self) -> Option<u64> {
        u64::try_from(self.pod_pids_limit).ok()
    }
}

#[cfg(test)]
mod tests {
    use std::path::Path;

    use super::*;

    #[test]
    fn config_errors_name_the_field() {
        let valid =
            "name = \"n1\"\ndata_dir = \"/d\"\naddress = \"10.0.0.1\"\nmasters = [\"10.0.0.2:6443\"]\n";
        assert_eq!(AgentConfig::parse(valid, &|_| None).expect("a valid configuration").name, "n1");
        for (text, expected) in [
            (format!("{valid}lables = {{}}\n"), "unknown field `lables`"),
            (valid.replace("\"10.0.0.2:6443\"", ""), "masters: list at least one"),
            (format!("{valid}network.routing = \"bgp\"\n"), "expected `tunnel` or `direct`"),
            (valid.replace("n1", "N 1"), "name = \"N 1\""),
            (format!("{valid}labels = {{ \"my zone\" = \"a\" }}\n"), "\"my zone\" is not a valid label key"),
            (format!("{valid}labels = {{ zone = \"a b\" }}\n"), "\"zone\" = \"a b\": a valid label must"),
            (
                format!("{valid}[eviction.hard]\n\"memory.available\" = \"much\"\n"),
                "line 6 (\"memory.available\" = \"much\"): \"much\" is not a valid quantity",
            ),
            (format!("{valid}[system_reserved]\ncpu = \"-1\"\n"), "(cpu = \"-1\"): \"-1\" is out of range"),
            (format!("{valid}[system_reserved]\nmemory = \"512m\"\n"), "use an amount such as \"512Mi\""),
            (format!("{valid}allowed_unsafe_sysctls = ['vm.*']\n"), "allowed_unsafe_sysctls: \"vm.*\" would"),
            (format!("{valid}container_logs.max_files = 1\n"), "container_logs.max_files = 1: use 2 to 100"),
            (format!("{valid}container_logs.max_size_mib = 0\n"), "container_logs.max_size_mib = 0: use"),
            (format!("{valid}cpu_manager_policy = 'static'\n"), "also set system_reserved.cpu"),
            (format!("{valid}fencing.timeout_seconds = 30\n"), "missing field `watchdog`"),
            (format!("{valid}fencing = {{ watchdog = '/w', timeout_seconds = 1 }}\n"), "= 1: use 5 to 600"),
            (format!("{valid}pod_pids_limit = 0\n"), "pod_pids_limit = 0: set the maximum"),
            (
                format!("{valid}[eviction.hard]\n\"memory.available\" = \"0\"\n"),
                "eviction.hard: an amount must",
            ),
        ] {
            let error = AgentConfig::parse(&text, &|_| None).expect_err(expected);
            assert!(error.contains(expected), "{error}");
        }
    }

    #[test]
    fn errors_do_not_quote_registry_credentials() {
        for text in [
            "[registries.configs.r.auth]\npasword = '4711'",
            "[registries.configs.r.auth]\npassword = 4711",
            "[registries.configs.r.auth]\npassword = '4711",
            "[registries.configs.r]\nauth = 'user:4711'",
            "\nregistries.configs.r.auth = { user = 'u', password = '4711' }",
        ] {
            let error = AgentConfig::parse(text, &|_| None).expect_err(text);
            assert!(!error.contains("4711"), "{error}");
        }
    }

    #[test]
    fn pids_limit_can_be_disabled() {
        let limit = |extra_lines: &str| {
            let text = format!(
                "name = \"n1\"\ndata_dir = \"/d\"\naddress = \"10.0.0.1\"\nmasters = [\"10.0.0.2:6443\"]\n{extra_lines}"
            );
            AgentConfig::parse(&text, &|_| None).expect("a valid configuration").pids_limit()
        };
        assert_eq!(limit(""), Some(4096));
        assert_eq!(limit("pod_pids_limit = 100"), Some(100));
        assert_eq!(limit("pod_pids_limit = -1"), None);
    }

    #[test]
    fn example_shows_the_default_limits() {
        let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-configs/single/n1.toml");
        let text = std::fs::read_to_string(file).expect("text");
        let config =
            AgentConfig::parse(&text, &|_| Some("10.0.0.1".to_owned())).expect("a valid configuration");
        let example = &config.eviction;
        let defaults = EvictionConfig::default();
        assert_eq!(
            (example.thresholds(), example.transition_period()),
            (defaults.thresholds(), defaults.transition_period())
        );
        assert_eq!(config.pod_pids_limit, DEFAULT_POD_PIDS_LIMIT);
    }

    #[test]
    fn all_example_configurations_parse() {
        let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../../../cluster-configs");
        let lookup = |name: &str| match name {
            "XEBEC_DEMO_DIR" => Some("/demo".to_owned()),
            "XEBEC_ADDRESS" => Some("10.0.0.1".to_owned()),
            _ => None,
        };
        let mut nodes = Vec::new();
        for topology in std::fs::read_dir(root).expect("topologies") {
            let topology = topology.expect("a folder");
            for file in std::fs::read_dir(topology.path()).expect("files") {
                let path = file.expect("a file").path();
                let name = path.file_stem().expect("a name").to_string_lossy().into_owned();
                if !name.starts_with('n') {
                    continue;
                }
                let text = std::fs::read_to_string(&path).expect("text");
                let config = AgentConfig::parse(&text, &lookup);
                let config = config.unwrap_or_else(|message| panic!("{}: {message}", path.display()));
                assert_eq!(config.name, name);
                nodes.push(format!("{}/{name}", topology.file_name().to_string_lossy()));
            }
        }
        nodes.sort();
        assert_eq!(nodes, ["single/n1", "three-masters/n1", "three-masters/n2"]);
    }
}
