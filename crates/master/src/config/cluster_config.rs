//! The section `[cluster]`: settings of the whole cluster, their defaults and their rules.

use std::net::Ipv4Addr;
use std::ops::RangeInclusive;

use serde::{Deserialize, Serialize};
use xebec_apiserver::{AddressRange, AddressRangeError, PodSecurityDefaults};
use xebec_controllers::ClusterSettings;

/// A master takes a few times the size of its objects in memory, and twice that while it receives a snapshot.
const MEMORY_PER_QUOTA_BYTE: u64 = 8;
/// Less would not hold a cluster's own objects for long.
const MIN_QUOTA_BYTES: u64 = 16 << 20;
const MAX_DEFAULT_QUOTA_BYTES: u64 = 8 << 30;
/// A /28 has addresses for 13 pods.
const NODE_MASK_SIZES: RangeInclusive<u8> = 16..=28;

/// Settings of the whole cluster. `None` stands for the cluster's value, or else the default.
#[derive(Clone, Debug, Default, PartialEq, Eq, Deserialize, Serialize)]
#[serde(deny_unknown_fields, default)]
pub struct ClusterConfig {
    /// The address range of pods. It is fixed when the cluster is created.
    pub pod_cidr: Option<String>,
    /// The address range of Services, a /16. It is fixed when the cluster is created.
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

    /// Validates the settings.
    ///
    /// # Errors
    /// The invalid key, and how to correct it.
    pub fn check(&self) -> Result<(), String> {
        if let Some(levels) = &self.pod_security {
            levels.check().map_err(|why| format!("cluster.pod_security.{why}"))?;
        }
        self.store_quota()?;
        if let Some(size) = self.node_cidr_mask_size.filter(|size| !NODE_MASK_SIZES.contains(size)) {
            let (least, most) = NODE_MASK_SIZES.into_inner();
            return Err(format!(
                "cluster.node_cidr_mask_size = {size}: expected {least} to {most}, such as 24"
            ));
        }
        self.external_ip_ranges().map_err(|why| format!("cluster.external_ip_ranges: {why}"))?;
        let (pods, services) = (self.pod_cidr(), self.service_cidr());
        let Some([first, second]) = self.service_prefix() else {
            return Err(format!(
                "cluster.service_cidr = {services:?}: expected a /16, such as \"10.43.0.0/16\""
            ));
        };
        let Some((address, length)) = parse_cidr(pods) else {
            return Err(format!("cluster.pod_cidr = {pods:?}: expected a CIDR, such as \"10.42.0.0/16\""));
        };
        // Compare by the shorter prefix.
        let bits = 32 - length.min(16);
        if address.to_bits() >> bits == Ipv4Addr::new(first, second, 0, 0).to_bits() >> bits {
            return Err(format!(
                "cluster.pod_cidr = {pods:?} overlaps cluster.service_cidr = {services:?}: choose another range"
            ));
        }
        Ok(())
    }

    /// Checks that the pod network of a new cluster has room for a node, since it cannot grow later.
    pub(crate) fn check_room_for_nodes(&self) -> Result<(), String> {
        let (pods, node_prefix) = (self.pod_cidr(), self.node_cidr_mask_size());
        if parse_cidr(pods).is_some_and(|(_, length)| length <= node_prefix) {
            return Ok(());
        }
        Err(format!("cluster.pod_cidr = {pods:?}: each node needs a /{node_prefix}: choose a larger range"))
    }

    /// Checks that the networks that are set here are those of the cluster.
    pub(crate) fn check_networks_match(&self, cluster: &Self) -> Result<(), String> {
        for (key, own, actual) in [
            ("pod_cidr", &self.pod_cidr, cluster.pod_cidr()),
            ("service_cidr", &self.service_cidr, cluster.service_cidr()),
        ] {
            let range = |text: &str| text.parse::<AddressRange>().ok();
            if let Some(own) = own.as_deref().filter(|own| range(own) != range(actual)) {
                return Err(format!(
                    "cluster.{key} = {own:?}: this cluster uses {actual}, and its networks cannot change: \
                     remove the setting"
                ));
            }
        }
        Ok(())
    }

    /// The quota in bytes. By default, it follows from this host's memory.
    pub(crate) fn store_quota(&self) -> Result<u64, String> {
        let Some(text) = &self.store_quota else {
            let memory = nix::sys::sysinfo::sysinfo().map_or(u64::MAX, |host| host.ram_total());
            return Ok((memory / MEMORY_PER_QUOTA_BYTE).clamp(MIN_QUOTA_BYTES, MAX_DEFAULT_QUOTA_BYTES));
        };
        let bytes = xebec_api::quantity::parse(text).ok().and_then(|size| u64::try_from(size.value()).ok());
        bytes.filter(|bytes| *bytes >= MIN_QUOTA_BYTES).ok_or_else(|| {
            format!("cluster.store_quota = {text:?}: expected a size of at least 16Mi, such as \"2Gi\"")
        })
    }

    /// The first two bytes of the Service address range.
    pub(crate) fn service_prefix(&self) -> Option<[u8; 2]> {
        let (address, length) = parse_cidr(self.service_cidr())?;
        let ([first, second, 0, 0], 16) = (address.octets(), length) else { return None };
        Some([first, second])
    }

    /// The ranges that `externalIPs` may use, or `None` for any address.
    pub(crate) fn external_ip_ranges(&self) -> Result<Option<Vec<AddressRange>>, AddressRangeError> {
        let ranges = self.external_ip_ranges.as_ref();
        ranges.map(|ranges| ranges.iter().map(|range| range.parse()).collect()).transpose()
    }
}

fn parse_cidr(text: &str) -> Option<(Ipv4Addr, u8)> {
    // Its parser is stricter than that of integers, and the API server uses it later.
    text.parse::<AddressRange>().ok()?;
    let (address, length) = text.split_once('/')?;
    Some((address.parse().ok()?, length.parse().ok().filter(|length| (1..=32).contains(length))?))
}
