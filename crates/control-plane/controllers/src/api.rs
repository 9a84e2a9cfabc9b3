//! The controllers of the API itself: namespaces, owners, accounts, roles, quotas and custom kinds.

pub(crate) mod account_secrets;
pub(crate) mod definition_cleanup;
pub(crate) mod definition_names;
pub(crate) mod flow_schema_status;
pub(crate) mod garbage_collector;
pub(crate) mod namespace;
pub(crate) mod pod_certificate_cleanup;
pub(crate) mod resource_quota;
pub(crate) mod role_aggregation;
pub(crate) mod service_accounts;
pub(crate) mod storage_migration;
