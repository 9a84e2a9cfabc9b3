//! `cargo xtask verify`: all static checks. It changes no file, and it continues after a failed
//! check, so that one run shows every problem.

mod all_features;
mod folder_scheme;
mod idioms;
mod json_keys;
mod layering;
mod licenses;
mod links;
mod module_cycles;
mod source_files;
mod string_paths;
mod tokens;
mod unused_dependencies;

use anyhow::{Context, Result, bail};
use cargo_metadata::{Metadata, MetadataCommand, Package};

use self::source_files::SourceFile;
use crate::checklist::Checklist;
use crate::commands::cargo_command;

type SourceCheck = fn(&Metadata, &[SourceFile]) -> Result<()>;
type WorkspaceCheck = fn(&Metadata) -> Result<()>;

/// These judge each file by itself, so they can leave out the packages that have not changed.
const SOURCE_CHECKS: &[(&str, SourceCheck)] = &[
    ("file headers and folder scheme", |_, files| folder_scheme::check(files)),
    ("string paths", |_, files| string_paths::check(files)),
    ("JSON keys", json_keys::check),
    ("idioms", |_, files| idioms::check(files)),
];

const WORKSPACE_CHECKS: &[(&str, WorkspaceCheck)] = &[
    ("unused dependencies", unused_dependencies::check),
    ("layering", layering::check),
    ("cycles between the agent's modules", module_cycles::check),
    ("licenses", licenses::check),
    ("links", links::check),
    ("features of tests", all_features::check),
    ("clippy", |_| cargo(&["check", "--workspace", "--all-targets", "--locked"], LINT_VARIABLES)),
];

/// The first two are what `cargo clippy` sets for `cargo check`. With them, `cargo doc` does not check each crate again.
const LINT_VARIABLES: &[(&str, &str)] = &[
    ("RUSTC_WORKSPACE_WRAPPER", "clippy-driver"),
    ("CLIPPY_ARGS", "--deny=warnings"),
    ("RUSTDOCFLAGS", "--deny=warnings"),
];

/// Runs every check.
///
/// # Errors
/// Names the checks that failed.
pub(crate) fn run() -> Result<()> {
    let mut checklist = run_lints(|_| true)?;
    checklist.run("docs", || {
        // `--examples` selects the same features as Clippy's `--all-targets`.
        cargo(
            &["doc", "--workspace", "--no-deps", "--locked", "--lib", "--bins", "--examples"],
            LINT_VARIABLES,
        )
    });
    // It is slow to install, and `licenses` covers its most important check.
    if cargo_command().args(["deny", "--version"]).output()?.status.success() {
        checklist.run("cargo-deny", || cargo(&["deny", "check", "licenses", "bans", "sources"], &[]));
    } else {
        println!("verify: cargo-deny: NOT RUN; install it with `cargo install cargo-deny`");
    }
    checklist.finish()
}

/// Runs the checks that are quick after a small change. Those of single files read only the selected packages.
pub(crate) fn run_lints(is_selected: impl Fn(&Package) -> bool) -> Result<Checklist> {
    let metadata = MetadataCommand::new().exec().context("cargo metadata")?;
    let mut checklist = Checklist::new("verify");
    let mut packages = metadata.workspace_packages();
    packages.retain(|package| is_selected(package));
    if !packages.is_empty() {
        checklist.run("format", || check_format(&packages));
        let mut files = Vec::new();
        for package in packages {
            files.extend(source_files::read(&metadata, package)?);
        }
        for (name, check) in SOURCE_CHECKS {
            checklist.run(name, || check(&metadata, &files));
        }
    }
    for (name, check) in WORKSPACE_CHECKS {
        checklist.run(name, || check(&metadata));
    }
    Ok(checklist)
}

fn check_format(packages: &[&Package]) -> Result<()> {
    let mut args = vec!["fmt", "--check"];
    args.extend(packages.iter().flat_map(|package| ["--package", package.name.as_str()]));
    cargo(&args, &[])
}

/// Turns the violations that a check found into its result.
fn fail_if_any(violations: Vec<String>) -> Result<()> {
    if violations.is_empty() { Ok(()) } else { bail!("{}", violations.join("\n")) }
}

fn cargo(args: &[&str], env: &[(&str, &str)]) -> Result<()> {
    let status = cargo_command()
        .args(args)
        .envs(env.iter().copied())
        .status()
        .with_context(|| format!("cargo {}", args.join(" ")))?;
    if !status.success() {
        bail!("cargo {} failed", args.join(" "));
    }
    Ok(())
}
