//! The result that all kinds of probes share.

/// A probe that has passed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) enum ProbeSuccess {
    Plain,
    WithWarning(String),
}
