//! Applies [`crate::route_budget`] to headless Services, the only ones whose records multiply. A Service that
//! is left out here also exceeds the budget of all Services, so the leader and `xctl why` report it.

use std::collections::{BTreeMap, BTreeSet};

use crate::route_budget::left_out;

/// The labels `service.namespace` in wire form.
pub(super) type ServiceKey = Box<[u8]>;

/// The routes of the headless Services of all namespaces.
#[derive(Debug, Default)]
pub(super) struct HeadlessBudget {
    namespaces: BTreeMap<Box<[u8]>, NamespaceBudget>,
    changed: BTreeSet<Box<[u8]>>,
}

#[derive(Debug, Default)]
struct NamespaceBudget {
    /// By the name of the Service and its key.
    routes: BTreeMap<(Box<[u8]>, ServiceKey), usize>,
    left_out: BTreeSet<ServiceKey>,
}

impl HeadlessBudget {
    /// Sets the routes of a Service; 0 if it is not headless or does not exist.
    pub(super) fn set(&mut self, key: &ServiceKey, routes: usize) {
        let (name, namespace) = split(key);
        let service = (name.into(), key.clone());
        let previous = match routes {
            0 => self.namespaces.get_mut(namespace).and_then(|budget| budget.routes.remove(&service)),
            _ => self.namespaces.entry(namespace.into()).or_default().routes.insert(service, routes),
        };
        if previous.unwrap_or(0) != routes {
            self.changed.insert(namespace.into());
        }
    }

    /// Decides again for the changed namespaces. Returns the Services that were left out or taken in.
    pub(super) fn settle(&mut self) -> Vec<ServiceKey> {
        let mut switched = Vec::new();
        for namespace in std::mem::take(&mut self.changed) {
            let Some(mut budget) = self.namespaces.remove(&namespace) else { continue };
            let left_out = left_out(&budget.routes).into_iter().map(|(_, key)| key).collect();
            switched.extend(budget.left_out.symmetric_difference(&left_out).cloned());
            budget.left_out = left_out;
            if !budget.routes.is_empty() {
                self.namespaces.insert(namespace, budget);
            }
        }
        switched
    }

    pub(super) fn is_left_out(&self, key: &ServiceKey) -> bool {
        self.namespaces.get(split(key).1).is_some_and(|budget| budget.left_out.contains(key))
    }
}

/// The name of the Service, and the label of its namespace.
fn split(key: &[u8]) -> (&[u8], &[u8]) {
    key.split_first().and_then(|(length, rest)| rest.split_at_checked((*length).into())).unwrap_or_default()
}
