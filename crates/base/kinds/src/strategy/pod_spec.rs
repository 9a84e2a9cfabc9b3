//! The defaults of the pod spec, which pods and the templates of all workloads share.

use xebec_json::SmolStr;
use xebec_model::field::{Field, List, Parent as _};
use xebec_model::{
    Container, ContainerPort, DnsPolicy, DownwardApiVolumeFile, HttpGetAction, LifecycleHandler,
    ObjectFieldSelector, PodSpec, Probe, Protocol, PullPolicy, ResourceRequirements, RestartPolicy,
    TerminationMessagePolicy, UriScheme, Volume, VolumeMode, container, container_port,
    downward_api_volume_file, env_var, file_key_selector, http_get_action, lifecycle_handler,
    object_field_selector, persistent_volume_claim_spec, pod_spec, probe, resource_requirements, volume,
    volume_projection,
};

use super::defaults::{drop_if_blank, set_default_if_zero};
use super::volume_source;

/// The lists of containers that have resources.
pub const CONTAINER_LISTS: [Field<PodSpec, List<Container>>; 2] =
    [pod_spec::CONTAINERS, pod_spec::INIT_CONTAINERS];
/// The probes of a container.
pub const PROBES: [Field<Container, Probe>; 3] =
    [container::LIVENESS_PROBE, container::READINESS_PROBE, container::STARTUP_PROBE];
/// The lifecycle hooks of a container.
pub const HOOKS: [Field<Container, LifecycleHandler>; 2] =
    [container::lifecycle::POST_START, container::lifecycle::PRE_STOP];

/// Sets the defaults of the Kubernetes API reference.
pub(super) fn default_fields(spec: &mut PodSpec) {
    pod_spec::RESTART_POLICY.set_default(spec, RestartPolicy::Always);
    pod_spec::DNS_POLICY.set_default(spec, DnsPolicy::ClusterFirst);
    pod_spec::TERMINATION_GRACE_PERIOD_SECONDS.set_default(spec, 30);
    pod_spec::SCHEDULER_NAME.set_default(spec, "default-scheduler");
    pod_spec::SECURITY_CONTEXT.ensure(spec);
    sync_service_account(spec);
    for list in [pod_spec::INIT_CONTAINERS, pod_spec::CONTAINERS, pod_spec::EPHEMERAL_CONTAINERS] {
        list.items_mut(spec).for_each(default_container);
    }
    pod_spec::VOLUMES.items_mut(spec).for_each(default_volume);
}

/// Keeps `serviceAccount`, the deprecated name of `serviceAccountName`, equal to it.
fn sync_service_account(spec: &mut PodSpec) {
    let fields = [pod_spec::SERVICE_ACCOUNT_NAME, pod_spec::SERVICE_ACCOUNT];
    if let Some(name) = fields.iter().find_map(|field| field.non_empty(spec)).map(str::to_owned) {
        fields.iter().for_each(|field| field.set(spec, &name));
    }
}

fn default_container(container: &mut Container) {
    let policy = pull_policy(container::IMAGE.get(container));
    container::IMAGE_PULL_POLICY.set_default(container, policy);
    container::TERMINATION_MESSAGE_PATH.set_default(container, "/dev/termination-log");
    container::TERMINATION_MESSAGE_POLICY.set_default(container, TerminationMessagePolicy::File);
    container::RESOURCES.ensure(container);
    for port in container::PORTS.items_mut(container) {
        container_port::PROTOCOL.set_default(port, Protocol::Tcp);
    }
    for field in PROBES {
        field.find_mut(container).into_iter().for_each(default_probe);
    }
    for field in HOOKS {
        default_http_get(
            field.find_mut(container).and_then(|hook| lifecycle_handler::HTTP_GET.find_mut(hook)),
        );
    }
    for variable in container::ENV.items_mut(container) {
        default_field_ref(env_var::value_from::FIELD_REF.find_mut(variable));
        if let Some(key) = env_var::value_from::FILE_KEY_REF.find_mut(variable) {
            file_key_selector::OPTIONAL.set_default(key, false);
        }
    }
}

/// The default pull policy. Images with the tag `:latest`, explicit or implied, are always pulled.
fn pull_policy(image: &str) -> PullPolicy {
    let (name, digest) = image.split_once('@').map_or((image, None), |(name, digest)| (name, Some(digest)));
    let tag = name.rsplit('/').next().and_then(|name| name.split_once(':')).map(|(_, tag)| tag);
    let is_latest = tag.map_or(digest.is_none() && !name.is_empty(), |tag| tag == "latest");
    if is_latest && is_repository(name.trim_end_matches(":latest")) {
        PullPolicy::Always
    } else {
        PullPolicy::IfNotPresent
    }
}

/// Kubernetes finds no tag in a name that it cannot parse. 64 hexadecimal digits are an image's ID.
fn is_repository(name: &str) -> bool {
    const MAX_BYTES: usize = 255 - "library/".len();
    let path = name.split_once('/').map_or(name, |(_, path)| path);
    let is_id = name.len() == 64 && name.bytes().all(|byte| byte.is_ascii_hexdigit());
    !is_id
        && path.len() <= MAX_BYTES
        && path.bytes().all(|byte| matches!(byte, b'a'..=b'z' | b'0'..=b'9' | b'.' | b'_' | b'-' | b'/'))
}

fn default_probe(probe: &mut Probe) {
    for (field, value) in [
        (probe::TIMEOUT_SECONDS, 1),
        (probe::PERIOD_SECONDS, 10),
        (probe::SUCCESS_THRESHOLD, 1),
        (probe::FAILURE_THRESHOLD, 3),
    ] {
        set_default_if_zero(probe, field, value);
    }
    default_http_get(probe::HTTP_GET.find_mut(probe));
    if probe::GRPC.is_set(probe) {
        probe::grpc::SERVICE.set_default(probe, "");
    }
}

fn default_http_get(action: Option<&mut HttpGetAction>) {
    if let Some(action) = action {
        http_get_action::PATH.set_default(action, "/");
        http_get_action::SCHEME.set_default(action, UriScheme::Http);
    }
}

fn default_volume(volume: &mut Volume) {
    if source_names(volume).next().is_none() {
        volume::EMPTY_DIR.ensure(volume);
    }
    for (source, mode) in [
        (volume::SECRET.untyped(), volume::secret::DEFAULT_MODE),
        (volume::CONFIG_MAP.untyped(), volume::config_map::DEFAULT_MODE),
        (volume::DOWNWARD_API.untyped(), volume::downward_api::DEFAULT_MODE),
        (volume::PROJECTED.untyped(), volume::projected::DEFAULT_MODE),
    ] {
        if source.is_set(volume) {
            mode.set_default(volume, 0o644);
        }
    }
    volume_source::default_fields(volume);
    if volume::IMAGE.is_set(volume) {
        let policy = pull_policy(volume::image::REFERENCE.get(volume));
        volume::image::PULL_POLICY.set_default(volume, policy);
    }
    if let Some(claim) = volume::ephemeral::volume_claim_template::SPEC.find_mut(volume) {
        persistent_volume_claim_spec::VOLUME_MODE.set_default(claim, VolumeMode::Filesystem);
    }
    volume::downward_api::ITEMS.items_mut(volume).for_each(default_downward_file);
    for source in volume::projected::SOURCES.items_mut(volume) {
        if volume_projection::SERVICE_ACCOUNT_TOKEN.is_set(source) {
            volume_projection::service_account_token::EXPIRATION_SECONDS.set_default(source, 3600);
        }
        volume_projection::downward_api::ITEMS.items_mut(source).for_each(default_downward_file);
    }
}

fn default_downward_file(file: &mut DownwardApiVolumeFile) {
    default_field_ref(downward_api_volume_file::FIELD_REF.find_mut(file));
}

fn default_field_ref(reference: Option<&mut ObjectFieldSelector>) {
    if let Some(reference) = reference {
        object_field_selector::API_VERSION.set_default(reference, "v1");
    }
}

/// Sets the defaults that pods get and templates do not.
pub(super) fn default_pod_fields(spec: &mut PodSpec) {
    pod_spec::ENABLE_SERVICE_LINKS.set_default(spec, true);
    let is_host_network = pod_spec::HOST_NETWORK.get(spec);
    for list in CONTAINER_LISTS {
        for container in list.items_mut(spec) {
            container::RESOURCES.find_mut(container).into_iter().for_each(requests_from_limits);
            drop_blank_choices(container);
            if is_host_network {
                container::PORTS.items_mut(container).for_each(default_host_port);
            }
        }
    }
}

/// Kubernetes has these fields off by default, so it takes a pod in which a template has left them blank.
fn drop_blank_choices(container: &mut Container) {
    drop_if_blank(container, container::lifecycle::STOP_SIGNAL);
    for field in PROBES {
        if let Some(probe) = field.find_mut(container) {
            drop_if_blank(probe, probe::grpc::MODE);
            drop_if_blank(probe, probe::http_get::PROTOCOL);
        }
    }
}

/// Sets missing requests to the limits.
fn requests_from_limits(resources: &mut ResourceRequirements) {
    let requests = resource_requirements::REQUESTS.get(resources);
    let limits = resource_requirements::LIMITS.get(resources).untyped();
    let missing = limits.filter(|(name, _)| requests.json(name).is_none_or(|request| request == ""));
    let missing: Vec<_> = missing.map(|(name, limit)| (name.to_owned(), limit.clone())).collect();
    for (name, limit) in missing {
        resource_requirements::REQUESTS.insert(resources, &name, limit);
    }
}

/// On the host network, a container port is a port of the host.
fn default_host_port(port: &mut ContainerPort) {
    // Here zero means that the field is missing, as in Kubernetes.
    if let (0, Some(number)) =
        (container_port::HOST_PORT.get(port), container_port::CONTAINER_PORT.find(port))
    {
        container_port::HOST_PORT.set(port, number);
    }
}

/// The names of the fields that give a volume a source.
pub fn source_names(volume: &Volume) -> impl Iterator<Item = &str> {
    let names = volume.entries().into_iter().flat_map(|fields| fields.keys().map(SmolStr::as_str));
    names.filter(|name| *name != volume::NAME.name())
}
