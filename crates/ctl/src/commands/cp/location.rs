//! Parses the source and the target of a copy: a local path or `[NAMESPACE/]POD:PATH`.

use std::ffi::OsString;
use std::path::{Component, Path, PathBuf};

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
    /// Parses a location. A word that starts with `/` or `.` is a local path, even if it contains a colon.
    ///
    /// # Errors
    /// The pod or the path is missing.
    pub(super) fn parse(word: &str) -> Result<Self> {
        let is_path = word.starts_with(['/', '.']);
        let Some((pod, path)) = word.split_once(':').filter(|_| !is_path) else {
            if word.is_empty() {
                bail!("a path is empty: specify a source and a destination");
            }
            return Ok(Self::Local(word.into()));
        };
        let (namespace, pod) = match pod.split_once('/') {
            Some((namespace, pod)) => (Some(namespace.to_owned()), pod),
            None => (None, pod),
        };
        let named = !pod.is_empty() && !pod.contains('/') && namespace.as_deref() != Some("");
        if !named || path.is_empty() {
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
        let climbs = component == Component::ParentDir;
        match component {
            Component::CurDir => {}
            _ if climbs && matches!(clean.components().next_back(), Some(Component::Normal(_))) => {
                clean.pop();
            }
            _ if climbs && clean.has_root() => {}
            other => clean.push(other),
        }
    }
    clean
}

/// The name that a local path gets in a remote directory. `.` and `..` are resolved to a real name.
///
/// # Errors
/// The root directory has no name.
pub(super) fn copied_name(path: &Path) -> Result<OsString> {
    let whole = if path.file_name().is_some() { path.to_owned() } else { path.canonicalize()? };
    let name = whole.file_name().with_context(|| format!("{} has no name", path.display()))?;
    Ok(name.to_owned())
}

/// Splits a remote path into the directory where the archive is unpacked and the name inside the archive.
pub(super) fn split_target(path: &Path) -> Option<(PathBuf, PathBuf)> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty());
    Some((folder.unwrap_or(Path::new(".")).to_owned(), path.file_name()?.into()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_locations_like_kubectl() {
        let there = |namespace: Option<&str>, pod: &str, path: &str| {
            let namespace = namespace.map(str::to_owned);
            CopyLocation::Remote(ContainerPath { namespace, pod: pod.to_owned(), path: path.to_owned() })
        };
        let read = |word: &str| CopyLocation::parse(word).expect(word);
        assert_eq!(read("web:/tmp/a"), there(None, "web", "/tmp/a"));
        assert_eq!(read("shop/web:a:b"), there(Some("shop"), "web", "a:b"));
        for path in ["a", "./web:a", "/tmp/web:a", "../x"] {
            assert_eq!(read(path), CopyLocation::Local(path.into()));
        }
        for wrong in ["", ":", ":/a", "web:", "a/b/c:/d", "shop/:a"] {
            CopyLocation::parse(wrong).expect_err(wrong);
        }
    }

    #[test]
    fn normalizes_paths_like_tar() {
        let made = |path: &str| relative_path(Path::new(path)).map(|path| path.display().to_string());
        assert_eq!(made("/tmp/a").as_deref(), Some("tmp/a"));
        assert_eq!(made("../../a/./b/").as_deref(), Some("a/b"));
        assert_eq!(made("."), Some(String::new()));
        assert_eq!(made("a/../b"), None);
        let parts = split_target(Path::new("a"));
        assert_eq!(parts, Some((".".into(), "a".into())));
        assert_eq!(split_target(Path::new("/")), None);
        let clean = |path: &str| normalize_path(path).display().to_string();
        assert_eq!([clean("/tmp//a/../b/."), clean("/../a"), clean("../a/b/..")], ["/tmp/b", "/a", "../a"]);
    }

    #[test]
    fn a_copy_keeps_the_name_from_the_command_line() {
        let folder = tempfile::tempdir().expect("a folder");
        let (current, release) = (folder.path().join("current"), folder.path().join("release"));
        std::fs::create_dir(&release).expect("made");
        std::os::unix::fs::symlink(&release, &current).expect("made");
        let name = |path: &Path| copied_name(path).expect("it has one");
        assert_eq!([name(&current), name(&current.join("."))], ["current", "current"]);
        assert_eq!(Some(name(&release.join("..")).as_os_str()), folder.path().file_name());
        assert_eq!(copied_name(Path::new("/")).expect_err("none").to_string(), "/ has no name");
    }
}
