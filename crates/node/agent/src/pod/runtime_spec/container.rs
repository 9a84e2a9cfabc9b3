//! Builds the runtime's spec for one run of a container, with every reference resolved.

use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_model::{Container, container, env_var};
use xebec_runtime::{ContainerSpec, Sandbox, SelinuxLabels, host_has_selinux, parse_signal};

use super::node_policy::NodePolicy;
use super::selinux::{self, SelinuxPolicy};
use super::start_error::StartError;
use super::{resources, security_context};
use crate::container_run::run_id;
use crate::data_dir::DataDir;
use crate::device_plugins::DeviceAllocator;
use crate::devices::DeviceClaims;
use crate::pod::model::BoundPod;
use crate::pod::references::config_sources::{SourceCache, SourceFreshness};
use crate::pod::references::environment::EnvResolver;
use crate::pod::references::source_reader::SourceReader;
use crate::pod::volumes::VolumeStore;
use crate::pod::{ephemeral, termination_message};

/// Builds the specs of container runs on this node.
pub(crate) struct ContainerSpecBuilder {
    pub(crate) node_name: String,
    pub(crate) data_dir: DataDir,
    pub(crate) sources: Arc<SourceCache>,
    pub(crate) environment: EnvResolver,
    pub(crate) volumes: Arc<VolumeStore>,
    pub(crate) devices: Arc<DeviceClaims>,
    pub(crate) plugin_devices: DeviceAllocator,
    pub(crate) node_policy: NodePolicy,
    /// Whether pods get SELinux labels.
    pub(crate) labels_pods: bool,
}

impl ContainerSpecBuilder {
    /// Builds the spec of one run, and sets up the volumes that it mounts.
    ///
    /// # Errors
    /// What is missing, for the pod's status.
    pub(crate) async fn build(
        &self,
        bound: &BoundPod,
        name: &str,
        attempt: u32,
        sandbox: Option<&Sandbox>,
    ) -> Result<ContainerSpec, StartError> {
        let pod = &*bound.object;
        let container =
            bound.container(name).ok_or_else(|| StartError::invalid_config("no such container"))?;
        let pid_namespace_of =
            ephemeral::target_run(pod, sandbox, name).map_err(StartError::invalid_config)?;
        resources::check_memory_limits(pod, container).map_err(StartError::invalid_config)?;
        let mut security = security_context::resolve(&self.node_name, &self.data_dir, pod, container)
            .map_err(StartError::cannot_create)?;
        security.selinux = self.selinux_labels(pod, container, sandbox).map_err(StartError::cannot_create)?;
        let sources = &mut SourceReader::new(&self.sources, pod, SourceFreshness::Fresh);
        self.volumes
            .set_up_container(bound, container, sources)
            .await
            .map_err(StartError::volume_not_ready)?;
        let pod_ips = sandbox.map_or(&[][..], |sandbox| &sandbox.ips);
        let env = self.environment.resolve(bound, container, pod_ips, sources).await;
        let mut env = env.map_err(StartError::invalid_config)?;
        let mut mounts =
            self.volumes.mounts(bound, container, &mut env).map_err(StartError::invalid_config)?;
        let termination =
            termination_message::prepare_message_file(&self.data_dir, bound, container, attempt);
        mounts.extend(termination.map_err(StartError::invalid_config)?);
        if security.selinux.is_some() {
            self.volumes
                .mark_for_relabeling(bound, container, &mut mounts)
                .map_err(StartError::invalid_config)?;
        }
        let resources = self.node_policy.resources(bound, container).await?;
        let mut expand_all =
            |field, words| env.expand_words(field, words).map_err(StartError::invalid_config);
        let mut spec = ContainerSpec {
            id: run_id(name, attempt),
            image: container::IMAGE.get(container).to_owned(),
            command: expand_all("command", container::COMMAND.get(container))?,
            args: expand_all("args", container::ARGS.get(container))?,
            working_dir: container::WORKING_DIR.find(container).map(str::to_owned),
            mounts,
            devices: self.volumes.devices(bound, container).map_err(StartError::invalid_config)?,
            hooks: Vec::new(),
            resources,
            log_rotation: self.node_policy.log_rotation,
            security,
            log_path: self.data_dir.run_log(pod.uid(), name, attempt),
            pid_namespace_of,
            stop_signal: stop_signal(container).map_err(StartError::invalid_config)?,
            tty: container::TTY.get(container),
            stdin: container::STDIN.get(container),
            stdin_once: container::STDIN_ONCE.get(container),
            env: env.into_variables(),
        };
        self.volumes.restart_records.write_variables(bound, name, &spec.env);
        self.plugin_devices.attach(pod, container, &mut spec).await.map_err(StartError::devices_not_ready)?;
        self.devices.attach(pod, container, &mut spec).await.map_err(StartError::devices_not_ready)?;
        Ok(spec)
    }

    /// Checks the limits, ConfigMaps and Secrets of a container. It touches no claim, which another pod may still write.
    ///
    /// # Errors
    /// What is missing, for the pod's status.
    pub(crate) async fn check_inputs(
        &self,
        bound: &BoundPod,
        container: &Container,
        sandbox: Option<&Sandbox>,
    ) -> Result<(), StartError> {
        let pod = &*bound.object;
        resources::check_memory_limits(pod, container).map_err(StartError::invalid_config)?;
        let sources = &mut SourceReader::new(&self.sources, pod, SourceFreshness::Fresh);
        self.volumes
            .set_up_own_volumes(bound, container, sources)
            .await
            .map_err(StartError::volume_not_ready)?;
        // An init container has yet to write that file.
        if container::ENV.get(container).any(|variable| env_var::value_from::FILE_KEY_REF.is_set(variable)) {
            return Ok(());
        }
        let pod_ips = sandbox.map_or(&[][..], |sandbox| &sandbox.ips);
        let env = self.environment.resolve(bound, container, pod_ips, sources).await;
        env.map(drop).map_err(StartError::invalid_config)
    }

    /// A pod that started without labels stays so. They mean nothing on a host without SELinux, and portable
    /// manifests rely on that.
    fn selinux_labels(
        &self,
        pod: &Object,
        container: &Container,
        sandbox: Option<&Sandbox>,
    ) -> Result<Option<SelinuxLabels>, String> {
        match sandbox.map(|sandbox| sandbox.selinux_level.as_deref()) {
            Some(Some(level)) => SelinuxPolicy::load()?.labels(pod, container, level).map(Some),
            None if self.labels_pods => Err("the pod has no sandbox".to_owned()),
            _ if host_has_selinux() => selinux::check_unlabeled(pod, container).map(|()| None),
            _ => Ok(None),
        }
    }
}

fn stop_signal(container: &Container) -> Result<Option<i32>, String> {
    let name = container::lifecycle::STOP_SIGNAL.find(container);
    let unknown =
        |name: &str| format!("lifecycle.stopSignal {name:?} is not a signal: use one such as SIGQUIT");
    name.map(|name| parse_signal(name).ok_or_else(|| unknown(name))).transpose()
}
