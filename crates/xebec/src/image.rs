//! `xebec image`: images without a container engine.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Subcommand;
use xebec_runtime::image::{ImageStore, PackOptions, ProcessConfig, pack};

/// The subcommands of `xebec image`.
#[derive(Subcommand)]
pub(crate) enum ImageCommand {
    /// Pack a folder into an OCI archive.
    Pack {
        /// The folder that becomes the image's root.
        dir: PathBuf,
        /// The image's name, such as xebec.local/web:1.
        #[arg(long)]
        name: String,
        /// The program, and its fixed arguments.
        #[arg(long, num_args = 1..)]
        entrypoint: Vec<String>,
        /// Arguments that a pod's `args` replace.
        #[arg(long, num_args = 1.., allow_hyphen_values = true)]
        cmd: Vec<String>,
        /// Environment variables, as NAME=VALUE.
        #[arg(long)]
        env: Vec<String>,
        /// The working directory.
        #[arg(long, default_value = "")]
        workdir: String,
        /// The user, by name or number.
        #[arg(long, default_value = "")]
        user: String,
        /// The archive to write. Defaults to the last part of the image name plus .tar, in the current folder.
        #[arg(long)]
        output: Option<PathBuf>,
    },
    /// Import an OCI or docker archive into a node's store.
    Import {
        /// The archive.
        archive: PathBuf,
        /// The node's data folder.
        #[arg(long, default_value = "/var/lib/xebec")]
        data_dir: PathBuf,
    },
    /// List a node's images.
    Ls {
        /// The node's data folder.
        #[arg(long, default_value = "/var/lib/xebec")]
        data_dir: PathBuf,
    },
    /// Remove an image from a node's store.
    Rm {
        /// The image's name.
        name: String,
        /// The node's data folder.
        #[arg(long, default_value = "/var/lib/xebec")]
        data_dir: PathBuf,
    },
}

/// Runs an image command.
pub(crate) fn run(command: ImageCommand) -> anyhow::Result<()> {
    match command {
        ImageCommand::Pack { dir, name, entrypoint, cmd, env, workdir, user, output } => {
            let output = output.unwrap_or_else(|| default_output(&name));
            let non_empty = |list: Vec<String>| (!list.is_empty()).then_some(list);
            let process = ProcessConfig {
                entrypoint: non_empty(entrypoint),
                cmd: non_empty(cmd),
                env: non_empty(env),
                working_dir: workdir,
                user,
                ..ProcessConfig::default()
            };
            let digest = pack(&PackOptions { dir, name: name.clone(), process }, &output)?;
            println!("{name} {digest} {}", output.display());
        }
        ImageCommand::Import { archive, data_dir } => {
            for name in ImageStore::open(&data_dir)?.import(&archive, None)? {
                println!("{name}");
            }
        }
        ImageCommand::Ls { data_dir } => {
            for image in ImageStore::open(&data_dir)?.ls()? {
                println!("{}  {}  {} bytes", image.names.join(", "), image.digest, image.size_bytes);
            }
        }
        ImageCommand::Rm { name, data_dir } => {
            let removed = ImageStore::open(&data_dir)?.rm(&name).with_context(|| format!("remove {name}"))?;
            if !removed {
                bail!("image {name:?} not found: see `xebec image ls`");
            }
        }
    }
    Ok(())
}

fn default_output(name: &str) -> PathBuf {
    let last = name.rsplit('/').next().unwrap_or(name);
    PathBuf::from(format!("{}.tar", last.replace(':', "-")))
}
