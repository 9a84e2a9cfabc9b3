//! Validates probes and lifecycle handlers.

use xebec_api::error::FieldError;

use crate::field_ref::FieldRef;

const HANDLER_TYPES: [&str; 5] = ["exec", "httpGet", "tcpSocket", "grpc", "sleep"];
/// The names of signals, without `SIG`.
const SIGNALS: &str = "\
    ABRT ALRM BUS CHLD CLD CONT FPE HUP ILL INT IO IOT KILL PIPE POLL PROF PWR QUIT RTMAX RTMIN SEGV STKFLT \
    STOP SYS TERM TRAP TSTP TTIN TTOU URG USR1 USR2 VTALRM WINCH XCPU XFSZ";

/// Validates the probes and handlers of a regular container or sidecar.
pub(super) fn validate_container(container: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    for name in ["livenessProbe", "readinessProbe", "startupProbe"] {
        let probe = container.key(name);
        if probe.is_set() {
            validate_probe(&probe, name, errors);
        }
    }
    for name in ["postStart", "preStop"] {
        let handler = container.key("lifecycle").key(name);
        if handler.is_set() {
            validate_handler(&handler, errors);
        }
    }
    let signal = container.key("lifecycle").key("stopSignal");
    if signal.is_set() && !is_linux_signal(signal.text()) {
        errors.push(signal.invalid("must be a signal of Linux, such as SIGQUIT or SIGRTMIN+3"));
    }
}

fn is_linux_signal(text: &str) -> bool {
    let Some(name) = text.strip_prefix("SIG") else { return false };
    let has_offset = |base: &str, max: u8| (1..=max).any(|offset| name == format!("{base}{offset}"));
    SIGNALS.split(' ').any(|signal| signal == name) || has_offset("RTMIN+", 15) || has_offset("RTMAX-", 14)
}

fn validate_probe(probe: &FieldRef<'_>, name: &str, errors: &mut Vec<FieldError>) {
    validate_handler(probe, errors);
    for field in
        ["initialDelaySeconds", "timeoutSeconds", "periodSeconds", "successThreshold", "failureThreshold"]
    {
        probe.key(field).validate_not_negative(errors);
    }
    let threshold = probe.key("successThreshold");
    if name != "readinessProbe" && threshold.int().is_some_and(|n| n != 1) {
        errors.push(threshold.invalid("must be 1"));
    }
    let grace = probe.key("terminationGracePeriodSeconds");
    if name == "readinessProbe" && grace.is_set() {
        errors.push(grace.invalid("must not be set for readinessProbes"));
    } else {
        grace.validate_at_least(1, errors);
    }
}

fn validate_handler(handler: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    let given: Vec<&str> = HANDLER_TYPES.into_iter().filter(|kind| handler.key(kind).is_set()).collect();
    if given.is_empty() {
        errors.push(handler.required("must specify a handler type"));
    }
    for extra in given.iter().skip(1) {
        errors.push(handler.key(extra).forbidden("may not specify more than 1 handler type"));
    }
    let Some(kind) = given.first() else { return };
    let action = handler.key(kind);
    match *kind {
        "exec" if action.items("command").is_empty() => errors.push(action.key("command").required("")),
        "httpGet" => validate_http_get(&action, errors),
        "tcpSocket" => action.key("port").validate_port_or_name(errors),
        "grpc" => {
            action.key("port").validate_port(errors);
            action.key("mode").validate_one_of(&["Plaintext", "TLS"], errors);
        }
        _ => {}
    }
}

fn validate_http_get(action: &FieldRef<'_>, errors: &mut Vec<FieldError>) {
    if action.key("path").is_empty() {
        errors.push(action.key("path").required(""));
    }
    action.key("port").validate_port_or_name(errors);
    action.key("scheme").require_one_of(&["HTTP", "HTTPS"], errors);
    let protocol = action.key("protocol");
    protocol.validate_one_of(&["HTTP1", "HTTP2"], errors);
    if protocol.text() == "HTTP2" && action.text_of("scheme") != "HTTP" {
        errors.push(protocol.invalid("is only supported with HTTP (H2C)"));
    } else if protocol.text() == "HTTP2" && !action.key("host").is_empty() {
        errors.push(action.key("host").invalid("must be empty when `protocol` is \"HTTP2\""));
    }
    for header in action.items("httpHeaders") {
        if header.key("name").is_empty() {
            errors.push(header.key("name").required(""));
        }
    }
}
