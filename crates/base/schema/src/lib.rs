//! The schema of Kubernetes objects, and the code that it drives: JSON, YAML and protobuf decoding,
//! strategic merge patches and OpenAPI schemas. Start at [`schema_table`].
//!
//! No kind has code of its own here. The rules of each kind are in `xebec-kinds`.
//!
//! This crate is pure: it has no clock, no randomness and no I/O.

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
