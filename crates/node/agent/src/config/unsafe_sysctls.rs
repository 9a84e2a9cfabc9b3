//! Checks `allowed_unsafe_sysctls`. An entry may only match sysctls of a pod's own network or IPC namespace,
//! so that no pod changes a setting of the host.

/// Every sysctl with one of these prefixes belongs to a namespace.
const NAMESPACED_PREFIXES: [&str; 4] = ["kernel.shm", "kernel.msg", "fs.mqueue.", "net."];
const SEMAPHORE_LIMITS: &str = "kernel.sem";

/// Checks a name, or a prefix that ends in `*`.
///
/// # Errors
/// What is wrong with the entry, and how to correct it.
pub(super) fn check_pattern(pattern: &str) -> Result<(), String> {
    let prefix = pattern.strip_suffix('*').unwrap_or(pattern);
    let is_plain = |letter: char| matches!(letter, 'a'..='z' | '0'..='9' | '.' | '_' | '-' | '/');
    if !prefix.chars().all(is_plain) || pattern.ends_with('.') {
        return Err(format!(
            "allowed_unsafe_sysctls: {pattern:?} is not valid: use a name such as \"net.core.somaxconn\", or a \
             prefix such as \"kernel.msg*\""
        ));
    }
    if pattern != SEMAPHORE_LIMITS && !NAMESPACED_PREFIXES.iter().any(|known| prefix.starts_with(known)) {
        return Err(format!(
            "allowed_unsafe_sysctls: {pattern:?} would apply to the host: use {SEMAPHORE_LIMITS}, or names \
             within {}*",
            NAMESPACED_PREFIXES.join("*, ")
        ));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn only_namespaced_sysctls_can_be_allowed() {
        for pattern in ["net.*", "net.core.somaxconn", "kernel.msg*", "kernel.sem", "fs.mqueue.msg_max"] {
            assert_eq!(check_pattern(pattern), Ok(()));
        }
        for pattern in ["", "*", "kernel.*", "net*", "vm.swappiness", "net.", "net.*.x", "net.A"] {
            assert!(check_pattern(pattern).is_err(), "{pattern}");
        }
        let errors = ["kernel.*", "net.*.x"].map(|pattern| check_pattern(pattern).expect_err(pattern));
        expect![[r#"
            allowed_unsafe_sysctls: "kernel.*" would apply to the host: use kernel.sem, or names within kernel.shm*, kernel.msg*, fs.mqueue.*, net.*
            allowed_unsafe_sysctls: "net.*.x" is not valid: use a name such as "net.core.somaxconn", or a prefix such as "kernel.msg*""#]]
        .assert_eq(&errors.join("\n"));
    }
}
