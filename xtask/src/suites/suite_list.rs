//! Lists the workspace's suites without building them.

use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use cargo_metadata::{MetadataCommand, Package, Target};

/// The program that has all end-to-end suites, each in a file beside its `main.rs`. It takes a suite's name.
const END_TO_END_PROGRAM: &str = "e2e";
/// These suites run only when they are named.
const RELEASE_CHECK_SUITES: [&str; 3] = ["cluster-backup/buckets", "tests/compatibility", "tests/user_data"];

/// Tests that run together in one process.
#[derive(Clone, Debug)]
pub(crate) struct SuiteSource {
    /// Its package's folder and, unless these are the library's unit tests, its own name: `raft` or `raft/durability`.
    pub(crate) name: String,
    pub(crate) package: String,
    pub(crate) package_dir: PathBuf,
    pub(crate) kind: SuiteKind,
}

/// Where the tests of a suite are.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SuiteKind {
    Library,
    /// The unit tests of the program with this name.
    Binary(String),
    /// The program with this name in the package's folder `tests`.
    Integration(String),
    /// The module with this name of the end-to-end program.
    EndToEnd(String),
}

impl SuiteSource {
    pub(crate) fn list() -> Result<Vec<Self>> {
        let metadata = MetadataCommand::new().no_deps().exec().context("cargo metadata")?;
        let mut suites = Vec::new();
        for package in metadata.workspace_packages() {
            for target in package.targets.iter().filter(|it| it.test && it.required_features.is_empty()) {
                suites.extend(list_kinds(target)?.into_iter().map(|kind| Self::new(package, kind)));
            }
        }
        suites.sort_by(|one, other| one.name.cmp(&other.name));
        Ok(suites)
    }

    /// # Errors
    /// If a name is unknown. It lists the known ones.
    pub(crate) fn find_named(names: &[impl AsRef<str>]) -> Result<Vec<Self>> {
        let suites = Self::list()?;
        let find = |name: &str| {
            suites.iter().find(|suite| suite.name == name).cloned().with_context(|| {
                let known = Vec::from_iter(suites.iter().map(|suite| suite.name.as_str()));
                format!("there is no suite {name:?}: use one of {}", known.join(" "))
            })
        };
        names.iter().map(|name| find(name.as_ref())).collect()
    }

    fn new(package: &Package, kind: SuiteKind) -> Self {
        let package_dir = package.manifest_path.parent().expect("a manifest is in a folder");
        let folder = package_dir.file_name().expect("a package's folder has a name");
        let name = match &kind {
            SuiteKind::Library => folder.to_owned(),
            SuiteKind::Binary(own) | SuiteKind::Integration(own) | SuiteKind::EndToEnd(own) => {
                format!("{folder}/{own}")
            }
        };
        Self { name, package: package.name.to_string(), package_dir: package_dir.into(), kind }
    }

    pub(crate) fn runs_in_ci(&self) -> bool {
        !RELEASE_CHECK_SUITES.contains(&self.name.as_str())
    }

    /// Whether an edit to a file of the suite's package can change its result. The files of an integration test or
    /// an end-to-end suite concern only that suite.
    pub(crate) fn is_concerned_by(&self, file: &Path) -> bool {
        let Ok(in_tests) = file.strip_prefix(self.package_dir.join("tests")) else {
            return file.starts_with(&self.package_dir);
        };
        let module = in_tests.with_extension("");
        match &self.kind {
            SuiteKind::Library | SuiteKind::Binary(_) => false,
            SuiteKind::Integration(name) => module.starts_with(name),
            SuiteKind::EndToEnd(name) => module
                .strip_prefix(END_TO_END_PROGRAM)
                .is_ok_and(|module| module.starts_with(name) || module == Path::new("main")),
        }
    }
}

impl SuiteKind {
    /// The flag of `cargo test` that selects the program of such a suite.
    pub(super) fn cargo_flag(&self) -> String {
        match self {
            Self::Library => "--lib".to_owned(),
            Self::Binary(name) => format!("--bin={name}"),
            Self::Integration(name) => format!("--test={name}"),
            Self::EndToEnd(_) => format!("--test={END_TO_END_PROGRAM}"),
        }
    }

    /// The kind of a target's tests, if they were one suite.
    pub(super) fn from_target(target: &Target) -> Self {
        if target.is_test() {
            Self::Integration(target.name.clone())
        } else if target.is_bin() {
            Self::Binary(target.name.clone())
        } else {
            Self::Library
        }
    }
}

fn list_kinds(target: &Target) -> Result<Vec<SuiteKind>> {
    if target.name != END_TO_END_PROGRAM {
        return Ok(vec![SuiteKind::from_target(target)]);
    }
    let mut kinds = Vec::new();
    for entry in fs::read_dir(target.src_path.parent().expect("a source file is in a folder"))? {
        let file = entry?.file_name();
        if let Some(module) = file.to_string_lossy().strip_suffix(".rs")
            && module != "main"
        {
            kinds.push(SuiteKind::EndToEnd(module.to_owned()));
        }
    }
    Ok(kinds)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn suites_are_named_after_their_package_and_their_program() {
        let names = ["raft", "raft/durability", "xebec/xebec", "tests/dns", "tests/user_data"];
        let suites = SuiteSource::find_named(&names).expect("they exist");
        let flags = Vec::from_iter(suites.iter().map(|suite| suite.kind.cargo_flag()));
        assert_eq!(flags, ["--lib", "--test=durability", "--bin=xebec", "--test=e2e", "--test=e2e"]);
        assert_eq!(
            Vec::from_iter(suites.iter().map(SuiteSource::runs_in_ci)),
            [true, true, true, true, false]
        );

        let error = SuiteSource::find_named(&["tests/main"]).expect_err("no suite").to_string();
        assert!(
            error.starts_with(r#"there is no suite "tests/main": use one of admission agent "#),
            "{error}"
        );
    }
}
