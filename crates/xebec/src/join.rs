//! `xebec join`: configures this host as a node or a master, starts its service, and waits until it has joined.
//!
//! The service does the joining itself. If it fails, it is stopped and its configuration is put back.

#![allow(clippy::print_stdout, reason = "the command prints its result")]

mod config_edit;
mod role;

use std::fs;
use std::net::IpAddr;
use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::{Context as _, Result, bail, ensure};
use tokio_util::sync::CancellationToken;

use self::role::HostRole;
use crate::config_file::{ConfigFile, HOST_ADDRESS};
use crate::host_address;
use crate::private_file::write_private;

/// Exceeds the time after which the service gives up with a more precise error.
const JOIN_TIMEOUT: Duration = Duration::from_secs(120);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// The arguments of `xebec join`.
#[derive(clap::Args)]
pub(crate) struct JoinArgs {
    /// The addresses of masters, such as 10.0.0.1:6443. One is enough.
    #[arg(required = true, value_name = "MASTER")]
    masters: Vec<String>,
    /// A token from `xctl token create`.
    #[arg(long, env = "XEBEC_TOKEN", hide_env_values = true)]
    token: String,
    /// Join as a master instead of a node.
    #[arg(long)]
    master: bool,
    /// The name in the cluster. By default, the host's name.
    #[arg(long)]
    name: Option<String>,
    /// The address at which other hosts reach this one. By default, that on the route to the master.
    #[arg(long)]
    address: Option<IpAddr>,
    /// Complete this configuration file instead of the package's, and start no service.
    #[arg(long, value_name = "FILE")]
    config: Option<PathBuf>,
}

impl JoinArgs {
    fn name(&self, earlier_name: Option<&str>) -> Result<String> {
        if let Some(name) = self.name.as_deref().or(earlier_name) {
            return Ok(name.to_owned());
        }
        let host_name = nix::unistd::gethostname()?.to_string_lossy().to_lowercase();
        Ok(host_name.split('.').next().unwrap_or_default().replace('_', "-"))
    }

    /// The address to write into the configuration. If the route to the master leaves from the host's address,
    /// this is the variable `HOST_ADDRESS`, so that the service follows changes of that address.
    fn address(&self) -> Result<String> {
        if let Some(address) = self.address {
            return Ok(address.to_string());
        }
        let master = self.masters.first().expect("the argument is required");
        let address = host_address::source_address(master).with_context(|| {
            format!("master {master:?} must be a reachable address with a port, such as 10.0.0.1:6443")
        })?;
        let is_host_address = address == host_address::current_address();
        Ok(if is_host_address { format!("${{{HOST_ADDRESS}}}") } else { address.to_string() })
    }

    /// Adds the name and the addresses to the text of a configuration. A node that joins again keeps its own.
    fn complete<R: HostRole>(&self, text: &str, earlier_name: Option<&str>) -> Result<String> {
        let named = config_edit::set_key(text, "name", &self.name(earlier_name)?.into());
        let mut keys = R::address_keys(&self.address()?, self.masters.clone());
        if earlier_name.is_some() && self.address.is_none() {
            keys.retain(|(key, _)| *key != "address");
        }
        Ok(keys.iter().fold(named, |text, (key, value)| config_edit::set_key(&text, key, value)))
    }
}

/// Joins in the role that the arguments select.
pub(crate) async fn run(args: JoinArgs, stop: CancellationToken) -> Result<()> {
    if args.master {
        join::<xebec_master::MasterConfig>(&args, &stop).await
    } else {
        join::<xebec_agent::AgentConfig>(&args, &stop).await
    }
}

async fn join<R: HostRole>(args: &JoinArgs, stop: &CancellationToken) -> Result<()> {
    ensure!(args.config.is_some() || nix::unistd::geteuid().is_root(), "run `xebec join` as root");
    let role = R::NAME;
    let path = args.config.as_deref().unwrap_or(Path::new(R::CONFIG_PATH));
    let original = if path.exists() { ConfigFile::read(path)?.text } else { R::TEMPLATE.to_owned() };
    let earlier = ConfigFile { path: path.to_owned(), text: original.clone() }.parse(R::PARSER).ok();
    let earlier_name = earlier.as_ref().and_then(R::earlier_name);
    let file = ConfigFile { path: path.to_owned(), text: args.complete::<R>(&original, earlier_name)? };
    let config = file.parse(R::PARSER)?;
    ensure!(
        config.may_join(earlier.as_ref(), &args.token).await?,
        "this host is already a {role} of a cluster that does not refuse it, so it needs no token. Only to move \
         it to another cluster, purge Xebec and install it again"
    );
    let token_file = config.token_file().with_context(|| format!("{}: set token_file", path.display()))?;
    write_private(token_file, &args.token)?;
    write_private(path, &file.text)?;

    if args.config.is_some() || !R::SERVICE.is_installed() {
        println!("The {role} joins at its next start: xebec {role} --config {}", path.display());
        return Ok(());
    }
    if let Err(error) = start_and_wait(&config, stop).await {
        R::SERVICE.control("stop")?;
        write_private(path, &original)?;
        fs::remove_file(token_file)?;
        return Err(error);
    }
    R::SERVICE.control("enable")?;
    println!("This host has joined as {role} {}.", args.name(earlier_name)?);
    Ok(())
}

async fn start_and_wait<R: HostRole>(config: &R, stop: &CancellationToken) -> Result<()> {
    R::SERVICE.control("restart")?;
    let deadline = tokio::time::Instant::now() + JOIN_TIMEOUT;
    while tokio::time::Instant::now() < deadline {
        if config.has_joined().await? {
            return Ok(());
        }
        ensure!(!stop.is_cancelled(), "the join was interrupted");
        R::SERVICE.ensure_running()?;
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    bail!("the {} did not join within {JOIN_TIMEOUT:?}: see `journalctl -u {}`", R::NAME, R::SERVICE.0)
}
