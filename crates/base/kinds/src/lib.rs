//! The kinds that the API serves, and their rules: defaults, validation, printer columns, warnings and
//! admission.
//!
//! Start at [`resource_table`]. It has one row per kind, and each row refers to the kind's
//! [`Strategy`](resource::Strategy). The [`registry`] adds the [`custom`] kinds of one cluster.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.

#![cfg_attr(test, allow(clippy::disallowed_methods))]

mod address;
pub mod admission;
pub mod batch;
pub mod category;
pub mod custom;
pub mod decoding;
mod field_ref;
pub mod field_selector;
pub mod manifest;
pub mod metadata;
pub mod metric_query;
mod name_path;
pub mod object_part;
pub mod openapi;
pub mod registry;
pub mod remaining_content;
pub mod resource;
pub mod resource_table;
pub mod role_aggregation;
pub mod scale;
mod strategy;
pub mod table_view;
pub mod type_rules;
pub mod unsupported;
pub mod warnings;
