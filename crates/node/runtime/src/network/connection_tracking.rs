//! Sizes the kernel's connection tracking as kube-proxy does, but lowers no value.
//!
//! The pod network turns tracking on for the whole host. The kernel sizes it by memory, for a host that routes nothing,
//! and a full table drops new connections of all programs.

use std::fs;
use std::io::ErrorKind;
use std::num::NonZeroUsize;
use std::path::Path;

const SETTINGS: &str = "/proc/sys/net/netfilter";
const ENTRIES_PER_CORE: usize = 32 << 10;
const MIN_ENTRIES: usize = 128 << 10;
const MAX_ENTRIES: usize = 1 << 20;
const ENTRIES_PER_BUCKET: usize = 4;
const ESTABLISHED_SECONDS: usize = 24 * 3600;
/// How long a client that has closed its sending side can wait for its answer. The kernel's default is a minute.
const CLOSE_WAIT_SECONDS: usize = 3600;

/// Call it after the node's table has loaded the kernel's module. Returns a warning for each failure.
pub(super) fn raise_limits() -> Vec<String> {
    let cores = std::thread::available_parallelism().map_or(1, NonZeroUsize::get);
    raise_limits_in(Path::new(SETTINGS), cores)
}

fn raise_limits_in(folder: &Path, cores: usize) -> Vec<String> {
    let entries = (cores * ENTRIES_PER_CORE).clamp(MIN_ENTRIES, MAX_ENTRIES);
    let minimums = [
        ("nf_conntrack_max", entries),
        ("nf_conntrack_buckets", entries / ENTRIES_PER_BUCKET),
        ("nf_conntrack_tcp_timeout_established", ESTABLISHED_SECONDS),
        ("nf_conntrack_tcp_timeout_close_wait", CLOSE_WAIT_SECONDS),
    ];
    let failures = minimums.into_iter().filter_map(|(name, minimum)| {
        let path = folder.join(name);
        let present: usize = fs::read_to_string(&path).ok()?.trim().parse().ok()?;
        // A maximum of 0 is no limit.
        if !(1..minimum).contains(&present) {
            return None;
        }
        match fs::write(&path, minimum.to_string()) {
            Ok(()) => None,
            Err(error) if error.kind() == ErrorKind::PermissionDenied => Some(format!(
                "cannot raise net.netfilter.{name} from {present} to {minimum}: set it on the host of this container"
            )),
            Err(error) => Some(format!("cannot raise net.netfilter.{name} from {present} to {minimum}: {error}")),
        }
    });
    failures.collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn small_values_rise_and_large_ones_stay() {
        let names = ["max", "buckets", "tcp_timeout_established", "tcp_timeout_close_wait"];
        let after = |cores: usize, before: [usize; 4]| {
            let folder = tempfile::tempdir().expect("a folder");
            let paths = names.map(|name| folder.path().join(format!("nf_conntrack_{name}")));
            for (path, value) in paths.iter().zip(before) {
                fs::write(path, format!("{value}\n")).expect("written");
            }
            assert_eq!(raise_limits_in(folder.path(), cores), [""; 0]);
            paths.map(|path| {
                fs::read_to_string(path).expect("readable").trim().parse::<usize>().expect("a number")
            })
        };
        assert_eq!(after(1, [7680, 7680, 432_000, 60]), [131_072, 32_768, 432_000, 3600]);
        assert_eq!(after(64, [262_144, 262_144, 600, 7200]), [1_048_576, 262_144, 86_400, 7200]);
        assert_eq!(after(2, [0, 65_536, 432_000, 3600])[0], 0);
    }
}
