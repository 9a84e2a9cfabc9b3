//! Validation of each kind, one file each, by the complete output.

mod admission_registration;
mod config_data;
mod container_restart;
mod custom_resource_definition;
mod devices;
mod empty_strings;
mod endpoint_slice;
mod endpoints;
mod event;
mod horizontal_pod_autoscaler;
mod ingress;
mod ingress_class;
mod job;
mod limit_range;
mod namespace;
mod network_policy;
mod newer_kinds;
mod node;
mod pod;
mod pod_disruption_budget;
mod pod_network;
mod pod_update;
mod pod_volumes;
mod rbac;
mod resource_quota;
mod service;
mod stateful_set;
mod storage;
mod suspended_job;
mod workloads;

use xebec_json::{Value, json};

fn pod(spec: Value) -> Value {
    json!({"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "a", "namespace": "b"}, "spec": spec})
}

fn manifest(api_version: &str, kind: &str, rest: Value) -> Value {
    let mut object =
        json!({"apiVersion": api_version, "kind": kind, "metadata": {"name": "a", "namespace": "b"}});
    object.as_object_mut().expect("a map").extend(rest.as_object().expect("a map").clone());
    object
}
