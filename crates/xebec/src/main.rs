//! The `xebec` binary. It runs the component that its first argument names. Called as `xctl` it is the
//! command line client. The container shim starts before any thread does.

use std::path::{Path, PathBuf};
use std::process::ExitCode;

use clap::{CommandFactory as _, Parser};
use tokio_util::sync::CancellationToken;

mod address_change;
mod allocator;
mod check;
mod config_file;
mod down;
mod drain;
mod envtest;
mod host_address;
mod image;
mod join;
mod kubeconfig;
mod master;
mod master_args;
mod node_args;
mod node_name;
mod open_files;
mod private_file;
mod process;
mod rotate_keys;
mod stopped_master;
mod systemd;
mod trim_memory;
mod up;

use config_file::ConfigFile;
use process::{WorkerThreads, environment_variable};

#[global_allocator]
static ALLOCATOR: allocator::SplitAllocator = allocator::SplitAllocator;

/// Disables transparent huge pages for this process. On hosts that enable them everywhere, 60 MiB
/// of data would occupy 130 MiB. Containers get the default back.
fn disable_huge_pages() {
    // An error means that the kernel has no huge pages.
    let _ = nix::sys::prctl::set_thp_disable(true);
}

/// A Kubernetes-compatible cluster in one binary.
#[derive(Parser)]
#[command(name = "xebec", version)]
enum XebecCommand {
    /// Run a master.
    Master {
        /// The TOML configuration file.
        #[arg(long)]
        config: PathBuf,
    },
    /// Write a new kubeconfig for the cluster's admin, on the host of a running master.
    Kubeconfig(kubeconfig::KubeconfigArgs),
    /// Replace the cluster's CA and the key that signs tokens, on the host of a running master.
    RotateKeys(rotate_keys::RotateKeysArgs),
    /// Save the objects and keys of this host's stopped master to an encrypted file.
    Backup(stopped_master::FolderBackupArgs),
    /// Let this host's stopped master go on as a cluster of one, after the others are lost for good.
    Recover(stopped_master::StoppedMasterArgs),
    /// Say what this host lacks for Xebec, and how to get it.
    Check(node_args::NodeArgs),
    /// Run a whole cluster in one process: one master, one node.
    Up(up::UpArgs),
    /// Make this host a node or a master of a cluster. `xctl token create` prints the arguments.
    Join(join::JoinArgs),
    /// Run a node's agent.
    Node {
        /// The TOML configuration file.
        #[arg(long)]
        config: PathBuf,
    },
    /// Stop this host's pods gracefully, and take no new ones until --resume or a reboot.
    Drain(drain::DrainArgs),
    /// Kill the pods of a stopped node, and remove their mounts, rules and links. The data stays.
    Down(node_args::NodeArgs),
    /// Run a node's Service proxy (used by the kube-proxy pods). Configured by environment variables.
    Proxy {
        /// Remove the kernel state that a killed proxy left behind and the node's firewall rules, then exit.
        #[arg(long)]
        clean_up: bool,
    },
    /// Run the Ingress data path (used by the ingress pods). Configured by environment variables.
    Ingress,
    /// Run a DNS server (used by the kube-dns pods). Configured by environment variables.
    Dns,
    /// Pull, pack, import, list and remove container images.
    #[command(subcommand)]
    Image(image::ImageCommand),
    /// Print a folder for `KUBEBUILDER_ASSETS`, so that tests with controller-runtime's envtest run on Xebec.
    ///
    /// No controllers run there. `XEBEC_ENVTEST_GC=true` in the environment of the tests turns on garbage collection and
    /// the deletion of namespaces.
    Envtest(envtest::EnvtestArgs),
    /// Write the man pages of xebec and xctl into a folder.
    #[command(hide = true)]
    ManPages { dir: PathBuf },
    /// Run the command line client, also available as `xctl`.
    #[command(disable_help_flag = true)]
    Ctl {
        /// The arguments for `xctl`.
        #[arg(trailing_var_arg = true, allow_hyphen_values = true)]
        args: Vec<String>,
    },
}

fn main() -> ExitCode {
    disable_huge_pages();
    allocator::configure();
    xebec_host::nss::use_builtin_services();
    let program = std::env::args_os().next().map(PathBuf::from).unwrap_or_default();
    match program.file_name().and_then(|name| name.to_str()) {
        Some("xctl" | envtest::KUBECTL) => return xctl(std::env::args_os().skip(1).collect()),
        Some(name @ (envtest::ETCD | envtest::API_SERVER)) => return envtest::stand_in_for(name),
        _ => {}
    }
    let mut args = std::env::args_os().skip(1);
    // The processes that the binary starts itself.
    match args.next().as_ref().and_then(|arg| arg.to_str()) {
        Some("shim") => {
            let code = xebec_runtime::shim_main(args, trim_memory::trim);
            return ExitCode::from(u8::try_from(code).unwrap_or(1));
        }
        Some(xebec_runtime::PAUSE_COMMAND) => {
            xebec_runtime::pause_main(args.map(|arg| arg.to_string_lossy().into_owned()));
            return ExitCode::SUCCESS;
        }
        Some(xebec_volume_backup::WORKER_COMMAND) => {
            allocator::reuse_large_blocks();
            return process::exit_code(xebec_volume_backup::worker_main());
        }
        _ => {}
    }
    match XebecCommand::parse() {
        XebecCommand::Master { config } => {
            process::run_on_all_cores("master", |stop| master::run(config, stop))
        }
        XebecCommand::Kubeconfig(args) => process::run("kubeconfig", |_| kubeconfig::run(args)),
        XebecCommand::RotateKeys(args) => process::run("rotate-keys", |stop| rotate_keys::run(args, stop)),
        XebecCommand::Backup(args) => process::run("backup", |_| stopped_master::backup(args)),
        XebecCommand::Recover(args) => process::run("recover", |_| stopped_master::recover(args)),
        XebecCommand::Up(args) => process::run_on_all_cores("up", |stop| up::run(args, stop)),
        XebecCommand::Node { config } => process::run("node", |stop| run_node(config, stop)),
        XebecCommand::Check(node) => process::run("check", |_| check::run(node)),
        XebecCommand::Down(node) => process::run("down", |_| down::run(node)),
        XebecCommand::Drain(args) => process::run("drain", |stop| drain::run(args, stop)),
        XebecCommand::Proxy { clean_up: false } => process::run("proxy", run_proxy),
        XebecCommand::Proxy { clean_up: true } => process::exit_code(clean_up_proxy()),
        XebecCommand::Ingress => {
            process::exit_code(process::block_on("ingress", WorkerThreads::ByCores, run_ingress))
        }
        XebecCommand::Dns => process::run("dns", run_dns),
        XebecCommand::Image(command) => process::exit_code(image::run(command)),
        XebecCommand::Join(args) => process::run("join", |stop| join::run(args, stop)),
        XebecCommand::Envtest(args) => process::exit_code(envtest::run(args)),
        XebecCommand::ManPages { dir } => process::exit_code(write_man_pages(&dir)),
        XebecCommand::Ctl { args } => xctl(args.into_iter().map(Into::into).collect()),
    }
}

fn xctl(args: Vec<std::ffi::OsString>) -> ExitCode {
    xebec_ctl::main(std::iter::once("xctl".into()).chain(args))
}

fn write_man_pages(dir: &Path) -> anyhow::Result<()> {
    clap_mangen::generate_to(XebecCommand::command(), dir)?;
    Ok(clap_mangen::generate_to(xebec_ctl::command(), dir)?)
}

async fn run_node(config: PathBuf, stop: CancellationToken) -> anyhow::Result<()> {
    let agent =
        async |config, stop| Ok(xebec_agent::run(config, xebec_validation::validate_static_pod, stop).await?);
    address_change::run_configured(&ConfigFile::read(&config)?, xebec_agent::AgentConfig::parse, stop, agent)
        .await
}

async fn run_proxy(stop: CancellationToken) -> anyhow::Result<()> {
    let config = xebec_proxy::ProxyConfig::from_environment(environment_variable)?;
    open_files::raise_limit();
    Ok(xebec_proxy::run(config, stop).await?)
}

async fn run_ingress(stop: CancellationToken) -> anyhow::Result<()> {
    let config = xebec_ingress::IngressConfig::from_environment(environment_variable)?;
    open_files::raise_limit();
    Ok(xebec_ingress::run(config, stop).await?)
}

async fn run_dns(stop: CancellationToken) -> anyhow::Result<()> {
    let config = xebec_dns::DnsConfig::from_environment(environment_variable)?;
    open_files::raise_limit();
    Ok(xebec_dns::run(config, stop).await?)
}

fn clean_up_proxy() -> anyhow::Result<()> {
    let services = xebec_proxy::service_cidr(environment_variable)?;
    xebec_proxy::clean_up(services)?;
    // Scripts rely on this command to leave no firewall rule, the masquerade included.
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    Ok(runtime.block_on(xebec_runtime::remove_firewall_rules())?)
}

#[cfg(test)]
mod tests;
