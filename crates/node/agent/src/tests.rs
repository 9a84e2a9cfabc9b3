//! Tests of whole pods, from the object to the status, with a runtime and an API in memory. Time is paused,
//! and advances when every task waits.

mod certificate_volumes;
mod claims;
mod container_options;
mod csi;
mod devices;
mod drains;
mod ephemeral;
mod events;
mod eviction;
mod failures;
pub(crate) mod fake_sysfs;
mod hooks;
mod images;
mod isolation;
mod kubelet_port;
mod limits;
mod master_outage;
mod node;
mod predecessors;
mod probes;
pub(crate) mod released_node;
mod resizes;
mod resources;
mod sandboxes;
mod self_fencing;
mod sidecars;
mod startup;
mod static_pods;
mod status_writes;
mod streams;
mod system_pods;
mod termination;
mod test_cluster;
mod traffic_memory;
mod volumes;
mod worker_faults;

use xebec_tests::allocations::CountingAllocator;

#[global_allocator]
static ALLOCATOR: CountingAllocator = CountingAllocator;
