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
use cargo_metadata::{Metadata, MetadataCommand};

use crate::checklist::Checklist;
use crate::commands::cargo_command;

type Check = fn(&Metadata) -> Result<()>;

const CHECKS: &[(&str, Check)] = &[
    ("format", |_| cargo(&["fmt", "--all", "--check"], &[])),
    ("file headers and folder scheme", folder_scheme::check),
    ("string paths", string_paths::check),
    ("JSON keys", json_keys::check),
    ("idioms", idioms::check),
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
    let mut checklist = run_lints()?;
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

/// Runs the checks that are quick after a small change.
pub(crate) fn run_lints() -> Result<Checklist> {
    let metadata = MetadataCommand::new().exec().context("cargo metadata")?;
    let mut checklist = Checklist::new("verify");
    for (name, check) in CHECKS {
        checklist.run(name, || check(&metadata));
    }
    Ok(checklist)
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
