//! Prints each warning of the server only once per command. A manifest with many objects of one kind triggers
//! the same warning many times.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

/// Wraps `print` so that each text is printed once.
pub(crate) fn deduplicated(
    print: impl Fn(&str) + Send + Sync + 'static,
) -> impl Fn(&str) + Send + Sync + 'static {
    let printed = Mutex::new(BTreeSet::new());
    move |text| {
        let is_new = printed.lock().unwrap_or_else(PoisonError::into_inner).insert(text.to_owned());
        if is_new {
            print(text);
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;

    #[test]
    fn a_warning_is_printed_once() {
        let printed = Arc::new(Mutex::new(Vec::new()));
        let lines = printed.clone();
        let warn =
            deduplicated(move |text| lines.lock().expect("lock is not poisoned").push(text.to_owned()));
        ["a", "b", "a", "b", "c"].into_iter().for_each(warn);
        assert_eq!(*printed.lock().expect("lock is not poisoned"), ["a", "b", "c"]);
    }
}
