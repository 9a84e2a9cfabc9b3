//! What the worker does at once when the machine has changed the history.

/// One action for the worker that cannot fail. In an event, the container `""` stands for the pod.
#[derive(Debug)]
pub(crate) enum Effect<'a> {
    /// Record an event of the type `Normal`.
    Normal { container: &'a str, reason: &'static str, message: String },
    /// Record an event of the type `Warning`.
    Warning { container: &'a str, reason: &'static str, message: String },
}
