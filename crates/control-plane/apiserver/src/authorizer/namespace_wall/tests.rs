//! What reaches beyond a namespace, without a server. `crate::tests::namespace_wall` has the requests.

mod edit_matrix;
mod hosts;

use xebec_apimachinery::object::Object;
use xebec_json::Value;
use xebec_state::{Key, Operation, State, Transaction};

fn object(value: &Value) -> Object {
    Object::from_json(value.to_string().as_bytes()).expect("an object")
}

/// A state with objects, each with the storage name of its resource.
fn state_with(objects: &[(&str, Value)]) -> State {
    let put = |(resource, value): &(&str, Value)| {
        let object = object(value);
        Operation::Put(Key::new(resource, object.namespace(), object.name()), object.to_json().into())
    };
    let mut state = State::default();
    state.apply(&Transaction { operations: objects.iter().map(put).collect(), ..Transaction::default() }, 1);
    state
}
