//! `hostPath` volumes: files and folders of the host, checked against the type that the pod expects.

use std::fs;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;

/// Creates missing files and folders if the type allows it. A path without a type also gets its folder, as in
/// other container runtimes.
///
/// # Errors
/// The path is not of the expected type.
pub(super) fn set_up(path: &str, kind: &str) -> Result<(), String> {
    let there = Path::new(path);
    let failed = |error: std::io::Error| format!("hostPath {path:?}: {error}");
    if matches!(kind, "" | "DirectoryOrCreate") && !there.exists() {
        let mode = fs::Permissions::from_mode(0o755);
        fs::create_dir_all(there).and_then(|()| fs::set_permissions(there, mode)).map_err(failed)?;
    }
    if kind == "FileOrCreate" && !there.exists() {
        fs::File::create(there).map_err(failed)?;
    }
    let found = fs::metadata(there).ok().map(|metadata| metadata.file_type());
    let fits = match (kind, found) {
        ("", _) => true,
        (_, None) => false,
        ("Directory" | "DirectoryOrCreate", Some(found)) => found.is_dir(),
        ("File" | "FileOrCreate", Some(found)) => found.is_file(),
        ("Socket", Some(found)) => found.is_socket(),
        ("CharDevice", Some(found)) => found.is_char_device(),
        ("BlockDevice", Some(found)) => found.is_block_device(),
        _ => false,
    };
    if fits { Ok(()) } else { Err(format!("hostPath {path:?} is no {kind}")) }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_must_have_the_expected_type() {
        let dir = tempfile::tempdir().expect("a folder");
        let there = |name: &str| dir.path().join(name);
        let path = |name: &str| there(name).display().to_string();
        assert_eq!(set_up(&path("made"), "DirectoryOrCreate"), Ok(()));
        assert_eq!(set_up(&path("file"), "FileOrCreate"), Ok(()));
        for (name, kind, fits) in [
            ("made", "Directory", true),
            ("made", "File", false),
            ("file", "File", true),
            ("file", "Socket", false),
            ("gone", "Directory", false),
            ("gone", "", true),
        ] {
            let wanted = if fits { Ok(()) } else { Err(format!("hostPath {:?} is no {kind}", path(name))) };
            assert_eq!(set_up(&path(name), kind), wanted, "{name} {kind}");
        }
        assert!(there("gone").is_dir(), "it is made as a folder");
        assert_eq!(set_up("/dev/null", "CharDevice"), Ok(()));
    }
}
