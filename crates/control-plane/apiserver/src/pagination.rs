//! Paginated lists. All pages of a list show the same revision.

pub(crate) mod continue_token;
pub(crate) mod expiry_marker;
pub(crate) mod history;
