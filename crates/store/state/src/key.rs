//! The key of an object in the store.

use std::fmt;

use smol_str::SmolStr;

/// The prefix of the resources that are no objects of the API.
pub const INTERNAL_PREFIX: &str = "xebec/";

/// Resource, namespace and name, ordered in this way. So the objects of a resource, and of a
/// namespace in it, are contiguous.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Key {
    /// The storage name of the resource: `pods`, `apps/deployments`.
    pub resource: SmolStr,
    /// The namespace, empty for cluster-scoped objects.
    pub namespace: SmolStr,
    /// The object's name.
    pub name: SmolStr,
}

impl Key {
    /// Creates a key from its parts.
    pub fn new(resource: &str, namespace: &str, name: &str) -> Self {
        Self { resource: resource.into(), namespace: namespace.into(), name: name.into() }
    }

    /// Whether this is a record of the masters themselves, and no object of the API.
    #[must_use]
    pub fn is_internal(&self) -> bool {
        self.resource.starts_with(INTERNAL_PREFIX)
    }
}

impl fmt::Display for Key {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.resource, self.namespace, self.name)
    }
}
