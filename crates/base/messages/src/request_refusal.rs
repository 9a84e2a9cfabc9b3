//! The messages of API errors whose reason does not tell who has refused the request.

use std::fmt::Display;

const FAILED_WEBHOOK: &str = "failed calling webhook";
/// Every message about a user's rights names the user like this.
const NAMED_USER: &str = "User \"";

/// Why the API server has refused a request.
#[derive(Debug, PartialEq, Eq)]
pub enum RefusalCause {
    /// The user lacks a permission.
    MissingPermission,
    /// An admission webhook gave no valid answer.
    FailedWebhook,
}

impl RefusalCause {
    /// Reads the message of an error.
    #[must_use]
    pub fn parse(message: &str) -> Option<Self> {
        if message.contains(FAILED_WEBHOOK) {
            Some(Self::FailedWebhook)
        } else if message.contains(NAMED_USER) {
            Some(Self::MissingPermission)
        } else {
            None
        }
    }
}

/// The message for [`RefusalCause::FailedWebhook`].
#[must_use]
pub fn failed_webhook(name: &str, error: &dyn Display) -> String {
    format!("{FAILED_WEBHOOK} {name:?}: {error}")
}
