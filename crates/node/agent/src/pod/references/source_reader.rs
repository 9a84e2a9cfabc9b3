//! Reads the ConfigMaps and Secrets for one task of a pod: a start, a pull or a refresh. Each object is read
//! once however often the pod refers to it, and their number and size are bounded. A start for which no master
//! answers in time goes on with the values that the pod has read last.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use xebec_apimachinery::object::Object;
use xebec_model::env_from_source::{self, config_map_ref, secret_ref};
use xebec_model::env_var_source::{self, config_map_key_ref, secret_key_ref};
use xebec_model::{
    BuiltInKind, EnvFromSource, EnvVarSource, config_map, container, env_var, local_object_reference, pod,
    secret,
};

use super::config_sources::{
    SourceCache, SourceEntries, SourceError, SourceFreshness, SourceKey, SourceValue, size_bytes,
};
use crate::pod::model::BoundPod;

/// The limits for the objects of one task.
const MAX_SOURCES: usize = 1024;
const MAX_SOURCE_BYTES: usize = 64 << 20;
/// How long a start waits for a master if it has a last value.
const MASTER_TIMEOUT: Duration = Duration::from_secs(2);

/// A reference to a ConfigMap or a Secret in the pod's namespace.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SourceRef<'a> {
    pub(crate) kind: BuiltInKind,
    pub(crate) name: &'a str,
    pub(crate) optional: bool,
}

impl<'a> SourceRef<'a> {
    pub(crate) fn config_map(name: &'a str, optional: bool) -> Self {
        Self { kind: config_map::KIND, name, optional }
    }

    pub(crate) fn secret(name: &'a str, optional: bool) -> Self {
        Self { kind: secret::KIND, name, optional }
    }

    pub(super) fn from_env_from(source: &'a EnvFromSource) -> Option<Self> {
        if env_from_source::CONFIG_MAP_REF.is_set(source) {
            return Some(Self::config_map(
                config_map_ref::NAME.get(source),
                config_map_ref::OPTIONAL.get(source),
            ));
        }
        let secret = Self::secret(secret_ref::NAME.get(source), secret_ref::OPTIONAL.get(source));
        env_from_source::SECRET_REF.is_set(source).then_some(secret)
    }

    /// Also returns the key.
    pub(super) fn from_value_from(source: &'a EnvVarSource) -> Option<(Self, &'a str)> {
        if env_var_source::CONFIG_MAP_KEY_REF.is_set(source) {
            let map = Self::config_map(
                config_map_key_ref::NAME.get(source),
                config_map_key_ref::OPTIONAL.get(source),
            );
            return Some((map, config_map_key_ref::KEY.get(source)));
        }
        let secret = Self::secret(secret_key_ref::NAME.get(source), secret_key_ref::OPTIONAL.get(source));
        env_var_source::SECRET_KEY_REF.is_set(source).then_some((secret, secret_key_ref::KEY.get(source)))
    }

    /// The pod's `imagePullSecrets`.
    pub(crate) fn pull_secrets(bound: &'a BoundPod) -> Vec<Self> {
        let secrets = pod::spec::IMAGE_PULL_SECRETS.get(&bound.object);
        let names = secrets.filter_map(|secret| local_object_reference::NAME.non_empty(secret));
        names.map(|name| Self::secret(name, false)).collect()
    }

    /// What a start of any container reads beside its volumes.
    pub(crate) fn start_inputs(bound: &'a BoundPod) -> Vec<Self> {
        let mut all = Self::pull_secrets(bound);
        for container in pod::regular_containers(&bound.object) {
            all.extend(container::ENV_FROM.get(container).filter_map(Self::from_env_from));
            let values =
                container::ENV.get(container).filter_map(|variable| env_var::VALUE_FROM.find(variable));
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
        let SourceRef { kind: BuiltInKind { plural, .. }, name, optional } = reference;
        let key = SourceKey { plural, namespace: self.pod.namespace().to_owned(), name: name.to_owned() };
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
            None => Err(SourceError::NotFound { plural, name: key.name }),
        }
    }

    async fn read(&mut self, key: &SourceKey) -> Result<SourceValue, SourceError> {
        let cache = self.cache;
        let pod = self.pod;
        // Boxed, so that the futures of all callers stay small.
        let read = Box::pin(cache.read(pod.uid(), key, self.freshness));
        // A refresh leaves the files as they are instead.
        if self.freshness != SourceFreshness::Fresh {
            return read.await;
        }
        let Some(last) = cache.last_value(pod.uid(), key) else { return read.await };
        if !self.uses_last_values {
            match tokio::time::timeout(MASTER_TIMEOUT, read).await {
                Ok(Err(SourceError::NoMaster(_))) | Err(_) => self.uses_last_values = true,
                Ok(outcome) => return outcome,
            }
            tracing::info!("no master answers: using the last ConfigMaps and Secrets");
        }
        Ok(last)
    }
}
