//! `cargo xtask package`: makes the Debian package and the tar archive from `packaging/`. Both have the same
//! files and run the same hooks.

mod file_tree;
#[cfg(test)]
mod tests;

use std::fs::{self, File};
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::Result;

use self::file_tree::FileTree;
use crate::architecture::Architecture;
use crate::commands::{WorkspaceDirs, named_binary, run_checked};
use crate::symbols::symbols_path;
use crate::training::build_for_packages;

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// The arguments of `package`.
#[derive(clap::Args)]
pub(crate) struct PackageArgs {
    /// Package this binary instead of building one.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// The architecture to build for. By default, this machine's.
    #[arg(long, conflicts_with = "binary")]
    arch: Option<Architecture>,
}

/// The arguments of `host-test`.
#[derive(clap::Args)]
pub(crate) struct HostTestArgs {
    /// Package this x86-64 binary instead of building one.
    #[arg(long, value_name = "FILE")]
    binary: Option<PathBuf>,
    /// Give the first guest this package, and with it its architecture.
    #[arg(long, value_name = "FILE")]
    first_deb: Option<PathBuf>,
}

impl HostTestArgs {
    pub(crate) fn with_binary(binary: &Path) -> Self {
        Self { binary: Some(binary.to_owned()), first_deb: None }
    }
}

/// Makes both files in `target/package`, and prints and returns their paths. The symbols go there too.
pub(crate) fn run(args: PackageArgs) -> Result<[PathBuf; 2]> {
    let dirs = WorkspaceDirs::locate()?;
    let binary = match &args.binary {
        Some(named) => named_binary(named)?,
        None => build_for_packages(&dirs, args.arch.unwrap_or(Architecture::NATIVE))?,
    };
    let output = dirs.target.join("package");
    let files = [make_deb(&dirs.root, &binary, &output)?, make_archive(&dirs.root, &binary, &output)?];
    files.iter().for_each(|file| println!("{}", file.display()));
    pack_symbols(&binary, &output)?;
    Ok(files)
}

fn pack_symbols(binary: &Path, output: &Path) -> Result<()> {
    let symbols = symbols_path(binary)?;
    if !symbols.exists() {
        eprintln!("{} does not exist, so no symbols are packed", symbols.display());
        return Ok(());
    }
    let packed = output.join(symbols.file_name().expect("it has a name")).with_added_extension("gz");
    run_checked(
        Command::new("gzip").arg("--no-name").stdin(File::open(symbols)?).stdout(File::create(packed)?),
    )
}

/// `cargo xtask host-test`: tries both files on virtual hosts.
pub(crate) fn test_on_hosts(args: HostTestArgs) -> Result<()> {
    let packages = run(PackageArgs { binary: args.binary, arch: None })?;
    run_checked(
        Command::new(WorkspaceDirs::locate()?.root.join("scripts/host-test.sh"))
            .args(packages)
            .args(args.first_deb),
    )
}

/// Follows the manual of replicated volumes on virtual hosts with the package of this binary.
pub(crate) fn test_replication_on_hosts(dirs: &WorkspaceDirs, binary: &Path) -> Result<()> {
    let deb = make_deb(&dirs.root, binary, &dirs.target.join("package"))?;
    run_checked(Command::new(dirs.root.join("scripts/replicated-host-test.sh")).arg(deb))
}

fn make_deb(checkout: &Path, binary: &Path, output: &Path) -> Result<PathBuf> {
    let tree = FileTree { checkout, root: &output.join("deb"), prefix: "usr" };
    tree.create(binary, "DEBIAN")?;
    // Debian sorts a version with `~` before the release.
    let version = VERSION.replace('-', "~");
    let arch = Architecture::of_binary(binary)?.name();
    let control = fs::read_to_string(checkout.join("packaging/control"))?
        .replace("@VERSION@", &version)
        .replace("@ARCHITECTURE@", arch)
        .replace("@SIZE_KIB@", &(tree.size_bytes()? / 1024).to_string());
    fs::write(tree.root.join("DEBIAN/control"), control)?;
    let deb = output.join(format!("xebec_{version}_{arch}.deb"));
    let flags = ["--root-owner-group", "-Zgzip", "-z6", "--build"];
    run_checked(Command::new("dpkg-deb").args(flags).arg(tree.root).arg(&deb).stdout(std::io::stderr()))?;
    fs::remove_dir_all(tree.root)?;
    Ok(deb)
}

fn make_archive(checkout: &Path, binary: &Path, output: &Path) -> Result<PathBuf> {
    let name = Architecture::of_binary(binary)?.release_name();
    let tree = FileTree { checkout, root: &output.join(&name), prefix: "usr/local" };
    tree.create(binary, "hooks")?;
    fs::copy(checkout.join("packaging/install.sh"), tree.root.join("install.sh"))?;
    let archive = output.join(format!("{name}.tar.gz"));
    let flags = ["--owner=0", "--group=0", "--sort=name", "-czf"];
    run_checked(Command::new("tar").args(flags).arg(&archive).arg(name).current_dir(output))?;
    fs::remove_dir_all(tree.root)?;
    Ok(archive)
}
