//! Resolves a container's environment variables: first those for Services, then the container's own, with
//! references read and `$(NAME)` expanded. If no master supplies an input, a container that has run before gets
//! the variables of its last run.

use std::net::IpAddr;
use std::sync::Arc;

use xebec_apimachinery::object::Object;
use xebec_client::Cache;
use xebec_model::{
    Container, EnvVarSource, container, env_from_source, env_var, env_var_source, object_field_selector, pod,
};

use super::config_sources::SourceError;
use super::expansion::{ContainerEnvironment, ExpansionTooLarge};
use super::service_links::service_variables;
use super::source_reader::{SourceReader, SourceRef};
use super::{downward_api, env_file};
use crate::data_dir::DataDir;
use crate::node::addresses::NodeAddresses;
use crate::node::capacity::CapacityReader;
use crate::pod::model::BoundPod;
use crate::pod::volumes::RestartRecords;
use crate::static_uid::is_static_uid;

/// Each `fileKeyRef` reads a file of up to 1 MiB.
const MAX_FILE_REFERENCES: usize = 1024;

/// Why a container has no environment.
#[derive(Debug, thiserror::Error)]
pub(crate) enum EnvError {
    #[error(transparent)]
    Source(#[from] SourceError),
    #[error(transparent)]
    TooLarge(#[from] ExpansionTooLarge),
    #[error("the variables for the namespace's Services are too large: set enableServiceLinks to false")]
    TooManyServices,
    #[error("the container has more than {MAX_FILE_REFERENCES} fileKeyRef variables: let it read the file")]
    TooManyFileReferences,
    #[error("the node has not listed the Services yet: ask `xctl why` about the node")]
    ServicesNotListed,
    #[error("{0}")]
    InvalidReference(String),
}

/// Resolves the environment variables of containers.
pub(crate) struct EnvResolver {
    pub(crate) node_name: String,
    pub(crate) node_addresses: NodeAddresses,
    pub(crate) data_dir: DataDir,
    /// All Services of the cluster.
    pub(crate) services: Arc<Cache>,
    pub(crate) resources: CapacityReader,
    pub(crate) records: RestartRecords,
}

impl EnvResolver {
    /// Returns the environment for a new run.
    ///
    /// # Errors
    /// Which reference cannot be resolved, or which limit is exceeded.
    pub(crate) async fn resolve(
        &self,
        bound: &BoundPod,
        container: &Container,
        pod_ips: &[IpAddr],
        sources: &mut SourceReader<'_>,
    ) -> Result<ContainerEnvironment, EnvError> {
        match self.resolve_references(bound, container, pod_ips, sources).await {
            Err(error @ (EnvError::ServicesNotListed | EnvError::Source(SourceError::NoMaster(_)))) => {
                let recorded = self
                    .records
                    .read_variables(bound.object.uid(), container::NAME.get(container))
                    .ok_or(error)?;
                let mut env = empty_environment(bound);
                recorded.iter().try_for_each(|(name, value)| env.set(name, value))?;
                Ok(env)
            }
            outcome => outcome,
        }
    }

    async fn resolve_references(
        &self,
        bound: &BoundPod,
        container: &Container,
        pod_ips: &[IpAddr],
        sources: &mut SourceReader<'_>,
    ) -> Result<ContainerEnvironment, EnvError> {
        let variables = container::ENV.get(container);
        if variables.clone().filter(|variable| env_var::value_from::FILE_KEY_REF.is_set(variable)).count()
            > MAX_FILE_REFERENCES
        {
            return Err(EnvError::TooManyFileReferences);
        }
        let mut env = self.service_environment(bound)?;
        for source in container::ENV_FROM.get(container) {
            let Some(reference) = SourceRef::from_env_from(source) else { continue };
            let prefix = env_from_source::PREFIX.get(source);
            for (key, value) in sources.entries(reference).await?.iter() {
                env.set(&format!("{prefix}{key}"), &String::from_utf8_lossy(value))?;
            }
        }
        for variable in variables {
            let name = env_var::NAME.get(variable);
            let Some(source) = env_var::VALUE_FROM.find(variable) else {
                env.set_expanded(name, env_var::VALUE.get(variable))?;
                continue;
            };
            let value = match SourceRef::from_value_from(source) {
                Some((reference, key)) => read_key(&bound.object, sources, reference, key).await?,
                None => self.local_value(bound, container, source, pod_ips).await?,
            };
            if let Some(value) = value {
                env.set(name, &value)?;
            }
        }
        Ok(env)
    }

    fn service_environment(&self, bound: &BoundPod) -> Result<ContainerEnvironment, EnvError> {
        // A static pod starts without the Services.
        if !self.services.is_synced() && !is_static_uid(bound.object.uid()) {
            return Err(EnvError::ServicesNotListed);
        }
        let links = pod::spec::ENABLE_SERVICE_LINKS.find(&bound.object) != Some(false);
        let services = self.services.list();
        let mut env = empty_environment(bound);
        service_variables(bound.object.namespace(), links, services.iter().map(AsRef::as_ref))
            .try_for_each(|(name, value)| env.set(&name, &value))
            .map_err(|_| EnvError::TooManyServices)?;
        Ok(env)
    }

    /// A value that needs no master.
    async fn local_value(
        &self,
        bound: &BoundPod,
        container: &Container,
        source: &EnvVarSource,
        pod_ips: &[IpAddr],
    ) -> Result<Option<String>, EnvError> {
        // Some of these read files, so other pods get their turn in between.
        tokio::task::yield_now().await;
        let value = if let Some(selector) = env_var_source::FILE_KEY_REF.find(source) {
            env_file::read_variable(&self.data_dir, bound, selector)
        } else if let Some(field) = env_var_source::FIELD_REF.find(source) {
            self.field_value(&bound.object, object_field_selector::FIELD_PATH.get(field), pod_ips).map(Some)
        } else if let Some(field) = env_var_source::RESOURCE_FIELD_REF.find(source) {
            let limits = self.resources.allocatable();
            downward_api::resource_field(&bound.object, container::NAME.get(container), field, limits)
                .map(Some)
        } else {
            Err(format!("env of {}: valueFrom has no source", container::NAME.get(container)))
        };
        value.map_err(EnvError::InvalidReference)
    }

    fn field_value(&self, object: &Object, path: &str, pod_ips: &[IpAddr]) -> Result<String, String> {
        let host_ips = self.node_addresses.all();
        let pod_ips = if pod_ips.is_empty() { &host_ips } else { pod_ips };
        let join = |ips: &[IpAddr]| Vec::from_iter(ips.iter().map(ToString::to_string)).join(",");
        match path {
            "spec.nodeName" => Ok(self.node_name.clone()),
            "spec.serviceAccountName" => Ok(pod::spec::SERVICE_ACCOUNT_NAME.get(object).to_owned()),
            "status.hostIP" => Ok(join(&host_ips[..1])),
            "status.hostIPs" => Ok(join(&host_ips)),
            "status.podIP" => Ok(join(&pod_ips[..1])),
            "status.podIPs" => Ok(join(pod_ips)),
            // These maps are only available in volumes.
            "metadata.labels" | "metadata.annotations" => Err(unsupported_field(path)),
            _ => downward_api::metadata_field(object, path).ok_or_else(|| unsupported_field(path)),
        }
    }
}

fn empty_environment(bound: &BoundPod) -> ContainerEnvironment {
    ContainerEnvironment::new(pod::regular_containers(&bound.object).count())
}

/// One entry of a ConfigMap or a Secret; `None` if it is optional and missing.
async fn read_key(
    pod: &Object,
    sources: &mut SourceReader<'_>,
    reference: SourceRef<'_>,
    key: &str,
) -> Result<Option<String>, EnvError> {
    match sources.entries(reference).await?.get(key) {
        Some(value) => Ok(Some(String::from_utf8_lossy(value).into_owned())),
        None if reference.optional => Ok(None),
        None => {
            let kind = reference.kind.name;
            let namespace = pod.namespace();
            let name = reference.name;
            Err(EnvError::InvalidReference(format!("couldn't find key {key} in {kind} {namespace}/{name}")))
        }
    }
}

fn unsupported_field(path: &str) -> String {
    format!("fieldRef {path:?} is not supported for containers")
}
