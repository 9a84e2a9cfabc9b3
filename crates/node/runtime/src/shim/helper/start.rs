//! Starts a container: mounts its root, writes its configuration, and runs libcontainer.

use std::collections::BTreeSet;
use std::fs::{self, File};
use std::io;
use std::os::fd::AsRawFd;
use std::path::Path;

use libcontainer::syscall::syscall::create_syscall;
use nix::unistd::{Gid, Uid, setfsgid, setfsuid};

use super::causes::LoggedErrors;
use super::cgroup_view::CgroupView;
use super::devices::DeviceRule;
use super::identity::{PreparedIdentity, ProcessIdentity};
use super::mount_plan::MountPlanner;
use super::oci::{self, ConfigurationInputs};
use super::own_dev::DevVolume;
use super::program::{ProgramRole, UserProgram};
use super::volumes::{StagedVolumes, VolumeStager, mount_failure};
use super::{
    ConsoleSocket, ContainerStdio, StartedProcess, capabilities, container_builder, device_filter,
    environment, io_failure, libcontainer_failure, status_pipe, user, wait_for_program,
};
use crate::cgroup::CgroupHierarchies;
use crate::image::RootedDir;
use crate::shim::agent_mounts::AgentMounts;
use crate::shim::overlay::OverlayRoot;
use crate::shim::paths::ContainerPaths;
use crate::shim::protocol::{ShimConfig, ShimFailure, StartRequest};
use crate::shim::sandbox::current_hostname;
use crate::shim::staging::VolumeStaging;
use crate::shim::user_namespace::UserNamespace;
use crate::shim::write_private;
use crate::{Mount, Resources, app_armor, selinux};

/// The file in a bundle with the container's OOM score adjustment.
pub(super) const OOM_SCORE: &str = "oom_score_adj";

/// Starting a container takes up to half a mebibyte. With a lower limit than this, a killed start
/// is attributed to the limit.
const LOW_MEMORY_LIMIT_BYTES: u64 = 4 << 20;
/// libcontainer's errors if the kernel kills one of its processes, or rejects a limit below the
/// current usage.
const OUT_OF_MEMORY_ERRORS: [&str; 2] = ["BrokenChannel", "unable to set memory limit"];

/// A container to start, and the namespaces that it needs.
pub(in crate::shim) struct StartJob<'a> {
    pub(in crate::shim) config: &'a ShimConfig,
    pub(in crate::shim) request: &'a StartRequest,
    pub(in crate::shim) agent_mounts: AgentMounts,
    pub(in crate::shim) user_namespace: Option<&'a UserNamespace>,
    /// The PID namespace that the container joins instead of getting its own.
    pub(in crate::shim) pid_namespace: Option<File>,
}

/// Starts the container. Returns once its program runs.
pub(in crate::shim) fn start(
    job: &StartJob<'_>,
    stdio: ContainerStdio,
) -> Result<StartedProcess, ShimFailure> {
    let request = job.request;
    let paths = ContainerPaths::for_container(job.config, &request.spec.id);
    let command = oci::command(request);
    if command.is_empty() {
        return Err(ShimFailure::Invalid("neither the pod nor the image names a command".into()));
    }
    if let Some(profile) = app_armor::profile_name(&request.spec.security) {
        app_armor::prepare_profile(profile).map_err(ShimFailure::Invalid)?;
    }
    if let Some(labels) = &request.spec.security.selinux {
        selinux::check_labels(labels).map_err(ShimFailure::Invalid)?;
    }
    request.spec.mounts.iter().try_for_each(check_options)?;
    let causes = LoggedErrors::collect().map_err(io_failure("capturing libcontainer's log"))?;
    let root = OverlayRoot::new(&paths.work).with_label(request.spec.security.file_label());
    let staging = VolumeStaging::new(&paths.staging);
    let stager = VolumeStager { job, paths: &paths, staging: &staging };
    let mounted = stager.mount_image(&root, &request.layers, request.spec.security.privileged);
    mounted.map_err(io_failure("mounting the image"))?;
    let mut volumes = stager.stage()?;
    let planner = MountPlanner { config: job.config, request, root: &root.merged, work: &paths.work };
    volumes.mounts = as_pod_root(job, || planner.prepare(volumes.mounts))?;
    let role = ProgramRole::Main { dev_volume: DevVolume::postpone(&mut volumes.mounts) };
    let mut warnings = Vec::new();
    let identity = configure(job, &volumes, &staging, &paths, &root.merged, &mut warnings)?;
    fs::create_dir_all(&paths.libcontainer).map_err(io_failure("creating libcontainer's folder"))?;
    let built = as_pod_root(job, || run(request, &paths, stdio, identity, role));
    // The container has its own copies of these mounts.
    staging.clear();
    match built {
        Ok(started) => Ok(StartedProcess { warnings, ..started }),
        Err(ShimFailure::Other(message)) => Err(diagnose_failure(request, &command, &message, &causes)),
        Err(failure) => Err(failure),
    }
}

/// Makes the pod's root the owner of what `work` creates, such as /dev and mount points. It must create no
/// cgroup, or the pod would own its limits.
fn as_pod_root<T>(
    job: &StartJob<'_>,
    work: impl FnOnce() -> Result<T, ShimFailure>,
) -> Result<T, ShimFailure> {
    let Some(namespace) = job.user_namespace else { return work() };
    create_files_as(namespace.ids.first).map_err(io_failure("acting for the pod's root"))?;
    let result = work();
    create_files_as(0).map_err(io_failure("acting for the host's root"))?;
    result
}

fn create_files_as(id: u32) -> io::Result<()> {
    setfsgid(Gid::from_raw(id));
    setfsuid(Uid::from_raw(id));
    // The change has turned off the capabilities that concern files.
    libcontainer::capabilities::reset_effective(create_syscall().as_ref()).map_err(io::Error::other)
}

/// Finds a specific cause for a failed start in the request.
fn diagnose_failure(
    request: &StartRequest,
    command: &[String],
    error: &str,
    causes: &LoggedErrors,
) -> ShimFailure {
    let message = causes.explain(error);
    let is_killed = OUT_OF_MEMORY_ERRORS.iter().any(|text| error.contains(text) || message.contains(text));
    match request.spec.resources.memory_limit_bytes {
        Some(bytes) if is_killed && bytes < LOW_MEMORY_LIMIT_BYTES => ShimFailure::Start {
            command: command.first().cloned().unwrap_or_default(),
            message: format!("its memory limit of {bytes} bytes is too low to start the container"),
            exit_code: 128,
        },
        _ => ShimFailure::Other(message),
    }
}

/// Writes the bundle. Adds a warning for each setting that the host does not support.
fn configure(
    job: &StartJob<'_>,
    volumes: &StagedVolumes,
    staging: &VolumeStaging,
    paths: &ContainerPaths,
    merged: &Path,
    warnings: &mut Vec<String>,
) -> Result<PreparedIdentity, ShimFailure> {
    let config = job.config;
    let request = job.request;
    let security = &job.request.spec.security;
    let hierarchies = CgroupHierarchies::detect();
    let root = RootedDir::open(merged).map_err(io_failure("opening the image"))?;
    let user = user::resolve(&root, &request.process.user, security)
        .map_err(|error| ShimFailure::Invalid(error.to_string()))?;
    let hostname = current_hostname().map_err(io_failure("reading the host name"))?;
    let environment = environment::build(request, &hostname, &user.home)?;
    let cgroup = create_cgroup(job, &hierarchies, warnings).map_err(io_failure("creating the cgroup"))?;
    let devices_restricted =
        security.privileged || restrict_devices(&hierarchies, &cgroup, &volumes.device_rules, warnings);
    let granted = capabilities::grant(security, capabilities::available(), devices_restricted);
    warnings
        .extend(granted.unknown.iter().map(|name| format!("{name:?} is not a capability, and is ignored")));
    if !granted.missing.is_empty() && !security.privileged {
        warnings.push(format!("this host does not have the capabilities {}", granted.missing.join(", ")));
    }
    let identity = ProcessIdentity::new(&user, granted.names, security);
    if job.user_namespace.is_some() {
        identity.check_ids_are_mapped().map_err(ShimFailure::Invalid)?;
    }
    fs::create_dir_all(&paths.bundle).map_err(io_failure("creating the bundle"))?;
    let cgroups = CgroupView::prepare(job, &hierarchies, &cgroup, staging)
        .map_err(io_failure("creating the container's view of its cgroups"))?;
    let configuration = oci::configuration(&ConfigurationInputs {
        config,
        request,
        volumes,
        root: merged,
        environment: &environment,
        pid_namespace: job.pid_namespace.as_ref().map(AsRawFd::as_raw_fd),
        cgroups: &cgroups,
        resources: supported_limits(&request.spec.resources, &hierarchies.controllers(), warnings),
    });
    write_private(&paths.bundle.join("config.json"), configuration.to_string().as_bytes())
        .and_then(|()| set_oom_score(request, paths, warnings))
        .and_then(|()| identity.save(&paths.bundle))
        .and_then(|()| identity.prepare(job.user_namespace))
        .map_err(io_failure("writing the bundle"))
}

/// Creates the container's cgroup, whose limits libcontainer sets. Returns its path.
fn create_cgroup(
    job: &StartJob<'_>,
    hierarchies: &CgroupHierarchies,
    warnings: &mut Vec<String>,
) -> io::Result<String> {
    // On v1, a reload of systemd can remove the pod's cgroup while no container runs in it.
    if !hierarchies.unified() {
        warnings.extend(hierarchies.create(&job.config.cgroup, &job.config.pod_resources()));
    }
    let cgroup = job.config.container_cgroup(&job.request.spec.id);
    warnings.extend(hierarchies.set_memory_policy(&cgroup));
    if job.user_namespace.is_some() {
        hierarchies.folders(&cgroup).iter().try_for_each(fs::create_dir_all)?;
    }
    Ok(cgroup)
}

/// The container inherits the score from this process.
fn set_oom_score(
    request: &StartRequest,
    paths: &ContainerPaths,
    warnings: &mut Vec<String>,
) -> io::Result<()> {
    let score = request.spec.resources.oom_score_adj.unwrap_or(0).to_string();
    // libcontainer would fail if the host does not permit it.
    if let Err(error) = fs::write("/proc/self/oom_score_adj", &score) {
        warnings.push(format!("oom_score_adj {score}: {error}"));
    }
    // For commands that run in the container later.
    fs::write(paths.bundle.join(OOM_SCORE), &score)
}

/// Restricts access to host devices before anything runs in the cgroup. Returns whether this
/// succeeded. On v1, libcontainer does it, and fails without the devices controller.
fn restrict_devices(
    hierarchies: &CgroupHierarchies,
    cgroup: &str,
    rules: &[DeviceRule],
    warnings: &mut Vec<String>,
) -> bool {
    let CgroupHierarchies::Unified(_) = hierarchies else { return true };
    let folder = &hierarchies.folders(cgroup)[0];
    let result = fs::create_dir_all(folder).and_then(|()| device_filter::restrict(folder, rules));
    if let Err(error) = &result {
        warnings.push(format!("filtering devices: {error}: containers run without the capability MKNOD"));
    }
    result.is_ok()
}

/// Removes limits without a cgroup controller on this host, since libcontainer would fail.
fn supported_limits(
    requested: &Resources,
    controllers: &BTreeSet<String>,
    warnings: &mut Vec<String>,
) -> Resources {
    let mut settable = requested.clone();
    let mut is_unsupported = |controller: &str, is_requested: bool| {
        let missing = !controllers.contains(controller);
        if missing && is_requested {
            warnings.push(crate::cgroup::explain_missing_controller(controller));
        }
        missing
    };
    if is_unsupported("cpu", requested.cpu_request_millis.is_some() || requested.cpu_limit_millis.is_some()) {
        settable.cpu_request_millis = None;
        settable.cpu_limit_millis = None;
    } else {
        // A container without a request gets the minimum, as with the kubelet.
        settable.cpu_request_millis.get_or_insert(0);
    }
    if is_unsupported("memory", requested.memory_limit_bytes.is_some()) {
        settable.memory_limit_bytes = None;
    }
    if is_unsupported("pids", requested.pids_limit.is_some()) {
        settable.pids_limit = None;
    }
    if is_unsupported("cpuset", requested.cpuset.is_some()) {
        settable.cpuset = None;
    }
    if is_unsupported("hugetlb", !requested.huge_pages.is_empty()) {
        settable.huge_pages.clear();
    }
    settable
}

fn check_options(mount: &Mount) -> Result<(), ShimFailure> {
    match mount.bind_options.iter().find(|it| !matches!(it.as_str(), "noexec" | "nodev" | "nosuid")) {
        Some(option) => {
            Err(mount_failure(mount, &format!("the option {option:?} must be noexec, nodev or nosuid")))
        }
        None => Ok(()),
    }
}

fn run(
    request: &StartRequest,
    paths: &ContainerPaths,
    stdio: ContainerStdio,
    identity: PreparedIdentity,
    role: ProgramRole,
) -> Result<StartedProcess, ShimFailure> {
    let (status, reporter) = status_pipe()?;
    let console =
        if request.spec.tty { Some(ConsoleSocket::listen(paths.bundle.join("tty.sock"))?) } else { None };
    let program = UserProgram { status: reporter.as_raw_fd(), identity, role };
    let (mut container, _foreground_terminal) =
        container_builder(&request.spec.id, paths, program, console.as_ref(), stdio)?
            .as_init(&paths.bundle)
            .with_systemd(false)
            .with_detach(true)
            .as_sibling(true)
            .build()
            .map_err(libcontainer_failure)?;
    let terminal = console.map(ConsoleSocket::terminal).transpose()?;
    container.start().map_err(libcontainer_failure)?;
    drop(reporter);
    wait_for_program(status, &oci::command(request))?;
    let pid =
        container.pid().ok_or_else(|| ShimFailure::Other("libcontainer returned no process id".into()))?;
    Ok(StartedProcess { pid: pid.as_raw(), terminal, warnings: Vec::new() })
}
