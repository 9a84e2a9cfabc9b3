//! Reports readiness to systemd.

use std::os::unix::net::UnixDatagram;

use crate::process::environment_variable;

/// Lets `systemctl start` return. Does nothing outside a service of `Type=notify`.
pub(crate) fn notify_ready() {
    let Some(path) = environment_variable("NOTIFY_SOCKET") else { return };
    if let Err(error) = UnixDatagram::unbound().and_then(|socket| socket.send_to(b"READY=1", &path)) {
        tracing::warn!(path, %error, "failed to report readiness to systemd");
    }
}
