//! Descriptions for `kubectl explain`: a sentence for the types and fields that users look up most.
//! The others have none.

use crate::facts;

/// The description of a type (`field` is `""`) or of one of its fields.
pub(super) fn describe(name: &str, field: &str) -> Option<String> {
    let short_name = name.rsplit('.').next().unwrap_or(name);
    let is_match =
        |(type_name, text_field, _): &&FieldDescription| *type_name == short_name && *text_field == field;
    let found = DESCRIPTIONS.iter().find(is_match).or_else(|| {
        let is_kind = facts::get(name).is_some_and(|schema| !schema.kinds.is_empty());
        COMMON_FIELDS.iter().find(|(_, text_field, _)| is_kind && *text_field == field)
    });
    found.map(|(_, _, text)| (*text).to_owned())
}

type FieldDescription = (&'static str, &'static str, &'static str);

/// Descriptions of fields that all kinds have.
const COMMON_FIELDS: &[FieldDescription] = &[
    ("", "apiVersion", "The group and version of this form of the object, such as apps/v1."),
    ("", "kind", "What it is, such as Deployment."),
    ("", "metadata", "Its name, its labels, and who it belongs to."),
    ("", "spec", "What is wanted."),
    ("", "status", "What is: written by the system, never by you."),
];

/// Descriptions by the short name of the type and the field.
#[rustfmt::skip]
const DESCRIPTIONS: &[FieldDescription] = &[
    ("ConfigMap", "", "Settings that pods read as variables or files."),
    ("ConfigMap", "binaryData", "Values that are no text, as base64. No key may stand in data as well."),
    ("ConfigMap", "data", "Values by name: letters, digits, '-', '_' and '.' make up a name."),
    ("ConfigMap", "immutable", "Once true, neither this nor the data can change any more."),
    ("Container", "", "A program that runs in a pod, from an image."),
    ("Container", "args", "Arguments to the command; without it, to the image's entry point. $(NAME) is a variable of env."),
    ("Container", "command", "What runs in place of the image's entry point; no shell is involved."),
    ("Container", "env", "Variables, each with a value or a place to take it from."),
    ("Container", "envFrom", "ConfigMaps and Secrets of which every key becomes a variable."),
    ("Container", "image", "The image's name, such as registry.example.com/web:1.2."),
    ("Container", "imagePullPolicy", "When the image is fetched: IfNotPresent, or Always, which is the default of the tag latest."),
    ("Container", "lifecycle", "What is run right after the start and before the stop."),
    ("Container", "livenessProbe", "When this fails too often, the container is restarted."),
    ("Container", "name", "Its name within the pod."),
    ("Container", "ports", "Ports that it listens on, so that others can name them. One that is not listed can be reached as well."),
    ("Container", "readinessProbe", "While this fails, Services send nothing here."),
    ("Container", "resources", "The CPU and memory that it is promised, and the most that it gets."),
    ("Container", "securityContext", "As which user it runs, and what it may do."),
    ("Container", "startupProbe", "Until this succeeds once, the other probes wait."),
    ("Container", "volumeMounts", "Where the pod's volumes appear in its file system."),
    ("Container", "workingDir", "The folder that it starts in; the image's own by default."),
    ("ContainerPort", "", "A port that a container listens on."),
    ("ContainerPort", "containerPort", "Its number within the pod."),
    ("ContainerPort", "hostIP", "The address of the node that hostPort is open on; all by default."),
    ("ContainerPort", "hostPort", "The port of the node that leads here. Seldom needed: take a Service."),
    ("ContainerPort", "name", "What Services and probes may call it."),
    ("ContainerPort", "protocol", "TCP unless said otherwise."),
    ("CronJob", "", "Starts a Job at times of a schedule."),
    ("CronJobSpec", "schedule", "Minute, hour, day of month, month and weekday, as in cron."),
    ("DaemonSet", "", "Runs a pod on every node, or on those that the pod's template selects."),
    ("DaemonSetSpec", "selector", "Which pods are its own: must match the template's labels, and never changes."),
    ("DaemonSetSpec", "template", "What each of its pods is like."),
    ("DaemonSetSpec", "updateStrategy", "How pods are replaced when the template changes."),
    ("Deployment", "", "Keeps a number of equal pods running, and replaces them step by step when their template changes."),
    ("DeploymentSpec", "minReadySeconds", "How long a new pod has to be ready before it counts as available."),
    ("DeploymentSpec", "paused", "While true, changes of the template are not rolled out."),
    ("DeploymentSpec", "progressDeadlineSeconds", "After so long without progress the rollout is reported as failed; 600 by default."),
    ("DeploymentSpec", "replicas", "How many pods are wanted; 1 by default."),
    ("DeploymentSpec", "revisionHistoryLimit", "How many old ReplicaSets are kept to go back to; 10 by default."),
    ("DeploymentSpec", "selector", "Which pods are its own: must match the template's labels, and never changes."),
    ("DeploymentSpec", "strategy", "How old pods are replaced by new ones."),
    ("DeploymentSpec", "template", "What each of its pods is like."),
    ("DeploymentStrategy", "rollingUpdate", "How many pods more and less than wanted there may be on the way."),
    ("DeploymentStrategy", "type", "RollingUpdate, or Recreate: all old pods go before the first new one comes."),
    ("EndpointSlice", "", "Addresses behind a Service."),
    ("EnvVar", "", "A variable of a container's environment."),
    ("EnvVar", "name", "The variable's name."),
    ("EnvVar", "value", "Its value; $(NAME) is one that stands before it."),
    ("EnvVar", "valueFrom", "Where the value comes from: a ConfigMap, a Secret, a field of the pod or a limit."),
    ("Event", "", "Something that happened to an object, for people to read."),
    ("HTTPIngressPath", "backend", "The Service that gets the requests."),
    ("HTTPIngressPath", "path", "Begins with '/'."),
    ("HTTPIngressPath", "pathType", "Exact, or Prefix: whole elements of the path count."),
    ("HorizontalPodAutoscaler", "", "Changes the number of pods by how busy they are."),
    ("Ingress", "", "Leads HTTP requests from outside to Services, by host and path."),
    ("IngressClass", "", "A kind of ingress that Ingress objects can ask for."),
    ("IngressRule", "host", "The name that requests are for: whole, or '*.' and a domain. Empty for all."),
    ("IngressSpec", "defaultBackend", "What gets the requests that no rule is for."),
    ("IngressSpec", "ingressClassName", "Which ingress serves it."),
    ("IngressSpec", "rules", "Which requests go where."),
    ("IngressSpec", "tls", "Which Secrets hold the certificates of which hosts."),
    ("Job", "", "Runs pods until enough of them have succeeded."),
    ("JobSpec", "backoffLimit", "How many failed pods are too many; 6 by default."),
    ("JobSpec", "completions", "How many pods have to succeed."),
    ("JobSpec", "parallelism", "How many pods run at a time."),
    ("JobSpec", "template", "What each of its pods is like; its restartPolicy is OnFailure or Never."),
    ("LabelSelector", "", "Selects objects by their labels: everything named here has to hold."),
    ("LabelSelector", "matchExpressions", "Conditions on labels: In, NotIn, Exists, DoesNotExist."),
    ("LabelSelector", "matchLabels", "Labels that have to be there with these values."),
    ("Lease", "", "Says who holds something, and until when."),
    ("Namespace", "", "A room for names: objects within it go when it goes."),
    ("NetworkPolicy", "", "Says who may talk with the pods that it selects."),
    ("Node", "", "A machine that runs pods."),
    ("NodeSpec", "podCIDR", "The addresses that its pods get."),
    ("NodeSpec", "taints", "Keep pods away that do not tolerate them."),
    ("NodeSpec", "unschedulable", "While true, no new pods come here."),
    ("ObjectMeta", "annotations", "Notes by name that nothing is selected by."),
    ("ObjectMeta", "creationTimestamp", "When it was made. Set by the system."),
    ("ObjectMeta", "deletionTimestamp", "When it is to be gone. Set by the system once somebody deletes it."),
    ("ObjectMeta", "finalizers", "Who has to let go of it before it can go."),
    ("ObjectMeta", "generateName", "What a name that the system makes up begins with."),
    ("ObjectMeta", "generation", "Counts the changes of what is wanted."),
    ("ObjectMeta", "labels", "Words by name to select it by."),
    ("ObjectMeta", "managedFields", "Who set which fields. Kept by the system."),
    ("ObjectMeta", "name", "Its name, which never changes and is unique for its kind and namespace."),
    ("ObjectMeta", "namespace", "The namespace that it lives in; default when nothing is said."),
    ("ObjectMeta", "ownerReferences", "What it goes with: once all of these are gone, so is this."),
    ("ObjectMeta", "resourceVersion", "The version of the object, to say which one a change was made to."),
    ("ObjectMeta", "uid", "Tells it from others that had the same name before."),
    ("PersistentVolume", "", "A piece of storage."),
    ("PersistentVolumeClaim", "", "Asks for a piece of storage."),
    ("Pod", "", "Containers that run together on one node and share an address."),
    ("PodDisruptionBudget", "", "How many pods of a group may be taken away at once on purpose."),
    ("PodSpec", "activeDeadlineSeconds", "After so long it is stopped and has failed."),
    ("PodSpec", "affinity", "Which nodes, and the company of which pods, it wants or avoids."),
    ("PodSpec", "containers", "Its programs: at least one, and the same ones for its whole life."),
    ("PodSpec", "dnsPolicy", "Where names are looked up: ClusterFirst, Default (as the node does), None (as dnsConfig says)."),
    ("PodSpec", "hostNetwork", "Uses the node's own network."),
    ("PodSpec", "imagePullSecrets", "Secrets with credentials for registries."),
    ("PodSpec", "initContainers", "Programs that run one by one, to their end, before the others start."),
    ("PodSpec", "nodeName", "The node that it runs on. Set by the scheduler."),
    ("PodSpec", "nodeSelector", "Labels that its node has to have."),
    ("PodSpec", "priorityClassName", "How important it is beside others."),
    ("PodSpec", "restartPolicy", "What happens when a container ends: Always is the default."),
    ("PodSpec", "serviceAccountName", "Who it is when it talks with the API."),
    ("PodSpec", "terminationGracePeriodSeconds", "How long its programs have to end by themselves; 30 by default."),
    ("PodSpec", "tolerations", "Taints of nodes that do not keep it away."),
    ("PodSpec", "topologySpreadConstraints", "How evenly pods of a group are spread."),
    ("PodSpec", "volumes", "What containers can mount."),
    ("PodStatus", "conditions", "What is true of it, and since when: PodScheduled, Initialized, ContainersReady, Ready."),
    ("PodStatus", "containerStatuses", "What each container does."),
    ("PodStatus", "phase", "Pending, Running, Succeeded, Failed or Unknown."),
    ("PodStatus", "podIP", "Its address within the cluster."),
    ("PodTemplateSpec", "", "What pods that are made from it are like."),
    ("Probe", "", "A question that a container is asked again and again."),
    ("Probe", "exec", "A command in the container: 0 is well."),
    ("Probe", "failureThreshold", "So many failures in a row count; 3 by default."),
    ("Probe", "httpGet", "A request to the container: 200 to 399 is well."),
    ("Probe", "initialDelaySeconds", "How long to wait before the first question."),
    ("Probe", "periodSeconds", "How often to ask; every 10 seconds by default."),
    ("Probe", "successThreshold", "So many successes in a row count; 1 by default."),
    ("Probe", "tcpSocket", "A connection to the container: being accepted is well."),
    ("Probe", "timeoutSeconds", "How long an answer may take; 1 second by default."),
    ("ReplicaSet", "", "Keeps a number of equal pods running. Deployments make them."),
    ("ResourceRequirements", "limits", "The most that it gets of each resource."),
    ("ResourceRequirements", "requests", "What its node has to have left for it; the limits by default."),
    ("Role", "", "Rights within a namespace, for a RoleBinding to give."),
    ("RoleBinding", "", "Gives the rights of a role to users, groups and ServiceAccounts within a namespace."),
    ("ClusterRole", "", "Rights anywhere in the cluster, for a binding to give."),
    ("ClusterRoleBinding", "", "Gives the rights of a ClusterRole everywhere."),
    ("RollingUpdateDeployment", "maxSurge", "How many pods more than wanted: a number or a percentage, 25% by default."),
    ("RollingUpdateDeployment", "maxUnavailable", "How many pods less than wanted: a number or a percentage, 25% by default."),
    ("Secret", "", "Settings that are not everybody's to see: pods read them as variables or files."),
    ("Secret", "data", "Values by name, as base64."),
    ("Secret", "stringData", "Values by name, as plain text; written into data."),
    ("Secret", "type", "What it holds, such as kubernetes.io/tls; Opaque by default."),
    ("Service", "", "One address and name for a changing set of pods."),
    ("ServiceAccount", "", "Who a pod is when it talks with the API."),
    ("ServicePort", "", "A port of a Service."),
    ("ServicePort", "name", "Its name: needed where there are several."),
    ("ServicePort", "nodePort", "The port that every node answers on; given by the system unless you do."),
    ("ServicePort", "port", "Its number at the Service's address."),
    ("ServicePort", "protocol", "TCP unless said otherwise."),
    ("ServicePort", "targetPort", "Its number or name at the pods; as port by default."),
    ("ServiceSpec", "clusterIP", "The address within the cluster; None for a Service that names its pods only."),
    ("ServiceSpec", "externalName", "The name that this Service stands for, with the type ExternalName."),
    ("ServiceSpec", "ports", "What it answers on, and where that leads."),
    ("ServiceSpec", "selector", "Labels of the pods that it leads to."),
    ("ServiceSpec", "sessionAffinity", "ClientIP sends each client to one pod for a while."),
    ("ServiceSpec", "type", "ClusterIP, NodePort, LoadBalancer or ExternalName: who can reach it."),
    ("StatefulSet", "", "Keeps numbered pods running, each with its own name and storage."),
    ("StorageClass", "", "A kind of storage that claims can ask for."),
    ("Toleration", "", "Lets a pod onto nodes with a matching taint."),
    ("Taint", "", "Keeps pods off a node that do not tolerate it."),
    ("Volume", "", "Files that containers of a pod can share, from one of many sources."),
    ("Volume", "configMap", "The keys of a ConfigMap as files."),
    ("Volume", "emptyDir", "A folder that lives as long as the pod does."),
    ("Volume", "hostPath", "A file or folder of the node."),
    ("Volume", "name", "What volumeMounts call it."),
    ("Volume", "projected", "Several sources in one folder."),
    ("Volume", "secret", "The keys of a Secret as files."),
    ("VolumeMount", "", "Where a volume appears in a container."),
    ("VolumeMount", "mountPath", "The path within the container."),
    ("VolumeMount", "name", "Which volume of the pod."),
    ("VolumeMount", "readOnly", "Nothing can be written there."),
    ("VolumeMount", "subPath", "A file or folder within the volume, in place of all of it."),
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
                facts::all().iter().filter(|schema| schema.name.rsplit('.').next() == Some(type_name));
            let exists = candidates.any(|schema| field.is_empty() || schema.field(field).is_some());
            assert!(exists, "{type_name}.{field} is not in the schema table");
        }
    }
}
