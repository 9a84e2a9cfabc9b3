//! Acknowledged writes are on disk. Each test observes a member that runs in a child process.

mod child_process;
mod flush;
mod power_loss;
mod single_node;
