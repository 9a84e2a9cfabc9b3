//! Orders a merged list. Items that the patch orders follow its order. The others keep their order
//! and their position relative to them.

use xebec_json::Value;

use super::indexed_list::ListIndex;

/// Sorts `merged`. `element_order` is the order in the patch, `old` the original list.
pub(super) fn arrange(merged: Vec<Value>, element_order: &ListIndex<'_>, old: &ListIndex<'_>) -> Vec<Value> {
    let old_position = |item: &Value| old.closest(item, || true);
    let (mut ordered, rest): (Vec<_>, Vec<_>) =
        merged.into_iter().partition(|item| element_order.reference_to(item).is_some());
    // The sort is stable, since one entry of the order can match several items.
    ordered.sort_by_cached_key(|item| element_order.reference_to(item));

    let with_position = |item: Value| (old_position(&item), item);
    let mut ordered = ordered.into_iter().map(with_position).peekable();
    let mut rest = rest.into_iter().map(with_position).peekable();
    let mut arranged = Vec::with_capacity(ordered.len() + rest.len());
    loop {
        let rest_first = match (rest.peek(), ordered.peek()) {
            (None, None) => return arranged,
            (Some(_), None) => true,
            (None, Some(_)) => false,
            (Some((left, _)), Some((right, _))) => left.zip(*right).is_some_and(|(left, right)| left < right),
        };
        arranged.extend(if rest_first { rest.next() } else { ordered.next() }.map(|(_, item)| item));
    }
}
