//! Validates probes and lifecycle handlers.

use xebec_apimachinery::error::FieldError;
use xebec_kinds::strategy::pod_spec::{HOOKS, PROBES};
use xebec_model::field::{Field, Json, Part};
use xebec_model::{
    Container, HttpGetAction, LifecycleHandler, Probe, UriScheme, container, http_get_action, http_header,
    lifecycle_handler, probe,
};

use crate::field_ref::FieldRef;

const PROBE_TYPES: [Field<Probe, Json>; 4] =
    [probe::EXEC.untyped(), probe::HTTP_GET.untyped(), probe::TCP_SOCKET.untyped(), probe::GRPC.untyped()];
const HOOK_TYPES: [Field<LifecycleHandler, Json>; 4] = [
    lifecycle_handler::EXEC.untyped(),
    lifecycle_handler::HTTP_GET.untyped(),
    lifecycle_handler::TCP_SOCKET.untyped(),
    lifecycle_handler::SLEEP.untyped(),
];
/// The names of signals, without `SIG`.
const SIGNALS: &str = "\
    ABRT ALRM BUS CHLD CLD CONT FPE HUP ILL INT IO IOT KILL PIPE POLL PROF PWR QUIT RTMAX RTMIN SEGV STKFLT \
    STOP SYS TERM TRAP TSTP TTIN TTOU URG USR1 USR2 VTALRM WINCH XCPU XFSZ";

/// Validates the probes and handlers of a regular container or sidecar.
pub(super) fn validate_container(container: &FieldRef<'_, Container>, errors: &mut Vec<FieldError>) {
    for field in PROBES {
        if let Some(probe) = container.find(field) {
            validate_probe(&probe, field, errors);
        }
    }
    for hook in HOOKS.into_iter().filter_map(|field| container.find(field)) {
        require_one_type(&hook, HOOK_TYPES, errors);
        validate_action(&hook.cast(), errors);
    }
    let signal = container.at(container::lifecycle::STOP_SIGNAL);
    if signal.is_set() && !is_linux_signal(signal.text()) {
        errors.push(signal.invalid("must be a signal of Linux, such as SIGQUIT or SIGRTMIN+3"));
    }
}

fn is_linux_signal(text: &str) -> bool {
    let Some(name) = text.strip_prefix("SIG") else { return false };
    let has_offset = |base: &str, max: u8| (1..=max).any(|offset| name == format!("{base}{offset}"));
    SIGNALS.split(' ').any(|signal| signal == name) || has_offset("RTMIN+", 15) || has_offset("RTMAX-", 14)
}

fn validate_probe(probe: &FieldRef<'_, Probe>, field: Field<Container, Probe>, errors: &mut Vec<FieldError>) {
    require_one_type(probe, PROBE_TYPES, errors);
    validate_action(probe, errors);
    for number in [
        probe::INITIAL_DELAY_SECONDS,
        probe::TIMEOUT_SECONDS,
        probe::PERIOD_SECONDS,
        probe::SUCCESS_THRESHOLD,
        probe::FAILURE_THRESHOLD,
    ] {
        probe.at(number).validate_not_negative(errors);
    }
    let threshold = probe.at(probe::SUCCESS_THRESHOLD);
    if field != container::READINESS_PROBE && threshold.int().is_some_and(|n| n != 1) {
        errors.push(threshold.invalid("must be 1"));
    }
    let grace = probe.at(probe::TERMINATION_GRACE_PERIOD_SECONDS);
    if field == container::READINESS_PROBE && grace.is_set() {
        errors.push(grace.invalid("must not be set for readinessProbes"));
    } else {
        grace.validate_at_least(1, errors);
    }
}

fn require_one_type<S: 'static>(
    handler: &FieldRef<'_, Part<S>>,
    types: [Field<Part<S>, Json>; 4],
    errors: &mut Vec<FieldError>,
) {
    let mut given = types.into_iter().filter(|kind| handler.has(*kind));
    if given.next().is_none() {
        errors.push(handler.required("must specify a handler type"));
    }
    errors.extend(given.map(|extra| handler.at(extra).forbidden("may not specify more than 1 handler type")));
}

/// Validates the first action of a probe, or of a hook, whose actions have the same form.
fn validate_action(handler: &FieldRef<'_, Probe>, errors: &mut Vec<FieldError>) {
    if handler.has(probe::EXEC) {
        handler.at(probe::exec::COMMAND).require_value(errors);
    } else if let Some(action) = handler.find(probe::HTTP_GET) {
        validate_http_get(&action, errors);
    } else if handler.has(probe::TCP_SOCKET) {
        handler.at(probe::tcp_socket::PORT).validate_port_or_name(errors);
    } else if handler.has(probe::GRPC) {
        handler.at(probe::grpc::PORT).validate_port(errors);
        handler.at(probe::grpc::MODE).validate_one_of(&["Plaintext", "TLS"], errors);
    }
}

fn validate_http_get(action: &FieldRef<'_, HttpGetAction>, errors: &mut Vec<FieldError>) {
    action.at(http_get_action::PATH).require_value(errors);
    action.at(http_get_action::PORT).validate_port_or_name(errors);
    action.at(http_get_action::SCHEME).require_choice(errors);
    let protocol = action.at(http_get_action::PROTOCOL);
    protocol.validate_one_of(&["HTTP1", "HTTP2"], errors);
    if protocol.text() == "HTTP2" && !action.at(http_get_action::SCHEME).is(UriScheme::Http) {
        errors.push(protocol.invalid("is only supported with HTTP (H2C)"));
    } else if protocol.text() == "HTTP2" && !action.get(http_get_action::HOST).is_empty() {
        errors.push(action.at(http_get_action::HOST).invalid("must be empty when `protocol` is \"HTTP2\""));
    }
    for header in action.items(http_get_action::HTTP_HEADERS) {
        header.at(http_header::NAME).require_value(errors);
    }
}
