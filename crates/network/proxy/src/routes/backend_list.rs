//! The state of all endpoints of a table. The next table shares all that it does not change.

use std::collections::{HashMap, HashSet};
use std::sync::Arc;

use imbl::OrdMap;
use xebec_service_routes::{Endpoint, ServicePort};

use super::backend::{Backend, BackendState};

#[derive(Debug, Default)]
pub(super) struct BackendList {
    /// Every endpoint, including those that get no new connections.
    listed: OrdMap<Endpoint, ListedBackend>,
    /// Former endpoints that still have connections. A selector may return to them.
    unlisted: HashMap<Endpoint, Arc<Backend>>,
    /// Those whose state may differ from that in the previous table.
    touched: HashMap<Endpoint, Arc<Backend>>,
}

#[derive(Clone, Debug)]
struct ListedBackend {
    backend: Arc<Backend>,
    /// How often the ports list it.
    mentions: usize,
    /// How many of those say that its pod is deleted.
    terminating_mentions: usize,
}

impl BackendList {
    /// The start of the next table's list.
    pub(super) fn successor(&self) -> Self {
        let mut unlisted = self.unlisted.clone();
        unlisted.retain(|_, backend| backend.connections() > 0);
        Self { listed: self.listed.clone(), unlisted, touched: HashMap::new() }
    }

    /// The existing state of an endpoint, such as its connection count, or a new one.
    pub(super) fn get(&self, endpoint: Endpoint) -> Arc<Backend> {
        let listed = self.listed.get(&endpoint).map(|listed| &listed.backend);
        let known = listed.or_else(|| self.unlisted.get(&endpoint));
        known.cloned().unwrap_or_else(|| Arc::new(Backend::new(endpoint)))
    }

    pub(super) fn add(&mut self, port: &ServicePort) {
        for (endpoint, is_terminating) in mentions(port) {
            let listed = self.listed.entry(endpoint).or_insert_with(|| ListedBackend {
                backend: self.unlisted.remove(&endpoint).unwrap_or_else(|| Arc::new(Backend::new(endpoint))),
                mentions: 0,
                terminating_mentions: 0,
            });
            listed.mentions += 1;
            listed.terminating_mentions += usize::from(is_terminating);
            self.touched.insert(endpoint, Arc::clone(&listed.backend));
        }
    }

    /// Takes back an earlier [`BackendList::add`].
    pub(super) fn remove(&mut self, port: &ServicePort) {
        for (endpoint, is_terminating) in mentions(port) {
            let listed = self.listed.get_mut(&endpoint).expect("the port was added");
            listed.mentions -= 1;
            listed.terminating_mentions -= usize::from(is_terminating);
            let backend = Arc::clone(&listed.backend);
            if listed.mentions == 0 {
                self.listed.remove(&endpoint);
                self.unlisted.insert(endpoint, Arc::clone(&backend));
            }
            self.touched.insert(endpoint, backend);
        }
    }

    pub(super) fn update_states(&self) {
        for (endpoint, backend) in &self.touched {
            backend.set_state(match self.listed.get(endpoint) {
                None => BackendState::Unlisted,
                Some(listed) if listed.terminating_mentions > 0 => BackendState::Terminating,
                Some(_) => BackendState::Listed,
            });
        }
    }

    pub(super) fn interrupt_relays(&self) {
        let listed = self.listed.values().map(|listed| &listed.backend);
        listed.chain(self.unlisted.values()).for_each(|backend| backend.interrupt_relays());
    }
}

/// Each endpoint of a port, and whether its pod is deleted.
fn mentions(port: &ServicePort) -> impl Iterator<Item = (Endpoint, bool)> {
    let terminating = port.terminating.iter().collect::<HashSet<_>>();
    port.all_endpoints().map(move |endpoint| (*endpoint, terminating.contains(&endpoint.address.ip())))
}
