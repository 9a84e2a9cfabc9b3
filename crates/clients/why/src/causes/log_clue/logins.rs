//! Explains a refused login by the Secret that has the password. No value is ever shown.

use xebec_apimachinery::object::Object;
use xebec_model::object::metadata::CREATION_TIMESTAMP;
use xebec_model::storage::claim_names;
use xebec_model::{Container, pod, secret};
use xebec_traffic::Workload;

use super::{LogClue, LogLine};
use crate::causes::recent_change::changed_keys;
use crate::evidence::pod_references::variable_references;

const DATABASE_REFUSALS: &[&str] = &["authentication failed", "access denied for user"];
const OTHER_REFUSALS: &[&str] =
    &["unauthorized", "wrongpass", "invalid password", "invalid header field value"];
/// The objects of one installation are created within this time.
const INSTALLATION_SECONDS: i64 = 5;

/// A key of a Secret that is a variable of a container.
struct SecretVariable<'a> {
    secret: &'a Object,
    key: &'a str,
    value: Vec<u8>,
}

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    if line.has_any(DATABASE_REFUSALS) {
        find_line_end(line).or_else(|| find_older_data(line))
    } else if line.has_any(OTHER_REFUSALS) {
        find_line_end(line)
    } else {
        None
    }
}

/// A secret variable in the namespace ends with a line break, as after `echo | base64`.
fn find_line_end(line: &LogLine<'_>) -> Option<LogClue> {
    // The server's copy of the password may be the wrong one.
    let pods = line.facts.in_namespace("Pod", line.pod.namespace());
    let containers = [line.container].into_iter().chain(pods.into_iter().flat_map(pod::regular_containers));
    let mut variables = containers.flat_map(|container| secret_variables(line, container));
    let SecretVariable { secret, key, .. } = variables.find(|variable| is_one_ended_line(&variable.value))?;
    Some(LogClue {
        cause: format!("cannot log in, and the key {key} of Secret {} ends with a line break", secret.name()),
        fix: "Create the Secret again without it: `echo` adds one, and `printf` does not.".to_owned(),
    })
}

/// A file of several lines, such as a certificate, rightly ends with a line break.
fn is_one_ended_line(value: &[u8]) -> bool {
    value.strip_suffix(b"\n").is_some_and(|line| !line.contains(&b'\n'))
}

/// The images of databases set their password only when their volume is empty.
fn find_older_data(line: &LogLine<'_>) -> Option<LogClue> {
    let namespace = line.pod.namespace();
    let client = Workload::from_pod(line.pod);
    let mut servers = line.facts.in_namespace("Pod", namespace);
    servers.retain(|pod| Workload::from_pod(pod) != client);
    servers.into_iter().find_map(|server| {
        let claim = claim_names(server).find_map(|name| line.facts.find("PersistentVolumeClaim", namespace, &name))?;
        let installed_at = CREATION_TIMESTAMP.find(claim)?.as_second() + INSTALLATION_SECONDS;
        let mut variables = pod::regular_containers(server).flat_map(|it| secret_variables(line, it));
        let SecretVariable { secret, key, .. } = variables.find(|variable| {
            variable.key.to_ascii_lowercase().contains("pass") && written_at(line, variable) > Some(installed_at)
        })?;
        Some(LogClue {
            cause: format!(
                "cannot log in, and the key {key} of Secret {} is newer than the claim {}, whose database keeps its first password",
                secret.name(),
                claim.name()
            ),
            fix: "Set the new password in the database, or put the old one back into the Secret.".to_owned(),
        })
    })
}

/// In Unix seconds.
fn written_at(line: &LogLine<'_>, variable: &SecretVariable<'_>) -> Option<i64> {
    let last_change =
        line.facts.changes_of(variable.secret).find(|it| changed_keys(it).any(|key| key == variable.key));
    let time = last_change.map(|change| change.time).max(CREATION_TIMESTAMP.find(variable.secret))?;
    Some(time.as_second())
}

fn secret_variables<'a>(line: &LogLine<'a>, container: &'a Container) -> Vec<SecretVariable<'a>> {
    let mut variables = Vec::new();
    for reference in variable_references(container).into_iter().filter(|it| it.kind == "Secret") {
        let Some(secret) = line.facts.find("Secret", line.pod.namespace(), reference.name) else { continue };
        let used = secret::DATA.get(secret).filter(|(key, _)| reference.key.is_none_or(|used| used == *key));
        variables.extend(used.map(|(key, value)| SecretVariable { secret, key, value }));
    }
    variables
}
