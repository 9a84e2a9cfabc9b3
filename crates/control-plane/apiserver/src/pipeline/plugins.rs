//! The admission plugins, one per file. [`super::admit`] defines their order.

pub(super) mod account_token;
pub(super) mod device_access;
pub(super) mod earlier_claim;
pub(super) mod external_ips;
pub(super) mod ingress_class;
pub(super) mod limits;
pub(super) mod memory_toleration;
pub(super) mod node_restriction;
pub(super) mod node_tolerations;
pub(super) mod param_access;
pub(super) mod pod_certificates;
pub(super) mod pod_security;
pub(super) mod pod_totals;
pub(super) mod policy_expressions;
pub(super) mod priority;
pub(super) mod pull_secrets;
pub(super) mod requestor;
pub(super) mod resize;
pub(super) mod routing_size;
pub(super) mod runtime_class;
pub(super) mod signer_access;
pub(super) mod signing_request;
pub(super) mod storage_class;
pub(crate) mod token_volume;
