//! Sets kernel parameters in the namespaces of this process. The agent checks that they are
//! namespaced.

use std::fs;
use std::io;
use std::path::{Path, PathBuf};

/// Sets a parameter by its name with dots.
pub(super) fn set(name: &str, value: &str) -> io::Result<()> {
    let fail = |error: io::Error| {
        io::Error::new(error.kind(), format!("setting the sysctl {name} to {value:?}: {error}"))
    };
    fs::write(path(name), value).map_err(fail)
}

/// All dots are replaced, so that a name cannot leave /proc/sys.
fn path(name: &str) -> PathBuf {
    Path::new("/proc/sys").join(name.replace('.', "/").trim_start_matches('/'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_map_to_paths_below_proc_sys() {
        for (name, expected) in [
            ("net.ipv4.tcp_rmem", "/proc/sys/net/ipv4/tcp_rmem"),
            ("kernel.shm_rmid_forced", "/proc/sys/kernel/shm_rmid_forced"),
            ("../../etc/passwd", "/proc/sys/etc/passwd"),
        ] {
            assert_eq!(path(name), Path::new(expected), "{name}");
        }
    }
}
