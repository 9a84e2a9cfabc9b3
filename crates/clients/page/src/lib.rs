//! The web page of `xctl ui`. This process renders each view, and sends it to the browser after each change.
//!
//! ```text
//! masters ─► cluster_data (watches, polls) ─► views (HTML) ─► live_page ══ WebSocket ══ assets/page.js
//!    ▲                                                            │
//!    └──────────────── actions, pod_streams ◄──── forms, keys ────┘
//! ```
//!
//! The crate's one function takes a session and a port.
//!
//! # Invariants
//!
//! - A view never waits. It shows what has arrived, so a dead node delays no other part of the page.
//! - Text from users is shown as text, never as HTML: all HTML comes from templates that escape their values.
//! - The browser never has the user's credentials.
//! - The cluster authorizes every request. The page hides buttons only so that it offers nothing that would fail.

mod access;
mod actions;
mod cluster_data;
mod frame;
mod live_page;
mod pod_streams;
mod problems;
mod route;
mod server;
mod traffic;
mod views;

pub use server::{ServedPage, serve};
