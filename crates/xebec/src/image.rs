//! `xebec image`: images without a container engine.

#![allow(clippy::print_stdout, clippy::print_stderr, reason = "the command prints its result")]

use std::path::PathBuf;

use anyhow::{Context, bail};
use clap::Subcommand;
use xebec_agent::load_registries;
use xebec_runtime::ImageInfo;
use xebec_runtime::image::{ImagePuller, ImageStore, PackOptions, ProcessConfig, pack};

use crate::node_args::NodeArgs;
use crate::process::{self, WorkerThreads};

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
        /// Arguments that a pod's `args` replace. It takes all words after it, so put it last.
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
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Pull an image from its registry into a node's store.
    Pull {
        /// The image's name, such as nginx or ghcr.io/team/app:1.
        name: String,
        /// A file with mirrors, credentials and certificates of image registries. By default,
        /// /etc/xebec/registries.yaml and /etc/rancher/k3s/registries.yaml.
        #[arg(long, value_name = "FILE")]
        registries: Option<PathBuf>,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// List a node's images.
    Ls {
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Remove an image from a node's store.
    Rm {
        /// The image's name.
        name: String,
        #[command(flatten)]
        node: NodeArgs,
    },
    /// Remove all pulled images that no container uses. Imported images stay.
    Prune {
        #[command(flatten)]
        node: NodeArgs,
    },
}

/// Runs an image command.
pub(crate) fn run(command: ImageCommand) -> anyhow::Result<()> {
    match command {
        ImageCommand::Pack { dir, name, entrypoint, cmd, env, workdir, user, output } => {
            // The program may have such an option itself, as in `mysqld --user`.
            if let Some(option) = find_own_option(&cmd) {
                eprintln!(
                    "warning: {option} comes after --cmd, so it is part of the image's command: if it is meant for `image pack`, put it before --cmd"
                );
            }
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
        ImageCommand::Import { archive, node } => {
            for name in open_store(&node)?.import(&archive, None)? {
                println!("{name}");
            }
        }
        ImageCommand::Pull { name, registries, node } => {
            process::block_on("image pull", WorkerThreads::Two, async |stop| {
                let pulled = stop.run_until_cancelled(pull(&name, registries, &node)).await;
                pulled.context("the pull was interrupted")?
            })?;
        }
        ImageCommand::Ls { node } => open_store(&node)?.ls()?.iter().for_each(print_image),
        ImageCommand::Prune { node } => open_store(&node)?.prune()?.iter().for_each(print_image),
        ImageCommand::Rm { name, node } => {
            let removed = open_store(&node)?.rm(&name).with_context(|| format!("remove {name}"))?;
            if !removed {
                bail!("image {name:?} not found: see `xebec image ls`");
            }
        }
    }
    Ok(())
}

/// The first of these words that is also an option of `image pack`.
fn find_own_option(words: &[String]) -> Option<&str> {
    let commands = ImageCommand::augment_subcommands(clap::Command::new("image"));
    let options =
        Vec::from_iter(commands.find_subcommand("pack")?.get_arguments().filter_map(clap::Arg::get_long));
    let mut names = words.iter().filter_map(|word| word.split('=').next());
    names.find(|name| name.strip_prefix("--").is_some_and(|name| options.contains(&name)))
}

async fn pull(name: &str, registries_file: Option<PathBuf>, node: &NodeArgs) -> anyhow::Result<()> {
    let (inline, configured_file) =
        node.load_config()?.map(|config| (config.registries, config.registries_file)).unwrap_or_default();
    let registries = load_registries(inline, registries_file.or(configured_file).as_deref())?;
    let puller = ImagePuller::new(open_store(node)?, registries);
    let image = puller.pull(name, &[]).await.with_context(|| format!("failed to pull image {name:?}"))?;
    if image.pinned {
        tracing::warn!(
            "the imported image is kept: to pull this name, first remove it with `xebec image rm`"
        );
    }
    print_image(&image);
    Ok(())
}

fn open_store(node: &NodeArgs) -> anyhow::Result<ImageStore> {
    Ok(ImageStore::open(&node.node_dir()?)?)
}

fn print_image(image: &ImageInfo) {
    let origin = if image.pinned { "" } else { "  pulled" };
    println!("{}  {}  {} bytes{origin}", image.names.join(", "), image.digest, image.size_bytes);
}

fn default_output(name: &str) -> PathBuf {
    let last = name.rsplit('/').next().unwrap_or(name);
    PathBuf::from(format!("{}.tar", last.replace(':', "-")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_option_of_pack_is_found_in_the_command() {
        for (command, found) in [
            ("tail --lines 1 user", None),
            ("sh --output a", Some("--output")),
            ("sh --env=A=b", Some("--env")),
        ] {
            assert_eq!(find_own_option(&Vec::from_iter(command.split(' ').map(str::to_owned))), found);
        }
    }
}
