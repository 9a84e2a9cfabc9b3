//! One tree of a sled database, which closes without a panic on a failing disk.
//!
//! sled syncs its file once more when it closes, and unwraps the result. Everything that counts was flushed
//! before, so that failure is a warning here.

use std::cell::Cell;
use std::ops::Deref;
use std::panic::{self, AssertUnwindSafe};
use std::path::Path;
use std::sync::Once;

use crate::disk::database::{self, DatabaseError, panic_message};

thread_local! {
    static IS_CLOSING: Cell<bool> = const { Cell::new(false) };
}

/// sled closes the database only after every tree is dropped.
pub(crate) struct SledTree(Option<(sled::Tree, sled::Db)>);

impl SledTree {
    pub(crate) fn open(path: &Path, name: &str) -> Result<Self, DatabaseError> {
        static HOOK: Once = Once::new();
        HOOK.call_once(|| {
            let report = panic::take_hook();
            panic::set_hook(Box::new(move |panic| {
                if !IS_CLOSING.get() {
                    report(panic);
                }
            }));
        });
        let db = database::open(path)?;
        match db.open_tree(name) {
            Ok(tree) => Ok(Self(Some((tree, db)))),
            Err(source) => {
                close(db);
                Err(DatabaseError::Sled { what: format!("open {}", path.display()), source })
            }
        }
    }
}

impl Deref for SledTree {
    type Target = sled::Tree;

    fn deref(&self) -> &sled::Tree {
        &self.0.as_ref().expect("only `drop` takes the tree").0
    }
}

impl Drop for SledTree {
    fn drop(&mut self) {
        close(self.0.take());
    }
}

fn close<T>(handles: T) {
    IS_CLOSING.set(true);
    let closed = panic::catch_unwind(AssertUnwindSafe(|| drop(handles)));
    IS_CLOSING.set(false);
    if let Err(panic) = closed {
        tracing::warn!(error = panic_message(&*panic), "failed to close a database: check the disk");
    }
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::os::fd::AsRawFd as _;

    use super::*;

    #[test]
    #[allow(unsafe_code, reason = "replaces a descriptor that sled owns")]
    fn a_failed_sync_at_the_end_loses_nothing() {
        let folder = tempfile::tempdir().expect("a folder");
        let tree = SledTree::open(folder.path(), "tree").expect("it opens");
        tree.insert("key", "value").and_then(|_| tree.flush()).expect("it is written");
        let mut descriptors = fs::read_dir("/proc/self/fd").expect("a listing").flatten();
        let file = descriptors.find(|it| fs::read_link(it.path()).ok() == Some(folder.path().join("db")));
        let number = file.expect("sled's file").file_name().to_string_lossy().parse().expect("a number");
        let without_sync = fs::File::create("/dev/null").expect("it opens");
        assert!(without_sync.sync_all().is_err());
        // SAFETY: both descriptors are open, and each keeps its owner.
        assert_eq!(unsafe { libc::dup2(without_sync.as_raw_fd(), number) }, number);
        drop(tree);
        let tree = SledTree::open(folder.path(), "tree").expect("it opens again");
        assert_eq!(tree.get("key"), Ok(Some("value".into())));
    }
}
