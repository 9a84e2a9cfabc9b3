//! The section `[cluster]`: settings of the whole cluster, their defaults and their rules.

use std::net::IpAddr;
use std::ops::RangeInclusive;

use ipnet::IpNet;
use serde::{Deserialize, Serialize};
use xebec_apimachinery::ip::{DualStackCidr, IpFamily, is_special};
use xebec_apimachinery::name::dns_subdomain;
use xebec_apiserver::{AddressRange, AddressRangeError, PodSecurityDefaults};
use xebec_controllers::{AddressPool, ClusterSettings};
use xebec_model::built_in_part::BuiltInPart;
use xebec_model::well_known::{DEFAULT_CLUSTER_DOMAIN, DEFAULT_NODE_PORTS};
use xebec_raft::HistoryLimits;

/// A master takes a few times the size of its objects in memory, and twice that while it receives a snapshot.
const MEMORY_PER_QUOTA_BYTE: u64 = 8;
/// Less would not hold a cluster's own objects for long.
const MIN_QUOTA_BYTES: u64 = 16 << 20;
const MAX_DEFAULT_QUOTA_BYTES: u64 = 8 << 30;
/// The index of the history takes up to a twentieth of this in memory.
const HISTORY_BYTES: RangeInclusive<u64> = 16 << 20..=4 << 30;
/// A /28 has addresses for 13 pods.
const NODE_MASK_SIZES: RangeInclusive<u8> = 16..=28;
/// The longest name has three labels of 63 bytes and `svc` before the domain, and must fit into 253.
const MAX_DOMAIN_BYTES: usize = 57;

/// Settings of the whole cluster. `None` stands for the cluster's value, or else the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClusterConfig {
    /// The address range of pods, or one of each IP family. A range never changes.
    pub pod_cidr: Option<String>,
    /// The same for Services: a /16 of IPv4, or a /64 to /112 of IPv6.
    pub service_cidr: Option<String>,
    /// The prefix length of the pod range that each new node gets.
    pub node_cidr_mask_size: Option<u8>,
    /// Seconds without a heartbeat until a node is not Ready.
    pub node_timeout_seconds: Option<u64>,
    /// Seconds without a heartbeat until a node's pods are replaced.
    pub eviction_timeout_seconds: Option<u64>,
    /// The ranges that `externalIPs` of Services may use. An empty list forbids them. By default,
    /// every address is allowed, as in Kubernetes.
    pub external_ip_ranges: Option<Vec<String>>,
    /// The Pod Security levels of namespaces without such labels.
    pub pod_security: Option<PodSecurityDefaults>,
    /// The size of all objects from which the cluster refuses growth, such as `2Gi`.
    pub store_quota: Option<String>,
    /// How long the history keeps a change. 0 switches it off.
    pub history_days: Option<u16>,
    /// The size of the history on each master, such as `1Gi`.
    pub history_size: Option<String>,
    /// An address of the masters' network at which one healthy master answers.
    pub virtual_ip: Option<IpAddr>,
    /// More names and addresses for the API's certificate.
    pub tls_sans: Option<Vec<String>>,
    /// Addresses of the nodes' network for Services of type LoadBalancer.
    pub load_balancer_pool: Option<Vec<String>>,
    /// Whether the packets between pods of different nodes go through WireGuard.
    pub encrypt_pod_traffic: Option<bool>,
    /// The ports from which Services get their node ports, such as `30000-32767`.
    pub service_node_port_range: Option<String>,
    /// The DNS domain of Services and pods.
    pub domain: Option<String>,
    /// Whether the API answers at every address of a master's host. A new cluster has this on.
    pub listen_on_all_addresses: Option<bool>,
    /// The built-in parts that are switched off.
    pub disable: Option<Vec<BuiltInPart>>,
}

impl ClusterConfig {
    /// The address range of pods, or its default.
    #[must_use]
    pub fn pod_cidr(&self) -> &str {
        self.pod_cidr.as_deref().unwrap_or("10.42.0.0/16")
    }

    /// The address range of Services, or its default.
    #[must_use]
    pub fn service_cidr(&self) -> &str {
        self.service_cidr.as_deref().unwrap_or("10.43.0.0/16")
    }

    /// The prefix length of a node's pod range, or its default.
    pub(crate) fn node_cidr_mask_size(&self) -> u8 {
        self.node_cidr_mask_size.unwrap_or_else(|| ClusterSettings::default().node_prefix)
    }

    pub(crate) fn domain(&self) -> &str {
        self.domain.as_deref().unwrap_or(DEFAULT_CLUSTER_DOMAIN)
    }

    pub(crate) fn disabled_parts(&self) -> &[BuiltInPart] {
        self.disable.as_deref().unwrap_or_default()
    }

    /// Validates the settings.
    ///
    /// # Errors
    /// The invalid key, and how to correct it.
    pub fn check(&self) -> Result<(), String> {
        if let Some(levels) = &self.pod_security {
            levels.check().map_err(|why| format!("cluster.pod_security.{why}"))?;
        }
        self.store_quota()?;
        self.history_limits()?;
        self.node_ports()?;
        let domain = self.domain();
        if dns_subdomain(domain).is_err() || domain.len() > MAX_DOMAIN_BYTES {
            return Err(format!(
                "cluster.domain = {domain:?}: expected a lowercase DNS name of up to {MAX_DOMAIN_BYTES} bytes, without a final dot"
            ));
        }
        if let Some(size) = self.node_cidr_mask_size.filter(|size| !NODE_MASK_SIZES.contains(size)) {
            let (least, most) = NODE_MASK_SIZES.into_inner();
            return Err(format!(
                "cluster.node_cidr_mask_size = {size}: expected {least} to {most}, such as 24"
            ));
        }
        self.external_ip_ranges().map_err(|why| format!("cluster.external_ip_ranges: {why}"))?;
        let [pods, services] = self.networks()?;
        self.check_shared_addresses([pods, services])?;
        let has_size =
            |range: IpNet| IpFamily::of(range.addr()).pick(16..=16, 64..=112).contains(&range.prefix_len());
        if !services.ranges().all(has_size) {
            return Err(format!(
                "cluster.service_cidr = \"{services}\": expected a /16 of IPv4, or a /64 to /112 of IPv6"
            ));
        }
        if !pods.families().eq(services.families()) {
            return Err(
                "cluster.pod_cidr and cluster.service_cidr must have the same IP families in the same order"
                    .into(),
            );
        }
        if services.ranges().any(|range| pods.overlaps(range)) {
            return Err(format!(
                "cluster.pod_cidr = \"{pods}\" overlaps cluster.service_cidr = \"{services}\": choose another range"
            ));
        }
        match pods.range(IpFamily::V6) {
            Some(range) if range.prefix_len() > ClusterSettings::IPV6_NODE_PREFIX => {
                Err(too_small(pods, ClusterSettings::IPV6_NODE_PREFIX))
            }
            _ => Ok(()),
        }
    }

    fn check_shared_addresses(&self, networks: [DualStackCidr; 2]) -> Result<(), String> {
        for name in self.tls_sans.iter().flatten().filter(|name| name.parse::<IpAddr>().is_err()) {
            dns_subdomain(name.strip_prefix("*.").unwrap_or(name))
                .map_err(|_| format!("cluster.tls_sans: {name:?} is no IP address or lowercase DNS name"))?;
        }
        let is_internal =
            |address: IpAddr| is_special(address) || networks.iter().any(|network| network.contains(address));
        let pool = self.load_balancer_pool()?;
        for (key, refused) in [
            ("virtual_ip", self.virtual_ip.filter(|it| is_internal(*it))),
            ("load_balancer_pool", pool.addresses().find(|it| is_internal(*it))),
        ] {
            if let Some(address) = refused {
                return Err(format!(
                    "cluster.{key}: {address} is not of the hosts' network: choose one that is"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn load_balancer_pool(&self) -> Result<AddressPool, String> {
        let pool = AddressPool::parse(self.load_balancer_pool.as_deref().unwrap_or_default());
        Ok(pool.map_err(|why| format!("cluster.load_balancer_pool: {why}"))?.without(self.virtual_ip))
    }

    pub(crate) fn shared_addresses(&self) -> Vec<IpAddr> {
        self.load_balancer_pool().unwrap_or_default().addresses().chain(self.virtual_ip).collect()
    }

    /// The names and addresses that all masters answer to.
    pub(crate) fn api_names(&self) -> Vec<String> {
        self.virtual_ip
            .map(|address| address.to_string())
            .into_iter()
            .chain(self.tls_sans.iter().flatten().cloned())
            .chain(self.domain.iter().map(|domain| format!("kubernetes.default.svc.{domain}")))
            .collect()
    }

    /// The networks of pods and Services.
    pub(crate) fn networks(&self) -> Result<[DualStackCidr; 2], String> {
        let parse =
            |key: &str, text: &str| text.parse().map_err(|why| format!("cluster.{key} = {text:?}: {why}"));
        Ok([parse("pod_cidr", self.pod_cidr())?, parse("service_cidr", self.service_cidr())?])
    }

    /// Checks that the pod network of a new cluster has room for a node, since it cannot grow later.
    pub(crate) fn check_room_for_nodes(&self) -> Result<(), String> {
        let [pods, _] = self.networks()?;
        let node_prefix = self.node_cidr_mask_size();
        match pods.range(IpFamily::V4) {
            Some(range) if range.prefix_len() > node_prefix => Err(too_small(pods, node_prefix)),
            _ => Ok(()),
        }
    }

    /// Completes the settings of a new cluster. The Service `kubernetes` must have the family of the masters.
    pub(crate) fn for_founder(mut self, master: IpAddr) -> Result<Self, String> {
        if master.is_ipv6() {
            self.pod_cidr.get_or_insert_with(|| "fd42::/48".to_owned());
            self.service_cidr.get_or_insert_with(|| "fd43::/112".to_owned());
        }
        let networks = self.networks()?;
        let family = IpFamily::of(master);
        if networks.iter().all(|network| family.has(network.primary().addr())) {
            return Ok(self);
        }
        let name = family.name();
        let example = family.pick("10.42.0.0/16 and 10.43.0.0/16", "fd42::/48 and fd43::/112");
        Err(format!(
            "this master has an {name} address: begin cluster.pod_cidr and cluster.service_cidr with {name} \
             ranges, such as {example}"
        ))
    }

    /// Checks that the networks that are set here are those of the cluster. Either side may have a second family.
    pub(crate) fn check_networks_match(&self, cluster: &Self) -> Result<(), String> {
        let settings = [("pod_cidr", &self.pod_cidr), ("service_cidr", &self.service_cidr)];
        for ((key, own), actual) in settings.into_iter().zip(cluster.networks()?) {
            let agrees =
                |own: DualStackCidr| own.ranges().zip(actual.ranges()).all(|(own, actual)| own == actual);
            if let Some(own) = own.as_deref().filter(|own| !own.parse().is_ok_and(agrees)) {
                return Err(format!(
                    "cluster.{key} = {own:?}: this cluster uses {actual}, and its networks cannot change: \
                     remove the setting"
                ));
            }
        }
        Ok(())
    }

    pub(crate) fn node_ports(&self) -> Result<RangeInclusive<u16>, String> {
        let Some(text) = &self.service_node_port_range else { return Ok(DEFAULT_NODE_PORTS) };
        parse_port_range(text).ok_or_else(|| {
            format!("cluster.service_node_port_range = {text:?}: expected a range of ports, such as \"30000-32767\"")
        })
    }

    /// The quota in bytes. By default, it follows from this host's memory.
    pub(crate) fn store_quota(&self) -> Result<u64, String> {
        let Some(text) = &self.store_quota else {
            let memory = nix::sys::sysinfo::sysinfo().map_or(u64::MAX, |host| host.ram_total());
            return Ok((memory / MEMORY_PER_QUOTA_BYTE).clamp(MIN_QUOTA_BYTES, MAX_DEFAULT_QUOTA_BYTES));
        };
        parse_bytes(text).filter(|bytes| *bytes >= MIN_QUOTA_BYTES).ok_or_else(|| {
            format!("cluster.store_quota = {text:?}: expected a size of at least 16Mi, such as \"2Gi\"")
        })
    }

    /// `None` if the history is switched off.
    pub(crate) fn history_limits(&self) -> Result<Option<HistoryLimits>, String> {
        let days = self.history_days.unwrap_or(7);
        let size = self.history_size.as_deref().unwrap_or("256Mi");
        let bytes = parse_bytes(size).filter(|bytes| HISTORY_BYTES.contains(bytes)).ok_or_else(|| {
            format!("cluster.history_size = {size:?}: expected 16Mi to 4Gi; history_days = 0 switches it off")
        })?;
        Ok((days > 0)
            .then(|| HistoryLimits { age: jiff::SignedDuration::from_hours(24 * i64::from(days)), bytes }))
    }

    /// The ranges that `externalIPs` may use, or `None` for any address.
    pub(crate) fn external_ip_ranges(&self) -> Result<Option<Vec<AddressRange>>, AddressRangeError> {
        let ranges = self.external_ip_ranges.as_ref();
        ranges.map(|ranges| ranges.iter().map(|range| range.parse()).collect()).transpose()
    }
}

pub(crate) fn parse_port_range(text: &str) -> Option<RangeInclusive<u16>> {
    let (first, last) = text.split_once('-')?;
    let range = first.trim().parse().ok()?..=last.trim().parse().ok()?;
    (!range.is_empty() && !range.contains(&0)).then_some(range)
}

fn parse_bytes(text: &str) -> Option<u64> {
    u64::try_from(xebec_apimachinery::quantity::parse(text).ok()?.value()).ok()
}

fn too_small(pods: DualStackCidr, node_prefix: u8) -> String {
    format!("cluster.pod_cidr = \"{pods}\": each node needs a /{node_prefix}: choose a larger range")
}
