//! The environment of a container: defaults, overridden by the image, overridden by the pod.
//!
//! HOME is never empty. libcontainer would look it up with the C library, which loads NSS modules from the image
//! while the process is still the host's root.

use std::collections::BTreeMap;

use xebec_model::well_known::DEFAULT_CONTAINER_PATH;

use crate::shim::protocol::{ShimFailure, StartRequest};

/// The kernel's limit for one variable with its name, `=` and the final NUL byte.
const MAX_VARIABLE_BYTES: usize = 128 << 10;

/// The variables as `NAME=value`. An entry of the image without `=` removes the variable, as in containerd.
pub(super) fn build(request: &StartRequest, hostname: &str, home: &str) -> Result<Vec<String>, ShimFailure> {
    let mut variables = BTreeMap::from([("PATH", DEFAULT_CONTAINER_PATH), ("HOSTNAME", hostname)]);
    variables.extend(request.spec.tty.then_some(("TERM", "xterm")));
    for entry in request.process.env.iter().flatten() {
        match entry.split_once('=') {
            Some((name, value)) => variables.insert(name, value),
            None => variables.remove(entry.as_str()),
        };
    }
    variables.extend(request.spec.env.iter().map(|(name, value)| (name.as_str(), value.as_str())));
    if variables.get("HOME").is_none_or(|value| value.is_empty()) {
        variables.insert("HOME", home);
    }
    variables.into_iter().map(|(name, value)| format_variable(name, value)).collect()
}

/// An error never shows the value, which may be secret.
fn format_variable(name: &str, value: &str) -> Result<String, ShimFailure> {
    let variable = format!("{name}={value}");
    let defect = match &variable {
        text if text.starts_with('=') => "has no name: remove it",
        text if text.contains('\0') => "contains a NUL byte: mount binary data as a file",
        text if text.len() >= MAX_VARIABLE_BYTES => "exceeds the kernel's 128 KiB: mount it as a file",
        _ => return Ok(variable),
    };
    Err(ShimFailure::Invalid(format!("the environment variable {name:?} {defect}")))
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    fn show(image: &[&str], pod: &[(&str, &str)]) -> String {
        let mut request = StartRequest::default();
        request.process.env = Some(image.iter().map(|entry| (*entry).to_owned()).collect());
        request.spec.env =
            pod.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
        match build(&request, "web", "/home") {
            Ok(variables) => format!("{}\n", variables.join(" ")),
            Err(failure) => format!("{failure:?}\n"),
        }
    }

    #[test]
    fn variables_are_merged_as_by_containerd_and_runc() {
        let shown = [
            show(&[], &[]),
            show(&["A=1", "B=1", "A=x=y", "PATH=/image", "HOME=/image"], &[("B", "2"), ("B", "")]),
            show(&["PATH", "BARE", "", "HOME=/image"], &[("HOME", ""), ("HOSTNAME", "own")]),
            show(&["=x"], &[]),
            show(&[], &[("KEY", "se\0cret")]),
            show(&[], &[("KEY", &"x".repeat(MAX_VARIABLE_BYTES))]),
        ];
        expect![[r#"
            HOME=/home HOSTNAME=web PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin
            A=x=y B= HOME=/image HOSTNAME=web PATH=/image
            HOME=/home HOSTNAME=own
            Invalid("the environment variable \"\" has no name: remove it")
            Invalid("the environment variable \"KEY\" contains a NUL byte: mount binary data as a file")
            Invalid("the environment variable \"KEY\" exceeds the kernel's 128 KiB: mount it as a file")
        "#]]
        .assert_eq(&shown.concat());
    }
}
