//! The kubeconfig files that `config` shows as one, and which of them a change goes to.
//!
//! As in kubectl, an entry is changed in the first file that has it. New entries and `current-context` go to the
//! first file. Files without a change are not written.

#![allow(clippy::disallowed_methods, reason = "a kubeconfig is not in the schema")]

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result, ensure};
use xebec_files::text_file;
use xebec_json::Value;
use xebec_schema::text_format::yaml;

use super::{Mapping, current_context, has_name};
use crate::cli::kubeconfig_paths::KubeconfigPaths;

/// At least one file, in the order of their precedence.
pub(super) struct KubeconfigFiles {
    files: Vec<EditedFile>,
}

pub(super) struct EditedFile {
    pub(super) path: PathBuf,
    pub(super) content: Mapping,
    /// The content as it was read.
    original: Mapping,
}

impl KubeconfigFiles {
    pub(super) fn read(paths: &KubeconfigPaths) -> Result<Self> {
        Ok(Self { files: paths.to_read()?.into_iter().map(EditedFile::read).collect::<Result<_>>()? })
    }

    /// Like [`Self::read`], but begins a new file if none exists.
    pub(super) fn read_or_create(paths: &KubeconfigPaths) -> Result<Self> {
        match paths.to_create() {
            Some(path) => Ok(Self { files: vec![EditedFile::new(path.clone(), Mapping::new())] }),
            None => Self::read(paths),
        }
    }

    /// All files as one. The first that sets a key, or has an entry of some name, decides it.
    pub(super) fn merged(&self) -> Mapping {
        let mut merged = Mapping::new();
        for (key, later) in self.files.iter().flat_map(|file| &file.content) {
            match (merged.entry(key.clone()).or_insert(Value::Null), later) {
                (Value::Array(entries), Value::Array(later)) => {
                    for entry in later {
                        if entries.iter().all(|known| known["name"] != entry["name"]) {
                            entries.push(entry.clone());
                        }
                    }
                    entries.sort_by(|a, b| a["name"].as_str().cmp(&b["name"].as_str()));
                }
                (value, _) if value.is_null() || *value == "" => *value = later.clone(),
                _ => {}
            }
        }
        merged
    }

    /// The file in which to change or create an entry of a list such as `contexts`.
    pub(super) fn file_for(&mut self, list: &str, name: &str) -> &mut EditedFile {
        let has_entry = |file: &EditedFile| {
            let entries = file.content.get(list).and_then(Value::as_array);
            entries.is_some_and(|entries| entries.iter().any(|entry| has_name(entry, name)))
        };
        let index = self.files.iter().position(has_entry).unwrap_or(0);
        &mut self.files[index]
    }

    pub(super) fn set_current_context(&mut self, name: &str) {
        if current_context(&self.merged()) != name {
            self.files[0].content.insert("current-context", name.into());
        }
    }

    /// Writes each changed file atomically, readable by its owner only.
    pub(super) fn save(&self) -> Result<()> {
        for file in self.files.iter().filter(|file| file.content != file.original) {
            file.write().with_context(|| format!("cannot write {}", file.path.display()))?;
        }
        Ok(())
    }
}

impl EditedFile {
    fn new(path: PathBuf, content: Mapping) -> Self {
        Self { path, original: content.clone(), content }
    }

    fn read(path: PathBuf) -> Result<Self> {
        let text = std::fs::read(&path).and_then(text_file::decode);
        let text = text.with_context(|| format!("cannot read {}", path.display()))?;
        let content = yaml::deserialize(&text).with_context(|| format!("kubeconfig {}", path.display()))?;
        Ok(Self::new(path, content))
    }

    fn write(&self) -> Result<()> {
        // A write replaces its path, and people put /dev/null into `KUBECONFIG`.
        ensure!(self.path.is_file() || !self.path.exists(), "it is not a regular file");
        let mut content = self.content.clone();
        content.entry("apiVersion").or_insert("v1".into());
        content.entry("kind").or_insert("Config".into());
        xebec_files::create_folder(self.path.parent().unwrap_or(Path::new(".")))?;
        Ok(xebec_files::write_shared_file(&self.path, yaml::to_string(&content.into()).as_bytes())?)
    }
}
