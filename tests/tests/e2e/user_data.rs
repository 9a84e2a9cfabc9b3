//! A part of the release check: the tutorial, and many backups of busy databases. Each test needs a sandbox for itself,
//! so they run one at a time.

#![allow(clippy::print_stdout, reason = "a long run shows its progress")]

mod databases;
mod server_shell;
mod tutorial;
