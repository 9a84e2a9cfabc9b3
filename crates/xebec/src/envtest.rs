//! `xebec envtest`: a folder in which this binary has the names of the programs that controller-runtime's envtest
//! starts, and what it does under those names.

#![allow(clippy::print_stdout, reason = "the folder and the help are the output")]

use std::hash::{DefaultHasher, Hash as _, Hasher as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;

use anyhow::{Context as _, Result, bail, ensure};
use tokio_util::sync::CancellationToken;

use crate::process::{self, environment_variable};

pub(crate) const ETCD: &str = "etcd";
pub(crate) const API_SERVER: &str = "kube-apiserver";
pub(crate) const KUBECTL: &str = "kubectl";
/// The variable that turns on garbage collection and the deletion of namespaces.
const GARBAGE_COLLECTION: &str = "XEBEC_ENVTEST_GC";

#[derive(clap::Args)]
pub(crate) struct EnvtestArgs {
    /// The folder to fill, instead of one in the user's cache.
    #[arg(long)]
    dir: Option<PathBuf>,
}

/// Fills the folder, and prints its path.
pub(crate) fn run(args: EnvtestArgs) -> Result<()> {
    let binary = std::env::current_exe().context("failed to find this binary")?;
    let dir = std::path::absolute(args.dir.map_or_else(|| default_folder(&binary), Ok)?)?;
    std::fs::create_dir_all(&dir).with_context(|| format!("failed to create {dir:?}"))?;
    let kubectl = find_kubectl().unwrap_or_else(|| binary.clone());
    for (name, program) in [(ETCD, &binary), (API_SERVER, &binary), (KUBECTL, &kubectl)] {
        let path = dir.join(name);
        link(program, &path).with_context(|| format!("failed to write {path:?}"))?;
    }
    println!("{}", dir.display());
    Ok(())
}

/// Each binary has its own folder, so that suites can run on several releases at once.
fn default_folder(binary: &Path) -> Result<PathBuf> {
    let path_in =
        |variable| environment_variable(variable).filter(|path| !path.is_empty()).map(PathBuf::from);
    let cache = path_in("XDG_CACHE_HOME").or_else(|| Some(path_in("HOME")?.join(".cache")));
    let cache = cache.context("HOME is not set: name a folder with --dir")?;
    let mut hasher = DefaultHasher::new();
    binary.hash(&mut hasher);
    Ok(cache.join(format!("xebec/envtest-{:016x}", hasher.finish())))
}

fn find_kubectl() -> Option<PathBuf> {
    let folders = environment_variable("PATH")?;
    std::env::split_paths(&folders).find_map(|folder| folder.join(KUBECTL).canonicalize().ok())
}

/// Replaces a link at once, since another suite may be starting from it. It never replaces a real program.
fn link(program: &Path, path: &Path) -> Result<()> {
    if path.canonicalize().is_ok_and(|present| present == program) {
        return Ok(());
    }
    ensure!(path.is_symlink() || !path.exists(), "it exists and is no link: name another folder with --dir");
    let temporary = path.with_extension(std::process::id().to_string());
    std::os::unix::fs::symlink(program, &temporary)?;
    Ok(std::fs::rename(temporary, path)?)
}

/// Runs under the name [`ETCD`] or [`API_SERVER`].
pub(crate) fn stand_in_for(program: &str) -> ExitCode {
    let args: Vec<String> =
        std::env::args_os().skip(1).map(|arg| arg.to_string_lossy().into_owned()).collect();
    // envtest searches the help for flags that only some releases have.
    if args.iter().any(|arg| matches!(arg.as_str(), "-h" | "--help" | "--version")) {
        println!(
            "Xebec {} as the {program} of envtest: see `xebec envtest --help`",
            env!("CARGO_PKG_VERSION")
        );
        return ExitCode::SUCCESS;
    }
    if program == ETCD {
        return process::run(program, async |stop| Ok(xebec_master::envtest::run_etcd(args, stop).await?));
    }
    process::run_on_all_cores(program, |stop| run_api_server(args, stop))
}

async fn run_api_server(args: Vec<String>, stop: CancellationToken) -> Result<()> {
    let collects_garbage = match environment_variable(GARBAGE_COLLECTION).as_deref() {
        None | Some("" | "0" | "false") => false,
        Some("1" | "true") => true,
        Some(other) => bail!("{GARBAGE_COLLECTION}={other:?}: expected true or false"),
    };
    crate::master::make_files_private();
    crate::open_files::raise_limit();
    Ok(xebec_master::envtest::run_api_server(args, collects_garbage, stop).await?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn stale_link_is_replaced_and_a_real_program_is_not() {
        let dir = tempfile::tempdir().expect("a folder");
        let [stale, real] = [ETCD, API_SERVER].map(|name| dir.path().join(name));
        link(Path::new("/old"), &stale).expect("a new link");
        link(Path::new("/new"), &stale).expect("a replaced link");
        assert_eq!(stale.read_link().expect("a link"), Path::new("/new"));
        std::fs::write(&real, "program").expect("written");
        link(Path::new("/new"), &real).expect_err("it is no link");
        assert_eq!(std::fs::read_to_string(real).expect("a file"), "program");
    }
}
