//! Replaces a small file atomically and durably. Only its owner can read it.

use std::fs::{self, File};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

use serde::Serialize;

pub(crate) fn write_json(dir: &Path, name: &str, content: &impl Serialize) -> io::Result<()> {
    let temporary = dir.join(format!("{name}.part"));
    let mut file = File::options().write(true).create(true).truncate(true).mode(0o600).open(&temporary)?;
    file.write_all(&serde_json::to_vec_pretty(content)?)?;
    file.sync_all()?;
    fs::rename(&temporary, dir.join(name))?;
    File::open(dir)?.sync_all()
}
