//! Attaches a route to the listeners of a parent.
//!
//! Each match is entered for each host name of each listener, so a small route can ask for millions of entries. A
//! namespace has a budget, which its older routes use first.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::host_map::intersect;
use super::listeners::CompiledListener;
use super::namespace_usage::{MAX_ENTRIES_PER_NAMESPACE, NamespaceUsage};
use super::parents::RouteParent;
use super::references::{GatewayProblem, ReferenceResolver};
use super::route_match::RouteMatch;
use super::spec::{ObjectReference, ResourceIdentity};

/// A match counts one more entry for each time that its path has this length.
const PATH_BYTES_PER_ENTRY: usize = 128;

pub(super) struct RouteAttachment<'b, 'a> {
    pub(super) route: &'a ResourceIdentity,
    pub(super) hostnames: &'a [String],
    pub(super) matches: &'b [Arc<RouteMatch>],
    pub(super) references: &'b ReferenceResolver<'a>,
    pub(super) usage: &'b mut NamespaceUsage,
    /// The listeners that have the route. Two references may select the same one, which gets it only once.
    pub(super) attached: BTreeSet<ListenerKey<'a>>,
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct ListenerKey<'a> {
    parent_uid: &'a str,
    name: &'a str,
}

impl<'a> RouteAttachment<'_, 'a> {
    pub(super) fn attach(
        &mut self,
        reference: &ObjectReference,
        parent: &mut RouteParent<'a>,
    ) -> Result<(), GatewayProblem> {
        let listeners = self.select_listeners(reference, &mut parent.listeners)?;
        let size: usize = self.matches.iter().map(|it| 1 + it.prefix().len() / PATH_BYTES_PER_ENTRY).sum();
        // The budget is charged first, because comparing each host name with each listener is costly too.
        if !self.usage.take_entries(listeners.len() * self.hostnames.len().max(1) * size.max(1)) {
            let fix = "remove routes, or name one listener in sectionName";
            return Err(GatewayProblem::new(
                "TooManyRoutes",
                format!(
                    "matches times hostnames times listeners exceed {MAX_ENTRIES_PER_NAMESPACE} in this namespace: {fix}"
                ),
            ));
        }
        let mut is_attached = false;
        for listener in listeners {
            let hosts = self.common_hosts(&listener.spec.hostname);
            if hosts.is_empty() {
                continue;
            }
            let Some(routes) = &mut listener.routes else { continue };
            is_attached = true;
            if !self
                .attached
                .insert(ListenerKey { parent_uid: &parent.identity.uid, name: &listener.spec.name })
            {
                continue;
            }
            if self.matches.is_empty() || self.matches.iter().any(|it| !it.is_invalid) {
                listener.attached_routes += 1;
            }
            for host in hosts {
                routes.add(host, self.matches);
            }
        }
        if !is_attached {
            let message = "no listener's hostname covers one of spec.hostnames: change either";
            return Err(GatewayProblem::new("NoMatchingListenerHostname", message));
        }
        Ok(())
    }

    /// The hosts that both the route and a listener serve. A route without names takes that of the listener.
    fn common_hosts(&self, of_listener: &'a str) -> BTreeSet<&'a str> {
        if self.hostnames.is_empty() {
            return BTreeSet::from([of_listener]);
        }
        self.hostnames.iter().filter_map(|name| intersect(name, of_listener)).collect()
    }

    fn select_listeners<'l>(
        &self,
        reference: &ObjectReference,
        listeners: &'l mut [CompiledListener<'a>],
    ) -> Result<Vec<&'l mut CompiledListener<'a>>, GatewayProblem> {
        let is_named = |it: &&mut CompiledListener<'_>| {
            reference.section_name.as_ref().is_none_or(|name| *name == it.spec.name)
                && reference.port.is_none_or(|port| port == it.spec.port)
        };
        let mut selected: Vec<_> = listeners.iter_mut().filter(is_named).collect();
        if selected.is_empty() {
            return Err(GatewayProblem::new(
                "NoMatchingParent",
                "the parent has no such listener: check sectionName, port and the parent's status",
            ));
        }
        let ResourceIdentity { kind, namespace, .. } = self.route;
        selected.retain(|it| it.kinds.contains(kind) && self.references.admits(&it.namespaces, namespace));
        if selected.is_empty() {
            let message = format!(
                "no listener admits the kind {} from namespace {namespace}: check its protocol and allowedRoutes",
                kind.name()
            );
            return Err(GatewayProblem::new("NotAllowedByListeners", message));
        }
        Ok(selected)
    }
}
