"""Takes a pod through its life with the official client, and prints what each step returns."""

import json

from kubernetes import client, config, dynamic, watch
from kubernetes.stream import portforward, stream

NAMESPACE = "python"

config.load_kube_config()
core = client.CoreV1Api()


def wait_for_pod(condition, **options):
    for event in watch.Watch().stream(core.list_namespaced_pod, NAMESPACE, timeout_seconds=60, **options):
        if condition(event["type"], event["object"]):
            return event["object"]
    raise TimeoutError("the watch ended without the event")


# The models reject an object that lacks a required field, so this checks what the cluster itself writes.
for api in core, client.AppsV1Api(), client.CoordinationV1Api(), client.DiscoveryV1Api():
    for method in dir(api):
        if method.endswith("_for_all_namespaces"):
            getattr(api, method)()
print("version:", client.VersionApi().get_code().major)
print("nodes:", [node.metadata.name for node in core.list_node().items])

core.create_namespace(client.V1Namespace(metadata=client.V1ObjectMeta(name=NAMESPACE)))
container = client.V1Container(
    name="web",
    image="xebec.local/busybox:1",
    args=["-c", "echo hello | tee /tmp/index.html; exec httpd -f -p 8080 -h /tmp"],
    readiness_probe=client.V1Probe(tcp_socket=client.V1TCPSocketAction(port=8080), period_seconds=1),
)
created = core.create_namespaced_pod(
    NAMESPACE, client.V1Pod(metadata=client.V1ObjectMeta(name="web"), spec=client.V1PodSpec(containers=[container]))
)
ready = wait_for_pod(lambda _, pod: any(status.ready for status in pod.status.container_statuses or []))
print("watch:", ready.status.phase)
print("log:", core.read_namespaced_pod_log("web", NAMESPACE).strip())

process = stream(
    core.connect_get_namespaced_pod_exec, "web", NAMESPACE,
    command=["sh", "-c", "read word; echo -n out $word; echo -n err >&2; exit 3"],
    stdin=True, stdout=True, stderr=True, _preload_content=False,
)
process.write_stdin("in\n")
process.run_forever(timeout=60)
print("exec:", [process.read_stdout(), process.read_stderr(), process.returncode])

connection = portforward(core.connect_get_namespaced_pod_portforward, "web", NAMESPACE, ports="8080").socket(8080)
connection.settimeout(60)
connection.sendall(b"GET / HTTP/1.0\r\n\r\n")
print("port-forward:", connection.makefile().readline().strip())
connection.close()

patched = core.patch_namespaced_pod("web", NAMESPACE, {"metadata": {"labels": {"color": "green"}}})
print("patch:", patched.metadata.labels)
try:
    core.replace_namespaced_pod("web", NAMESPACE, created)
except client.ApiException as error:
    print("stale replace:", error.status, json.loads(error.body)["reason"])

pods = dynamic.DynamicClient(client.ApiClient()).resources.get(api_version="v1", kind="Pod")
intent = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "web", "labels": {"size": "large"}}}
applied = pods.server_side_apply(body=intent, namespace=NAMESPACE, field_manager="tour")
print("apply:", sorted(applied.metadata.labels.keys()))

core.delete_namespaced_pod("web", NAMESPACE, grace_period_seconds=0)
deleted = wait_for_pod(lambda change, _: change == "DELETED", resource_version=patched.metadata.resource_version)
print("deleted:", deleted.metadata.name)
