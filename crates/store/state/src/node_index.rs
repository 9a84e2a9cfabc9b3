//! Finds the pods of a node, so that an agent's list or access check does not visit all pods.
//!
//! The index follows from the objects. It is not hashed, stored or sent.

use std::ops::Bound;

use imbl::OrdSet;
use smol_str::SmolStr;
use xebec_model::pod::spec::NODE_NAME;

use crate::{Key, ObjectEntry, State, json_scan};

const PODS: &str = "pods";

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
struct BoundPod {
    node: SmolStr,
    namespace: SmolStr,
    name: SmolStr,
}

#[derive(Clone, Debug, Default)]
pub(crate) struct NodeIndex(OrdSet<BoundPod>);

impl NodeIndex {
    /// Follows the change of an object from one value to another.
    pub(crate) fn update(&mut self, key: &Key, old: Option<&[u8]>, new: Option<&[u8]>) {
        if &*key.resource != PODS {
            return;
        }
        let before = old.and_then(node_name);
        let after = new.and_then(node_name);
        if before == after {
            return;
        }
        let on = |node: &str| BoundPod {
            node: node.into(),
            namespace: key.namespace.clone(),
            name: key.name.clone(),
        };
        if let Some(node) = before {
            let removed = self.0.remove(&on(node));
            debug_assert!(removed.is_some(), "the index has every bound pod");
        }
        if let Some(node) = after {
            let replaced = self.0.insert(on(node));
            debug_assert!(replaced.is_none(), "the index has a pod only on its own node");
        }
    }
}

fn node_name(pod: &[u8]) -> Option<&str> {
    json_scan::plain_text(pod, NODE_NAME.path().iter().copied()).filter(|name| !name.is_empty())
}

impl State {
    /// The names of the nodes that pods are bound to, in order.
    pub fn nodes_with_pods(&self) -> impl Iterator<Item = &str> {
        let mut last = None;
        self.by_node.0.iter().map(|pod| &*pod.node).filter(move |node| last.replace(*node) != Some(node))
    }

    /// The pods that are bound to a node, ordered by namespace and name. Begins after the pod `after`.
    pub fn pods_on<'a>(
        &'a self,
        node: &'a str,
        after: Option<(&str, &str)>,
    ) -> impl Iterator<Item = (&'a SmolStr, &'a SmolStr, &'a ObjectEntry)> + use<'a> {
        let pod = |namespace: &str, name: &str| BoundPod {
            node: node.into(),
            namespace: namespace.into(),
            name: name.into(),
        };
        let from = match after {
            Some((namespace, name)) => Bound::Excluded(pod(namespace, name)),
            None => Bound::Included(pod("", "")),
        };
        let bound = self.by_node.0.range::<_, BoundPod>((from, Bound::Unbounded));
        let pods = self.objects.get(PODS);
        bound.take_while(move |pod| *pod.node == *node).filter_map(
            move |BoundPod { namespace, name, .. }| {
                Some((namespace, name, pods?.get(&(namespace.clone(), name.clone()))?))
            },
        )
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use crate::tests::{replica, transactions};

    fn assert_agrees_with_a_scan(state: &State) {
        for node in ["n1", "n2"] {
            let scan = || state.list(PODS, None).filter(|(.., pod)| node_name(&pod.value) == Some(node));
            assert!(state.pods_on(node, None).eq(scan()));
            let later = scan().filter(|(namespace, name, _)| (&***namespace, &***name) > ("a", "y"));
            assert!(state.pods_on(node, Some(("a", "y"))).eq(later));
        }
        let bound = state.list(PODS, None).filter_map(|(.., pod)| node_name(&pod.value));
        assert_eq!(state.by_node.0.len(), bound.count());
    }

    proptest! {
        #[test]
        fn the_index_follows_writes_reverts_and_restores(history in transactions(), revision in 0..40_u64) {
            let state = replica(&history);
            assert_agrees_with_a_scan(&state);
            assert_agrees_with_a_scan(&state.renumbered_after(100));
            let events = state.events_after(PODS, revision).expect("small histories stay in the ring");
            assert_agrees_with_a_scan(&state.reverted(events.iter(), revision));
        }
    }
}
