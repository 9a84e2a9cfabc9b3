//! Keeps glibc from loading the modules that `nsswitch.conf` names, such as `myhostname` or `sss`.
//!
//! Such a module is built for the host's glibc, and crashes a static binary that has another. Inside a
//! container it would even be the image's code, running with the runtime's privileges.

#![allow(unsafe_code, reason = "libc does not declare this function of <nss.h>")]

use std::ffi::{CStr, c_char, c_int};

/// Every database of glibc except `hosts`.
const FILE_DATABASES: [&CStr; 13] = [
    c"aliases",
    c"ethers",
    c"group",
    c"gshadow",
    c"initgroups",
    c"netgroup",
    c"networks",
    c"passwd",
    c"protocols",
    c"publickey",
    c"rpc",
    c"services",
    c"shadow",
];

unsafe extern "C" {
    fn __nss_configure_lookup(database: *const c_char, services: *const c_char) -> c_int;
}

/// Limits this process and its forks to the services that are part of glibc: the files in `/etc`, and DNS.
/// Call it before the first thread starts.
pub fn use_builtin_services() {
    // A dynamic binary runs on the host's glibc, which the host's modules fit.
    let hosts = cfg!(target_feature = "crt-static").then_some((c"hosts", c"files dns"));
    for (database, services) in FILE_DATABASES.into_iter().map(|name| (name, c"files")).chain(hosts) {
        // SAFETY: both strings are static and end with NUL. The call fails only for a database that this
        // glibc does not have.
        unsafe { __nss_configure_lookup(database.as_ptr(), services.as_ptr()) };
    }
}
