//! Explains a refused system call by what the container's `securityContext` takes away.

use xebec_model::container::security_context::{RUN_AS_USER, capabilities};
use xebec_model::pod;

use super::{LogClue, LogLine};

/// The words of a log, and the capability that such a call needs.
const CAPABILITIES: &[(&[&str], &str)] = &[
    (&["chown", "changing ownership"], "CHOWN"),
    (&["setgid", "setgroups", "setresgid", "initgroups"], "SETGID"),
    (&["setuid", "setresuid", "switching to"], "SETUID"),
    (&["chmod", "changing permissions"], "FOWNER"),
    (&["chroot"], "SYS_CHROOT"),
    (&["bind(", "bind:", "bind to", "bind socket", "listen "], "NET_BIND_SERVICE"),
    (&["iptables", "rtnetlink", "siocsif"], "NET_ADMIN"),
];

pub(super) fn find(line: &LogLine<'_>) -> Option<LogClue> {
    if !line.has_any(&["operation not permitted", "permission denied"]) {
        return None;
    }
    let (_, capability) = CAPABILITIES.iter().find(|(words, _)| line.has_any(words))?;
    let dropped = capabilities::DROP.get(line.container).find(|name| ["ALL", capability].contains(name));
    let add = format!("Add {capability} to securityContext.capabilities.add.");
    let (cause, fix) = match (user_id(line), dropped) {
        (Some(user @ 1..), _) if *capability == "NET_BIND_SERVICE" => (
            format!("may not listen on a port below 1024 as user {user}"),
            "Make it listen on a higher port, and set the Service's targetPort to that.".to_owned(),
        ),
        (Some(user @ 1..), _) => (
            format!("needs the capability {capability} of root, but runs as user {user}"),
            "Use an image that is made for another user, or remove runAsUser.".to_owned(),
        ),
        _ if capabilities::ADD.get(line.container).contains(*capability) => return None,
        (_, Some(name)) => {
            (format!("needs the capability {capability}, but its securityContext drops {name}"), add)
        }
        _ if *capability == "NET_ADMIN" => (format!("needs the capability {capability}"), add),
        _ => return None,
    };
    Some(LogClue { cause, fix })
}

/// The user that the manifest asks for.
pub(super) fn user_id(line: &LogLine<'_>) -> Option<i64> {
    RUN_AS_USER.find(line.container).or_else(|| pod::spec::security_context::RUN_AS_USER.find(line.pod))
}
