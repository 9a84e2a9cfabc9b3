//! The rules with their former signatures, for crates that do not use checked fields yet.

#![allow(missing_docs, clippy::must_use_candidate)]

pub mod pod {
    use serde_json::Value;
    use xebec_api::object::Object;

    use crate::Container;
    pub use crate::pod::*;
    pub use crate::resources::{Resources, limits, requests};

    pub fn condition<'a>(object: &'a Object, kind: &str) -> Option<&'a Value> {
        crate::condition::find(object, kind).map(crate::Condition::json)
    }
    pub fn phase(pod: &Object) -> &str {
        crate::pod::phase(pod).as_str()
    }
    pub fn qos_class(pod: &Object) -> &'static str {
        crate::resources::qos_class(pod).as_str()
    }
    pub fn is_sidecar(container: &Value) -> bool {
        crate::container::is_sidecar(Container::from_json(container))
    }
    pub fn container_requests(container: &Value) -> Resources {
        crate::resources::container_requests(Container::from_json(container))
    }
    pub fn extended_resource_mappings(pod: &Object) -> impl Iterator<Item = &Value> {
        status::extended_resource_claim_status::REQUEST_MAPPINGS.get(pod).map(crate::field::Part::json)
    }
    pub fn sum_containers<T: Clone + Default>(
        pod: &Object,
        amounts: impl Fn(&Value) -> T,
        add: impl Fn(&mut T, &T),
        raise_to: impl Fn(&mut T, &T),
    ) -> T {
        crate::resources::sum_containers(pod, |container| amounts(container.json()), add, raise_to)
    }

    impl Resources {
        pub fn from_untyped(list: Option<&Value>) -> Self {
            use crate::field::{FieldType, Map};
            list.and_then(Map::read).map(Self::from_quantities).unwrap_or_default()
        }
    }

    impl crate::node_affinity::NodeAffinity {
        pub fn from_untyped(selector: &Value) -> Self {
            Self::from_node_selector(crate::NodeSelector::from_json(selector))
        }
    }
}

pub mod storage {
    pub use crate::storage::*;

    pub fn claim_name(pod: &xebec_api::object::Object, volume: &serde_json::Value) -> Option<String> {
        crate::storage::claim_name(pod, crate::Volume::from_json(volume))
    }
}
