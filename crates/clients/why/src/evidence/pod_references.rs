//! Finds the ConfigMaps, Secrets and PersistentVolumeClaims that a pod or pod template refers to.

use xebec_apimachinery::object::Object;
use xebec_model::config_map::{BINARY_DATA, DATA};
use xebec_model::env_from_source::{CONFIG_MAP_REF, SECRET_REF, config_map_ref, secret_ref};
use xebec_model::env_var::value_from::{config_map_key_ref, secret_key_ref};
use xebec_model::field::Items;
use xebec_model::volume_projection::{config_map, secret};
use xebec_model::well_known::TOKEN_VOLUME_PREFIX;
use xebec_model::{
    Container, KeyToPath, PodSpec, Volume, container, env_var, ingress, ingress_tls, key_to_path,
    local_object_reference, pod, pod_spec, volume,
};

/// A reference to an object.
pub struct ObjectReference<'a> {
    /// `ConfigMap`, `Secret` or `PersistentVolumeClaim`.
    pub kind: &'static str,
    /// Its name.
    pub name: &'a str,
    /// The referenced key, if it is a single one.
    pub(crate) key: Option<&'a str>,
    /// Whether the object may be missing.
    pub optional: bool,
    /// The container with the reference. `None` for references of the whole pod.
    pub(crate) container: Option<&'a str>,
    /// The volume with the reference, if it is one of a volume.
    pub(crate) volume: Option<&'a str>,
    /// The referring field: `its environment variable GREETING`, `its volume config`.
    pub(crate) field: String,
}

/// All references of a pod in the order of its manifest.
pub(crate) fn references(pod: &Object) -> Vec<ObjectReference<'_>> {
    spec_references(pod::SPEC.get(pod))
}

/// All references of a pod spec.
pub fn spec_references(spec: &PodSpec) -> Vec<ObjectReference<'_>> {
    let mut references: Vec<ObjectReference<'_>> = Vec::new();
    for container in pod_spec::INIT_CONTAINERS.get(spec).chain(pod_spec::CONTAINERS.get(spec)) {
        references.extend(variable_references(container));
    }
    // The node fills the token volume without its ConfigMap.
    let is_token = |volume: &&Volume| volume::NAME.get(volume).starts_with(TOKEN_VOLUME_PREFIX);
    for volume in pod_spec::VOLUMES.get(spec).filter(|volume| !is_token(volume)) {
        volume_references(volume, &mut references);
    }
    for secret in pod_spec::IMAGE_PULL_SECRETS.get(spec) {
        let field = "its imagePullSecrets".to_owned();
        let name = local_object_reference::NAME.get(secret);
        references.push(ObjectReference {
            kind: "Secret",
            name,
            key: None,
            optional: true,
            container: None,
            volume: None,
            field,
        });
    }
    references
}

/// The references of a container's `envFrom` and `env`.
pub(crate) fn variable_references(container: &Container) -> Vec<ObjectReference<'_>> {
    let mut references = Vec::new();
    let name = container::NAME.get(container);
    let sources = [
        ("ConfigMap", CONFIG_MAP_REF.untyped(), config_map_ref::NAME, config_map_ref::OPTIONAL),
        ("Secret", SECRET_REF.untyped(), secret_ref::NAME, secret_ref::OPTIONAL),
    ];
    for (kind, reference, object_name, optional) in sources {
        for source in container::ENV_FROM.get(container).filter(|source| reference.is_set(source)) {
            references.push(ObjectReference {
                kind,
                name: object_name.get(source),
                key: None,
                optional: optional.get(source),
                container: Some(name),
                volume: None,
                field: "its envFrom".to_owned(),
            });
        }
    }
    let key_sources = [
        ("ConfigMap", config_map_key_ref::NAME, config_map_key_ref::KEY, config_map_key_ref::OPTIONAL),
        ("Secret", secret_key_ref::NAME, secret_key_ref::KEY, secret_key_ref::OPTIONAL),
    ];
    for variable in container::ENV.get(container) {
        for (kind, object_name, key, optional) in key_sources {
            let Some(key) = key.find(variable) else { continue };
            references.push(ObjectReference {
                kind,
                name: object_name.get(variable),
                key: Some(key),
                optional: optional.get(variable),
                container: Some(name),
                volume: None,
                field: format!("its environment variable {}", env_var::NAME.get(variable)),
            });
        }
    }
    references
}

fn volume_references<'a>(volume: &'a Volume, references: &mut Vec<ObjectReference<'a>>) {
    let mut add = |kind, name: &'a str, items: Option<Items<'a, KeyToPath>>, optional| {
        if name.is_empty() {
            return;
        }
        let keys: Vec<_> = items.into_iter().flatten().map(|item| Some(key_to_path::KEY.get(item))).collect();
        let keys = if keys.is_empty() { vec![None] } else { keys };
        references.extend(keys.into_iter().map(|key| {
            let volume = volume::NAME.get(volume);
            let field = format!("its volume {volume}");
            ObjectReference { kind, name, key, optional, container: None, volume: Some(volume), field }
        }));
    };
    let sources = [
        ("ConfigMap", volume::config_map::NAME, volume::config_map::ITEMS, volume::config_map::OPTIONAL),
        ("Secret", volume::secret::SECRET_NAME, volume::secret::ITEMS, volume::secret::OPTIONAL),
    ];
    for (kind, name, items, optional) in sources {
        add(kind, name.get(volume), items.find(volume), optional.get(volume));
    }
    add("PersistentVolumeClaim", volume::persistent_volume_claim::CLAIM_NAME.get(volume), None, false);
    let projections = [
        ("ConfigMap", config_map::NAME, config_map::ITEMS, config_map::OPTIONAL),
        ("Secret", secret::NAME, secret::ITEMS, secret::OPTIONAL),
    ];
    for source in volume::projected::SOURCES.get(volume) {
        for (kind, name, items, optional) in projections {
            add(kind, name.get(source), items.find(source), optional.get(source));
        }
    }
}

/// The keys of a ConfigMap or Secret. Both kinds have `data`.
pub(crate) fn data_keys(object: &Object) -> impl Iterator<Item = &str> {
    DATA.get(object).keys().chain(BINARY_DATA.get(object).keys())
}

/// The names of the Secrets with an Ingress's certificates.
pub(crate) fn certificate_secrets(ingress: &Object) -> impl Iterator<Item = &str> {
    ingress::spec::TLS.get(ingress).filter_map(|tls| ingress_tls::SECRET_NAME.non_empty(tls))
}
