//! Warns about environment variables that a container sets twice.
//!
//! The last value wins. `kubectl apply` identifies variables by name and may drop one of them.

use std::collections::BTreeSet;

use crate::field_ref::FieldRef;

pub(super) fn check(container: &FieldRef<'_>, warnings: &mut Vec<String>) {
    let mut names = BTreeSet::new();
    for variable in container.items("env") {
        let (name, value) = (variable.text_of("name"), variable.text_of("value"));
        if names.insert(name) {
            continue;
        }
        // PATH="$(PATH):/more" extends the previous value, so it is not a mistake.
        let before = format!("$({name})");
        let extends = value.contains(&before) && value != before && !variable.key("valueFrom").is_set();
        if !extends {
            warnings.push(format!(
                "{}: {name:?} is set twice: the last value wins, and kubectl apply may drop one of them",
                variable.path
            ));
        }
    }
}
