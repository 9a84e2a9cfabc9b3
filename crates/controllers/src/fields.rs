//! The fields that controllers read and write, one file per kind or shared part.
//!
//! Each field is declared once, with its path and type: `pod::NODE_NAME.get(&pod)` borrows a `&str`
//! from the object's JSON. Nothing is deserialized, so unknown fields survive every update.
//!
//! A misspelled name does not compile, and a wrong path or type fails the schema test. Clippy
//! and another test reject access by string in the rest of the crate.

/// Declares [`Field`] constants, and a test that checks them against the Kubernetes schema.
///
/// Each group names its parent, which is a whole `Object` or a `Value` inside one, and the schema
/// types that have the group's fields.
macro_rules! fields {
    ($($parent:ident $schema_types:tt { $($name:ident: $type:ident = $($key:ident).+;)+ })+) => {
        $($(
            pub(crate) const $name: super::Field<super::$parent, super::typed::$type> =
                super::Field::new(&[$(stringify!($key)),+]);
        )+)+

        #[test]
        fn fields_match_the_schema() {
            $($(assert_eq!(super::tests::check_schema(&$schema_types, &$name), Ok(()));)+)+
        }
    };
}

mod field;
mod typed;

pub(crate) mod api_service;
pub(crate) mod attachment;
pub(crate) mod autoscaler;
pub(crate) mod claim;
pub(crate) mod cluster_role;
pub(crate) mod condition;
pub(crate) mod container;
pub(crate) mod controller_revision;
pub(crate) mod cron_job;
pub(crate) mod csi_node;
pub(crate) mod daemon_set;
pub(crate) mod definition;
pub(crate) mod deployment;
pub(crate) mod device;
pub(crate) mod endpoint;
pub(crate) mod endpoint_slice;
pub(crate) mod endpoints;
pub(crate) mod event;
pub(crate) mod flow_schema;
pub(crate) mod ingress;
pub(crate) mod job;
pub(crate) mod namespace;
pub(crate) mod node;
pub(crate) mod node_selector;
pub(crate) mod object;
pub(crate) mod owner_reference;
pub(crate) mod pod;
pub(crate) mod pod_template;
pub(crate) mod port;
pub(crate) mod replication_controller;
pub(crate) mod resource_claim;
pub(crate) mod secret;
pub(crate) mod service;
pub(crate) mod service_cidr;
pub(crate) mod stateful_set;
pub(crate) mod storage_class;
pub(crate) mod storage_migration;
pub(crate) mod volume;
pub(crate) mod workload;

use serde_json::Value;
use xebec_api::object::Object;

pub(crate) use field::Field;
pub(crate) use typed::{IntOrString, Integer, Struct};

#[cfg(test)]
mod tests;
