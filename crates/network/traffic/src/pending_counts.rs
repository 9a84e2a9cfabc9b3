//! The counts that wait in a server for the agent. Clients choose the keys, so their number is bounded.

use std::collections::HashMap;
use std::hash::Hash;

/// The most keys between two visits of the agent.
const MAX_KEYS: usize = 8192;

/// How often each client has caused each event.
pub struct PendingCounts<Client, Event> {
    by_client: HashMap<Client, HashMap<Event, u32>>,
    keys: usize,
}

impl<Client, Event> Default for PendingCounts<Client, Event> {
    fn default() -> Self {
        Self { by_client: HashMap::new(), keys: 0 }
    }
}

impl<Client: Copy + Eq + Hash, Event: Eq + Hash> PendingCounts<Client, Event> {
    /// Counts an event. A client gets at most an eighth of the keys that are still free, and a new event beyond that is
    /// not counted.
    pub fn count(&mut self, client: Client, event: Event) {
        let share = (MAX_KEYS - self.keys).div_ceil(8);
        let events = self.by_client.get_mut(&client);
        let held = events.as_ref().map_or(0, |events| events.len());
        if let Some(count) = events.and_then(|events| events.get_mut(&event)) {
            *count = count.saturating_add(1);
        } else if held < share {
            self.by_client.entry(client).or_default().insert(event, 1);
            self.keys += 1;
        }
    }

    /// Each client and event with its count, in any order.
    pub fn into_counts(self) -> impl Iterator<Item = (Client, Event, u32)> {
        self.by_client
            .into_iter()
            .flat_map(|(client, events)| events.into_iter().map(move |(event, count)| (client, event, count)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clients_that_scan_ports_leave_room_for_a_modest_one() {
        let mut pending = PendingCounts::default();
        for scanner in 0..20 {
            (0..=u16::MAX).for_each(|port| pending.count(scanner, port));
        }
        (0..3).for_each(|_| pending.count(99, 80));
        let counts = Vec::from_iter(pending.into_counts());
        assert!(counts.len() <= MAX_KEYS && counts.contains(&(99, 80, 3)));
    }

    #[test]
    fn many_clients_do_not_exceed_the_bound() {
        let mut pending = PendingCounts::default();
        (0..10 * MAX_KEYS).for_each(|client| pending.count(client, ()));
        assert_eq!(pending.by_client.len(), MAX_KEYS);
    }
}
