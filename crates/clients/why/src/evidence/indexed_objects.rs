//! The objects of one kind, with indexes that are built on first use. Explaining every object of a cluster would
//! otherwise read all pods for each.

use std::collections::HashMap;
use std::sync::{Arc, OnceLock};

use xebec_apimachinery::object::Object;
use xebec_model::event::{self, involved_object};
use xebec_model::pod::node_name;

#[derive(Clone, Copy)]
pub(crate) enum IndexKey {
    Name,
    ControllerUid,
    /// The value of any label.
    LabelValue,
    /// The name of a pod's node.
    Node,
    /// The reason of an event.
    EventReason,
    /// The name of an event's object.
    EventSubject,
}

pub(super) struct IndexedObjects {
    pub(super) all: Vec<Arc<Object>>,
    indexes: [OnceLock<HashMap<String, Vec<usize>>>; IndexKey::EventSubject as usize + 1],
}

impl IndexedObjects {
    pub(super) fn new(all: Vec<Arc<Object>>) -> Self {
        Self { all, indexes: Default::default() }
    }

    /// Keeps the order of the objects.
    pub(super) fn find<'a>(
        &'a self,
        key: IndexKey,
        value: &str,
    ) -> impl Iterator<Item = &'a Object> + use<'a> {
        let positions = self.indexes[key as usize].get_or_init(|| self.build(key)).get(value);
        positions.into_iter().flatten().map(|position| &*self.all[*position])
    }

    fn build(&self, key: IndexKey) -> HashMap<String, Vec<usize>> {
        let mut index = HashMap::<_, Vec<_>>::new();
        for (position, object) in self.all.iter().enumerate() {
            let values = match key {
                IndexKey::Name => vec![object.name()],
                IndexKey::ControllerUid => Vec::from_iter(object.controller_uid()),
                IndexKey::LabelValue => object.labels().map(|(_, value)| value).collect(),
                IndexKey::Node => Vec::from_iter(node_name(object)),
                IndexKey::EventReason => vec![event::REASON.get(object)],
                IndexKey::EventSubject => vec![involved_object::NAME.get(object)],
            };
            values.into_iter().for_each(|value| index.entry(value.to_owned()).or_default().push(position));
        }
        index.values_mut().for_each(Vec::dedup);
        index
    }
}
