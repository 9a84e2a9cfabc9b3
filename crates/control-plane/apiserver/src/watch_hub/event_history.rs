//! The events of the last minutes, in this master's memory.
//!
//! The rings of the state are short, because they go to the disk and into snapshots. This history
//! extends them during a burst. It shares the bytes of objects with the state.

use std::collections::{HashMap, VecDeque};
use std::hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher};
use std::sync::Arc;
use std::time::Duration;

use smol_str::SmolStr;
use tokio::time::Instant;
use xebec_state::{Compacted, Event, State};

use super::subscribers::pod_nodes;

/// How long an event is kept.
const MAX_AGE: Duration = Duration::from_secs(300);
/// The limit for all resources together. The resource that holds the most loses its oldest events.
const MAX_BYTES: usize = 64 << 20;
/// After a burst, the history shrinks to this size, except for events that are younger than this.
const RESTING_BYTES: usize = 8 << 20;
const BURST_AGE: Duration = Duration::from_secs(30);
/// About the memory of an event and its key.
const EVENT_OVERHEAD_BYTES: usize = 256;

/// The recent events of all resources.
#[derive(Default)]
pub(super) struct EventHistory {
    logs: HashMap<SmolStr, EventLog>,
    bytes: usize,
}

/// All events of a resource after `floor`, oldest first.
#[derive(Default)]
struct EventLog {
    events: VecDeque<LoggedEvent>,
    floor: u64,
    bytes: usize,
}

struct LoggedEvent {
    at: Instant,
    /// The hashes of a pod's node after and before the change. An agent that resumes its watch skips the
    /// pods of other nodes by these alone.
    nodes: [Option<u64>; 2],
    event: Arc<Event>,
}

impl EventHistory {
    /// Adds an event. If it is the first of its resource, `floor` is the revision of the one before it.
    pub(super) fn push(&mut self, event: Event, floor: u64, now: Instant) {
        let log = self.logs.entry(event.key.resource.clone());
        let log = log.or_insert_with(|| EventLog { floor, ..EventLog::default() });
        log.bytes += retained_bytes(&event);
        self.bytes += retained_bytes(&event);
        let nodes = pod_nodes(&event).map(|node| node.map(hash_node));
        log.events.push_back(LoggedEvent { at: now, nodes, event: Arc::new(event) });
        while self.bytes > MAX_BYTES {
            let largest = self.logs.values_mut().max_by_key(|log| log.bytes);
            self.bytes -= largest.expect("the bytes are those of the logs").drop_oldest();
        }
    }

    /// Drops the events that are too old.
    pub(super) fn expire(&mut self, now: Instant) {
        let has_old =
            |log: &&mut EventLog| log.events.front().is_some_and(|it| now.duration_since(it.at) > BURST_AGE);
        while self.bytes > RESTING_BYTES
            && let Some(largest) = self.logs.values_mut().max_by_key(|log| log.bytes).filter(has_old)
        {
            self.bytes -= largest.drop_oldest();
        }
        self.logs.retain(|_, log| {
            while log.events.front().is_some_and(|oldest| now.duration_since(oldest.at) > MAX_AGE) {
                self.bytes -= log.drop_oldest();
            }
            log.events.shrink_to(2 * log.events.len());
            !log.events.is_empty()
        });
    }

    /// Drops the events of a resource, because later ones were missed.
    pub(super) fn forget(&mut self, resource: &str) {
        self.bytes -= self.logs.remove(resource).map_or(0, |log| log.bytes);
    }

    /// The events after a revision. For a quiet resource, the ring of `state` reaches further back.
    /// With a node, the pods of other nodes may be left out.
    pub(super) fn events_after<'a>(
        &'a self,
        state: &'a State,
        resource: &str,
        revision: u64,
        node: Option<&str>,
    ) -> Result<Box<dyn Iterator<Item = Arc<Event>> + 'a>, Compacted> {
        let Some(log) = self.logs.get(resource).filter(|log| log.floor <= revision) else {
            return Ok(Box::new(state.events(resource, revision)?.cloned().map(Arc::new)));
        };
        let start = log.events.partition_point(|logged| logged.event.revision <= revision);
        let node = node.map(hash_node);
        let wanted =
            log.events.range(start..).filter(move |logged| node.is_none() || logged.nodes.contains(&node));
        Ok(Box::new(wanted.map(|logged| logged.event.clone())))
    }
}

impl EventLog {
    /// Returns the bytes that this frees.
    fn drop_oldest(&mut self) -> usize {
        let LoggedEvent { event, .. } = self.events.pop_front().expect("the caller saw an event");
        self.floor = event.revision;
        self.bytes -= retained_bytes(&event);
        retained_bytes(&event)
    }
}

fn hash_node(name: &str) -> u64 {
    BuildHasherDefault::<DefaultHasher>::default().hash_one(name)
}

/// The new value does not count: it is in the state, or it is the previous value of a later event.
fn retained_bytes(event: &Event) -> usize {
    event.previous.len() + EVENT_OVERHEAD_BYTES
}
