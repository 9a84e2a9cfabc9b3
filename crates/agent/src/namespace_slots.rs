//! A limit that each namespace has for itself, so that one namespace cannot use up what the others need.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use tokio::sync::Semaphore;

/// `COUNT` slots for each namespace. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct NamespaceSlots<const COUNT: usize>(Arc<Mutex<BTreeMap<String, Arc<Semaphore>>>>);

impl<const COUNT: usize> NamespaceSlots<COUNT> {
    /// The free slots of a namespace. They are forgotten once nobody holds or awaits one.
    pub(crate) fn semaphore(&self, namespace: &str) -> Arc<Semaphore> {
        let mut by_namespace = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        by_namespace.retain(|_, slots| Arc::strong_count(slots) > 1);
        by_namespace.entry(namespace.to_owned()).or_insert_with(|| Semaphore::new(COUNT).into()).clone()
    }
}
