//! Warns about environment variables that a container sets twice.
//!
//! The last value wins. `kubectl apply` identifies variables by name and may drop one of them.

use std::collections::BTreeSet;

use xebec_model::{Container, container, env_var};

use crate::field_ref::FieldRef;

pub(super) fn check(container: &FieldRef<'_, Container>, warnings: &mut Vec<String>) {
    let mut names = BTreeSet::new();
    for variable in container.items(container::ENV) {
        let name = variable.get(env_var::NAME);
        let value = variable.get(env_var::VALUE);
        if names.insert(name) {
            continue;
        }
        // PATH="$(PATH):/more" extends the previous value, so it is not a mistake.
        let before = format!("$({name})");
        let extends = value.contains(&before) && value != before && !variable.has(env_var::VALUE_FROM);
        if !extends {
            warnings.push(format!(
                "{}: {name:?} is set twice: the last value wins, and kubectl apply may drop one of them",
                variable.path
            ));
        }
    }
}
