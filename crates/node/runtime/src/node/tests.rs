//! Tests for the validation of the runtime configuration.

use super::opening::check_cgroup;

#[test]
fn cgroup_root_must_be_an_absolute_subpath() {
    for root in ["", "/", "xebec", "/xebec/", "/a/../b", "//"] {
        assert!(check_cgroup(root).is_err(), "{root:?}");
    }
    assert!(check_cgroup("/xebec/n1").is_ok());
}
