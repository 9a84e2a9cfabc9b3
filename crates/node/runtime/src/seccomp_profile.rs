//! Seccomp profiles on the node (`Localhost`), in the format of OCI's `linux.seccomp`, as with the
//! kubelet. Profiles with unsupported features are rejected, since ignoring them would weaken the
//! isolation.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use libcontainer::oci_spec::runtime::{LinuxSeccomp, LinuxSeccompAction};
use xebec_json::Value;

/// The maximum size of a profile. Docker's default profile has 17 KB.
const MAX_PROFILE_BYTES: u64 = 1 << 20;

/// Reads a profile.
///
/// # Errors
/// If the file cannot be read, is not a profile, or uses unsupported features. The message does not
/// contain the file name.
pub fn read_seccomp_profile(path: &Path) -> Result<Value, String> {
    let mut text = Vec::new();
    let read = File::open(path).and_then(|file| file.take(MAX_PROFILE_BYTES + 1).read_to_end(&mut text));
    read.map_err(|error| error.to_string())?;
    if text.len() as u64 > MAX_PROFILE_BYTES {
        return Err(format!("the file is larger than {MAX_PROFILE_BYTES} bytes"));
    }
    parse(&text)
}

fn parse(text: &[u8]) -> Result<Value, String> {
    let profile: LinuxSeccomp =
        serde_json::from_slice(text).map_err(|error| format!("invalid seccomp profile: {error}"))?;
    let rules = profile.syscalls().iter().flatten();
    let mut actions = rules.map(|rule| rule.action()).chain([profile.default_action()]);
    if profile.listener_path().is_some() || actions.any(|it| it == LinuxSeccompAction::ScmpActNotify) {
        return Err("listenerPath and SCMP_ACT_NOTIFY are not supported: use another action".into());
    }
    xebec_json::to_value(profile).map_err(|error| error.to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn invalid_or_unsupported_profiles_are_rejected() {
        let texts = [
            r#"{"defaultAction": "SCMP_ACT_LOG"}"#,
            r#"{"defaultAction": "SCMP_ACT_ERRNO", "architectures": ["SCMP_ARCH_X86_64"],
                "syscalls": [{"names": ["read", "write"], "action": "SCMP_ACT_ALLOW"}]}"#,
            r#"{"defaultAction": "SCMP_ACT_NOPE"}"#,
            r#"{"syscalls": []}"#,
            r#"{"defaultAction": "SCMP_ACT_ALLOW", "syscalls": [{"names": ["mount"], "action": "SCMP_ACT_NOTIFY"}]}"#,
            r#"{"defaultAction": "SCMP_ACT_ALLOW", "listenerPath": "/run/agent.sock"}"#,
            "defaultAction: SCMP_ACT_LOG",
            "",
        ];
        let show = |text: &str| match parse(text.as_bytes()) {
            Ok(profile) => format!("{profile}\n"),
            Err(message) => format!("{message}\n"),
        };
        expect![[r#"
            {"defaultAction":"SCMP_ACT_LOG"}
            {"architectures":["SCMP_ARCH_X86_64"],"defaultAction":"SCMP_ACT_ERRNO","syscalls":[{"action":"SCMP_ACT_ALLOW","names":["read","write"]}]}
            invalid seccomp profile: unknown variant `SCMP_ACT_NOPE`, expected one of `SCMP_ACT_KILL`, `SCMP_ACT_KILL_THREAD`, `SCMP_ACT_KILL_PROCESS`, `SCMP_ACT_TRAP`, `SCMP_ACT_ERRNO`, `SCMP_ACT_NOTIFY`, `SCMP_ACT_TRACE`, `SCMP_ACT_LOG`, `SCMP_ACT_ALLOW` at line 1 column 33
            invalid seccomp profile: missing field `defaultAction` at line 1 column 16
            listenerPath and SCMP_ACT_NOTIFY are not supported: use another action
            listenerPath and SCMP_ACT_NOTIFY are not supported: use another action
            invalid seccomp profile: expected value at line 1 column 1
            invalid seccomp profile: EOF while parsing a value at line 1 column 0
        "#]]
        .assert_eq(&texts.map(show).concat());
    }

    #[test]
    fn missing_or_oversized_file_is_rejected() {
        let dir = tempfile::tempdir().expect("tempdir succeeds");
        let path = dir.path().join("profile.json");
        let missing = read_seccomp_profile(&path).expect_err("the file is missing");
        assert_eq!(missing, "No such file or directory (os error 2)");
        let spaces = " ".repeat(MAX_PROFILE_BYTES as usize);
        std::fs::write(&path, format!("{{}}{spaces}")).expect("written");
        let large = read_seccomp_profile(&path).expect_err("it is too large");
        assert_eq!(large, "the file is larger than 1048576 bytes");
    }
}
