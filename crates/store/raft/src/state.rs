//! The applied state: kept in memory for readers, and written to disk in the background.

mod checkpoint;
mod chunk_store;
pub(crate) mod database;
mod keyed_objects;
pub(crate) mod machine;
pub(crate) mod reserve;
pub(crate) mod store;
