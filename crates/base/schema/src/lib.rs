//! The schema of Kubernetes objects, and the code that it drives: JSON, YAML and protobuf decoding, strategic merge
//! patches and OpenAPI schemas. Start at [`schema_table`], the one generated table that describes all of Kubernetes'
//! types.
//!
//! No kind has code of its own here. The rules of each kind are in `xebec-kinds` and `xebec-validation`.
//!
//! The crate also defines an object's *normal form*, in which the zero values that Kubernetes drops are dropped.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.
//!
//! # Invariants
//!
//! - Merge keys and protobuf numbers come only from the table, so the codecs cannot disagree.
//! - A write stores the changed parts of an object in the normal form, and the others exactly as they were. Template
//!   hashes depend on the bytes, so rewriting an unchanged part would restart pods.
//! - The zero values that Go always writes, such as `status: {}`, are added when an object leaves through REST or
//!   reaches a webhook or a policy. So they depend on no stored byte.

pub mod equality;
pub mod field_path;
pub mod normal_form;
pub mod openapi_schemas;
pub mod protobuf;
pub mod schema_table;
pub mod strategic_merge;
pub mod strict_decoding;
pub mod text_format;
pub mod written_fields;
