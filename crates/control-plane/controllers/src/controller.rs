//! The interface between a controller and its driver: which keys a change affects, and how to
//! reconcile one key.

use jiff::Timestamp;
use xebec_apimachinery::object::Object;

use crate::plan::Plan;
use crate::view::ClusterView;

/// The key of an object to reconcile.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ObjectKey {
    /// The storage name, such as `apps/deployments`.
    pub resource: String,
    /// `""` for cluster-scoped objects.
    pub namespace: String,
    /// The object's name.
    pub name: String,
}

impl ObjectKey {
    /// Creates a key.
    pub fn new(resource: impl Into<String>, namespace: impl Into<String>, name: impl Into<String>) -> Self {
        Self { resource: resource.into(), namespace: namespace.into(), name: name.into() }
    }

    /// Creates the key of an object that is stored under `resource`.
    #[must_use]
    pub fn from_object(resource: &str, object: &Object) -> Self {
        Self::new(resource, object.namespace(), object.name())
    }
}

/// A controller: the decisions of a control loop, without the loop.
///
/// The driver keeps a deduplicated queue of keys for each controller. It fills the queue from
/// [`Controller::initial_keys`] when it becomes the leader, and from [`Controller::keys`] for every
/// event. It never reconciles the same key twice at a time. It calls [`Controller::reconcile`] only
/// with a view that includes its own writes.
pub trait Controller: Send + Sync {
    /// A short name for logs, events and the user agent, such as `deployment`.
    fn name(&self) -> &'static str;

    /// The keys to reconcile after `object` changed. For a deletion, `object` is the last version,
    /// which the view no longer has.
    fn keys(&self, view: &dyn ClusterView, resource: &str, object: &Object) -> Vec<ObjectKey>;

    /// Plans the writes that bring the cluster closer to the desired state of the key's object.
    fn reconcile(&self, view: &dyn ClusterView, key: &ObjectKey, now: Timestamp) -> Plan;

    /// All keys to reconcile when a new leader starts.
    fn initial_keys(&self, view: &dyn ClusterView) -> Vec<ObjectKey>;
}
