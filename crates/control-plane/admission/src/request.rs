//! A request as webhooks and policies see it.

use xebec_json::{Value, json};
use xebec_model::admission_request::{NAME, NAMESPACE, REQUEST_SUB_RESOURCE, SUB_RESOURCE};
use xebec_model::object::{API_VERSION, KIND};

/// What a request does. A patch is an update.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Operation {
    /// Creates an object, or posts one to a subresource.
    Create,
    /// Changes an object.
    Update,
    /// Deletes an object.
    Delete,
    /// Opens a stream or a proxy connection.
    Connect,
}

impl Operation {
    /// The operation as rules spell it.
    pub(crate) fn as_str(self) -> &'static str {
        match self {
            Self::Create => "CREATE",
            Self::Update => "UPDATE",
            Self::Delete => "DELETE",
            Self::Connect => "CONNECT",
        }
    }
}

/// A group and version in which a resource is served.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ServedVersion {
    /// The group, `""` for the core group.
    pub group: String,
    /// The version, such as `v1`.
    pub version: String,
}

/// The attributes of a request, without its objects.
#[derive(Clone, Debug)]
pub struct AdmissionRequest {
    /// What the request does.
    pub operation: Operation,
    /// The requested version, then the others that serve the same objects.
    pub versions: Vec<ServedVersion>,
    /// The plural, such as `pods`.
    pub resource: String,
    /// The subresource, `""` for the object itself.
    pub subresource: String,
    /// Whether the objects are in a namespace.
    pub namespaced: bool,
    /// The namespace. As in Kubernetes, that of a Namespace is its name.
    pub namespace: String,
    /// The object's name.
    pub name: String,
    /// The user as a `UserInfo`.
    pub user_info: Value,
    /// Whether nothing will be written.
    pub dry_run: bool,
    /// The `CreateOptions`, `UpdateOptions` or `DeleteOptions`; null for a connection.
    pub options: Value,
}

/// A request in the version that a rule has matched.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct RequestView {
    /// The `request` of an AdmissionReview, without its uid and objects.
    pub attributes: Value,
    /// The new object; null for a delete.
    pub object: Value,
    /// The stored object; null unless it is updated or deleted.
    pub old_object: Value,
}

impl AdmissionRequest {
    /// The view with objects that are in `self.versions[version]`.
    #[must_use]
    pub fn view(&self, version: usize, object: Value, old_object: Value) -> RequestView {
        let requested = &self.versions[0];
        let matched = &self.versions[version];
        let body = if object.is_null() { &old_object } else { &object };
        let api_version = API_VERSION.in_json().get(body);
        let (group, version) = api_version.split_once('/').unwrap_or(("", api_version));
        let shown = ServedVersion { group: group.into(), version: version.into() };
        // The body of a subresource, such as a Scale, is the same in all versions of the resource.
        let sent = if shown == *matched { requested } else { &shown };
        let kind = |at: &ServedVersion| json!({"group": at.group, "version": at.version, "kind": KIND.in_json().find(body)});
        let resource =
            |at: &ServedVersion| json!({"group": at.group, "version": at.version, "resource": self.resource});
        let mut attributes = json!({
            "kind": kind(&shown), "resource": resource(matched),
            "requestKind": kind(sent), "requestResource": resource(requested),
            "operation": self.operation.as_str(), "userInfo": self.user_info,
            "dryRun": self.dry_run, "options": self.options,
        });
        for (field, value) in [
            (SUB_RESOURCE, &self.subresource),
            (REQUEST_SUB_RESOURCE, &self.subresource),
            (NAMESPACE, &self.namespace),
            (NAME, &self.name),
        ] {
            field.in_json().set_or_omit(&mut attributes, value);
        }
        RequestView { attributes, object, old_object }
    }
}
