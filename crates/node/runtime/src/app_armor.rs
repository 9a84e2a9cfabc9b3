//! AppArmor on the host. A container that requests a profile gets it or does not start: the kernel refuses
//! a profile that is not loaded.

use std::fs;
use std::io::{self, Write};
use std::process::{Command, Stdio};

use crate::{AppArmorProfile, ContainerSecurity};

const DEFAULT_PROFILE_NAME: &str = "xebec-default";
const DEFAULT_PROFILE: &str = include_str!("app_armor/xebec-default");
/// One line for each loaded profile: `name (mode)`.
const LOADED_PROFILES: &str = "/sys/kernel/security/apparmor/profiles";

/// Whether the host's kernel enforces AppArmor profiles.
pub fn host_has_app_armor() -> bool {
    libcontainer::apparmor::is_enabled().unwrap_or(false)
}

/// The name of a container's profile. As with containerd, the default one does not confine privileged
/// containers.
pub(crate) fn profile_name(security: &ContainerSecurity) -> Option<&str> {
    match security.app_armor.as_ref()? {
        AppArmorProfile::RuntimeDefault => (!security.privileged).then_some(DEFAULT_PROFILE_NAME),
        AppArmorProfile::Localhost(name) => Some(name),
    }
}

/// Checks that a profile is loaded. Loads the default one if it is missing.
pub(crate) fn prepare_profile(name: &str) -> Result<(), String> {
    if !host_has_app_armor() {
        return Err(
            "appArmorProfile: AppArmor is not enabled on this node: set its type to Unconfined".into()
        );
    }
    let loaded = fs::read_to_string(LOADED_PROFILES)
        .map_err(|error| format!("appArmorProfile: reading {LOADED_PROFILES}: {error}"))?;
    match name {
        _ if is_listed(&loaded, name) => Ok(()),
        DEFAULT_PROFILE_NAME => load_default_profile()
            .map_err(|error| format!("appArmorProfile: loading the default with apparmor_parser: {error}")),
        _ => {
            Err(format!("appArmorProfile: {name:?} is not loaded on this node: load it with apparmor_parser"))
        }
    }
}

fn is_listed(loaded: &str, name: &str) -> bool {
    loaded.lines().filter_map(|line| line.rsplit_once(" (")).any(|(listed, _)| listed == name)
}

fn load_default_profile() -> io::Result<()> {
    let mut command = Command::new("apparmor_parser");
    command.args(["--replace", "--skip-cache"]).stdin(Stdio::piped()).stderr(Stdio::piped());
    let mut parser = command.spawn()?;
    parser.stdin.take().expect("stdin is piped").write_all(DEFAULT_PROFILE.as_bytes())?;
    let output = parser.wait_with_output()?;
    if output.status.success() {
        return Ok(());
    }
    Err(io::Error::other(String::from_utf8_lossy(&output.stderr).trim().to_owned()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_whole_names_count_as_loaded() {
        let loaded = "web (enforce)\n/usr/bin/a (b) (complain)\n";
        let names = ["web", "/usr/bin/a (b)", "we", "/usr/bin/a", ""];
        assert_eq!(names.map(|name| is_listed(loaded, name)), [true, true, false, false, false]);
    }

    #[test]
    fn privileged_containers_get_only_named_profiles() {
        let name = |privileged, profile| {
            let security =
                ContainerSecurity { privileged, app_armor: profile, ..ContainerSecurity::default() };
            profile_name(&security).map(str::to_owned)
        };
        assert_eq!(name(false, None), None);
        assert_eq!(name(false, Some(AppArmorProfile::RuntimeDefault)).as_deref(), Some(DEFAULT_PROFILE_NAME));
        assert_eq!(name(true, Some(AppArmorProfile::RuntimeDefault)), None);
        assert_eq!(name(true, Some(AppArmorProfile::Localhost("web".into()))).as_deref(), Some("web"));
    }
}
