//! The node agent. It keeps one session with any master, and runs the pods that the API binds to this node.
//!
//! ```text
//!   API ─► pod source (list + watch) ─► worker per pod ─► state machine (pure) ─► Runtime
//!                                          ▲        └─► status ─► API
//!                         runtime events, probes, timers
//! ```

mod clock;
mod config;
mod error;
mod events;
mod eviction;
mod folder_lock;
mod join;
mod logs;
mod node;
mod pod;
mod run;
mod session;

pub use config::{Config, POD_PIDS_LIMIT};
pub use error::AgentError;
pub use join::needs_token;
pub use node::eviction_thresholds::EvictionConfig;
pub use run::{client, run};

#[cfg(test)]
mod tests;
