//! Detects resources that a cluster leaves behind, by comparing the machine before and after. In a sandbox, it
//! sees only what belongs to that sandbox.

use std::collections::BTreeSet;
use std::fs;
use std::process::Command;

/// The machine's cluster processes, mounts, cgroups and network configuration, one line per item.
pub struct MachineFootprint(BTreeSet<String>);

impl MachineFootprint {
    /// Records the current state of the machine.
    #[must_use]
    pub fn capture() -> Self {
        let mut lines = BTreeSet::new();
        lines.extend(processes());
        // The first `ip netns add` since the boot mounts this folder, and nothing unmounts it.
        lines.extend(file_lines("/proc/mounts").into_iter().filter(|line| !line.contains(" /run/netns ")));
        lines.extend(cgroups());
        for (program, args) in [
            ("ip", "netns list"),
            ("ip", "-o link show"),
            ("ip", "-o addr show"),
            ("ip", "route show table all"),
            ("ip", "rule show"),
            ("nft", "list ruleset"),
        ] {
            lines.extend(output_lines(program, args));
        }
        Self(lines)
    }

    /// # Panics
    /// With every item that has appeared since this footprint was captured.
    pub fn assert_no_leaks(&self) {
        let now = Self::capture();
        let new: Vec<&String> = now.0.difference(&self.0).collect();
        assert!(new.is_empty(), "left behind:\n{new:#?}");
    }
}

fn processes() -> Vec<String> {
    let entries = fs::read_dir("/proc").expect("/proc is readable").filter_map(Result::ok);
    let names = entries.filter_map(|entry| {
        let line = fs::read(entry.path().join("cmdline")).ok()?;
        let line = String::from_utf8_lossy(&line).replace('\0', " ");
        let program = line.split(' ').next().unwrap_or_default();
        let cluster_programs = ["xebec", "guestbook", "redis-server", "busybox"];
        cluster_programs.iter().any(|name| program.ends_with(name)).then(|| format!("process: {line}"))
    });
    names.collect()
}

fn cgroups() -> Vec<String> {
    let find = output_lines("find", "/sys/fs/cgroup -type d -path */xebec*");
    find.into_iter().map(|line| format!("cgroup: {line}")).collect()
}

fn file_lines(path: &str) -> Vec<String> {
    let text = fs::read_to_string(path).unwrap_or_default();
    text.lines().map(|line| format!("{path}: {line}")).collect()
}

fn output_lines(program: &str, args: &str) -> Vec<String> {
    let output = Command::new(program).args(args.split(' ')).output();
    let output = output.unwrap_or_else(|error| panic!("{program} is needed: {error}"));
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let stable = text.lines().filter(|line| !line.contains("expires"));
    stable.map(|line| format!("{program} {args}: {}", line.trim())).collect()
}
