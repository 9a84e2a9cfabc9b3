//! Installs a package that an administrator sends, if the host's own configuration allows it.
//!
//! The installation restarts this process, so it runs as a service of its own. systemd lets only one run at a
//! time, and keeps its outcome for whichever process is asked next.

use std::fs::{self, File};
use std::os::unix::fs::PermissionsExt as _;
use std::path::Path;
use std::sync::OnceLock;

use anyhow::{Result, bail, ensure};
use futures::future::BoxFuture;
use tempfile::TempDir;
use tonic::{Request, Response, Status, Streaming};
use xebec_apimachinery::release::ARCHITECTURE;
use xebec_node_rpc::v1::packages_server::Packages;
use xebec_rpc::upload;
use xebec_rpc::v1::{
    DescribeHostRequest, DescribeHostResponse, InstallPackageRequest, InstallPackageResponse, PackageFormat,
};

use crate::contents::{MAX_PACKAGE_BYTES, PackageContents, sha256};
use crate::systemd_service::SystemdService;

const INSTALLATION: SystemdService = SystemdService("xebec-upgrade.service");
/// Those that the package's hook restarts.
const SERVICES: [&str; 3] = ["xebec.service", "xebec-master.service", "xebec-node.service"];
const STAGING_PARENT: &str = "/var/tmp";
const STAGED_FILE: &str = "package";
/// The package, and its files: unpacked, installed and as the system image.
const MIN_SPACE_FACTOR: u64 = 10;
const FAILURE_LINES: u32 = 4;

/// The side of `xctl cluster upgrade` that runs on a master or a node. The caller has checked who asks.
#[derive(Clone, Copy)]
pub struct PackageInstaller {
    /// The key `allow_upgrades`.
    pub is_allowed: bool,
}

#[tonic::async_trait]
impl Packages for PackageInstaller {
    async fn describe_host(
        &self,
        _: Request<DescribeHostRequest>,
    ) -> Result<Response<DescribeHostResponse>, Status> {
        self.describe().await.map(Response::new)
    }

    async fn install_package(
        &self,
        request: Request<Streaming<InstallPackageRequest>>,
    ) -> Result<Response<InstallPackageResponse>, Status> {
        let mut parts = request.into_inner();
        self.install(parts.message().await?.unwrap_or_default(), parts).await.map(Response::new)
    }
}

impl PackageInstaller {
    /// What this process runs, and how the last installation stands.
    ///
    /// # Errors
    /// Why this host takes no package.
    pub fn describe(self) -> BoxFuture<'static, Result<DescribeHostResponse, Status>> {
        Box::pin(async move {
            let format = self.installed_format().map_err(refusal)?;
            on_own_thread(move || describe_process(format)).await
        })
    }

    /// Receives a package, and returns when its installation has begun.
    ///
    /// # Errors
    /// Why nothing is installed.
    pub fn install(
        self,
        first: InstallPackageRequest,
        rest: Streaming<InstallPackageRequest>,
    ) -> BoxFuture<'static, Result<InstallPackageResponse, Status>> {
        Box::pin(async move {
            let format = self.installed_format().map_err(refusal)?;
            let folder = create_staging_folder(first.size_bytes).map_err(refusal)?;
            upload::write_parts(
                first,
                rest,
                &mut tokio::fs::File::create(folder.path().join(STAGED_FILE)).await?,
            )
            .await?;
            on_own_thread(move || start_installation(folder, format))
                .await
                .map(|()| InstallPackageResponse {})
        })
    }

    fn installed_format(self) -> Result<PackageFormat> {
        ensure!(
            self.is_allowed,
            "upgrades are off: set allow_upgrades = true in its configuration, and restart it"
        );
        let cgroups = fs::read_to_string("/proc/self/cgroup")?;
        let is_service = cgroups.split(['/', '\n']).any(|name| SERVICES.contains(&name));
        // The path of the running file changes when a package replaces it. Its folder does not.
        match std::env::current_exe()?.parent().and_then(Path::to_str) {
            Some("/usr/bin") if is_service => Ok(PackageFormat::Deb),
            Some("/usr/local/bin") if is_service => Ok(PackageFormat::Archive),
            _ => bail!(
                "it does not run as a service of the package: replace its binary and restart it yourself"
            ),
        }
    }
}

fn describe_process(format: PackageFormat) -> Result<DescribeHostResponse> {
    static BINARY_SHA256: OnceLock<String> = OnceLock::new();
    let binary_sha256 = match BINARY_SHA256.get() {
        Some(known) => known.clone(),
        None => sha256(&mut File::open("/proc/self/exe")?)?,
    };
    // xctl installs once for all processes that report the same ID.
    let boot_id = xebec_files::boot_id();
    ensure!(
        !boot_id.is_empty(),
        "it cannot read /proc/sys/kernel/random/boot_id: let its service see /proc/sys"
    );
    let state = INSTALLATION.property("ActiveState")?;
    Ok(DescribeHostResponse {
        version: env!("CARGO_PKG_VERSION").to_owned(),
        architecture: ARCHITECTURE.to_owned(),
        format: format.into(),
        binary_sha256: BINARY_SHA256.get_or_init(|| binary_sha256).clone(),
        boot_id,
        process_id: std::process::id(),
        is_installing: !matches!(state.as_str(), "inactive" | "failed"),
        failure: (state == "failed").then(|| INSTALLATION.last_log_lines(FAILURE_LINES).unwrap_or_default()),
    })
}

fn create_staging_folder(size_bytes: u64) -> Result<TempDir> {
    ensure!(
        size_bytes <= MAX_PACKAGE_BYTES,
        "size_bytes: a package has at most {} MiB",
        MAX_PACKAGE_BYTES >> 20
    );
    let disk = nix::sys::statvfs::statvfs(STAGING_PARENT)?;
    let needed = size_bytes * MIN_SPACE_FACTOR;
    let free = disk.blocks_available() * disk.fragment_size();
    ensure!(
        needed <= free,
        "the upgrade needs {} MiB in {STAGING_PARENT}, and {} are free: make room",
        needed >> 20,
        free >> 20
    );

    let private = fs::Permissions::from_mode(0o700);
    Ok(tempfile::Builder::new().prefix("xebec-upgrade-").permissions(private).tempdir_in(STAGING_PARENT)?)
}

fn start_installation(folder: TempDir, format: PackageFormat) -> Result<()> {
    let package = PackageContents::read(&folder.path().join(STAGED_FILE))?;
    ensure!(
        package.format == format && package.architecture == ARCHITECTURE,
        "this host needs a package of {} for {ARCHITECTURE}",
        format.as_str_name()
    );
    let script = match format {
        PackageFormat::Deb => format!("dpkg --install {STAGED_FILE}"),
        _ => format!("tar -xzf {STAGED_FILE} --strip-components=1 && sh install.sh"),
    };
    tracing::info!(version = %package.version, binary = package.binary_sha256, "installing a package");
    INSTALLATION.start_script(&script, folder)
}

async fn on_own_thread<T: Send + 'static>(
    work: impl FnOnce() -> Result<T> + Send + 'static,
) -> Result<T, Status> {
    tokio::task::spawn_blocking(work).await.map_err(|error| refusal(error.into()))?.map_err(refusal)
}

fn refusal(error: anyhow::Error) -> Status {
    Status::failed_precondition(format!("{error:#}"))
}
