//! Reads the ConfigMaps and Secrets for one task of a pod: a start, a pull or a refresh. Each object is read
//! once however often the pod refers to it, and their number and size are bounded. A start for which no master
//! answers in time goes on with the values that the pod has read last.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use k8s_openapi::api::core::v1::{EnvFromSource, EnvVarSource};
use xebec_api::object::Object;

use super::config_sources::{
    SourceCache, SourceEntries, SourceError, SourceFreshness, SourceKey, SourceValue, size_bytes,
};
use crate::pod::model::{BoundPod, regular_containers};

/// The limits for the objects of one task.
const MAX_SOURCES: usize = 1024;
const MAX_SOURCE_BYTES: usize = 64 << 20;
/// How long a start waits for a master if it has a last value.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);

/// A reference to a ConfigMap or a Secret in the pod's namespace.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceRef<'a> {
    pub(crate) plural: &'static str,
    pub(crate) name: &'a str,
    pub(crate) optional: bool,
}

impl<'a> SourceRef<'a> {
    pub(crate) fn config_map(name: &'a str, optional: Option<bool>) -> Self {
        Self { plural: "configmaps", name, optional: optional == Some(true) }
    }

    pub(crate) fn secret(name: &'a str, optional: Option<bool>) -> Self {
        Self { plural: "secrets", name, optional: optional == Some(true) }
    }

    pub(super) fn from_env_from(source: &'a EnvFromSource) -> Option<Self> {
        let map = source.config_map_ref.as_ref().map(|map| Self::config_map(&map.name, map.optional));
        map.or_else(|| source.secret_ref.as_ref().map(|secret| Self::secret(&secret.name, secret.optional)))
    }

    /// Also returns the key.
    pub(super) fn from_value_from(source: &'a EnvVarSource) -> Option<(Self, &'a str)> {
        match (&source.config_map_key_ref, &source.secret_key_ref) {
            (Some(map), _) => Some((Self::config_map(&map.name, map.optional), &map.key)),
            (None, Some(secret)) => Some((Self::secret(&secret.name, secret.optional), &secret.key)),
            (None, None) => None,
        }
    }

    /// The pod's `imagePullSecrets`.
    pub(crate) fn pull_secrets(bound: &'a BoundPod) -> Vec<Self> {
        let secrets = bound.pod.spec.iter().flat_map(|spec| spec.image_pull_secrets.iter().flatten());
        secrets
            .filter(|secret| !secret.name.is_empty())
            .map(|secret| Self::secret(&secret.name, None))
            .collect()
    }

    /// What a start of any container reads beside its volumes.
    pub(crate) fn start_inputs(bound: &'a BoundPod) -> Vec<Self> {
        let mut all = Self::pull_secrets(bound);
        for container in regular_containers(&bound.pod) {
            all.extend(container.env_from.iter().flatten().filter_map(Self::from_env_from));
            let values = container.env.iter().flatten().filter_map(|variable| variable.value_from.as_ref());
            all.extend(values.filter_map(Self::from_value_from).map(|(reference, _)| reference));
        }
        all
    }
}

/// The reads of one task.
pub(crate) struct SourceReader<'a> {
    cache: &'a SourceCache,
    pod: &'a Object,
    freshness: SourceFreshness,
    outcomes: BTreeMap<SourceKey, Result<SourceValue, SourceError>>,
    size_bytes: usize,
    max_bytes: usize,
    /// One read got no answer in time, so the others do not wait either.
    uses_last_values: bool,
}

impl<'a> SourceReader<'a> {
    pub(crate) fn new(cache: &'a SourceCache, pod: &'a Object, freshness: SourceFreshness) -> Self {
        let outcomes = BTreeMap::new();
        Self {
            cache,
            pod,
            freshness,
            outcomes,
            size_bytes: 0,
            max_bytes: MAX_SOURCE_BYTES,
            uses_last_values: false,
        }
    }

    pub(crate) fn with_max_bytes(self, max_bytes: usize) -> Self {
        Self { max_bytes, ..self }
    }

    /// Returns the entries; none for an optional object that does not exist.
    ///
    /// # Errors
    /// The object does not exist, cannot be read, or is beyond the limits.
    pub(crate) async fn entries(
        &mut self,
        reference: SourceRef<'_>,
    ) -> Result<Arc<SourceEntries>, SourceError> {
        let SourceRef { plural, name, optional } = reference;
        let key = (plural, self.pod.namespace().to_owned(), name.to_owned());
        if !self.outcomes.contains_key(&key) {
            if self.outcomes.len() >= MAX_SOURCES || self.size_bytes >= self.max_bytes {
                return Err(SourceError::TooMuchData { max_count: MAX_SOURCES, max_bytes: self.max_bytes });
            }
            let outcome = self.read(&key).await;
            self.size_bytes += outcome.as_ref().map_or(0, size_bytes);
            self.outcomes.insert(key.clone(), outcome);
        }
        match self.outcomes[&key].clone()? {
            Some(entries) => Ok(entries),
            None if optional => Ok(Arc::default()),
            None => Err(SourceError::NotFound { plural, name: key.2 }),
        }
    }

    async fn read(&mut self, key: &SourceKey) -> Result<SourceValue, SourceError> {
        let (cache, pod) = (self.cache, self.pod);
        // Boxed, so that the futures of all callers stay small.
        let read = Box::pin(cache.read(pod.uid(), key, self.freshness));
        // A refresh leaves the files as they are instead.
        let last = cache.last_value(pod.uid(), key).filter(|_| self.freshness == SourceFreshness::Fresh);
        let Some(last) = last else { return read.await };
        if !self.uses_last_values {
            match tokio::time::timeout(MASTER_TIMEOUT, read).await {
                Ok(Err(SourceError::NoMaster(_))) | Err(_) => self.uses_last_values = true,
                Ok(outcome) => return outcome,
            }
            tracing::info!(pod = pod.name(), "no master answers: using the last ConfigMaps and Secrets");
        }
        Ok(last)
    }
}
