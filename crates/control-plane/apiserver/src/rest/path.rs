//! Parses resource paths: everything after `/api/VERSION/` and `/apis/GROUP/VERSION/`.
//!
//! An unknown path is `NotFound` for every method. This module is pure.

use percent_encoding::percent_decode_str;
use xebec_apimachinery::error::ApiError;
use xebec_kinds::registry::KindRegistry;

use super::no_such_resource;
use crate::Target;

/// A parsed resource path.
#[derive(Clone, Debug)]
pub(super) struct ResourcePath {
    pub(super) target: Target,
    /// Whether the path has the deprecated watch prefix: `/api/v1/watch/…`.
    pub(super) watch: bool,
}

/// Parses a complete path, such as `/apis/apps/v1/namespaces/default/deployments/web/scale`.
pub(super) fn parse(kinds: &KindRegistry, path: &str) -> Result<ResourcePath, ApiError> {
    let segments = path.split('/').filter(|segment| !segment.is_empty());
    let segments: Vec<String> = segments.map(decoded).collect::<Result<_, _>>()?;
    let segments: Vec<&str> = segments.iter().map(String::as_str).collect();
    let (group, version, rest) = match segments.as_slice() {
        ["api", version, rest @ ..] => ("", *version, rest),
        ["apis", group, version, rest @ ..] => (*group, *version, rest),
        _ => return Err(no_such_resource()),
    };
    let (watch, rest) = match rest {
        ["watch", rest @ ..] => (true, rest),
        rest => (false, rest),
    };
    let target = target(kinds, group, version, rest).ok_or_else(no_such_resource)?;
    Ok(ResourcePath { target, watch })
}

fn target(kinds: &KindRegistry, group: &str, version: &str, rest: &[&str]) -> Option<Target> {
    let (namespace, rest) = split_namespace(rest);
    let (plural, name, subresource) = match rest {
        [plural] => (*plural, "", ""),
        [plural, name] => (*plural, *name, ""),
        [plural, name, subresource] => (*plural, *name, *subresource),
        _ => return None,
    };
    let target = Target::in_registry(kinds, group, version, plural, namespace, name, subresource).ok()?;
    let complete = name.is_empty() || target.check_scope(true).is_ok();
    complete.then_some(target)
}

/// The namespace that a path begins with, or `""`, and the segments after it.
pub(super) fn split_namespace<'a>(rest: &'a [&'a str]) -> (&'a str, &'a [&'a str]) {
    match rest {
        ["namespaces", namespace, resource, ..] if !matches!(*resource, "status" | "finalize") => {
            (*namespace, &rest[2..])
        }
        rest => ("", rest),
    }
}

/// Decodes a path segment. Rejects an encoded slash, which other components could read as a separator.
pub(super) fn decoded(segment: &str) -> Result<String, ApiError> {
    let text = percent_decode_str(segment).decode_utf8().map_err(|_| no_such_resource())?;
    if text.contains(['/', '%', '\0']) || matches!(text.as_ref(), "." | "..") {
        return Err(no_such_resource());
    }
    Ok(text.into_owned())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn describe(path: &str) -> String {
        match parse(&KindRegistry::default(), path) {
            Ok(ResourcePath { target, watch }) => {
                let how = if watch { "watch " } else { "" };
                format!("{how}{} in {:?} named {:?}", target.qualified(), target.namespace, target.name)
            }
            Err(error) => error.reason.as_str().to_owned(),
        }
    }

    #[test]
    fn paths_are_parsed_as_in_kubernetes() {
        for (path, expected) in [
            ("/api/v1/pods", r#"pods in "" named """#),
            ("/api/v1/namespaces/a/pods/", r#"pods in "a" named """#),
            ("/api/v1/namespaces/a/pods/b", r#"pods in "a" named "b""#),
            ("/api/v1/namespaces/a/pods/b/log", r#"pods/log in "a" named "b""#),
            ("/api/v1/namespaces", r#"namespaces in "" named """#),
            ("/api/v1/namespaces/a", r#"namespaces in "" named "a""#),
            ("/api/v1/namespaces/a/finalize", r#"namespaces/finalize in "" named "a""#),
            ("/api/v1/namespaces/a/status", r#"namespaces/status in "" named "a""#),
            ("/api/v1/watch/namespaces/a/pods", r#"watch pods in "a" named """#),
            ("/api/v1/nodes/n1", r#"nodes in "" named "n1""#),
            ("/apis/apps/v1/namespaces/a/deployments/b/scale", r#"deployments/scale.apps in "a" named "b""#),
            (
                "/apis/rbac.authorization.k8s.io/v1/clusterroles/system%3Anode",
                r#"clusterroles.rbac.authorization.k8s.io in "" named "system:node""#,
            ),
            ("/api/v1/pods/b", "NotFound"),
            ("/api/v1/namespaces/a/nodes", "NotFound"),
            ("/api/v1/namespaces/a/pods/b%2Fc", "NotFound"),
            ("/api/v1/namespaces/a/pods/%2e%2e/b", "NotFound"),
            ("/api/v1/namespaces/a/pods/b/log/more", "NotFound"),
            ("/api/v1/namespaces/a/pods/b/nothing", "NotFound"),
            ("/api/v2/pods", "NotFound"),
            ("/apis/nowhere/v1/things", "NotFound"),
            ("/api/v1/%ff", "NotFound"),
        ] {
            assert_eq!(describe(path), expected, "{path}");
        }
    }

    proptest! {
        #[test]
        fn parsing_paths_never_panics(path in "[/a-z%0-9.]{0,60}") {
            let _ = parse(&KindRegistry::default(), &format!("/api/v1/{path}"));
        }
    }
}
