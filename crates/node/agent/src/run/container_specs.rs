//! Wires the parts that turn a pod's container into a spec for the runtime.

use std::sync::Arc;

use xebec_client::{Cache, Client};
use xebec_runtime::Runtime;

use crate::clock::Clock;
use crate::cluster_caches::watch_own_node;
use crate::config::AgentConfig;
use crate::data_dir::DataDir;
use crate::device_plugins::DeviceAllocator;
use crate::devices::DeviceClaims;
use crate::node::addresses::NodeAddresses;
use crate::node::capacity::CapacityReader;
use crate::node::host_resources::HostMonitor;
use crate::pod::cpu_pinning::CpuPinning;
use crate::pod::references::config_sources::SourceCache;
use crate::pod::references::environment::EnvResolver;
use crate::pod::runtime_spec::container::ContainerSpecBuilder;
use crate::pod::runtime_spec::node_policy::NodePolicy;
use crate::pod::volumes::VolumeStore;

pub(super) fn container_spec_builder(
    config: &AgentConfig,
    client: &Client,
    runtime: &Arc<dyn Runtime>,
    clock: &Clock,
    host: &HostMonitor,
    services: &Arc<Cache>,
    pods: &Arc<Cache>,
) -> ContainerSpecBuilder {
    let data_dir = DataDir::new(&config.data_dir);
    let sources = Arc::new(SourceCache::new(client.clone()));
    let resources = CapacityReader::new(config, host);
    let node_policy = NodePolicy {
        capacity: resources.clone(),
        cpu_pinning: CpuPinning::open(config, host, runtime, pods),
        log_rotation: config.container_logs.rotation(),
    };
    let volumes = VolumeStore::new(
        config,
        client.clone(),
        pods.clone(),
        runtime.clone(),
        clock.clone(),
        sources.clone(),
        resources.clone(),
    );
    let environment = EnvResolver {
        node_name: config.name.clone(),
        node_addresses: NodeAddresses {
            primary: config.address,
            own_node: watch_own_node(client, &config.name),
        },
        data_dir: data_dir.clone(),
        services: services.clone(),
        resources,
        records: volumes.restart_records.clone(),
    };
    let devices = Arc::new(DeviceClaims::new(&data_dir, client.clone(), runtime.clone(), pods.clone()));
    ContainerSpecBuilder {
        node_name: config.name.clone(),
        plugin_devices: DeviceAllocator::new(data_dir.clone(), runtime.clone(), pods.clone()),
        data_dir,
        devices,
        sources,
        environment,
        volumes: Arc::new(volumes),
        labels_pods: config.labels_pods(),
        node_policy,
    }
}
