//! Packs a program of this machine, its shared libraries and a shell into an image, and imports the image
//! into a node.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::Command;

use anyhow::{Context, Result, ensure};

use crate::programs;

/// Packs a program as `xebec.local/NAME:1` and imports it into the node with this data folder.
///
/// # Errors
/// If the program or one of its libraries is missing, or the import fails.
pub fn import(name: &str, program: &Path, data_dir: &Path) -> Result<()> {
    let dir = tempfile::tempdir()?;
    let root = dir.path().join("root");
    // Without its cache, the loader misses libraries outside its standard folders.
    let others = ["/bin/busybox", "/etc/ld.so.cache"].map(PathBuf::from);
    for file in libraries(program)?.iter().chain(&others).map(PathBuf::as_path).chain([program]) {
        let inside = root.join(file.strip_prefix("/").context("the path is not absolute")?);
        fs::create_dir_all(inside.parent().context("the path has no parent")?)?;
        fs::copy(file, &inside).with_context(|| file.display().to_string())?;
    }
    fs::create_dir_all(root.join("bin"))?;
    for applet in ["sh", "cat"] {
        std::os::unix::fs::symlink("/bin/busybox", root.join("bin").join(applet))?;
    }
    let archive = dir.path().join("image.tar");
    let tag = format!("xebec.local/{name}:1");
    let xebec = || Command::new(programs::xebec());
    run(xebec().args(["image", "pack"]).arg(&root).args(["--name", &tag, "--output"]).arg(&archive))?;
    run(xebec().args(["image", "import"]).arg(&archive).arg("--data-dir").arg(data_dir))
}

fn run(command: &mut Command) -> Result<()> {
    let output = command.output().context("cannot run xebec")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    Ok(())
}

/// Returns the shared libraries that `ldd` lists, including the dynamic loader.
fn libraries(program: &Path) -> Result<Vec<PathBuf>> {
    let output = Command::new("ldd").arg(program).output().context("cannot run ldd")?;
    let text = String::from_utf8(output.stdout)?;
    Ok(text.split_whitespace().filter(|word| word.starts_with('/')).map(PathBuf::from).collect())
}
