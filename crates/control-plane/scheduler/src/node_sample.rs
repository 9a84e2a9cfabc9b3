//! Finds enough feasible nodes for a good choice, without trying every node of a large cluster.
//!
//! Each search goes on where the last one ended, so all nodes get their turn.

use crate::filter::PodFilters;
use crate::{FilterFailure, PodInfo, SchedulingCache};

/// The number of feasible nodes at which the search for a pod without preferences ends.
const SAMPLE_SIZE: usize = 100;

/// The result of a search.
pub(crate) struct NodeSample {
    /// The indices of feasible nodes. Empty only if no node is feasible.
    pub(crate) feasible: Vec<usize>,
    /// Where the next search starts.
    pub(crate) next_node: usize,
}

/// Fails as soon as a node shows a defect of the pod itself.
pub(crate) fn sample_nodes(
    pod: &PodInfo,
    cache: &SchedulingCache,
    filters: &PodFilters<'_>,
) -> Result<NodeSample, FilterFailure> {
    let try_node = |index: usize| match filters.check(&cache.nodes[index]).pop() {
        None => Some(Ok(index)),
        Some(failure) => failure.rejects_every_node().then_some(Err(failure)),
    };
    let count = cache.nodes.len();
    let mut next_node = cache.next_node;
    if let Some(names) = pod.affinity.names() {
        let named = names.into_iter().filter_map(|name| cache.node_index(name));
        return Ok(NodeSample { feasible: named.filter_map(try_node).collect::<Result<_, _>>()?, next_node });
    }
    let stride = stride(count);
    let visited = (0..count).map(|_| {
        next_node = (next_node + stride) % count;
        next_node
    });
    let feasible = visited.filter_map(try_node).take(sample_size(pod, count)).collect::<Result<_, _>>()?;
    Ok(NodeSample { feasible, next_node })
}

/// A pod with preferences gets Kubernetes' share of the nodes: 50% of a small cluster, down to 5%.
fn sample_size(pod: &PodInfo, nodes: usize) -> usize {
    let percent = 50_usize.saturating_sub(nodes / 125).max(5);
    if pod.has_preferences { SAMPLE_SIZE.max(nodes * percent / 100) } else { SAMPLE_SIZE }
}

/// A step that reaches every node and scatters the visits, since neighbors by name often share a zone.
fn stride(nodes: usize) -> usize {
    let golden_section = nodes * 618 / 1000;
    (golden_section..nodes).find(|stride| greatest_common_divisor(*stride, nodes) == 1).unwrap_or(1)
}

fn greatest_common_divisor(a: usize, b: usize) -> usize {
    if b == 0 { a } else { greatest_common_divisor(b, a % b) }
}
