//! Descriptions for `kubectl explain`: a sentence for the types and fields that users look up most.
//! The others have none.

use crate::schema_table;

/// The description of a type (`field` is `""`) or of one of its fields.
pub(super) fn describe(name: &str, field: &str) -> Option<String> {
    let short_name = name.rsplit('.').next().unwrap_or(name);
    let is_match =
        |(type_name, text_field, _): &&FieldDescription| *type_name == short_name && *text_field == field;
    let found = DESCRIPTIONS.iter().find(is_match).or_else(|| {
        let is_kind = schema_table::get(name).is_some_and(|schema| !schema.kinds.is_empty());
        COMMON_FIELDS.iter().find(|(_, text_field, _)| is_kind && *text_field == field)
    });
    found.map(|(_, _, text)| (*text).to_owned())
}

type FieldDescription = (&'static str, &'static str, &'static str);

/// Descriptions of fields that all kinds have.
const COMMON_FIELDS: &[FieldDescription] = &[
    ("", "apiVersion", "The API group and version of the object, such as apps/v1."),
    ("", "kind", "The type of the object, such as Deployment."),
    ("", "metadata", "The object's name, labels and owners."),
    ("", "spec", "The desired state."),
    ("", "status", "The observed state. Set by the system; read-only."),
];

/// Descriptions by the short name of the type and the field.
#[rustfmt::skip]
const DESCRIPTIONS: &[FieldDescription] = &[
    ("ConfigMap", "", "Configuration that pods read as environment variables or files."),
    ("ConfigMap", "binaryData", "Binary values, in base64. The keys must not also appear in data."),
    ("ConfigMap", "data", "Text values by key. Keys consist of letters, digits, '-', '_' and '.'."),
    ("ConfigMap", "immutable", "Once true, neither this field nor the data can be changed."),
    ("Container", "", "A program that runs in a pod, from an image."),
    ("Container", "args", "Arguments to the command, or else to the image's entrypoint. $(NAME) expands a variable from env."),
    ("Container", "command", "Replaces the image's entrypoint. It is not run in a shell."),
    ("Container", "env", "Environment variables, each with a value or a source."),
    ("Container", "envFrom", "ConfigMaps and Secrets whose keys all become environment variables."),
    ("Container", "image", "The image's name, such as registry.example.com/web:1.2."),
    ("Container", "imagePullPolicy", "When to pull the image. Defaults to Always for the tag latest, otherwise to IfNotPresent."),
    ("Container", "lifecycle", "Hooks that run after the container starts and before it stops."),
    ("Container", "livenessProbe", "The container is restarted when this probe fails repeatedly."),
    ("Container", "name", "The container's name, unique within the pod."),
    ("Container", "ports", "The ports that the container listens on, for reference by name. Unlisted ports are reachable too."),
    ("Container", "readinessProbe", "Services send no traffic to the pod while this probe fails."),
    ("Container", "resources", "The container's CPU and memory requests and limits."),
    ("Container", "securityContext", "The container's user and privileges."),
    ("Container", "startupProbe", "The other probes start after this one has succeeded once."),
    ("Container", "volumeMounts", "Where the pod's volumes are mounted in the container."),
    ("Container", "workingDir", "The working directory. Defaults to that of the image."),
    ("ContainerPort", "", "A port that a container listens on."),
    ("ContainerPort", "containerPort", "The port number on the pod's IP address."),
    ("ContainerPort", "hostIP", "The node address that hostPort binds to. Defaults to all addresses."),
    ("ContainerPort", "hostPort", "The node port that forwards to this port. Rarely needed: use a Service."),
    ("ContainerPort", "name", "The name by which Services and probes refer to the port."),
    ("ContainerPort", "protocol", "The port's protocol. Defaults to TCP."),
    ("CronJob", "", "Creates Jobs on a schedule."),
    ("CronJobSpec", "schedule", "Minute, hour, day of month, month and weekday, as in cron."),
    ("DaemonSet", "", "Runs a pod on every node, or on those that the pod's template selects."),
    ("DaemonSetSpec", "selector", "Selects the DaemonSet's pods. Must match the template's labels. Immutable."),
    ("DaemonSetSpec", "template", "The template for the pods."),
    ("DaemonSetSpec", "updateStrategy", "How pods are replaced when the template changes."),
    ("Deployment", "", "Keeps a number of identical pods running, and replaces them gradually when the template changes."),
    ("DeploymentSpec", "minReadySeconds", "How long a new pod has to be ready before it counts as available."),
    ("DeploymentSpec", "paused", "While true, changes of the template are not rolled out."),
    ("DeploymentSpec", "progressDeadlineSeconds", "How long a rollout may make no progress before it is reported as failed. Defaults to 600."),
    ("DeploymentSpec", "replicas", "The desired number of pods. Defaults to 1."),
    ("DeploymentSpec", "revisionHistoryLimit", "The number of old ReplicaSets to keep for rollbacks. Defaults to 10."),
    ("DeploymentSpec", "selector", "Selects the Deployment's pods. Must match the template's labels. Immutable."),
    ("DeploymentSpec", "strategy", "How old pods are replaced by new ones."),
    ("DeploymentSpec", "template", "The template for the pods."),
    ("DeploymentStrategy", "rollingUpdate", "How far the number of pods may differ from the desired number during a rollout."),
    ("DeploymentStrategy", "type", "RollingUpdate, or Recreate, which deletes all old pods before it creates new ones."),
    ("EndpointSlice", "", "Addresses behind a Service."),
    ("EnvVar", "", "An environment variable of a container."),
    ("EnvVar", "name", "The variable's name."),
    ("EnvVar", "value", "The variable's value. $(NAME) expands an earlier variable."),
    ("EnvVar", "valueFrom", "Where the value comes from: a ConfigMap, a Secret, a field of the pod or a limit."),
    ("Event", "", "A human-readable report of something that happened to an object."),
    ("HTTPIngressPath", "backend", "The Service that gets the requests."),
    ("HTTPIngressPath", "path", "The URL path to match. Must begin with '/'."),
    ("HTTPIngressPath", "pathType", "Exact, or Prefix, which matches whole path segments."),
    ("HorizontalPodAutoscaler", "", "Scales the number of pods with their load."),
    ("Ingress", "", "Routes external HTTP requests to Services by host and path."),
    ("IngressClass", "", "An ingress controller that Ingresses can select."),
    ("IngressRule", "host", "The host to match: a full name, or '*.' and a domain. Empty matches all hosts."),
    ("IngressSpec", "defaultBackend", "The backend for requests that match no rule."),
    ("IngressSpec", "ingressClassName", "The IngressClass that serves this Ingress."),
    ("IngressSpec", "rules", "The rules that map hosts and paths to backends."),
    ("IngressSpec", "tls", "The Secrets with the certificates for the hosts."),
    ("Job", "", "Runs pods until enough of them have succeeded."),
    ("JobSpec", "backoffLimit", "The number of retries before the Job fails. Defaults to 6."),
    ("JobSpec", "completions", "How many pods have to succeed."),
    ("JobSpec", "parallelism", "How many pods run at a time."),
    ("JobSpec", "template", "The template for the pods. Its restartPolicy must be OnFailure or Never."),
    ("LabelSelector", "", "Selects objects by their labels. All requirements must match."),
    ("LabelSelector", "matchExpressions", "Conditions on labels: In, NotIn, Exists, DoesNotExist."),
    ("LabelSelector", "matchLabels", "Labels that an object must have, with these values."),
    ("Lease", "", "A lock with a holder and an expiry time."),
    ("Namespace", "", "A scope for names. Deleting it deletes the objects in it."),
    ("NetworkPolicy", "", "Defines the traffic that is allowed for the selected pods."),
    ("Node", "", "A machine that runs pods."),
    ("NodeSpec", "podCIDR", "The IP range for the node's pods."),
    ("NodeSpec", "taints", "Taints keep pods off the node unless the pods tolerate them."),
    ("NodeSpec", "unschedulable", "While true, no new pods are scheduled to the node."),
    ("ObjectMeta", "annotations", "Arbitrary key-value pairs. Selectors cannot match them."),
    ("ObjectMeta", "creationTimestamp", "When the object was created. Set by the system."),
    ("ObjectMeta", "deletionTimestamp", "When the object will be removed. Set by the system when deletion is requested."),
    ("ObjectMeta", "finalizers", "Cleanup tasks that must finish before the object is removed."),
    ("ObjectMeta", "generateName", "The prefix for a name that the system generates."),
    ("ObjectMeta", "generation", "Increases with every change of the desired state."),
    ("ObjectMeta", "labels", "Key-value pairs that selectors match."),
    ("ObjectMeta", "managedFields", "Records which client set which fields. Maintained by the system."),
    ("ObjectMeta", "name", "The object's name, unique for its kind and namespace. Immutable."),
    ("ObjectMeta", "namespace", "The object's namespace. Defaults to 'default'."),
    ("ObjectMeta", "ownerReferences", "The object's owners. It is deleted once all of them are deleted."),
    ("ObjectMeta", "resourceVersion", "The version of the object, used to detect conflicting updates."),
    ("ObjectMeta", "uid", "Distinguishes the object from earlier ones with the same name."),
    ("PersistentVolume", "", "A piece of storage."),
    ("PersistentVolumeClaim", "", "A request for storage."),
    ("Pod", "", "Containers that run together on one node and share an address."),
    ("PodDisruptionBudget", "", "Limits how many of the selected pods may be evicted at the same time."),
    ("PodSpec", "activeDeadlineSeconds", "How long the pod may run before it is stopped and marked as failed."),
    ("PodSpec", "affinity", "Scheduling constraints relative to nodes and to other pods."),
    ("PodSpec", "containers", "The pod's containers: at least one. They cannot be added or removed later."),
    ("PodSpec", "dnsPolicy", "How names are resolved: ClusterFirst, Default (as on the node) or None (by dnsConfig only)."),
    ("PodSpec", "hostNetwork", "Uses the node's own network."),
    ("PodSpec", "imagePullSecrets", "Secrets with credentials for registries."),
    ("PodSpec", "initContainers", "Containers that run to completion, in order, before the others start."),
    ("PodSpec", "nodeName", "The node that the pod runs on. Set by the scheduler."),
    ("PodSpec", "nodeSelector", "Labels that the pod's node must have."),
    ("PodSpec", "priorityClassName", "The PriorityClass that sets the pod's priority."),
    ("PodSpec", "restartPolicy", "Whether containers are restarted when they exit. Defaults to Always."),
    ("PodSpec", "serviceAccountName", "The ServiceAccount that the pod uses for API requests."),
    ("PodSpec", "terminationGracePeriodSeconds", "How long the containers may take to exit before they are killed. Defaults to 30."),
    ("PodSpec", "tolerations", "The node taints that the pod tolerates."),
    ("PodSpec", "topologySpreadConstraints", "How evenly pods of a group are spread."),
    ("PodSpec", "volumes", "The volumes that containers can mount."),
    ("PodStatus", "conditions", "The pod's conditions and when they changed: PodScheduled, Initialized, ContainersReady, Ready."),
    ("PodStatus", "containerStatuses", "The status of each container."),
    ("PodStatus", "phase", "Pending, Running, Succeeded, Failed or Unknown."),
    ("PodStatus", "podIP", "The pod's IP address within the cluster."),
    ("PodTemplateSpec", "", "The metadata and spec of the pods created from a template."),
    ("Probe", "", "A periodic health check of a container."),
    ("Probe", "exec", "Runs a command in the container. Exit code 0 is a success."),
    ("Probe", "failureThreshold", "The number of consecutive failures after which the probe fails. Defaults to 3."),
    ("Probe", "httpGet", "Sends an HTTP request to the container. A status from 200 to 399 is a success."),
    ("Probe", "initialDelaySeconds", "How long to wait before the first check."),
    ("Probe", "periodSeconds", "The interval between checks. Defaults to 10."),
    ("Probe", "successThreshold", "The number of consecutive successes after which the probe passes. Defaults to 1."),
    ("Probe", "tcpSocket", "Opens a TCP connection to the container. An accepted connection is a success."),
    ("Probe", "timeoutSeconds", "How long a check may take. Defaults to 1."),
    ("ReplicaSet", "", "Keeps a number of identical pods running. Usually created by a Deployment."),
    ("ResourceRequirements", "limits", "The maximum amount of each resource."),
    ("ResourceRequirements", "requests", "The amount of each resource that is reserved on the node. Defaults to the limits."),
    ("Role", "", "Permissions within a namespace, granted by a RoleBinding."),
    ("RoleBinding", "", "Grants a role's permissions to users, groups and ServiceAccounts within a namespace."),
    ("ClusterRole", "", "Permissions that a binding can grant anywhere in the cluster."),
    ("ClusterRoleBinding", "", "Grants a ClusterRole's permissions in the whole cluster."),
    ("RollingUpdateDeployment", "maxSurge", "How many pods may exist above the desired number: a number or a percentage. Defaults to 25%."),
    ("RollingUpdateDeployment", "maxUnavailable", "How many of the desired pods may be unavailable: a number or a percentage. Defaults to 25%."),
    ("Secret", "", "Confidential data that pods read as environment variables or files."),
    ("Secret", "data", "Values by key, in base64."),
    ("Secret", "stringData", "Values by key, in plain text. They are merged into data."),
    ("Secret", "type", "The type of the data, such as kubernetes.io/tls. Defaults to Opaque."),
    ("Service", "", "One address and name for a changing set of pods."),
    ("ServiceAccount", "", "The identity that a pod uses for API requests."),
    ("ServicePort", "", "A port of a Service."),
    ("ServicePort", "name", "The port's name. Required if the Service has several ports."),
    ("ServicePort", "nodePort", "The port that exposes the Service on every node. Allocated by the system if unset."),
    ("ServicePort", "port", "The port number on the Service's address."),
    ("ServicePort", "protocol", "The port's protocol. Defaults to TCP."),
    ("ServicePort", "targetPort", "The number or name of the port on the pods. Defaults to port."),
    ("ServiceSpec", "clusterIP", "The address within the cluster, or None for a headless Service, whose name resolves to its pods."),
    ("ServiceSpec", "externalName", "The DNS name that a Service of type ExternalName is an alias for."),
    ("ServiceSpec", "ports", "The ports that the Service exposes, and their target ports."),
    ("ServiceSpec", "selector", "The labels of the pods that receive the traffic."),
    ("ServiceSpec", "sessionAffinity", "ClientIP sends each client to one pod for a while."),
    ("ServiceSpec", "type", "How the Service is exposed: ClusterIP, NodePort, LoadBalancer or ExternalName."),
    ("StatefulSet", "", "Keeps numbered pods running, each with its own name and storage."),
    ("StorageClass", "", "A type of storage that claims can request."),
    ("Toleration", "", "Lets a pod onto nodes with a matching taint."),
    ("Taint", "", "Keeps pods off a node unless they tolerate the taint."),
    ("Volume", "", "Files that containers of a pod can share, from one of many sources."),
    ("Volume", "configMap", "The keys of a ConfigMap as files."),
    ("Volume", "emptyDir", "A directory with the lifetime of the pod."),
    ("Volume", "hostPath", "A file or directory on the node."),
    ("Volume", "name", "The name that volumeMounts refer to."),
    ("Volume", "projected", "Several sources in one directory."),
    ("Volume", "secret", "The keys of a Secret as files."),
    ("VolumeMount", "", "Where a volume appears in a container."),
    ("VolumeMount", "mountPath", "The path within the container."),
    ("VolumeMount", "name", "The name of a volume of the pod."),
    ("VolumeMount", "readOnly", "Mounts the volume read-only."),
    ("VolumeMount", "subPath", "A file or directory to mount instead of the whole volume."),
];

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn descriptions_are_sentences() {
        for (type_name, field, text) in DESCRIPTIONS.iter().chain(COMMON_FIELDS) {
            assert!(text.ends_with('.'), "{type_name}.{field}");
        }
    }

    #[test]
    fn descriptions_refer_to_existing_fields() {
        for (type_name, field, _) in DESCRIPTIONS {
            let mut candidates =
                schema_table::all().iter().filter(|schema| schema.name.rsplit('.').next() == Some(type_name));
            let exists = candidates.any(|schema| field.is_empty() || schema.field(field).is_some());
            assert!(exists, "{type_name}.{field} is not in the schema table");
        }
    }
}
