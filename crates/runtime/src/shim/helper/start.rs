//! Starts a container: mounts its root, writes its configuration, and runs libcontainer.

use std::collections::BTreeSet;
use std::fs;
use std::os::fd::AsRawFd;
use std::path::Path;

use libcontainer::container::builder::ContainerBuilder;
use libcontainer::syscall::syscall::SyscallType;

use super::causes::LoggedErrors;
use super::oci::{self, ConfigurationInputs};
use super::program::UserProgram;
use super::{
    ConsoleSocket, ContainerStdio, StartedProcess, capabilities, cgroup_view, device_filter, devices,
    io_failure, status_pipe, sub_path, user, wait_for_program,
};
use crate::cgroup::CgroupHierarchies;
use crate::image::RootedDir;
use crate::shim::overlay::OverlayRoot;
use crate::shim::paths::ContainerPaths;
use crate::shim::protocol::{ShimConfig, ShimFailure, StartRequest};
use crate::shim::staging::VolumeStaging;
use crate::shim::write_private;
use crate::{Mount, MountSource, Resources};

/// The file in a bundle with the container's OOM score adjustment.
pub(super) const OOM_SCORE: &str = "oom_score_adj";

/// Starting a container takes up to half a mebibyte. With a lower limit than this, a killed start
/// is attributed to the limit.
const LOW_MEMORY_LIMIT_BYTES: u64 = 4 << 20;
/// libcontainer's errors if the kernel kills one of its processes, or rejects a limit below the
/// current usage.
const OUT_OF_MEMORY_ERRORS: [&str; 2] = ["BrokenChannel", "unable to set memory limit"];

/// Starts the container. Returns once its program runs.
pub(in crate::shim) fn start(
    config: &ShimConfig,
    request: &StartRequest,
    stdio: ContainerStdio,
) -> Result<StartedProcess, ShimFailure> {
    let paths = ContainerPaths::for_container(config, &request.spec.id);
    let command = oci::command(request);
    if command.is_empty() {
        return Err(ShimFailure::Invalid("neither the pod nor the image names a command".into()));
    }
    let causes = LoggedErrors::collect().map_err(io_failure("capturing libcontainer's log"))?;
    let root = OverlayRoot::new(&paths.work);
    root.mount(&request.layers, request.spec.security.privileged)
        .map_err(io_failure("mounting the image"))?;
    let staging = VolumeStaging::new(&paths.staging);
    let staged = stage(&request.spec.mounts, &staging)?;
    let warnings = configure(config, request, &staged, &paths, &root.merged)?;
    fs::create_dir_all(&paths.libcontainer).map_err(io_failure("creating libcontainer's folder"))?;
    let built = run(request, &paths, stdio, &command);
    // The container has its own copies of these mounts.
    staging.clear();
    match built {
        Ok((pid, terminal)) => Ok(StartedProcess { pid, terminal, warnings }),
        Err(ShimFailure::Other(message)) => {
            Err(diagnose_failure(request, &command, with_logged_cause(message, &causes)))
        }
        Err(failure) => Err(failure),
    }
}

/// Finds a specific cause for a failed start in the request.
fn diagnose_failure(request: &StartRequest, command: &[String], message: String) -> ShimFailure {
    let is_killed = OUT_OF_MEMORY_ERRORS.iter().any(|text| message.contains(text));
    let (memory, security) = (request.spec.resources.memory_limit_bytes, &request.spec.security);
    let message = match memory {
        Some(bytes) if is_killed && bytes < LOW_MEMORY_LIMIT_BYTES => {
            format!("its memory limit of {bytes} bytes is too low to start the container")
        }
        _ if security.seccomp_profile.is_some() && !security.no_new_privileges => format!(
            "its seccomp profile may deny system calls that are needed to start it (set \
             allowPrivilegeEscalation: false to apply the profile after them): {message}"
        ),
        _ => return ShimFailure::Other(message),
    };
    ShimFailure::Start { command: command.first().cloned().unwrap_or_default(), message, exit_code: 128 }
}

/// Replaces subpaths by staged mounts, whose paths no container can change.
fn stage(mounts: &[Mount], staging: &VolumeStaging) -> Result<Vec<Mount>, ShimFailure> {
    let stage = |(number, mount): (usize, &Mount)| {
        let MountSource::Below { volume, path, written } = &mount.source else { return Ok(mount.clone()) };
        let found =
            sub_path::open(volume, path).map_err(|error| ShimFailure::Invalid(error.to_message(written)))?;
        let mount_point = staging.mount(number, &found).map_err(io_failure("mounting a subPath"))?;
        Ok(Mount { source: MountSource::Bind(mount_point), ..mount.clone() })
    };
    mounts.iter().enumerate().map(stage).collect()
}

/// Adds the logged cause to an error of libcontainer.
pub(super) fn with_logged_cause(message: String, causes: &LoggedErrors) -> String {
    match causes.text() {
        text if text.is_empty() => message,
        text => format!("{text} ({message})"),
    }
}

/// Writes the bundle. Returns a warning for each setting that the host does not support.
fn configure(
    config: &ShimConfig,
    request: &StartRequest,
    mounts: &[Mount],
    paths: &ContainerPaths,
    merged: &Path,
) -> Result<Vec<String>, ShimFailure> {
    let security = &request.spec.security;
    let hierarchies = CgroupHierarchies::detect();
    let unified = hierarchies.unified();
    let root = RootedDir::open(merged).map_err(io_failure("opening the image"))?;
    let user = user::resolve(&root, &request.process.user, security).map_err(ShimFailure::Invalid)?;
    for mount in mounts {
        check_mount(mount)?;
    }
    // On v1, a reload of systemd can remove the pod's cgroup while no container runs in it.
    let mut warnings =
        if unified { Vec::new() } else { hierarchies.create(&config.cgroup, &config.pod_resources()) };
    let cgroup = config.container_cgroup(&request.spec.id);
    warnings.extend(hierarchies.set_memory_policy(&cgroup));
    let devices_restricted = security.privileged || restrict_devices(&hierarchies, &cgroup, &mut warnings);
    let granted = capabilities::grant(security, capabilities::available(), devices_restricted)
        .map_err(ShimFailure::Invalid)?;
    root.dir(Path::new(&oci::working_dir(request))).map_err(io_failure("creating the working directory"))?;
    let resources = supported_limits(&request.spec.resources, &hierarchies.controllers(), &mut warnings);
    fs::create_dir_all(&paths.bundle).map_err(io_failure("creating the bundle"))?;
    let cgroups = if security.privileged { Vec::new() } else { hierarchies.legacy_folders(&cgroup) };
    let cgroups = cgroup_view::prepare(&paths.bundle, cgroups)
        .map_err(io_failure("creating the container's view of its cgroups"))?;
    let (user, granted, cgroups) = (&user, &granted, &cgroups);
    let inputs = ConfigurationInputs {
        config,
        request,
        mounts,
        root: merged,
        user,
        granted,
        cgroups,
        unified,
        resources,
    };
    let bytes = oci::configuration(&inputs).to_string();
    write_private(&paths.bundle.join("config.json"), bytes.as_bytes())
        .map_err(io_failure("writing the bundle"))?;

    if !granted.missing.is_empty() && !security.privileged {
        warnings.push(format!("this host does not have the capabilities {}", granted.missing.join(", ")));
    }
    let score = request.spec.resources.oom_score_adj.unwrap_or(0).to_string();
    // For commands that run in the container later.
    fs::write(paths.bundle.join(OOM_SCORE), &score).map_err(io_failure("writing the bundle"))?;
    // libcontainer would fail if the host does not permit it.
    if let Err(error) = fs::write("/proc/self/oom_score_adj", &score) {
        warnings.push(format!("oom_score_adj {score}: {error}"));
    }
    Ok(warnings)
}

/// Restricts access to host devices before anything runs in the cgroup. Returns whether this
/// succeeded. On v1, libcontainer does it, and fails without the devices controller.
fn restrict_devices(hierarchies: &CgroupHierarchies, cgroup: &str, warnings: &mut Vec<String>) -> bool {
    let CgroupHierarchies::Unified(_) = hierarchies else { return true };
    let folder = &hierarchies.folders(cgroup)[0];
    let result =
        fs::create_dir_all(folder).and_then(|()| device_filter::restrict(folder, &devices::rules(false)));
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
            warnings
                .push(format!("this host has no cgroup controller {controller}: its limits are not applied"));
        }
        missing
    };
    if is_unsupported("cpu", requested.cpu_request_millis.is_some() || requested.cpu_limit_millis.is_some()) {
        (settable.cpu_request_millis, settable.cpu_limit_millis) = (None, None);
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
    settable
}

fn check_mount(mount: &Mount) -> Result<(), ShimFailure> {
    let target = mount.target.display();
    if !mount.target.is_absolute() {
        return Err(ShimFailure::Invalid(format!("the mount's target {target} is not an absolute path")));
    }
    match &mount.source {
        MountSource::Bind(source) if !source.exists() => {
            Err(ShimFailure::Invalid(format!("the mount at {target}: {} does not exist", source.display())))
        }
        _ => Ok(()),
    }
}

type StartedInit = (i32, Option<std::os::fd::OwnedFd>);

fn run(
    request: &StartRequest,
    paths: &ContainerPaths,
    stdio: ContainerStdio,
    command: &[String],
) -> Result<StartedInit, ShimFailure> {
    let fail =
        |error: libcontainer::error::LibcontainerError| ShimFailure::Other(format!("libcontainer: {error}"));
    let (status, reporter) = status_pipe()?;
    let console =
        if request.spec.tty { Some(ConsoleSocket::listen(paths.bundle.join("tty.sock"))?) } else { None };
    let program = UserProgram { status: reporter.as_raw_fd(), identity: None, size: None };
    let mut builder = ContainerBuilder::new(request.spec.id.clone(), SyscallType::Linux)
        .with_root_path(&paths.libcontainer)
        .map_err(fail)?
        .with_executor(program)
        .with_console_socket(console.as_ref().map(|console| console.path.clone()));
    builder.stdin = stdio.stdin;
    builder.stdout = stdio.stdout;
    builder.stderr = stdio.stderr;
    let mut container = builder
        .as_init(&paths.bundle)
        .with_systemd(false)
        .with_detach(true)
        .as_sibling(true)
        .build()
        .map_err(fail)?;
    let terminal = console.map(ConsoleSocket::terminal).transpose()?;
    container.start().map_err(fail)?;
    drop(reporter);
    wait_for_program(status, command)?;
    let pid =
        container.pid().ok_or_else(|| ShimFailure::Other("libcontainer returned no process id".into()))?;
    Ok((pid.as_raw(), terminal))
}
