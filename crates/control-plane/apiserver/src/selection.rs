//! Finds the objects that a list or watch asks for. They stay stored bytes unless they need a conversion.

pub(crate) mod object_filter;
pub(crate) mod object_scan;
pub(crate) mod projection;

/// The most objects or events that are processed in one step.
const MAX_BATCH_ITEMS: usize = 256;
/// A batch ends with the item that reaches this size.
const BATCH_BYTES: usize = 256 << 10;

/// The first items, as many as one step may process. Empty only if there are none.
pub(crate) fn take_batch<T>(items: impl Iterator<Item = T>, bytes: impl Fn(&T) -> usize) -> Vec<T> {
    let mut total = 0;
    let has_room = |item: &T| {
        let has_room = total < BATCH_BYTES;
        total += bytes(item);
        has_room
    };
    items.take(MAX_BATCH_ITEMS).take_while(has_room).collect()
}
