//! Xebec's own packages: what one contains, how a host installs one, and the services that it brings.
//!
//! `xctl cluster upgrade` reads a package with [`PackageContents`]. A master or a node installs it with
//! [`PackageInstaller`], and a [`SystemdService`] controls a service.
//!
//! # Invariants
//!
//! - Only a host's own configuration can allow an installation. Nothing that the API stores does.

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
