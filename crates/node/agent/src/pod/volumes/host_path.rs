//! `hostPath` volumes: files and folders of the host, checked against the type that the pod expects.

use std::fs;
use std::os::unix::fs::{FileTypeExt, PermissionsExt};
use std::path::Path;

use super::error::VolumeError;

/// Creates missing files and folders if the type allows it. A path without a type also gets its folder, as in
/// other container runtimes.
///
/// # Errors
/// The path is not of the expected type.
pub(super) fn set_up(path: &str, kind: &str) -> Result<(), VolumeError> {
    let host_path = Path::new(path);
    let describe = |source| VolumeError::Host { subject: format!("hostPath {path:?}"), source };
    if matches!(kind, "" | "DirectoryOrCreate") && !host_path.exists() {
        let mode = fs::Permissions::from_mode(0o755);
        fs::create_dir_all(host_path)
            .and_then(|()| fs::set_permissions(host_path, mode))
            .map_err(describe)?;
    }
    if kind == "FileOrCreate" && !host_path.exists() {
        fs::File::create(host_path).map_err(describe)?;
    }
    let found = fs::metadata(host_path).ok().map(|metadata| metadata.file_type());
    let has_type = match (kind, found) {
        ("", _) => true,
        (_, None) => false,
        ("Directory" | "DirectoryOrCreate", Some(found)) => found.is_dir(),
        ("File" | "FileOrCreate", Some(found)) => found.is_file(),
        ("Socket", Some(found)) => found.is_socket(),
        ("CharDevice", Some(found)) => found.is_char_device(),
        ("BlockDevice", Some(found)) => found.is_block_device(),
        _ => false,
    };
    if has_type {
        Ok(())
    } else {
        Err(VolumeError::WrongHostPathType { path: path.to_owned(), kind: kind.to_owned() })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_must_have_the_expected_type() {
        let set_up = |path: &str, kind| set_up(path, kind).map_err(|error| error.to_string());
        let dir = tempfile::tempdir().expect("a folder");
        let host_path = |name: &str| dir.path().join(name);
        let path = |name: &str| host_path(name).display().to_string();
        assert_eq!(set_up(&path("made"), "DirectoryOrCreate"), Ok(()));
        assert_eq!(set_up(&path("file"), "FileOrCreate"), Ok(()));
        for (name, kind, has_type) in [
            ("made", "Directory", true),
            ("made", "File", false),
            ("file", "File", true),
            ("file", "Socket", false),
            ("gone", "Directory", false),
            ("gone", "", true),
        ] {
            let expected = if has_type {
                Ok(())
            } else {
                Err(format!("hostPath {:?} is not of type {kind}", path(name)))
            };
            assert_eq!(set_up(&path(name), kind), expected, "{name} {kind}");
        }
        assert!(host_path("gone").is_dir(), "a path without a type is created as a folder");
        assert_eq!(set_up("/dev/null", "CharDevice"), Ok(()));
    }
}
