//! The storage names of resources that controllers use.

pub(crate) const API_SERVICES: &str = "apiregistration.k8s.io/apiservices";
pub(crate) const AUTOSCALERS: &str = "autoscaling/horizontalpodautoscalers";
pub(crate) const CONFIG_MAPS: &str = "configmaps";
pub(crate) const CONTROLLER_REVISIONS: &str = "apps/controllerrevisions";
pub(crate) const CRON_JOBS: &str = "batch/cronjobs";
pub(crate) const DAEMON_SETS: &str = "apps/daemonsets";
pub(crate) const DEPLOYMENTS: &str = "apps/deployments";
pub(crate) const ENDPOINTS: &str = "endpoints";
pub(crate) const ENDPOINT_SLICES: &str = "discovery.k8s.io/endpointslices";
pub(crate) const EVENTS: &str = "events";
pub(crate) const INGRESSES: &str = "networking.k8s.io/ingresses";
pub(crate) const INGRESS_CLASSES: &str = "networking.k8s.io/ingressclasses";
pub(crate) const JOBS: &str = "batch/jobs";
pub(crate) const NAMESPACES: &str = "namespaces";
pub(crate) const NODES: &str = "nodes";
pub(crate) const PODS: &str = "pods";
pub(crate) const REPLICA_SETS: &str = "apps/replicasets";
pub(crate) const REPLICATION_CONTROLLERS: &str = "replicationcontrollers";
pub(crate) const SERVICES: &str = "services";
pub(crate) const SERVICE_CIDRS: &str = "networking.k8s.io/servicecidrs";
pub(crate) const SECRETS: &str = "secrets";
pub(crate) const SERVICE_ACCOUNTS: &str = "serviceaccounts";
pub(crate) const STATEFUL_SETS: &str = "apps/statefulsets";
pub(crate) const VOLUMES: &str = "persistentvolumes";
pub(crate) const VOLUME_ATTACHMENTS: &str = "storage.k8s.io/volumeattachments";
pub(crate) const VOLUME_CLAIMS: &str = "persistentvolumeclaims";
