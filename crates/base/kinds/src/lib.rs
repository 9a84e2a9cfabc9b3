//! The kinds that the API serves: their names, defaults, printer columns and field selectors.
//!
//! Start at [`resource_table`]. It has one row per kind, and each row refers to the kind's
//! [`Strategy`](resource::Strategy). The [`registry`] adds a row for each version of each established
//! CustomResourceDefinition: the [`custom`] kinds of one cluster. `xebec-validation` judges writes.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Generic code knows a kind only through its row. That is why custom kinds take the same path as built-in ones.
//! - This crate has no rule of validation, sleep or volumes. Most programs depend on it, so an edit to such a rule
//!   would rebuild them all.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

pub mod admission;
pub mod batch;
pub mod category;
pub mod custom;
pub mod decoding;
pub mod field_selector;
pub mod manifest;
pub mod metric_query;
pub mod openapi;
pub mod registry;
pub mod remaining_content;
pub mod resource;
pub mod resource_table;
pub mod role_aggregation;
pub mod scale;
pub mod strategy;
pub mod table_view;
