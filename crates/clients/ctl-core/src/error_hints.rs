//! Formats errors as one line with a hint. The server's message is kept, and the hint says what the user can
//! do.

use xebec_client::{ApiError, Reason};
use xebec_messages::request_refusal::RefusalCause;

/// Formats any error.
pub fn format_error(error: &anyhow::Error) -> String {
    let text = format!("{error:#}");
    let hint = error.chain().find_map(|cause| cause.downcast_ref::<ApiError>()).and_then(hint_for);
    let line = match hint {
        Some(hint) => format!("{text}; {hint}"),
        None => text,
    };
    line.split('\n').map(str::trim).filter(|part| !part.is_empty()).collect::<Vec<_>>().join(" ")
}

/// Formats an error of the server with its hint.
pub fn format_api_error(error: &ApiError) -> String {
    hint_for(error).map_or_else(|| error.to_string(), |hint| format!("{error}; {hint}"))
}

/// Returns a hint for an error of the server, unless the message already contains one.
fn hint_for(error: &ApiError) -> Option<String> {
    #[allow(clippy::disallowed_methods, reason = "the details of an error are a plain map")]
    let detail = |key: &str| error.details.get(key).and_then(|value| value.as_str()).unwrap_or_default();
    let refusal = RefusalCause::parse(&error.message);
    match error.reason {
        Reason::NotFound if !detail("kind").is_empty() => {
            Some(format!("`xctl get {}` lists the existing ones", detail("kind")))
        }
        Reason::AlreadyExists => Some("use `xctl apply` to update an existing object".to_owned()),
        Reason::Conflict if error.causes.iter().any(|cause| cause.reason == "FieldManagerConflict") => {
            Some("remove these fields from the manifest, or take them with --force-conflicts".to_owned())
        }
        Reason::Unauthorized => {
            Some("use a kubeconfig for this cluster with a valid certificate or token".to_owned())
        }
        // Only errors about a user's permissions. A role binding does not help against admission errors such
        // as an exceeded quota.
        Reason::Forbidden if refusal == Some(RefusalCause::MissingPermission) => Some(
            "ask the cluster administrator for a role binding, or use another user's --kubeconfig".into(),
        ),
        Reason::ServiceUnavailable if detail("kind") == "nodes" => {
            Some(format!("`xctl why node/{}` explains the problem", detail("name")))
        }
        Reason::ServiceUnavailable => {
            Some("check that a majority of the masters is running, then try again".to_owned())
        }
        Reason::TooManyRequests => Some("try again in a moment".to_owned()),
        Reason::InternalError if refusal == Some(RefusalCause::FailedWebhook) => {
            Some("repair the webhook's server, or remove the webhook from its configuration".to_owned())
        }
        Reason::InternalError => Some("this is a bug in the server: check its log".to_owned()),
        _ => None,
    }
}

/// Returns whether the user lacks the permission for a request.
pub fn is_forbidden(error: &anyhow::Error) -> bool {
    error.downcast_ref::<ApiError>().is_some_and(|error| error.reason == Reason::Forbidden)
}

#[cfg(test)]
mod tests {
    use anyhow::Context as _;

    use super::*;

    #[test]
    fn an_unreachable_node_gets_its_own_hint() {
        let mut error = ApiError::new(Reason::ServiceUnavailable, "node n1 has no session with any master");
        let render = |error: &ApiError| format_error(&anyhow::Error::from(error.clone()));
        assert!(
            render(&error).ends_with("; check that a majority of the masters is running, then try again")
        );
        error.details.insert("kind", "nodes".into());
        error.details.insert("name", "n1".into());
        assert_eq!(
            render(&error),
            "node n1 has no session with any master; `xctl why node/n1` explains the problem"
        );
    }

    #[test]
    fn a_failed_webhook_is_not_called_a_bug() {
        let error = ApiError::new(Reason::InternalError, "failed calling webhook \"a.example.com\": refused");
        assert!(format_api_error(&error).ends_with("remove the webhook from its configuration"));
    }

    #[test]
    fn only_missing_permissions_suggest_a_role_binding() {
        let render = |message: &str| hint_for(&ApiError::new(Reason::Forbidden, message));
        let role = "ask the cluster administrator for a role binding, or use another user's --kubeconfig";
        let denied = "pods is forbidden: User \"a\" cannot list resource \"pods\" in API group \"\"";
        assert_eq!(render(denied).as_deref(), Some(role));
        for refused in [
            "pods \"a\" is forbidden: exceeded quota: small, requested: pods=1, used: pods=2, limited: pods=2",
            "pods \"a\" is forbidden: pod rejected: RuntimeClass \"b\" not found",
        ] {
            assert_eq!(render(refused), None, "{refused}");
        }
    }

    #[test]
    fn formats_errors_as_one_line_with_a_hint() {
        let error = Err::<(), _>(ApiError::not_found("apps", "deployments", "web"))
            .context("scale")
            .expect_err("an error");
        let words =
            "scale: deployments.apps \"web\" not found; `xctl get deployments` lists the existing ones";
        assert_eq!(format_error(&error), words);
        assert_eq!(format_error(&anyhow::anyhow!("first\n  second\n")), "first second");
    }
}
