//! Parses the source and the target of a copy: a local path or `[NAMESPACE/]POD:PATH`.

use std::ffi::OsString;
use std::path::{Component, MAIN_SEPARATOR, Path, PathBuf};

use anyhow::{Context as _, Result, bail};

/// The source or the target of a copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum CopyLocation {
    /// A path on this machine.
    Local(PathBuf),
    /// A path in a container.
    Remote(ContainerPath),
}

/// A path in a container.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct ContainerPath {
    /// `None` for the session's namespace.
    pub(super) namespace: Option<String>,
    pub(super) pod: String,
    pub(super) path: String,
}

impl CopyLocation {
    /// Parses a location. A word that starts with `/` or `.` is a local path, even if it contains a colon. On
    /// Windows, so is one that starts with a drive, such as `C:\`.
    ///
    /// # Errors
    /// The pod or the path is missing.
    pub(super) fn parse(word: &str) -> Result<Self> {
        if word.is_empty() {
            bail!("a path is empty: specify a source and a destination");
        }
        if word.starts_with(['/', '.']) || Path::new(word).is_absolute() {
            return Ok(Self::Local(word.into()));
        }
        let Some((pod, path)) = word.split_once(':') else { return Ok(Self::Local(word.into())) };
        let (namespace, pod) = match pod.split_once('/') {
            Some((namespace, pod)) => (Some(namespace.to_owned()), pod),
            None => (None, pod),
        };
        let is_valid_pod = !pod.is_empty() && !pod.contains('/') && namespace.as_deref() != Some("");
        if !is_valid_pod || path.is_empty() {
            bail!("{word:?}: expected [NAMESPACE/]POD:PATH, or ./{word} for a local file");
        }
        Ok(Self::Remote(ContainerPath { namespace, pod: pod.to_owned(), path: path.to_owned() }))
    }
}

/// The path relative to the root, as `tar` stores it. Returns `None` if `..` follows a name; `tar` never
/// writes such paths.
pub(super) fn relative_path(path: &Path) -> Option<PathBuf> {
    let mut relative_path = PathBuf::new();
    for component in path.components() {
        match component {
            Component::Normal(name) => relative_path.push(name),
            Component::ParentDir if !relative_path.as_os_str().is_empty() => return None,
            _ => {}
        }
    }
    Some(relative_path)
}

/// Resolves `.`, `..` and repeated slashes without reading the file system.
pub(super) fn normalize_path(path: &str) -> PathBuf {
    let mut clean = PathBuf::new();
    for component in Path::new(path).components() {
        let is_parent = component == Component::ParentDir;
        match component {
            Component::CurDir => {}
            _ if is_parent && matches!(clean.components().next_back(), Some(Component::Normal(_))) => {
                clean.pop();
            }
            _ if is_parent && clean.has_root() => {}
            other => clean.push(other),
        }
    }
    clean
}

/// A remote path as the container writes it: with `/` on every system.
pub(super) fn container_text(path: &Path) -> String {
    if path.as_os_str().is_empty() {
        return ".".to_owned();
    }
    path.to_string_lossy().replace(MAIN_SEPARATOR, "/")
}

/// Whether Windows takes each part of a remote path as an ordinary name. It reads others as a drive, a stream or a
/// device, or drops their last characters, and so would write outside the target.
pub(super) fn is_valid_on_windows(path: &str) -> bool {
    path.split('/').filter(|name| !matches!(*name, "." | "..")).all(|name| {
        let has_reserved_character = name.contains(|it: char| it < ' ' || r#"<>:"\|?*"#.contains(it));
        !has_reserved_character && !name.ends_with(['.', ' ']) && !is_windows_device(name)
    })
}

fn is_windows_device(name: &str) -> bool {
    let stem = name.split('.').next().unwrap_or_default().trim_end().to_ascii_uppercase();
    matches!(stem.as_str(), "CON" | "CONIN$" | "CONOUT$" | "PRN" | "AUX" | "NUL")
        || matches!(stem.strip_suffix(char::is_numeric), Some("COM" | "LPT"))
}

/// The name that a local path gets in a remote directory. `.` and `..` are resolved to a real name.
///
/// # Errors
/// The root directory has no name.
pub(super) fn copied_name(path: &Path) -> Result<OsString> {
    let resolved = if path.file_name().is_some() { path.to_owned() } else { path.canonicalize()? };
    let name = resolved.file_name().with_context(|| format!("{} has no name", path.display()))?;
    Ok(name.to_owned())
}

/// Splits a remote path into the directory where the archive is unpacked and the name inside the archive.
pub(super) fn split_target(path: &Path) -> Option<(PathBuf, PathBuf)> {
    let directory = path.parent().filter(|directory| !directory.as_os_str().is_empty());
    Some((directory.unwrap_or(Path::new(".")).to_owned(), path.file_name()?.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_locations_like_kubectl() {
        let remote = |namespace: Option<&str>, pod: &str, path: &str| {
            let namespace = namespace.map(str::to_owned);
            CopyLocation::Remote(ContainerPath { namespace, pod: pod.to_owned(), path: path.to_owned() })
        };
        let read = |word: &str| CopyLocation::parse(word).expect(word);
        assert_eq!(read("web:/tmp/a"), remote(None, "web", "/tmp/a"));
        assert_eq!(read("shop/web:a:b"), remote(Some("shop"), "web", "a:b"));
        for path in ["a", "./web:a", "/tmp/web:a", "../x"] {
            assert_eq!(read(path), CopyLocation::Local(path.into()));
        }
        for invalid in ["", ":", ":/a", "web:", "a/b/c:/d", "shop/:a"] {
            CopyLocation::parse(invalid).expect_err(invalid);
        }
    }

    #[test]
    fn windows_takes_only_ordinary_names() {
        for path in ["tmp/a.txt", "./d/", "../d/.config", "console/com10"] {
            assert!(is_valid_on_windows(path), "{path}");
        }
        for path in ["d/C:a", "d/a:stream", r"d/..\a", "d/.. /a", "d/a.", "d/nul", "d/Com1.txt", "a?"] {
            assert!(!is_valid_on_windows(path), "{path}");
        }
    }

    #[test]
    fn normalizes_paths_like_tar() {
        let relative = |path: &str| relative_path(Path::new(path)).map(|path| path.display().to_string());
        assert_eq!(relative("/tmp/a").as_deref(), Some("tmp/a"));
        assert_eq!(relative("../../a/./b/").as_deref(), Some("a/b"));
        assert_eq!(relative("."), Some(String::new()));
        assert_eq!(relative("a/../b"), None);
        let parts = split_target(Path::new("a"));
        assert_eq!(parts, Some((".".into(), "a".into())));
        assert_eq!(split_target(Path::new("/")), None);
        let clean = |path: &str| normalize_path(path).display().to_string();
        assert_eq!([clean("/tmp//a/../b/."), clean("/../a"), clean("../a/b/..")], ["/tmp/b", "/a", "../a"]);
    }

    #[test]
    fn a_copy_keeps_the_name_from_the_command_line() {
        let directory = tempfile::tempdir().expect("directory is accessible");
        let current = directory.path().join("current");
        let release = directory.path().join("release");
        std::fs::create_dir(&release).expect("creation succeeds");
        std::os::unix::fs::symlink(&release, &current).expect("creation succeeds");
        let name = |path: &Path| copied_name(path).expect("path has a name");
        assert_eq!([name(&current), name(&current.join("."))], ["current", "current"]);
        assert_eq!(Some(name(&release.join("..")).as_os_str()), directory.path().file_name());
        assert_eq!(copied_name(Path::new("/")).expect_err("root has no name").to_string(), "/ has no name");
    }
}
