//! The applied state: kept in memory for readers, and written to disk in the background.

pub(crate) mod database;
mod event_store;
pub(crate) mod machine;
pub(crate) mod reserve;
pub(crate) mod store;
