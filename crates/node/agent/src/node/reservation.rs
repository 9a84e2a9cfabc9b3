//! What `[system_reserved]` leaves of a host's resources.

use super::capacity::NodeResources;
use crate::config::system_reserved::SystemReserved;

impl SystemReserved {
    /// What is left of a host for its pods.
    pub(crate) fn subtract_from(self, host: NodeResources) -> NodeResources {
        NodeResources {
            cpu_millis: host.cpu_millis.saturating_sub(self.cpu_millis()),
            memory_bytes: host.memory_bytes.saturating_sub(self.memory_bytes()),
            disk_bytes: host.disk_bytes.map(|bytes| bytes.saturating_sub(self.disk_bytes())),
        }
    }

    /// The first key whose reservation leaves nothing allocatable.
    pub(crate) fn exhausted_key(self, allocatable: NodeResources) -> Option<&'static str> {
        let all = [
            ("cpu", self.cpu_millis(), Some(allocatable.cpu_millis)),
            ("memory", self.memory_bytes(), Some(allocatable.memory_bytes)),
            ("ephemeral-storage", self.disk_bytes(), allocatable.disk_bytes),
        ];
        all.into_iter().find(|(_, reserved, left)| *reserved > 0 && *left == Some(0)).map(|(key, ..)| key)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const HOST: NodeResources =
        NodeResources { cpu_millis: 2000, memory_bytes: 4 << 30, disk_bytes: Some(10 << 30) };

    fn parse(text: &str) -> SystemReserved {
        toml::from_str(text).expect("a valid section")
    }

    #[test]
    fn only_configured_amounts_are_reserved() {
        assert_eq!(parse("").subtract_from(HOST).to_json(), HOST.to_json());
        let reserved = parse("cpu = '0.5'\nmemory = '1Gi'\nephemeral-storage = '2Gi'");
        assert_eq!(
            reserved.subtract_from(HOST).to_json().to_string(),
            r#"{"cpu":"1500m","ephemeral-storage":"8388608Ki","memory":"3145728Ki","pods":"110"}"#
        );
    }

    #[test]
    fn reservation_of_everything_is_found() {
        let keys = ["cpu = '1999m'", "cpu = '500'", "memory = '4Gi'", "ephemeral-storage = '1Ti'"]
            .map(parse)
            .map(|reserved| reserved.exhausted_key(reserved.subtract_from(HOST)));
        assert_eq!(keys, [None, Some("cpu"), Some("memory"), Some("ephemeral-storage")]);
    }
}
