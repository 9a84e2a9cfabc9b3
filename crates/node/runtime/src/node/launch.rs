//! Launches the shim of a sandbox, and starts containers in it.

use std::fs;
use std::io;
use std::time::Duration;

use futures::future::OptionFuture;
use xebec_files::write_without_sync;

use super::client::shim_error;
use super::image_leases::{lease_images, release_images};
use super::sandboxes::{READY, live_identity};
use super::teardown::remove_dir;
use super::{NodeRuntime, run_blocking};
use crate::id_range::IdRange;
use crate::image::private_dir;
use crate::selinux::level::pick_level;
use crate::shim::protocol::{CONFIG, Request, ShimConfig};
use crate::shim::seal::sealed_executable;
use crate::{ContainerSpec, Runtime as _, RuntimeError, Sandbox, SandboxSpec};

/// The timeout for the creation of a sandbox.
const LAUNCH_TIMEOUT: Duration = Duration::from_secs(30);
/// The kernel's limit for a host name.
const MAX_HOSTNAME_BYTES: usize = 64;

impl NodeRuntime {
    /// Creates a sandbox. The caller holds the pod's lock, and cleans up after a failure.
    pub(super) async fn launch(&self, mut spec: SandboxSpec) -> Result<Sandbox, RuntimeError> {
        check_hostname(&spec)?;
        let uid = spec.pod_uid.clone();
        spec.selinux_level =
            spec.selinux_level.take().map(|level| self.reserve_level(&uid, level)).transpose()?;
        let ips = if spec.host_network { Vec::new() } else { self.shared.network.allocate(&uid).await? };
        let config = ShimConfig {
            ips,
            cgroup: self.cgroup(&uid),
            run_dir: self.run_dir(&uid),
            work_dir: self.work_dir(&uid),
            id_range: spec.user_namespace.then(|| self.allocate_ids(&uid)).transpose()?,
            spec,
        };
        prepare(&config).map_err(|error| RuntimeError::io("creating the sandbox's folders", error))?;
        // The limits may have been postponed, or removed with the empty cgroup.
        self.apply_node_limits().await;
        self.prepare_shim_move();
        self.spawn_shim(&config).await?;
        let identity =
            live_identity(&config.run_dir).ok_or_else(|| shim_error(&uid, "exited right after its start"))?;
        let attach = OptionFuture::from(
            (!config.ips.is_empty()).then(|| self.shared.network.attach(&uid, identity.pid, &config.ips)),
        );
        tokio::join!(self.move_shim(&uid, identity.pid), attach).1.transpose()?;
        fs::write(config.run_dir.join(READY), "")
            .map_err(|error| RuntimeError::io("marking the sandbox as ready", error))?;
        self.add(&config, identity.pid as u32).await
    }

    fn allocate_ids(&self, uid: &str) -> Result<IdRange, RuntimeError> {
        let mut ranges = self.id_ranges();
        let range = IdRange::pick(uid, &ranges.values().copied().collect()).ok_or_else(|| {
            RuntimeError::Invalid(
                "this node has no user ids left for another pod with hostUsers: false".into(),
            )
        })?;
        ranges.insert(uid.to_owned(), range);
        Ok(range)
    }

    /// Pods may share a level that they ask for, but no pod gets another's by chance.
    fn reserve_level(&self, uid: &str, wanted: String) -> Result<String, RuntimeError> {
        let mut levels = self.selinux_levels();
        let level = match wanted.is_empty() {
            true => pick_level(uid, &levels.values().map(String::as_str).collect()),
            false => Some(wanted),
        };
        let level =
            level.ok_or_else(|| RuntimeError::Invalid("this node has no SELinux level left".into()))?;
        levels.insert(uid.to_owned(), level.clone());
        Ok(level)
    }

    /// Starts a shim and waits until the sandbox is ready.
    async fn spawn_shim(&self, config: &ShimConfig) -> Result<(), RuntimeError> {
        let fail = |message: String| RuntimeError::Shim { pod_uid: config.spec.pod_uid.clone(), message };
        let executable = sealed_executable().unwrap_or_else(|error| {
            self.warn(vec![format!("this executable is not sealed against its containers: {error}")]);
            "/proc/self/exe".into()
        });
        let launch = self.shared.launcher.launch(&executable, &config.run_dir);
        let warnings = tokio::time::timeout(LAUNCH_TIMEOUT, launch)
            .await
            .map_err(|_| fail("timed out waiting for the sandbox".into()))?
            .map_err(|error| fail(error.to_string()))?;
        self.warn(warnings);
        Ok(())
    }

    /// Starts a container in an existing sandbox.
    pub(super) async fn start(&self, uid: &str, spec: ContainerSpec) -> Result<(), RuntimeError> {
        self.require_sandbox(uid)?;
        let id = spec.id.clone();
        let started = self.request_start(uid, spec).await;
        // If the container exists or may still start, it keeps its lease and files.
        let is_listed = |sandbox: Sandbox| sandbox.containers.iter().any(|container| container.id == id);
        let may_exist =
            matches!(started, Ok(()) | Err(RuntimeError::Exists { .. } | RuntimeError::NoAnswer { .. }));
        if !may_exist && !self.sandbox(uid).is_some_and(is_listed) {
            // Report the error of the start. Leftovers are removed with the sandbox.
            let _ = self.remove_container_files(uid, &id).await;
        }
        started
    }

    async fn request_start(&self, uid: &str, spec: ContainerSpec) -> Result<(), RuntimeError> {
        let store = self.shared.store.clone();
        let pod_uid = uid.to_owned();
        let id = spec.id.clone();
        let request = run_blocking(move || lease_images(&store, &pod_uid, spec)).await?;
        let request = Request::Start(Box::new(request));
        self.call_shim(uid, request).await.map_err(|error| error.with_container(&id))
    }

    /// Kills and removes a container and its files, except its log.
    pub(super) async fn remove(&self, uid: &str, id: &str) -> Result<(), RuntimeError> {
        match self.sandbox(uid) {
            Some(sandbox) if sandbox.alive => {
                self.call_shim(uid, Request::Remove { id: id.to_owned() })
                    .await
                    .map_err(|error| error.with_container(id))?;
                self.remove_container_files(uid, id).await
            }
            // The remaining files are removed with the sandbox.
            _ => Ok(()),
        }
    }

    async fn remove_container_files(&self, uid: &str, id: &str) -> Result<(), RuntimeError> {
        let store = self.shared.store.clone();
        let work = self.work_dir(uid).join(id);
        let uid = uid.to_owned();
        let id = id.to_owned();
        run_blocking(move || {
            release_images(&store, &uid, &id)?;
            remove_dir(&work)
        })
        .await
    }
}

fn check_hostname(spec: &SandboxSpec) -> Result<(), RuntimeError> {
    let name = spec.kernel_hostname();
    if spec.host_network || name.len() <= MAX_HOSTNAME_BYTES {
        return Ok(());
    }
    Err(RuntimeError::Invalid(format!(
        "the host name {name:?} is longer than {MAX_HOSTNAME_BYTES} characters: shorten spec.hostname or \
         spec.subdomain, or remove spec.setHostnameAsFQDN"
    )))
}

fn prepare(config: &ShimConfig) -> io::Result<()> {
    for dir in [&config.run_dir, &config.work_dir] {
        private_dir(dir)?;
    }
    fs::create_dir_all(&config.spec.log_dir)?;
    write_without_sync(&config.run_dir.join(CONFIG), &serde_json::to_vec(config)?)
}
