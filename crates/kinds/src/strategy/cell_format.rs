//! Cell formats that the printer columns of several kinds share.

/// The maximum number of items in a cell. The rest is shown as a count.
const MAX_ITEMS: usize = 3;

/// The text, or `<none>` if it is empty.
pub(super) fn or_none(text: &str) -> String {
    if text.is_empty() { "<none>" } else { text }.to_owned()
}

/// A list as `a,b,c + 2 more...`, or `placeholder` if it is empty.
pub(super) fn truncated_list(items: impl Iterator<Item = String>, placeholder: &str) -> String {
    let items: Vec<String> = items.collect();
    match items.len() {
        0 => placeholder.to_owned(),
        1..=MAX_ITEMS => items.join(","),
        count => format!("{} + {} more...", items[..MAX_ITEMS].join(","), count - MAX_ITEMS),
    }
}
