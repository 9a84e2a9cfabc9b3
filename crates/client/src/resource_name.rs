//! The name of a resource in requests: a row of the resource table, or only group and plural for
//! kinds that this program does not know.

use std::borrow::Cow;
use std::sync::Arc;

use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_rpc::v1;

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

impl ResourceName {
    /// The target of a request. `name` is `""` for the collection.
    pub(crate) fn target(&self, namespace: &str, name: &str, subresource: &str) -> v1::Target {
        v1::Target {
            group: self.group.clone().into_owned(),
            version: self.version.clone().into_owned(),
            resource: self.plural.clone().into_owned(),
            namespace: namespace.to_owned(),
            name: name.to_owned(),
            subresource: subresource.to_owned(),
        }
    }
}

impl From<&Resource> for ResourceName {
    fn from(row: &Resource) -> Self {
        let is_preferred = resource_table::find(row.group(), row.plural())
            .is_some_and(|found| found.version() == row.version());
        let version = if is_preferred { "" } else { row.version() };
        let [group, plural, version] =
            [row.group(), row.plural(), version].map(|name| name.to_owned().into());
        Self { group, plural, version }
    }
}

impl From<&Arc<Resource>> for ResourceName {
    fn from(row: &Arc<Resource>) -> Self {
        Self::from(&**row)
    }
}

impl From<(&'static str, &'static str)> for ResourceName {
    fn from((group, plural): (&'static str, &'static str)) -> Self {
        Self { group: group.into(), plural: plural.into(), version: "".into() }
    }
}

impl From<&Self> for ResourceName {
    fn from(name: &Self) -> Self {
        name.clone()
    }
}
