//! Xebec's own packages: what one contains, how a host installs one, and the services that it brings.

mod contents;
#[cfg(target_os = "linux")]
mod installer;
#[cfg(target_os = "linux")]
mod systemd_service;

pub use self::contents::PackageContents;
#[cfg(target_os = "linux")]
pub use self::installer::PackageInstaller;
#[cfg(target_os = "linux")]
pub use self::systemd_service::SystemdService;
