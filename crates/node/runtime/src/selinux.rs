//! SELinux on the host. A container that has labels gets them or does not start. libcontainer sets no process
//! label, and would give its mount label to file systems that refuse one, so the runtime does both itself.

pub(crate) mod level;
pub(crate) mod relabel;

use std::fs::{self, File};
use std::io::{self, Write};
use std::path::Path;

use nix::sys::statfs::{PROC_SUPER_MAGIC, fstatfs};

use crate::SelinuxLabels;

/// A write fails unless the loaded policy knows the label. The file exists if SELinux is enabled.
const CHECK_FILE: &str = "/sys/fs/selinux/context";

/// Whether SELinux is enabled on the host, enforcing or permissive.
pub fn host_has_selinux() -> bool {
    Path::new(CHECK_FILE).exists()
}

/// Checks that the host's policy knows both labels.
pub(crate) fn check_labels(labels: &SelinuxLabels) -> Result<(), String> {
    [&labels.process, &labels.file].into_iter().try_for_each(|label| {
        fs::write(CHECK_FILE, label).map_err(|error| {
            format!(
                "the SELinux policy of this node refuses the label {label}: correct seLinuxOptions, or install \
                 the policy for containers: {error}"
            )
        })
    })
}

/// Sets the label of the next program that this process executes.
pub(crate) fn label_next_program(label: &str) -> io::Result<()> {
    let mut attribute = File::options().write(true).open("/proc/thread-self/attr/exec")?;
    // A volume could cover the file, and the program would keep the runtime's label.
    if fstatfs(&attribute)?.filesystem_type() != PROC_SUPER_MAGIC {
        return Err(io::Error::other("a mount covers /proc"));
    }
    attribute.write_all(label.as_bytes())
}
