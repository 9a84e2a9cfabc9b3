//! Orders a merged list. Items that the patch orders follow its order. The others keep their order
//! and their position relative to them.

use serde_json::Value;

use super::item_identity::ItemIdentity;

/// Sorts `merged`. `element_order` is the order in the patch, `old` the original list.
pub(super) fn arrange(
    merged: Vec<Value>,
    element_order: &[Value],
    old: &[Value],
    identity: &ItemIdentity,
) -> Vec<Value> {
    let requested_position =
        |item: &Value| element_order.iter().position(|reference| identity.refers_to(reference, item));
    let old_position = |item: &Value| {
        let exact = old.iter().position(|other| identity.all_keys_equal(other, item));
        exact.or_else(|| old.iter().position(|other| identity.merge_keys_equal(other, item)))
    };
    let (mut ordered, rest): (Vec<_>, Vec<_>) =
        merged.into_iter().partition(|item| requested_position(item).is_some());
    // The sort is stable, since one entry of the order can match several items.
    ordered.sort_by_key(|item| requested_position(item));

    let mut ordered = ordered.into_iter().peekable();
    let mut rest = rest.into_iter().peekable();
    let mut arranged = Vec::with_capacity(ordered.len() + rest.len());
    loop {
        let rest_first = match (rest.peek(), ordered.peek()) {
            (None, None) => return arranged,
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (Some(left), Some(right)) => {
                old_position(left).zip(old_position(right)).is_some_and(|(left, right)| left < right)
            }
        };
        arranged.extend(if rest_first { rest.next() } else { ordered.next() });
    }
}
