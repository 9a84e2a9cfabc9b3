//! Finds causes in a container's log: an unknown host name, a missing permission, a port that is in
//! use. The newest line with a known pattern counts. The line says what has failed, and the manifest often says why.

mod addresses;
mod arguments;
mod files;
mod host_names;
mod locks;
mod logins;
mod permissions;
mod privileges;
mod variables;

use xebec_apimachinery::object::Object;
use xebec_model::{Container, service};

pub(crate) use self::host_names::{explain_alias, explain_host, explain_member, is_cluster_name};
pub use self::permissions::needs_roles;
pub(crate) use self::variables::find_forward_reference;
use crate::evidence::cluster_facts::ClusterFacts;

/// A cause that was found in a log line.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct LogClue {
    /// The end of a sentence about a container: `is not allowed to list pods …`.
    pub(crate) cause: String,
    pub(crate) fix: String,
}

/// A line that a container has printed.
struct LogLine<'a> {
    facts: &'a ClusterFacts,
    pod: &'a Object,
    container: &'a Container,
    text: &'a str,
    lower_case: String,
}

impl<'a> LogLine<'a> {
    fn new(facts: &'a ClusterFacts, pod: &'a Object, container: &'a Container, text: &'a str) -> Self {
        Self { facts, pod, container, text, lower_case: text.to_lowercase() }
    }

    /// Whether it has one of these phrases, which are in lower case.
    fn has_any(&self, phrases: &[&str]) -> bool {
        phrases.iter().any(|phrase| self.lower_case.contains(phrase))
    }
}

const CALLS_LOCALHOST: &str = "calls localhost, which is its own pod, and nothing listens there";
const USE_A_SERVICE: &str = "Give it the name of the server's Service instead.";
const CALLS_WITH_TLS: &str = "speaks TLS to a port that does not";
const USE_PLAIN_HTTP: &str = "Call it with http://, or use the server's port for TLS.";
const DISTRUSTS_SERVER: &str = "does not trust the certificate of a server";
const ADD_THE_CA: &str = "Give it the certificate of that server's CA.";

/// Patterns in lower case, with cause and fix. `permission denied` only counts together with a
/// path, since databases print it, too.
const KNOWN_ERRORS: &[(&[&str], &str, &str)] = &[
    (
        &["exec format error"],
        "runs a binary for a different CPU architecture",
        "Use an image that is built for the node's architecture.",
    ),
    (
        &["address already in use"],
        "tries to listen on a port that is already in use",
        "Use a different port in each container, because they share one address (with hostNetwork, so do \
         the node's own processes).",
    ),
    (
        &["127.0.0.11:53"],
        "asks Docker's name server at 127.0.0.11, which a pod does not have",
        "Make it use the name server in its /etc/resolv.conf.",
    ),
    (
        &["redis is running in protected mode"],
        "calls a Redis that only serves its own pod, because it has no password",
        "Give that Redis a password, or start it with --protected-mode no.",
    ),
    (
        &["write against a read only replica"],
        "sends its writes to a replica of Redis",
        "Give it a Service that selects only the primary.",
    ),
    (&["127.0.0.1", "connection refused"], CALLS_LOCALHOST, USE_A_SERVICE),
    (&["localhost", "connection refused"], CALLS_LOCALHOST, USE_A_SERVICE),
    (&["econnrefused 127.0.0.1"], CALLS_LOCALHOST, USE_A_SERVICE),
    (&["econnrefused ::1"], CALLS_LOCALHOST, USE_A_SERVICE),
    (&["[::1]", "connection refused"], CALLS_LOCALHOST, USE_A_SERVICE),
    (&["http response to https client"], CALLS_WITH_TLS, USE_PLAIN_HTTP),
    (&["ssl", "wrong version number"], CALLS_WITH_TLS, USE_PLAIN_HTTP),
    (&["certificate signed by unknown authority"], DISTRUSTS_SERVER, ADD_THE_CA),
    (&["unable to get local issuer certificate"], DISTRUSTS_SERVER, ADD_THE_CA),
    (
        &["cannot assign requested address", "bind"],
        "tries to listen on an address that its pod does not have",
        "Make it listen on 0.0.0.0.",
    ),
    (
        &["read-only file system"],
        "writes to a read-only file system",
        "Mount an emptyDir at that path, or remove readOnlyRootFilesystem from its securityContext.",
    ),
    (
        &["shared memory", "no space left on device"],
        "has filled its /dev/shm, which has 64 MiB unless a volume is there",
        "Mount an emptyDir with medium: Memory at /dev/shm.",
    ),
    (
        &["no space left on device"],
        "has run out of disk space",
        "Reduce its disk usage, or give the volume or the node more space.",
    ),
    (
        &["permission denied", "/"],
        "has no permission to access a file",
        "Set securityContext.runAsUser to a user with access to the file, or set fsGroup to grant access \
         to its volumes.",
    ),
];

/// Returns the newest clue of a log.
pub(crate) fn find(
    facts: &ClusterFacts,
    pod: &Object,
    container: &Container,
    lines: &[String],
) -> Option<LogClue> {
    lines.iter().rev().find_map(|text| find_in_line(facts, pod, container, text))
}

pub(crate) fn find_in_line(
    facts: &ClusterFacts,
    pod: &Object,
    container: &Container,
    text: &str,
) -> Option<LogClue> {
    let line = LogLine::new(facts, pod, container, text);
    permissions::find(&line)
        .or_else(|| variables::find_unexpanded(&line))
        .or_else(|| host_names::find(&line))
        .or_else(|| service_variable(facts, pod, text))
        .or_else(|| logins::find(&line))
        .or_else(|| arguments::find(&line))
        .or_else(|| locks::find(&line))
        .or_else(|| privileges::find(&line))
        .or_else(|| files::find(&line))
        .or_else(|| addresses::find_localhost(&line))
        .or_else(|| known_error(&line))
        .or_else(|| addresses::find_proxied_service(&line))
}

/// Returns the clue in the error of a program that could not be started.
pub(crate) fn find_in_start_error(
    facts: &ClusterFacts,
    pod: &Object,
    container: &Container,
    text: &str,
) -> Option<LogClue> {
    let line = LogLine::new(facts, pod, container, text);
    files::find(&line).or_else(|| files::find_hidden_programs(&line))
}

fn known_error(line: &LogLine<'_>) -> Option<LogClue> {
    let (_, cause, fix) =
        KNOWN_ERRORS.iter().find(|(words, ..)| words.iter().all(|word| line.has_any(&[word])))?;
    Some(LogClue { cause: (*cause).to_owned(), fix: (*fix).to_owned() })
}

/// A program that has a setting `NAME_PORT` finds `tcp://ADDRESS:PORT` there, if a Service has that name.
fn service_variable(facts: &ClusterFacts, pod: &Object, line: &str) -> Option<LogClue> {
    let address = between(line, "tcp://", ":")?;
    let lower = line.to_lowercase();
    if !["pars", "invalid", "convert", "number", "colons", "listen"].iter().any(|word| lower.contains(word)) {
        return None;
    }
    let services = facts.in_namespace("Service", pod.namespace());
    let name = services.into_iter().find(|it| service::spec::CLUSTER_IP.get(it) == address)?.name();
    let variable = format!("{}_PORT", name.to_uppercase().replace('-', "_"));
    Some(LogClue {
        cause: format!(
            "cannot read the variable {variable}, which it gets because a Service is named {name}"
        ),
        fix: "Set enableServiceLinks: false in the pod's spec.".to_owned(),
    })
}

fn between<'a>(text: &'a str, start: &str, end: &str) -> Option<&'a str> {
    text.split_once(start)?.1.split_once(end).map(|(inner, _)| inner).filter(|inner| !inner.is_empty())
}

#[cfg(test)]
mod tests {
    use xebec_json::json;

    use super::*;

    fn facts() -> (ClusterFacts, Object) {
        let object = |kind: &str, name: &str, namespace: &str| {
            let value = json!({"kind": kind, "metadata": {"name": name, "namespace": namespace}});
            Object::from_json(value.to_string().as_bytes()).expect("valid object")
        };
        let mut facts = ClusterFacts::new(0, Some("default".to_owned()));
        facts.set_objects(
            "Service",
            vec![object("Service", "redis", "data"), object("Service", "api", "default")],
        );
        (facts, object("Pod", "web", "default"))
    }

    #[test]
    fn finds_the_host_in_common_resolver_errors() {
        let (facts, pod) = facts();
        for line in [
            "wget: bad address 'redis:6379'",
            "dial tcp: lookup redis on 10.43.0.10:53: no such host",
            "Error: getaddrinfo ENOTFOUND redis",
            "curl: (6) Could not resolve host: redis",
            "could not translate host name \"redis\" to address: Name or service not known",
            "java.net.UnknownHostException: redis: Name or service not known",
            "Failed to resolve 'redis' ([Errno -2] Name or service not known)",
        ] {
            let clue =
                find(&facts, &pod, Container::unset(), &[line.to_owned(), "bye".to_owned()]).expect(line);
            assert_eq!(
                (clue.cause.as_str(), clue.fix.as_str()),
                (
                    "cannot resolve the host name redis: the Service redis is in namespace data, not in \
                     default",
                    "Change the host name to redis.data."
                ),
                "{line}"
            );
        }
    }

    #[test]
    fn permission_denied_counts_only_with_a_path() {
        let (facts, pod) = facts();
        let clue_text =
            |line: &str| find(&facts, &pod, Container::unset(), &[line.to_owned()]).map(|clue| clue.cause);
        let denied = clue_text("open /data/log: Permission denied (os error 13)");
        assert_eq!(denied.as_deref(), Some("has no permission to access a file"));
        assert_eq!(clue_text("ERROR: permission denied for table orders"), None);
        assert_eq!(
            clue_text("bind: Address already in use").as_deref(),
            Some("tries to listen on a port that is already in use")
        );
    }

    #[test]
    fn suggests_fixes_for_misspelled_missing_and_external_hosts() {
        let (facts, pod) = facts();
        let clue = |line: &str| find(&facts, &pod, Container::unset(), &[line.to_owned()]);
        let clue_text = |line: &str| clue(line).map(|clue| clue.fix).unwrap_or_default();
        assert_eq!(clue_text("bad address 'apii'"), "Change the host name to api.");
        assert_eq!(clue_text("bad address 'reddis.data'"), "Change the host name to redis.data.");
        assert_eq!(clue_text("bad address 'queue'"), "Create the Service queue, or correct the host name.");
        assert_eq!(
            clue_text("lookup db.example.com: no such host"),
            "Correct the name db.example.com, or check that the node itself can resolve it."
        );
        assert_eq!(clue("bad address 'api'"), None, "the Service exists now");
        assert_eq!(clue("lookup of the price table is done"), None);
    }

    #[test]
    fn a_log_cannot_inject_text_into_suggested_commands() {
        let (facts, mut pod) = facts();
        pod.set(&["metadata", "namespace"], "shop");
        pod.set(&["spec", "serviceAccountName"], "web");
        let line = |verb: &str, rest: &str| {
            format!(
                "pods is forbidden: User \"system:serviceaccount:shop:web\" cannot {verb} resource \"pods\" in API group \"\" {rest}"
            )
        };
        let clue_text = |line: String| find(&facts, &pod, Container::unset(), &[line]).map(|clue| clue.fix);
        assert_eq!(
            clue_text(line("list", "in the namespace \"shop\"")).as_deref(),
            Some(
                "Grant the permission with `xctl create role web-pods --verb get,list,watch --resource \
                 pods -n shop` and `xctl create rolebinding web-pods --role web-pods --serviceaccount \
                 shop:web -n shop`."
            )
        );
        assert_eq!(
            clue_text(line("delete", "at the cluster scope")).as_deref(),
            Some(
                "Grant the permission with `xctl create clusterrole web-pods --verb delete --resource \
                 pods` and `xctl create clusterrolebinding web-pods --clusterrole web-pods --serviceaccount \
                 shop:web`."
            )
        );
        assert_eq!(clue_text(line("list`; rm -rf x; `", "at the cluster scope")), None);
        let other_account = line("get", "at the cluster scope").replace(":shop:", ":evil:");
        assert_eq!(clue_text(other_account), None, "a log must not obtain permissions for another account");
    }
}
