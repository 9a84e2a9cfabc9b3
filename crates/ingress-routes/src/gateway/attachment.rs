//! Attaches a route to the listeners of a parent.
//!
//! Each match is entered for each host name of each listener, so a small route can ask for millions of entries. A
//! namespace has a budget, which its older routes use first.

use std::collections::BTreeSet;
use std::sync::Arc;

use super::host_map::intersect;
use super::listeners::CompiledListener;
use super::parents::RouteParent;
use super::references::{GatewayProblem, ReferenceResolver};
use super::route_match::RouteMatch;
use super::spec::{ObjectReference, ResourceIdentity};

const MAX_ENTRIES_PER_NAMESPACE: usize = 100_000;
/// A longer path counts several times.
const PATH_BYTES_PER_ENTRY: usize = 128;

pub(super) struct RouteAttachment<'b, 'a> {
    pub(super) route: &'a ResourceIdentity,
    pub(super) hostnames: &'a [String],
    pub(super) matches: &'b [Arc<RouteMatch>],
    pub(super) references: &'b ReferenceResolver<'a>,
    pub(super) namespace_entries: &'b mut usize,
    /// The parent's uid and the listener's name. Two references may select the same listener.
    pub(super) attached: BTreeSet<(&'a str, &'a str)>,
}

impl<'a> RouteAttachment<'_, 'a> {
    pub(super) fn attach(
        &mut self,
        reference: &ObjectReference,
        parent: &mut RouteParent<'a>,
    ) -> Result<(), GatewayProblem> {
        let listeners = self.select_listeners(reference, &mut parent.listeners)?;
        let size: usize = self.matches.iter().map(|it| 1 + it.prefix().len() / PATH_BYTES_PER_ENTRY).sum();
        // Charged before the names are compared, which is a product too.
        let entries = *self.namespace_entries + listeners.len() * self.hostnames.len().max(1) * size.max(1);
        if entries > MAX_ENTRIES_PER_NAMESPACE {
            let fix = "remove routes, or name one listener in sectionName";
            return Err(GatewayProblem::new(
                "TooManyRoutes",
                format!(
                    "matches times hostnames times listeners exceed {MAX_ENTRIES_PER_NAMESPACE} in this namespace: {fix}"
                ),
            ));
        }
        *self.namespace_entries = entries;
        let mut is_attached = false;
        for listener in listeners {
            let names =
                self.hostnames.iter().map(String::as_str).chain(self.hostnames.is_empty().then_some(""));
            let hosts: BTreeSet<_> =
                names.filter_map(|name| intersect(name, &listener.spec.hostname)).collect();
            let Some(routes) = listener.routes.as_mut().filter(|_| !hosts.is_empty()) else { continue };
            is_attached = true;
            if self.attached.insert((&parent.identity.uid, &listener.spec.name)) {
                listener.attached_routes +=
                    usize::from(self.matches.iter().any(|it| !it.is_invalid) || self.matches.is_empty());
                hosts.into_iter().for_each(|host| routes.add(host, self.matches));
            }
        }
        let message = "no listener's hostname covers one of spec.hostnames: change either";
        is_attached.then_some(()).ok_or_else(|| GatewayProblem::new("NoMatchingListenerHostname", message))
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
