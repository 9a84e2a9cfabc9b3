//! An object before and after a change, so that a controller can skip changes of fields that it does not
//! read. This only saves work: a plan never depends on the earlier version.

use xebec_apimachinery::object::Object;

use crate::view::ClusterView;

/// The two versions of an updated object. Empty for one that was created, replaced or deleted.
pub(crate) struct ObjectUpdate(Option<(Object, Object)>);

impl ObjectUpdate {
    /// Reads the versions of an object that [`crate::Controller::keys`] was called with.
    pub(crate) fn read(view: &dyn ClusterView, resource: &str, object: &Object) -> Self {
        let namespace = object.namespace();
        let name = object.name();
        let before = view.previous(resource, namespace, name);
        let versions = before.and_then(|before| Some((before, view.get(resource, namespace, name)?)));
        Self(versions.filter(|(before, after)| before.uid() == after.uid()))
    }

    /// Whether the change may matter to a controller that reads only these facts.
    pub(crate) fn changes<T: PartialEq>(&self, facts: impl Fn(&Object) -> T) -> bool {
        self.0.as_ref().is_none_or(|(before, after)| facts(before) != facts(after))
    }
}
