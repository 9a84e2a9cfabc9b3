//! Validates the names of a pod's sysctls. The node decides which ones it allows.

use std::collections::BTreeSet;

use xebec_apimachinery::error::FieldError;
use xebec_apimachinery::name::RuleResult;
use xebec_model::{PodSpec, pod_spec, sysctl};

use crate::field_ref::FieldRef;

const MAX_NAME_BYTES: usize = 253;

pub(super) fn validate(spec: &FieldRef<'_, PodSpec>, errors: &mut Vec<FieldError>) {
    let mut seen = BTreeSet::new();
    for sysctl in spec.items(pod_spec::security_context::SYSCTLS) {
        let name = sysctl.at(sysctl::NAME);
        name.require(validate_name, errors);
        name.reject_duplicate(&mut seen, errors);
    }
}

fn validate_name(name: &str) -> RuleResult {
    let is_edge = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit();
    let is_word = |word: &str| {
        word.starts_with(is_edge)
            && word.ends_with(is_edge)
            && word.chars().all(|c| is_edge(c) || "-_".contains(c))
    };
    if name.len() <= MAX_NAME_BYTES && name.split(['.', '/']).all(is_word) {
        return Ok(());
    }
    Err(format!("must have at most {MAX_NAME_BYTES} characters, in lowercase words joined by '.' or '/'"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_joined_words() {
        let names = ["kernel.shm_rmid_forced", "net/ipv4/tcp_rmem", "foo-", "bar..", "Net.core"];
        assert_eq!(names.map(|name| validate_name(name).is_ok()), [true, true, false, false, false]);
    }
}
