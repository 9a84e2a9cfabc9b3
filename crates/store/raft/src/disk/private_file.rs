//! Replaces a small file atomically and durably. Only its owner can read it.

use std::io;
use std::path::Path;

use serde::Serialize;

pub(crate) fn write_json(dir: &Path, name: &str, content: &impl Serialize) -> io::Result<()> {
    xebec_files::write_durably(&dir.join(name), &serde_json::to_vec_pretty(content)?)
}
