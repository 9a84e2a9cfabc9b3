//! The key of a part's results: a hash of the files that the part exercises, and of the build's settings.
//!
//! It covers the content of the files that git tracks or does not ignore, so a commit changes no key.

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;
use std::io::{ErrorKind, Seek as _, Write as _};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

use anyhow::{Context as _, Result, ensure};
use cargo_metadata::MetadataCommand;
use clap::ValueEnum as _;

use super::CheckPart;
use super::part_sources::{PartSources, UNUSED_PACKAGES, UNUSED_PATHS};
use crate::commands::read_output;
use crate::result_journal::sha256;

/// The beginnings of the names of the variables that change what the compiler makes.
const BUILD_VARIABLES: [&str; 4] =
    ["CARGO_BUILD_RUSTFLAGS", "CARGO_ENCODED_RUSTFLAGS", "CARGO_PROFILE_", "RUSTFLAGS"];

/// The checkout at one moment. Paths are relative to its root.
#[derive(PartialEq, Eq)]
pub(super) struct SourceSnapshot {
    /// The folder of each package of the workspace, by name.
    packages: BTreeMap<String, PathBuf>,
    files: BTreeMap<PathBuf, Vec<u8>>,
}

/// What a file is to the package whose folder has it.
enum FileRole {
    Code,
    UnitTest,
    IntegrationTest,
}

impl SourceSnapshot {
    pub(super) fn read(root: &Path) -> Result<Self> {
        let metadata = MetadataCommand::new().current_dir(root).no_deps().exec().context("cargo metadata")?;
        let mut packages = BTreeMap::new();
        for package in metadata.workspace_packages() {
            let folder = package.manifest_path.parent().expect("a manifest is in a folder");
            let folder = folder.strip_prefix(&metadata.workspace_root)?;
            packages.insert(package.name.to_string(), folder.as_std_path().to_owned());
        }
        Ok(Self { packages, files: read_files(root)? })
    }

    /// # Errors
    /// If `sources` names something that the checkout lacks.
    pub(super) fn key(&self, sources: &PartSources, build_settings: &str) -> Result<String> {
        self.check_names(sources).context("correct xtask/src/release_check/part_sources.rs")?;
        let mut input = tempfile::tempfile()?;
        writeln!(input, "{build_settings:?}")?;
        for (path, content) in self.select(sources) {
            writeln!(input, "{} {}", content.len(), path.display())?;
            input.write_all(&content)?;
        }
        input.rewind()?;
        sha256(input)
    }

    fn check_names(&self, sources: &PartSources) -> Result<()> {
        for name in [UNUSED_PACKAGES, sources.skipped_packages, sources.unit_tests_of].concat() {
            ensure!(self.packages.contains_key(name), "the workspace has no package {name}");
        }
        for name in sources.suites {
            let exists = self.files.keys().any(|file| self.is_in_suite(file, name));
            ensure!(exists, "no package has the suite {name} below its folder tests/");
        }
        for path in sources.own_paths {
            ensure!(self.files.keys().any(|file| file.starts_with(path)), "the checkout has no {path}");
        }
        Ok(())
    }

    /// Returns the files that count for a part, each with the content that counts.
    fn select(&self, sources: &PartSources) -> Vec<(&Path, Vec<u8>)> {
        let parts = CheckPart::value_variants().iter();
        let mut foreign_paths: Vec<&str> = parts.flat_map(|part| part.sources().own_paths).copied().collect();
        foreign_paths.extend(UNUSED_PATHS);
        let is_in_suites = |file: &Path| sources.suites.iter().any(|name| self.is_in_suite(file, name));
        let suite_files: Vec<&Path> =
            self.files.keys().map(PathBuf::as_path).filter(|file| is_in_suites(file)).collect();

        let mut selected = Vec::new();
        for (file, content) in &self.files {
            let package = self.find_package(file);
            let runs_unit_tests =
                package.as_ref().is_some_and(|(name, _)| sources.unit_tests_of.contains(name));
            // Each manifest counts, because the packages of a build share their dependencies' features.
            let counts = if is_below_any(file, sources.own_paths) || file.ends_with("Cargo.toml") {
                true
            } else if is_below_any(file, &foreign_paths) || is_for_readers_or_lints(file) {
                false
            } else {
                match package {
                    None => true,
                    Some((name, _)) if UNUSED_PACKAGES.contains(&name) => false,
                    Some((name, FileRole::Code)) => !sources.skipped_packages.contains(&name),
                    Some((_, FileRole::UnitTest)) => runs_unit_tests,
                    Some((_, FileRole::IntegrationTest)) => {
                        suite_files.iter().any(|other| other == file || is_main_of(file, other))
                    }
                }
            };
            if counts {
                let keeps_tests = runs_unit_tests || suite_files.contains(&file.as_path());
                let content = if keeps_tests { content.clone() } else { without_unit_tests(file, content) };
                selected.push((file.as_path(), content));
            }
        }
        selected
    }

    /// Returns the name of the innermost package that has the file, and the file's role there.
    fn find_package(&self, file: &Path) -> Option<(&str, FileRole)> {
        let (name, inner) = self.split_at_package(file)?;
        let role = if inner.starts_with("tests") {
            FileRole::IntegrationTest
        } else if inner.starts_with("src") && has_module(inner, "tests") {
            FileRole::UnitTest
        } else {
            FileRole::Code
        };
        Some((name, role))
    }

    fn is_in_suite(&self, file: &Path, suite: &str) -> bool {
        self.split_at_package(file)
            .is_some_and(|(_, inner)| inner.starts_with("tests") && has_module(inner, suite))
    }

    /// Returns the name of the innermost package that has the file, and the file's path in it.
    fn split_at_package<'a>(&self, file: &'a Path) -> Option<(&str, &'a Path)> {
        self.packages
            .iter()
            .filter_map(|(name, folder)| Some((name.as_str(), file.strip_prefix(folder).ok()?)))
            .min_by_key(|(_, inner)| inner.as_os_str().len())
    }
}

/// Describes what shapes `binary` and is in no file: the compiler, its variables and the profile.
///
/// The counts of the training are left out. They only guide the optimizer, and differ after each training.
pub(super) fn describe_build(binary: &Path) -> Result<String> {
    let compiler = read_output(Command::new("rustc").arg("-vV"))?;
    let profile = binary.parent().and_then(Path::file_name).context("the binary is in no folder")?;
    let variables: BTreeMap<_, _> = env::vars_os()
        .filter(|(name, _)| BUILD_VARIABLES.iter().any(|start| name.to_string_lossy().starts_with(start)))
        .collect();
    Ok(format!("{compiler} {} {variables:?}", profile.display()))
}

pub(super) fn has_release_tag(root: &Path) -> Result<bool> {
    Ok(!git(root, &["tag", "--points-at=HEAD", "--list", "v*"])?.is_empty())
}

fn read_files(root: &Path) -> Result<BTreeMap<PathBuf, Vec<u8>>> {
    let listing = git(root, &["ls-files", "--cached", "--others", "--exclude-standard", "-z"])?;
    let mut files = BTreeMap::new();
    for file in listing.split_terminator('\0') {
        let content = match fs::read(root.join(file)) {
            // Git lists a deleted file until the deletion is staged.
            Err(error) if error.kind() == ErrorKind::NotFound => continue,
            content => content.with_context(|| format!("cannot read {file}"))?,
        };
        files.insert(PathBuf::from(file), content);
    }
    Ok(files)
}

fn git(root: &Path, args: &[&str]) -> Result<String> {
    read_output(Command::new("git").args(args).current_dir(root))
}

fn is_below_any(file: &Path, paths: &[&str]) -> bool {
    paths.iter().any(|path| file.starts_with(path))
}

/// Markdown below the root counts, because a program may include it.
fn is_for_readers_or_lints(file: &Path) -> bool {
    let name = file.file_name().unwrap_or_default().to_string_lossy();
    let is_at_root = file.iter().count() == 1;
    (is_at_root && name.ends_with(".md")) || (name.starts_with("clippy") && name.ends_with(".toml"))
}

/// Whether the path has the folder `name` or the file `name.rs`.
fn has_module(path: &Path, name: &str) -> bool {
    path.iter().any(|step| step == name) || path.ends_with(format!("{name}.rs"))
}

/// Whether `file` is the root of a test program that has `other`.
fn is_main_of(file: &Path, other: &Path) -> bool {
    file.ends_with("main.rs") && file.parent().is_some_and(|folder| other.starts_with(folder))
}

/// Drops the module `tests` from a Rust file. It reads lines as rustfmt writes them.
fn without_unit_tests(file: &Path, content: &[u8]) -> Vec<u8> {
    let is_rust = file.extension().is_some_and(|extension| extension == "rs");
    if is_rust
        && let Ok(text) = str::from_utf8(content)
        && let Some((before, after)) = split_at_unit_tests(text)
    {
        return [before, after].concat().into_bytes();
    }
    content.to_vec()
}

/// Returns the text before and after the module `tests`. A line `}` within a test's string ends the module early,
/// which only makes more of the file count.
fn split_at_unit_tests(text: &str) -> Option<(&str, &str)> {
    text.match_indices("\n#[cfg(test)]\n").find_map(|(start, attribute)| {
        let item = &text[start + attribute.len()..];
        let item = item.strip_prefix("pub(crate) ").unwrap_or(item);
        let after = match item.strip_prefix("mod tests {") {
            Some(body) => body.split_once("\n}\n")?.1,
            None => item.strip_prefix("mod tests;\n")?,
        };
        Some((&text[..start], after))
    })
}
