//! Network namespaces on a private bridge, for tests of network partitions. Their names contain the ID of
//! this process.

use std::path::Path;
use std::process::Command;

use crate::child_process::{parse_command, run_command_line};
use crate::skips::root_or_skip;

/// Simulated hosts, numbered from 1. Dropping the network removes them.
pub struct HostNetwork {
    id: u32,
    count: u8,
}

impl HostNetwork {
    /// Creates `count` hosts. Without root, skips the test and returns `None`.
    ///
    /// # Panics
    /// If a command fails.
    #[must_use]
    pub fn new(count: u8) -> Option<Self> {
        if !root_or_skip("network namespaces") {
            return None;
        }
        let hosts = Self { id: std::process::id(), count };
        let bridge = hosts.bridge();
        run_command_line(&format!("ip link add {bridge} type bridge"));
        run_command_line(&format!("ip addr add {}/24 dev {bridge}", hosts.address(254)));
        run_command_line(&format!("ip link set {bridge} up"));
        for number in 1..=count {
            let ns = hosts.namespace(number);
            let link = hosts.link(number);
            run_command_line(&format!("ip netns add {ns}"));
            run_command_line(&format!("ip link add {link} type veth peer name eth0 netns {ns}"));
            run_command_line(&format!("ip link set {link} master {bridge} up"));
            run_command_line(&format!("ip -n {ns} link set lo up"));
            run_command_line(&format!("ip -n {ns} addr add {}/24 dev eth0", hosts.address(number)));
            run_command_line(&format!("ip -n {ns} link set eth0 up"));
        }
        Some(hosts)
    }

    /// A host's address.
    #[must_use]
    pub fn address(&self, number: u8) -> String {
        format!("10.98.{}.{number}", self.id % 250)
    }

    /// Returns a command that runs `program` on the host with this zero-based index.
    #[must_use]
    pub fn command(&self, index: usize, program: &Path) -> Command {
        let number = u8::try_from(index + 1).expect("there are fewer than 256 hosts");
        let mut command = Command::new("ip");
        command.args(["netns", "exec", &self.namespace(number)]).arg(program);
        command
    }

    /// Silently drops all packets between this host and the others. The test still reaches every host.
    ///
    /// # Panics
    /// If nft fails.
    pub fn isolate(&self, number: u8) {
        let others = (1..=self.count).filter(|other| *other != number);
        for other in others {
            self.drop_from(number, other);
            self.drop_from(other, number);
        }
    }

    /// Undoes every [`HostNetwork::isolate`].
    ///
    /// # Panics
    /// If nft fails.
    pub fn heal(&self) {
        for number in 1..=self.count {
            run_command_line(&format!("ip netns exec {} nft flush ruleset", self.namespace(number)));
        }
    }

    /// Silently drops the packets of one direction.
    ///
    /// # Panics
    /// If nft fails.
    pub fn drop_from(&self, receiver: u8, sender: u8) {
        let nft = format!("ip netns exec {} nft", self.namespace(receiver));
        run_command_line(&format!("{nft} add table ip partition"));
        run_command_line(&format!(
            "{nft} add chain ip partition in {{ type filter hook input priority 0 ; }}"
        ));
        run_command_line(&format!("{nft} add rule ip partition in ip saddr {} drop", self.address(sender)));
    }

    fn namespace(&self, number: u8) -> String {
        format!("xebt{}-{number}", self.id)
    }

    fn link(&self, number: u8) -> String {
        format!("xt{}-{number}", self.id)
    }

    fn bridge(&self) -> String {
        format!("xt{}", self.id)
    }
}

impl Drop for HostNetwork {
    fn drop(&mut self) {
        for number in 1..=self.count {
            let _ = parse_command(&format!("ip link del {}", self.link(number))).output();
            let _ = parse_command(&format!("ip netns del {}", self.namespace(number))).output();
        }
        let _ = parse_command(&format!("ip link del {}", self.bridge())).output();
    }
}
