//! Lays out the files of a package as they are installed.

use std::fs::{self, File};
use std::os::unix::fs::symlink;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context as _, Result};
use walkdir::WalkDir;

use crate::architecture::Architecture;
use crate::commands::run_checked;

/// Files and folders of the checkout, and their places below the prefix.
const COPIED_FILES: [(&str, &str); 7] = [
    ("packaging/config", "share/xebec"),
    ("packaging/prometheus/alerts.yaml", "share/xebec/alerts.yaml"),
    ("packaging/systemd", "lib/systemd/system"),
    // The last file wins, and unattended-upgrades brings one with a shorter delay.
    ("packaging/logind.conf", "lib/systemd/logind.conf.d/zz-xebec.conf"),
    ("docs", "share/doc/xebec"),
    ("LICENSE", "share/doc/xebec/copyright"),
    ("NOTICE", "share/doc/xebec/NOTICE"),
];

/// The files of a package, below a folder that stands for `/`.
pub(super) struct FileTree<'a> {
    pub(super) checkout: &'a Path,
    pub(super) root: &'a Path,
    /// `usr` or `usr/local`.
    pub(super) prefix: &'a str,
}

impl FileTree<'_> {
    /// Creates the tree, with the installation hooks in `hooks_dir`.
    pub(super) fn create(&self, binary: &Path, hooks_dir: &str) -> Result<()> {
        if self.root.exists() {
            fs::remove_dir_all(self.root)?;
        }
        let xebec = self.prepare("bin/xebec")?;
        fs::copy(binary, &xebec).with_context(|| binary.display().to_string())?;
        symlink("xebec", self.prepare("bin/xctl")?)?;
        self.add_checkout_files()?;
        let hooks = self.root.join(hooks_dir);
        self.copy_files(&self.checkout.join("packaging/hooks"), &hooks)?;
        self.add_completions(&xebec)?;
        self.add_man_pages(&xebec)?;
        // The builder's umask must not reach the package.
        run_checked(Command::new("chmod").args(["-R", "u=rwX,go=rX"]).arg(self.root))?;
        run_checked(Command::new("chmod").args(["-R", "755"]).arg(hooks))
    }

    pub(super) fn size_bytes(&self) -> Result<u64> {
        WalkDir::new(self.root).into_iter().map(|entry| Ok(entry?.metadata()?.len())).sum()
    }

    /// Returns a path below the prefix, after creating its folder.
    fn prepare(&self, path: &str) -> Result<PathBuf> {
        let path = self.root.join(self.prefix).join(path);
        fs::create_dir_all(path.parent().expect("the path is below the root"))?;
        Ok(path)
    }

    fn add_checkout_files(&self) -> Result<()> {
        COPIED_FILES.into_iter().try_for_each(|(source, destination)| {
            self.copy_files(&self.checkout.join(source), &self.prepare(destination)?)
        })
    }

    /// Copies a file or a folder, and adjusts the package's paths in each text file to the prefix.
    fn copy_files(&self, source: &Path, destination: &Path) -> Result<()> {
        if source.is_dir() {
            fs::create_dir_all(destination)?;
            return fs::read_dir(source)?.try_for_each(|entry| {
                let name = entry?.file_name();
                self.copy_files(&source.join(&name), &destination.join(&name))
            });
        }
        let mut text =
            match String::from_utf8(fs::read(source).with_context(|| source.display().to_string())?) {
                Ok(text) => text,
                Err(binary) => return Ok(fs::write(destination, binary.as_bytes())?),
            };
        for path in ["bin/xebec", "bin/xctl", "share/xebec", "share/doc/xebec"] {
            text = text.replace(&format!("/usr/{path}"), &format!("/{}/{path}", self.prefix));
        }
        Ok(fs::write(destination, text)?)
    }

    fn add_completions(&self, xebec: &Path) -> Result<()> {
        let zsh_dir = if self.prefix == "usr" { "vendor-completions" } else { "site-functions" };
        for (shell, path) in [
            ("bash", "share/bash-completion/completions/xctl"),
            ("zsh", &format!("share/zsh/{zsh_dir}/_xctl")),
            ("fish", "share/fish/vendor_completions.d/xctl.fish"),
        ] {
            let script = File::create(self.prepare(path)?)?;
            run_checked(
                Architecture::of_binary(xebec)?
                    .command(xebec)
                    .args(["ctl", "completion", shell])
                    .stdout(script),
            )?;
        }
        Ok(())
    }

    fn add_man_pages(&self, xebec: &Path) -> Result<()> {
        let dir = self.prepare("share/man/man1")?;
        fs::create_dir(&dir)?;
        run_checked(Architecture::of_binary(xebec)?.command(xebec).arg("man-pages").arg(&dir))?;
        run_checked(Command::new("gzip").args(["--recursive", "--no-name"]).arg(dir))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn texts_get_the_prefix_and_pictures_stay_as_they_are() {
        let checkout = Path::new(env!("CARGO_MANIFEST_DIR")).join("..");
        let root = tempfile::tempdir().expect("a folder");
        FileTree { checkout: &checkout, root: root.path(), prefix: "usr/local" }
            .add_checkout_files()
            .expect("copied");
        let installed = root.path().join("usr/local");
        let unit = fs::read_to_string(installed.join("lib/systemd/system/xebec.service")).expect("a unit");
        assert!(unit.contains("ExecStart=/usr/local/bin/xebec "), "{unit}");
        let [original, copy] = [checkout.join("docs"), installed.join("share/doc/xebec")]
            .map(|docs| fs::read(docs.join("operate/ui.png")).expect("a picture"));
        assert!(original == copy);
    }
}
