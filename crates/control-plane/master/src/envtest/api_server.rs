//! A master that takes the flags of kube-apiserver.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::ops::RangeInclusive;
use std::path::{Path, PathBuf};
use std::sync::Arc;

use reqwest::Url;
use tokio_util::sync::CancellationToken;
use xebec_apimachinery::ip::DualStackCidr;
use xebec_apiserver::{ApiServerSettings, OptionalPlugin};

use super::etcd;
use super::flags::{UnreadFlags, invalid, missing};
use crate::config::parse_port_range;
use crate::config::{ClusterConfig, MasterConfig};
use crate::error::MasterError;
use crate::leader::LeaderDuties;
use crate::pki::{MasterPort, PortTls, ServingCertificate, TrustedAuthorities};

/// Flags for logs, tuning, and ports that no longer exist.
const WITHOUT_EFFECT: [&str; 11] = [
    "advertise-address",
    "enable-priority-and-fairness",
    "insecure-bind-address",
    "logging-format",
    "max-mutating-requests-inflight",
    "max-requests-inflight",
    "profiling",
    "shutdown-delay-duration",
    "v",
    "vmodule",
    "watch-cache",
];
/// Flags that many suites pass and few depend on, with what happens instead. They earn a warning.
const TOLERATED: [(&str, &str); 4] = [
    ("feature-gates", "Xebec has no feature gates"),
    ("runtime-config", "Xebec serves all APIs that it has"),
    ("service-account-key-file", "tokens are verified with a key of the server's own"),
    ("service-account-signing-key-file", "tokens are signed with a key of the server's own"),
];
/// The admission plugins that always run.
const FIXED_PLUGINS: [&str; 15] = [
    "CertificateApproval",
    "CertificateSigning",
    "DefaultIngressClass",
    "DefaultStorageClass",
    "LimitRanger",
    "MutatingAdmissionPolicy",
    "MutatingAdmissionWebhook",
    "NamespaceLifecycle",
    "NodeRestriction",
    "PersistentVolumeClaimResize",
    "PodSecurity",
    "ResourceQuota",
    "RuntimeClass",
    "ValidatingAdmissionPolicy",
    "ValidatingAdmissionWebhook",
];

/// In what a master for envtest differs from others.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EnvtestSettings {
    pub(crate) duties: LeaderDuties,
    certificate_file: PathBuf,
    key_file: PathBuf,
    client_ca_file: Option<PathBuf>,
    service_cidr: Option<DualStackCidr>,
    node_ports: Option<RangeInclusive<u16>>,
    token_issuer: Option<String>,
    disabled_plugins: Vec<OptionalPlugin>,
}

/// Runs with the arguments of kube-apiserver until `stop`.
///
/// # Errors
/// [`MasterError`], with the flag that cannot be honoured.
pub async fn run_api_server(
    args: Vec<String>,
    collects_garbage: bool,
    stop: CancellationToken,
) -> Result<(), MasterError> {
    let mut flags = UnreadFlags::parse(args)?;
    let duties = if collects_garbage { LeaderDuties::ApiServerAndDeletions } else { LeaderDuties::ApiServer };
    let settings = EnvtestSettings::from_flags(&mut flags, duties)?;
    let address = flags.optional("bind-address")?.unwrap_or(IpAddr::V4(Ipv4Addr::LOCALHOST));
    let port: Option<u16> = flags.optional("secure-port")?;
    let etcd: Option<Url> = flags.optional("etcd-servers")?;
    take_fixed_flags(&mut flags);
    flags.refuse_rest()?;
    let port = port.ok_or_else(|| missing("secure-port"))?;
    let etcd = etcd.ok_or_else(|| missing("etcd-servers"))?;
    let config = MasterConfig {
        name: "envtest".to_owned(),
        data_dir: etcd::ask_for_folder(&etcd).await?.join("xebec"),
        client_address: SocketAddr::new(address, port).to_string(),
        // No other master ever joins, so any free port does.
        peer_address: SocketAddr::new(address, 0).to_string(),
        bootstrap: true,
        cluster: ClusterConfig { history_days: Some(0), ..ClusterConfig::default() },
        envtest: Some(Box::new(settings)),
        ..MasterConfig::default()
    };
    crate::run(config, stop).await
}

/// Takes the flags that change nothing.
fn take_fixed_flags(flags: &mut UnreadFlags) {
    flags.ignore(&WITHOUT_EFFECT);
    flags.accept("allow-privileged", |value| value == "true");
    flags.accept("authorization-mode", |mode| matches!(mode, "Node" | "RBAC"));
    flags.accept("insecure-port", |port| port == "0");
    for (name, instead) in TOLERATED {
        if !flags.list(name).is_empty() {
            tracing::warn!("--{name} is not honoured: {instead}");
        }
    }
}

impl EnvtestSettings {
    fn from_flags(flags: &mut UnreadFlags, duties: LeaderDuties) -> Result<Self, MasterError> {
        let folder: PathBuf = flags.optional("cert-dir")?.unwrap_or_default();
        Ok(Self {
            duties,
            certificate_file: flags
                .optional("tls-cert-file")?
                .unwrap_or_else(|| folder.join("apiserver.crt")),
            key_file: flags.optional("tls-private-key-file")?.unwrap_or_else(|| folder.join("apiserver.key")),
            client_ca_file: flags.optional("client-ca-file")?,
            service_cidr: flags.optional("service-cluster-ip-range")?,
            node_ports: take_node_ports(flags)?,
            token_issuer: flags.list("service-account-issuer").into_iter().next(),
            disabled_plugins: take_disabled_plugins(flags),
        })
    }

    /// A client port that presents envtest's certificate, and trusts its users.
    pub(crate) fn client_port(&self) -> Result<PortTls, MasterError> {
        let certificate =
            ServingCertificate::foreign(&read(&self.key_file)?, &read(&self.certificate_file)?)?;
        let trust = match &self.client_ca_file {
            Some(file) => TrustedAuthorities::from_pem(&read(file)?)?,
            // It refuses every certificate.
            None => Arc::default(),
        };
        Ok(PortTls { port: MasterPort::Client, certificate, trust })
    }

    /// Overrides the settings that a cluster with nodes would have.
    pub(crate) fn apply_to(&self, settings: &mut ApiServerSettings) {
        settings.serves_metrics = false;
        settings.ingress_rules = None;
        settings.disabled_plugins.clone_from(&self.disabled_plugins);
        if let Some(range) = self.service_cidr {
            settings.service_cidr = range;
        }
        if let Some(ports) = &self.node_ports {
            settings.node_ports.clone_from(ports);
        }
        if let Some(issuer) = &self.token_issuer {
            settings.token_issuer.clone_from(issuer);
        }
    }
}

fn take_node_ports(flags: &mut UnreadFlags) -> Result<Option<RangeInclusive<u16>>, MasterError> {
    let name = "service-node-port-range";
    let Some(text) = flags.optional::<String>(name)? else { return Ok(None) };
    parse_port_range(&text)
        .map(Some)
        .ok_or_else(|| invalid(name, &text, "expected a range of ports, such as 30000-32767"))
}

fn take_disabled_plugins(flags: &mut UnreadFlags) -> Vec<OptionalPlugin> {
    let find = |name: &str| xebec_json::from_value::<OptionalPlugin>(&name.into()).ok();
    let mut disabled = Vec::new();
    flags.accept("disable-admission-plugins", |name| {
        disabled.extend(find(name));
        find(name).is_some()
    });
    flags.accept("enable-admission-plugins", |name| {
        FIXED_PLUGINS.contains(&name) || find(name).is_some_and(|plugin| !disabled.contains(&plugin))
    });
    disabled
}

fn read(path: &Path) -> Result<String, MasterError> {
    std::fs::read_to_string(path).map_err(|source| MasterError::Io { path: path.to_owned(), source })
}
