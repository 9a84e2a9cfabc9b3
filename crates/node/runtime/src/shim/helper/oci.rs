//! Builds the OCI runtime configuration of a container, and the process document of a command.

// Unchecked keys in this file: the OCI runtime configuration.

#![allow(clippy::disallowed_methods, reason = "an OCI specification is not in the schema")]

use std::collections::BTreeMap;
use std::fs;
use std::os::fd::RawFd;
use std::os::unix::fs::{FileTypeExt, MetadataExt};
use std::path::{Path, PathBuf};

use xebec_json::{Value, json};

use super::cgroup_view::CgroupView;
use super::devices::DeviceRule;
use super::volumes::StagedVolumes;
use crate::shim::protocol::{ShimConfig, StartRequest};
use crate::usage::CPU_PERIOD_US;
use crate::{ContainerHook, Mount, MountSource, Resources, TerminalSize, app_armor};

/// The maximum quota that the kernel accepts.
const MAX_QUOTA_US: u64 = (1 << 44) - 1;

/// The group of terminals in all common distributions.
const TTY_GROUP: u32 = 5;

const MASKED_PATHS: [&str; 12] = [
    "/proc/acpi",
    "/proc/asound",
    "/proc/interrupts",
    "/proc/kcore",
    "/proc/keys",
    "/proc/latency_stats",
    "/proc/sched_debug",
    "/proc/scsi",
    "/proc/timer_list",
    "/proc/timer_stats",
    "/sys/devices/virtual/powercap",
    "/sys/firmware",
];

const READ_ONLY_PATHS: [&str; 5] = ["/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"];

/// The inputs for the configuration.
pub(super) struct ConfigurationInputs<'a> {
    pub(super) config: &'a ShimConfig,
    pub(super) request: &'a StartRequest,
    pub(super) volumes: &'a StagedVolumes,
    pub(super) root: &'a Path,
    pub(super) environment: &'a [String],
    /// The PID namespace to join.
    pub(super) pid_namespace: Option<RawFd>,
    pub(super) cgroups: &'a CgroupView,
    /// The limits that this host supports.
    pub(super) resources: Resources,
}

/// The command of the pod, or else that of the image. A pod's command also replaces the image's
/// arguments. The entrypoint `[""]` is how an image removes that of its base.
pub(super) fn command(request: &StartRequest) -> Vec<String> {
    let spec = &request.spec;
    let image = &request.process;
    let image_entrypoint = image.entrypoint.clone().filter(|words| *words != [""]).unwrap_or_default();
    let image_cmd = image.cmd.clone().unwrap_or_default();
    let (head, tail) = match (spec.command.is_empty(), spec.args.is_empty()) {
        (true, true) => (image_entrypoint, image_cmd),
        (true, false) => (image_entrypoint, spec.args.clone()),
        (false, _) => (spec.command.clone(), spec.args.clone()),
    };
    [head, tail].concat()
}

/// The working directory of the pod, of the image, or `/`.
pub(super) fn working_dir(request: &StartRequest) -> PathBuf {
    let own = request.spec.working_dir.as_ref().filter(|dir| !dir.is_empty());
    Path::new("/").join(own.unwrap_or(&request.process.working_dir))
}

/// Builds the complete configuration.
pub(super) fn configuration(inputs: &ConfigurationInputs<'_>) -> Value {
    let spec = &inputs.request.spec;
    let privileged = spec.security.privileged;
    let mut linux = json!({
        "namespaces": namespaces(inputs),
        "cgroupsPath": inputs.config.container_cgroup(&spec.id),
        "resources": resources(&inputs.resources, &inputs.volumes.device_rules),
    });
    if privileged {
        linux["devices"] = host_devices(&inputs.volumes.mounts);
    } else if !spec.security.unmasked_proc {
        linux["maskedPaths"] = json!(masked_paths());
        linux["readonlyPaths"] = json!(READ_ONLY_PATHS);
    }
    if spec.mounts.iter().any(|mount| mount.bidirectional) {
        // Otherwise libcontainer turns all mounts into slaves. Only the bidirectional ones have peers.
        linux["rootfsPropagation"] = json!("shared");
    }
    json!({
        "ociVersion": "1.0.2",
        "root": { "path": inputs.root, "readonly": spec.security.read_only_root },
        "process": process(inputs),
        "mounts": mounts(inputs),
        "linux": linux,
        "hooks": hooks(&spec.hooks),
    })
}

/// `None` without hooks, which saves libcontainer a round trip between its processes.
fn hooks(hooks: &[ContainerHook]) -> Option<BTreeMap<&str, Vec<Value>>> {
    let mut by_stage: BTreeMap<&str, Vec<Value>> = BTreeMap::new();
    for ContainerHook { stage, path, args, env, timeout_seconds } in hooks {
        let hook = json!({ "path": path, "args": args, "env": env, "timeout": timeout_seconds });
        by_stage.entry(stage.as_str()).or_default().push(hook);
    }
    (!by_stage.is_empty()).then_some(by_stage)
}

/// The fixed paths, and the thermal counters of each CPU, which are a side channel.
fn masked_paths() -> Vec<PathBuf> {
    let cpus = fs::read_dir("/sys/devices/system/cpu").into_iter().flatten().flatten();
    let counters = cpus.map(|cpu| cpu.path().join("thermal_throttle")).filter(|path| path.exists());
    MASKED_PATHS.iter().map(PathBuf::from).chain(counters).collect()
}

/// The process starts as root; see [`super::identity`].
fn process(inputs: &ConfigurationInputs<'_>) -> Value {
    json!({
        "terminal": inputs.request.spec.tty,
        "user": { "uid": 0, "gid": 0 },
        "args": command(inputs.request),
        "env": inputs.environment,
        "cwd": working_dir(inputs.request),
        "apparmorProfile": app_armor::profile_name(&inputs.request.spec.security),
    })
}

/// The network, IPC and UTS namespaces are inherited from the shim, which is in those of the
/// sandbox.
fn namespaces(inputs: &ConfigurationInputs<'_>) -> Vec<Value> {
    let pid = match inputs.pid_namespace {
        Some(fd) => Some(json!({ "type": "pid", "path": format!("/proc/self/fd/{fd}") })),
        None => (!inputs.config.spec.host_pid).then(|| json!({ "type": "pid" })),
    };
    let cgroup = inputs.cgroups.has_namespace.then(|| json!({ "type": "cgroup" }));
    [json!({ "type": "mount" })].into_iter().chain(pid).chain(cgroup).collect()
}

/// Converts a CPU request in millicores to cgroup v1 shares, as the kubelet does.
pub(crate) fn cpu_shares(millis: u64) -> u64 {
    (millis.saturating_mul(1024) / 1000).clamp(2, 262_144)
}

/// Converts a CPU limit in millicores to microseconds per 100 ms, limited to the kernel's maximum.
pub(crate) fn cpu_quota_us(millis: u64) -> u64 {
    (millis.saturating_mul(CPU_PERIOD_US) / 1000).clamp(1000, MAX_QUOTA_US)
}

fn resources(resources: &Resources, devices: &[DeviceRule]) -> Value {
    let mut cpu = json!({});
    if let Some(millis) = resources.cpu_request_millis {
        cpu["shares"] = json!(cpu_shares(millis));
    }
    if let Some(millis) = resources.cpu_limit_millis {
        cpu["quota"] = json!(cpu_quota_us(millis));
        cpu["period"] = json!(CPU_PERIOD_US);
    }
    if let Some(cpus) = &resources.cpuset {
        cpu["cpus"] = json!(cpus);
    }
    let mut value = json!({ "cpu": cpu, "devices": devices });
    if !resources.huge_pages.is_empty() {
        let limits = resources.huge_pages.iter();
        value["hugepageLimits"] =
            limits.map(|it| json!({ "pageSize": it.page_size_name(), "limit": it.limit_bytes })).collect();
    }
    if let Some(bytes) = resources.memory_limit_bytes {
        value["memory"] = json!({ "limit": bytes });
    }
    if let Some(limit) = resources.pids_limit {
        value["pids"] = json!({ "limit": limit });
    }
    value
}

fn mounts(inputs: &ConfigurationInputs<'_>) -> Vec<Value> {
    let privileged = inputs.request.spec.security.privileged;
    let sys = if privileged { "rw" } else { "ro" };
    let terminal_group = format!("gid={}", TTY_GROUP + inputs.config.id_range.map_or(0, |ids| ids.first));
    let mount = |to: &str, kind: &str, options: &[&str]| json!({ "destination": to, "type": kind, "source": kind, "options": options });
    let mut all = vec![
        mount("/proc", "proc", &["nosuid", "noexec", "nodev"]),
        mount("/dev", "tmpfs", &["nosuid", "strictatime", "mode=755", "size=65536k"]),
        mount(
            "/dev/pts",
            "devpts",
            &["nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", &terminal_group],
        ),
        mount("/dev/mqueue", "mqueue", &["nosuid", "noexec", "nodev"]),
        mount("/sys", "sysfs", &["nosuid", "noexec", "nodev", sys]),
    ];
    if inputs.cgroups.mounts.is_empty() {
        all.push(mount("/sys/fs/cgroup", "cgroup", &["nosuid", "noexec", "nodev", "relatime", sys]));
    }
    all.extend(inputs.cgroups.mounts.iter().map(user_mount));
    all.extend(inputs.volumes.mounts.iter().map(user_mount));
    if let Some(label) = inputs.request.spec.security.file_label() {
        all.iter_mut().for_each(|mount| add_label(mount, label));
    }
    all
}

/// Labels a file system that belongs to the container alone. libcontainer passes each option on its own, so the
/// label needs no quotes.
fn add_label(mount: &mut Value, label: &str) {
    let is_own = mount["type"] == "tmpfs" || mount["type"] == "devpts";
    if is_own && let Some(options) = mount["options"].as_array_mut() {
        options.push(format!("context={label}").into());
    }
}

fn user_mount(mount: &Mount) -> Value {
    let access = if mount.read_only { "ro" } else { "rw" };
    match &mount.source {
        MountSource::Bind(source) => {
            let propagation = match (mount.bidirectional, mount.propagate) {
                (true, _) => "rshared",
                (false, true) => "rslave",
                (false, false) => "rprivate",
            };
            let mut options = vec!["rbind", propagation, access];
            options.extend(mount.bind_options.iter().map(String::as_str));
            if mount.recursive_read_only {
                options.push("rro");
            }
            json!({ "destination": mount.target, "type": "bind", "source": source, "options": options })
        }
        MountSource::Below { .. } | MountSource::Image { .. } => {
            unreachable!("it is replaced by a staged mount first")
        }
        MountSource::Tmpfs { size_bytes } => {
            let mut options = vec!["nosuid".to_owned(), "nodev".into(), "mode=1777".into(), access.into()];
            options.extend_from_slice(&mount.bind_options);
            options.extend(size_bytes.map(|bytes| format!("size={bytes}")));
            json!({ "destination": mount.target, "type": "tmpfs", "source": "tmpfs", "options": options })
        }
    }
}

/// The devices of the host, for privileged containers. Mounts take precedence.
fn host_devices(mounts: &[Mount]) -> Value {
    let mut devices = Vec::new();
    let walk = walkdir::WalkDir::new("/dev").same_file_system(true).into_iter().filter_entry(|entry| {
        !matches!(entry.path().to_str(), Some("/dev/pts" | "/dev/shm" | "/dev/mqueue" | "/dev/console"))
    });
    for entry in walk.flatten().filter(|entry| mounts.iter().all(|mount| mount.target != entry.path())) {
        let Ok(metadata) = fs::symlink_metadata(entry.path()) else { continue };
        let kind = match metadata.file_type() {
            kind if kind.is_char_device() => "c",
            kind if kind.is_block_device() => "b",
            _ => continue,
        };
        devices.push(json!({
            "path": entry.path(), "type": kind,
            "major": libc::major(metadata.rdev()), "minor": libc::minor(metadata.rdev()),
            "fileMode": metadata.mode() & 0o777, "uid": metadata.uid(), "gid": metadata.gid(),
        }));
    }
    json!(devices)
}

/// Builds the process document of a command from the container's configuration.
pub(super) fn exec_process(
    configuration: &Value,
    command: &[String],
    tty: bool,
    size: Option<TerminalSize>,
) -> Value {
    let mut process = configuration["process"].clone();
    if tty
        && let Some(env) = process["env"].as_array_mut()
        && !env.iter().any(|variable| variable.as_str().is_some_and(|text| text.starts_with("TERM=")))
    {
        env.push(json!("TERM=xterm"));
    }
    process["terminal"] = json!(tty);
    if tty && let Some(size) = size {
        process["consoleSize"] = json!({ "height": size.rows, "width": size.columns });
    }
    process["args"] = json!(command);
    process
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::image::ProcessConfig;
    use crate::shim::helper::devices;
    use crate::{AppArmorProfile, ContainerSecurity, ContainerSpec, SandboxSpec};
    use expect_test::expect;

    fn request(spec: ContainerSpec) -> StartRequest {
        let process = ProcessConfig {
            entrypoint: Some(vec!["/entry".into()]),
            cmd: Some(vec!["image".into(), "args".into()]),
            working_dir: "/image".into(),
            ..ProcessConfig::default()
        };
        StartRequest { spec, process, ..StartRequest::default() }
    }

    #[test]
    fn cpu_values_are_clamped_to_the_kernel_range() {
        let amounts = [0, 1, 10, 1500, u64::MAX / 1000, u64::MAX];
        assert_eq!(
            amounts.map(cpu_quota_us),
            [1000, 1000, 1000, 150_000, 17_592_186_044_415, 17_592_186_044_415]
        );
        assert_eq!(amounts.map(cpu_shares), [2, 2, 10, 1536, 262_144, 262_144]);
    }

    #[test]
    fn commands_follow_kubernetes_table() {
        let words = |text: &str| text.split_whitespace().map(str::to_owned).collect::<Vec<_>>();
        let resolve = |entry: &str, args: &str| {
            let spec = ContainerSpec { command: words(entry), args: words(args), ..Default::default() };
            command(&request(spec)).join(" ")
        };
        let commands = [resolve("", ""), resolve("", "own"), resolve("/own", ""), resolve("/own", "args")];
        assert_eq!(commands, ["/entry image args", "/entry own", "/own", "/own args"]);
        let mut cleared = request(ContainerSpec::default());
        cleared.process.entrypoint = Some(vec![String::new()]);
        assert_eq!(command(&cleared), ["image", "args"]);
    }

    #[test]
    fn configuration_reflects_the_request() {
        let config = ShimConfig {
            spec: SandboxSpec { hostname: "web".into(), ..SandboxSpec::default() },
            ips: Vec::new(),
            cgroup: "/xebec/n1/podu1".into(),
            run_dir: "/run/u1".into(),
            work_dir: "/work/u1".into(),
            id_range: None,
        };
        let resources = Resources {
            cpu_request_millis: Some(500),
            cpu_limit_millis: Some(1500),
            memory_limit_bytes: Some(64 << 20),
            ..Resources::default()
        };
        let request = request(ContainerSpec {
            id: "a-0".into(),
            mounts: vec![Mount::bind("/from", "/etc/hosts", true)],
            security: ContainerSecurity {
                app_armor: Some(AppArmorProfile::RuntimeDefault),
                ..ContainerSecurity::default()
            },
            ..ContainerSpec::default()
        });
        let volumes =
            StagedVolumes { mounts: request.spec.mounts.clone(), device_rules: devices::rules(false) };
        let inputs = ConfigurationInputs {
            config: &config,
            request: &request,
            volumes: &volumes,
            root: Path::new("/root"),
            environment: &["A=1".to_owned()],
            pid_namespace: None,
            cgroups: &CgroupView { has_namespace: true, mounts: Vec::new() },
            resources,
        };
        let built = configuration(&inputs);
        let mounts: Vec<&str> = built["mounts"]
            .as_array()
            .into_iter()
            .flatten()
            .filter_map(|it| it["destination"].as_str())
            .collect();
        expect![[r#"
            {"apparmorProfile":"xebec-default","args":["/entry","image","args"],"cwd":"/image","env":["A=1"],"terminal":false,"user":{"gid":0,"uid":0}}
            {"cpu":{"period":100000,"quota":150000,"shares":512},"devices":[{"access":"rwm","allow":false,"type":"a"},{"access":"m","allow":true,"type":"c"},{"access":"m","allow":true,"type":"b"},{"access":"rwm","allow":true,"major":1,"minor":3,"type":"c"},{"access":"rwm","allow":true,"major":1,"minor":5,"type":"c"},{"access":"rwm","allow":true,"major":1,"minor":7,"type":"c"},{"access":"rwm","allow":true,"major":1,"minor":8,"type":"c"},{"access":"rwm","allow":true,"major":1,"minor":9,"type":"c"},{"access":"rwm","allow":true,"major":5,"minor":0,"type":"c"},{"access":"rwm","allow":true,"major":5,"minor":1,"type":"c"},{"access":"rwm","allow":true,"major":5,"minor":2,"type":"c"},{"access":"rwm","allow":true,"major":136,"type":"c"},{"access":"rwm","allow":true,"major":10,"minor":200,"type":"c"}],"memory":{"limit":67108864}}
            [{"type":"mount"},{"type":"pid"},{"type":"cgroup"}]
            "/xebec/n1/podu1/a-0"
            ["/proc", "/dev", "/dev/pts", "/dev/mqueue", "/sys", "/sys/fs/cgroup", "/etc/hosts"]
        "#]].assert_eq(&format!(
            "{}\n{}\n{}\n{}\n{mounts:?}\n",
            built["process"],
            built["linux"]["resources"],
            built["linux"]["namespaces"],
            built["linux"]["cgroupsPath"]
        ));
        let command = exec_process(&built, &["sh".to_owned()], true, None);
        assert_eq!(
            (&command["apparmorProfile"], &command["args"]),
            (&json!("xebec-default"), &json!(["sh"]))
        );
        // libcontainer must be able to parse the result.
        xebec_json::from_value::<libcontainer::oci_spec::runtime::Spec>(&built)
            .expect("a runtime configuration");
    }
}
