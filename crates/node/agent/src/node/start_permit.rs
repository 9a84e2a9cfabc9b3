//! Which pods may start on a node that fences itself. [`crate::fencing`] publishes it.

use std::collections::BTreeSet;

use xebec_apimachinery::object::Object;
use xebec_model::fencing::needs_lease;

/// The pods of StatefulSets that may start. Other pods need no permit.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum StartPermit {
    /// The node does not fence itself.
    All,
    /// The UIDs that a master has listed since the lease last ran out.
    Listed(BTreeSet<String>),
}

impl StartPermit {
    pub(crate) const NONE: Self = Self::Listed(BTreeSet::new());

    pub(crate) fn allows(&self, pod: &Object) -> bool {
        match self {
            Self::All => true,
            Self::Listed(uids) => !needs_lease(pod) || uids.contains(pod.uid()),
        }
    }
}
