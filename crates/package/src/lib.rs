//! Xebec's own packages: what one contains, how a host installs one, and the services that it brings.

mod contents;
mod installer;
mod systemd_service;

pub use self::contents::PackageContents;
pub use self::installer::PackageInstaller;
pub use self::systemd_service::SystemdService;
