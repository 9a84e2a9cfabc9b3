//! The target of a request.

use xebec_model::ResourceName;
use xebec_rpc::v1;

/// `name` is `""` for the collection.
pub(crate) fn new(resource: &ResourceName, namespace: &str, name: &str, subresource: &str) -> v1::Target {
    v1::Target {
        group: resource.group.clone().into_owned(),
        version: resource.version.clone().into_owned(),
        resource: resource.plural.clone().into_owned(),
        namespace: namespace.to_owned(),
        name: name.to_owned(),
        subresource: subresource.to_owned(),
    }
}
