//! Some writes read other objects of their namespace. Where those are many or large, even a small write is a large
//! request, so that its tenant pays for it.

use xebec_state::State;

use super::quota::QUOTAS;
use crate::Target;

/// Decoding this much takes a few milliseconds.
const MAX_SMALL_BYTES: usize = 256 << 10;

/// Whether a create, update or patch of this target can read much of its namespace.
pub(super) fn are_large(state: &State, target: &Target) -> bool {
    let resources: &[&str] = match (target.row.plural(), target.subresource.as_str()) {
        ("pods", "eviction") => &["policy/poddisruptionbudgets", "pods"],
        ("pods" | "persistentvolumeclaims", "" | "resize") => &[QUOTAS, "limitranges"],
        ("services", "") => &[QUOTAS, "services"],
        ("ingresses", "") => &[QUOTAS, "networking.k8s.io/ingresses"],
        (_, "") => &[QUOTAS],
        _ => &[],
    };
    let mut bytes = 0;
    resources.iter().flat_map(|resource| state.list(resource, Some(&target.namespace))).any(
        |(_, _, entry)| {
            bytes += entry.value.len();
            bytes > MAX_SMALL_BYTES
        },
    )
}

#[cfg(test)]
mod tests {
    use xebec_kinds::resource_table;
    use xebec_state::{Key, Operation, Transaction};

    use super::*;

    #[test]
    fn only_what_a_write_reads_makes_it_large() {
        let half = format!(r#"{{"a":"{}"}}"#, "x".repeat(MAX_SMALL_BYTES / 2));
        let put = |name| Operation::Put(Key::new("pods", "full", name), half.clone().into());
        let mut state = State::default();
        let transaction = Transaction { operations: ["a", "b"].map(put).into(), ..Transaction::default() };
        state.apply(&transaction, 1);
        let pods = resource_table::find("", "pods").expect("a kind");
        let large = [("full", "eviction"), ("full", ""), ("other", "eviction")].map(|(namespace, part)| {
            are_large(&state, &Target::object(pods, namespace, "a").subresource(part))
        });
        assert_eq!(large, [true, false, false]);
    }
}
