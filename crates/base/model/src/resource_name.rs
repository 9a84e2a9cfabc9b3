//! What kinds are called in requests.

use std::borrow::Cow;
use std::sync::Arc;

/// A kind of the schema table. The module of each kind has one, such as `pod::KIND`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BuiltInKind {
    /// The group; `""` for the core group.
    pub group: &'static str,
    /// The version, such as `v1`.
    pub version: &'static str,
    /// The value of `kind`, such as `Pod`.
    pub name: &'static str,
    /// The name in URLs, such as `pods`.
    pub plural: &'static str,
}

/// A resource, such as `deployments` in the group `apps`.
#[derive(Clone, Debug, PartialEq, Eq, Hash, PartialOrd, Ord)]
pub struct ResourceName {
    /// The group; `""` for the core group.
    pub group: Cow<'static, str>,
    /// The plural name, such as `pods`.
    pub plural: Cow<'static, str>,
    /// The version; `""` for the server's preferred one.
    pub version: Cow<'static, str>,
}

/// Something that stands for a resource in a request.
pub trait HasResourceName {
    /// The name of the resource.
    fn resource_name(&self) -> ResourceName;
}

impl HasResourceName for ResourceName {
    fn resource_name(&self) -> Self {
        self.clone()
    }
}

impl<T: HasResourceName> HasResourceName for Arc<T> {
    fn resource_name(&self) -> ResourceName {
        T::resource_name(self)
    }
}

impl<T: HasResourceName> From<&T> for ResourceName {
    fn from(named: &T) -> Self {
        named.resource_name()
    }
}

impl From<(&'static str, &'static str)> for ResourceName {
    fn from((group, plural): (&'static str, &'static str)) -> Self {
        Self { group: group.into(), plural: plural.into(), version: "".into() }
    }
}

/// The resource in its preferred version.
impl From<BuiltInKind> for ResourceName {
    fn from(kind: BuiltInKind) -> Self {
        (kind.group, kind.plural).into()
    }
}
