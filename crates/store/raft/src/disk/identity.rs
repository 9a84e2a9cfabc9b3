//! The identity of a master: its random Raft id and its cluster's id, in `meta.json` of the data
//! folder.
//!
//! An id belongs to one log forever. Reusing it with another log could form two quorums (openraft
//! issue 2002).

use std::path::{Path, PathBuf};
use std::{fs, io};

use serde::{Deserialize, Serialize};
use xebec_json::Value;

use crate::disk::data_dir_error::describe_io_error;
use crate::disk::private_file;

/// The name of the file in the data folder.
pub const FILE: &str = "meta.json";
/// The format with a write-ahead log, encrypted or not. Formats 1 (plain) and 2 (encrypted) have a log in sled.
pub(crate) const WAL_FORMAT: u32 = 3;
/// The newest format that this binary reads.
const FORMAT: u32 = WAL_FORMAT;
/// The fields that this version writes.
const FIELDS: [&str; 4] = ["raft_id", "cluster_id", "format", "removed"];

/// The content of `meta.json`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Identity {
    /// Random, never zero.
    pub raft_id: u64,
    /// The cluster's id, shared by all of its masters.
    pub cluster_id: String,
    /// The format version of the data folder.
    pub format: u32,
    /// This master was removed from the cluster permanently.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub removed: bool,
}

/// Why the identity of a data folder cannot be used.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    /// The file cannot be read or written.
    #[error("{}", describe_io_error(.path, .source))]
    Io {
        /// The file.
        path: PathBuf,
        /// The underlying error.
        source: io::Error,
    },
    /// The file is damaged.
    #[error("{path}: {source}: the data folder is damaged; {}", rejoin_instructions(.path, .name))]
    Damaged {
        /// The file.
        path: PathBuf,
        /// The master's name.
        name: String,
        /// The parser's error.
        source: serde_json::Error,
    },
    /// A newer version of Xebec wrote the file.
    #[error("{path}: format {found} is newer than this binary's {FORMAT}: upgrade this master")]
    Newer {
        /// The file.
        path: PathBuf,
        /// The format found.
        found: u64,
    },
    /// The file has a field that this version does not know.
    #[error("{path}: field {field:?} is from a newer Xebec: upgrade this master")]
    UnknownField {
        /// The file.
        path: PathBuf,
        /// The unknown field.
        field: String,
    },
}

impl Identity {
    /// The identity of a new member.
    #[must_use]
    pub fn new(raft_id: u64, cluster_id: &str) -> Self {
        Self { raft_id, cluster_id: cluster_id.to_owned(), format: FORMAT, removed: false }
    }

    /// Whether a data folder belongs to a cluster. A folder that cannot be read does not count as new.
    pub(crate) fn exists(dir: &Path) -> Result<bool, IdentityError> {
        let path = dir.join(FILE);
        match path.try_exists() {
            Err(error) if error.kind() == io::ErrorKind::NotADirectory => Ok(false),
            found => found.map_err(|source| IdentityError::Io { path, source }),
        }
    }

    /// Reads the identity of a data folder. `None` if it has none yet.
    ///
    /// # Errors
    /// [`IdentityError`].
    pub fn load(dir: &Path, name: &str) -> Result<Option<Self>, IdentityError> {
        let path = dir.join(FILE);
        let text = match fs::read(&path) {
            Ok(text) => text,
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            Err(source) => return Err(IdentityError::Io { path, source }),
        };
        let damaged = |source| IdentityError::Damaged { path: path.clone(), name: name.to_owned(), source };
        let fields: xebec_json::Map = serde_json::from_slice(&text).map_err(damaged)?;
        // Check the format first: data of a newer version is not damaged.
        #[allow(clippy::disallowed_methods, reason = "this file is not an object")]
        if let Some(found) =
            fields.get("format").and_then(Value::as_u64).filter(|found| *found > FORMAT.into())
        {
            return Err(IdentityError::Newer { path, found });
        }
        let (known, unknown): (Vec<_>, Vec<_>) =
            fields.into_iter().partition(|(field, _)| FIELDS.contains(&field.as_str()));
        // A newer version adds fields. A damaged name also takes one away.
        let identity =
            xebec_json::from_value(&Value::Object(known.into_iter().collect())).map_err(damaged)?;
        match unknown.into_iter().next() {
            Some((field, _)) => Err(IdentityError::UnknownField { path, field: field.into() }),
            None => Ok(Some(identity)),
        }
    }

    /// Writes the identity atomically and durably.
    ///
    /// # Errors
    /// [`IdentityError::Io`].
    pub fn store(&self, dir: &Path) -> Result<(), IdentityError> {
        private_file::write_json(dir, FILE, self)
            .map_err(|source| IdentityError::Io { path: dir.join(FILE), source })
    }
}

/// Instructions for a master whose data folder, the parent of `path`, cannot be used.
#[must_use]
pub fn rejoin_instructions(path: &Path, name: &str) -> String {
    let join_steps = fresh_join_instructions(path.parent().unwrap_or(path));
    format!(
        "to rejoin: remove the old member (`xctl cluster remove-master {name}`), {join_steps}; in a cluster \
         of one or two masters, restore a backup instead"
    )
}

/// Instructions for joining with a free name and an unusable data folder.
#[must_use]
pub fn fresh_join_instructions(folder: &Path) -> String {
    let folder = folder.display();
    format!(
        "move {folder} aside, save a master token (`xctl token create --master`) to token_file, list the \
         other masters in join, and restart"
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn identity_round_trips() {
        let dir = tempfile::tempdir().expect("temporary folder");
        assert_eq!(Identity::load(dir.path(), "m1").expect("missing file is not an error"), None);
        let identity = Identity::new(42, "c-1");
        identity.store(dir.path()).expect("stored");
        let text = fs::read_to_string(dir.path().join(FILE)).expect("exists");
        assert!(!text.contains("removed"), "only a removed master has this field: {text}");
        assert_eq!(Identity::load(dir.path(), "m1").expect("exists"), Some(identity.clone()));
        let removed = Identity { removed: true, ..identity };
        removed.store(dir.path()).expect("stored");
        assert_eq!(Identity::load(dir.path(), "m1").expect("exists"), Some(removed));
    }

    #[test]
    fn newer_identity_is_not_reported_as_damaged() {
        let dir = tempfile::tempdir().expect("temporary folder");
        let refused = |text: &str| {
            fs::write(dir.path().join(FILE), text).expect("written");
            let refused = Identity::load(dir.path(), "m1").expect_err("refused").to_string();
            refused.replace(&dir.path().display().to_string(), "DIR")
        };
        let newer = refused(r#"{"raft_id": 1, "cluster_id": "c", "format": 4, "shard": 7}"#);
        assert_eq!(newer, "DIR/meta.json: format 4 is newer than this binary's 3: upgrade this master");
        let unknown = refused(r#"{"raft_id": 1, "cluster_id": "c", "format": 1, "shard": 7}"#);
        assert_eq!(unknown, "DIR/meta.json: field \"shard\" is from a newer Xebec: upgrade this master");
    }

    #[test]
    fn damaged_identity_error_says_how_to_rejoin() {
        let dir = tempfile::tempdir().expect("temporary folder");
        for text in ["", "{", r#"{"raft_ie": 1, "cluster_id": "c", "format": 1}"#] {
            fs::write(dir.path().join(FILE), text).expect("written");
            let error = Identity::load(dir.path(), "m1").expect_err("damaged").to_string();
            let expected = "to rejoin: remove the old member (`xctl cluster remove-master m1`), move ";
            assert!(error.contains(expected), "{error}");
        }
    }
}
