//! The target of a request: a collection, an object, or a subresource.

use std::fmt;
use std::sync::Arc;

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_kinds::registry::KindRegistry;
use xebec_kinds::resource::Resource;
use xebec_kinds::resource_table;
use xebec_state::Key;
use xebec_validation::object_part::ObjectPart;

/// A resource, with the namespace, name and subresource of a request.
#[derive(Clone)]
pub struct Target {
    /// The kind.
    pub row: Arc<Resource>,
    /// The namespace, `""` for cluster scope, or for all namespaces in a list or watch.
    pub namespace: String,
    /// The name, `""` for a collection.
    pub name: String,
    /// The subresource, `""` for the object itself.
    pub subresource: String,
}

impl fmt::Debug for Target {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}/{}", self.resource(), self.namespace, self.name)
    }
}

impl Target {
    /// A collection. An empty namespace means cluster scope or all namespaces.
    #[must_use]
    pub fn collection(row: &Arc<Resource>, namespace: &str) -> Self {
        let namespace = if row.namespaced { namespace } else { "" };
        Self {
            row: row.clone(),
            namespace: namespace.into(),
            name: String::new(),
            subresource: String::new(),
        }
    }

    /// An object.
    #[must_use]
    pub fn object(row: &Arc<Resource>, namespace: &str, name: &str) -> Self {
        Self { name: name.into(), ..Self::collection(row, namespace) }
    }

    /// The target of an object, by its `apiVersion`, `kind` and metadata.
    ///
    /// # Errors
    /// `NotFound` for an unknown kind.
    pub fn from_object(object: &Object) -> Result<Self, ApiError> {
        let row = resource_table::by_kind(object.api_version(), object.kind()).ok_or_else(|| {
            let message =
                format!("no matches for kind {:?} in version {:?}", object.kind(), object.api_version());
            ApiError::new(Reason::NotFound, message)
        })?;
        Ok(Self::object(row, object.namespace(), object.name()))
    }

    /// The target that a request names among the built-in kinds. An empty version means the preferred one.
    ///
    /// # Errors
    /// `NotFound` for an unknown resource, version or subresource; `BadRequest` for a namespace with a
    /// cluster-scoped resource.
    pub fn new(
        group: &str,
        version: &str,
        plural: &str,
        namespace: &str,
        name: &str,
        subresource: &str,
    ) -> Result<Self, ApiError> {
        Self::in_registry(&KindRegistry::default(), group, version, plural, namespace, name, subresource)
    }

    /// Like [`Target::new`], among the kinds of a cluster.
    pub(crate) fn in_registry(
        kinds: &KindRegistry,
        group: &str,
        version: &str,
        plural: &str,
        namespace: &str,
        name: &str,
        subresource: &str,
    ) -> Result<Self, ApiError> {
        let row = kinds.find_version(group, version, plural).or_else(|| {
            let review = resource_table::find_review(group, plural);
            review.filter(|row| version.is_empty() || row.version() == version)
        });
        let row = row.ok_or_else(|| unknown(group, version, plural))?;
        if !subresource.is_empty() && !row.has_subresource(subresource) {
            return Err(unknown(group, version, &format!("{plural}/{subresource}")));
        }
        let target = Self { subresource: subresource.into(), ..Self::object(row, "", name) };
        let target = Self { namespace: namespace.into(), ..target };
        target.check_scope(false)?;
        Ok(target)
    }

    /// The subresource of the same object.
    #[must_use]
    pub fn subresource(mut self, subresource: &str) -> Self {
        subresource.clone_into(&mut self.subresource);
        self
    }

    /// The part of the object that the target names, if it can be written.
    pub(crate) fn part(&self) -> Option<ObjectPart> {
        ObjectPart::from_subresource(&self.subresource)
    }

    /// The key in the store.
    #[must_use]
    pub fn key(&self) -> Key {
        Key::new(self.row.storage_name(), &self.namespace, &self.name)
    }

    /// The resource as RBAC rules name it: `pods` or `pods/status`.
    #[must_use]
    pub fn resource(&self) -> String {
        if self.subresource.is_empty() {
            self.row.plural().to_owned()
        } else {
            format!("{}/{}", self.row.plural(), self.subresource)
        }
    }

    /// The namespace whose roles apply. As in Kubernetes, a Namespace is inside itself, so that a role
    /// in it can grant access to it, except for creating it.
    pub(crate) fn rbac_namespace(&self, verb: &str) -> &str {
        let is_namespace = self.row.group().is_empty() && self.row.plural() == "namespaces";
        if is_namespace && verb != "create" { &self.name } else { &self.namespace }
    }

    /// The error `pods "web" not found`.
    #[must_use]
    pub fn not_found(&self) -> ApiError {
        ApiError::not_found(self.row.group(), self.row.plural(), &self.name)
    }

    /// The error `Operation cannot be fulfilled on pods "web": …`.
    #[must_use]
    pub fn conflict(&self, detail: &str) -> ApiError {
        let mut error = ApiError::conflict(self.row.group(), self.row.plural(), &self.name);
        let resource = self.qualified();
        error.message = format!("Operation cannot be fulfilled on {resource} {:?}: {detail}", self.name);
        error
    }

    /// The resource with its group: `deployments.apps` or `pods`.
    #[must_use]
    pub fn qualified(&self) -> String {
        if self.row.group().is_empty() {
            self.resource()
        } else {
            format!("{}.{}", self.resource(), self.row.group())
        }
    }

    /// Checks that a namespaced resource has a namespace, if one is needed, and that a cluster-scoped
    /// one has none.
    ///
    /// # Errors
    /// `BadRequest`.
    pub fn check_scope(&self, needs_namespace: bool) -> Result<(), ApiError> {
        if !self.row.namespaced && !self.namespace.is_empty() {
            let message = format!("{} are cluster-scoped: leave the namespace out", self.qualified());
            return Err(bad_request(message));
        }
        if self.row.namespaced && self.namespace.is_empty() && needs_namespace {
            return Err(bad_request(format!("a namespace is required for {}", self.qualified())));
        }
        Ok(())
    }

    /// Rejects an empty name.
    ///
    /// # Errors
    /// `BadRequest`.
    pub fn check_name(&self) -> Result<(), ApiError> {
        if self.name.is_empty() {
            return Err(bad_request("resource name may not be empty"));
        }
        Ok(())
    }
}

fn unknown(group: &str, version: &str, plural: &str) -> ApiError {
    let group = if group.is_empty() { "core" } else { group };
    let version = if version.is_empty() { String::new() } else { format!(" in version {version:?}") };
    let message = format!(
        "the server has no resource {plural:?} in group {group:?}{version}; `Discover` lists all resources"
    );
    ApiError::new(Reason::NotFound, message)
}
