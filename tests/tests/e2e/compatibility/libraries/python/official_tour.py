"""The tour of libraries.rs with the official Python client."""

import json
from pathlib import Path

from kubernetes import client, config, watch
from kubernetes.stream import portforward, stream


def start_pod(core: client.CoreV1Api) -> None:
    core.create_namespaced_pod("default", json.loads(Path("pod.json").read_text()))
    for event in watch.Watch().stream(core.list_namespaced_pod, "default", label_selector="tour", timeout_seconds=60):
        if any(status.ready for status in event["object"].status.container_statuses or []):
            return
    raise TimeoutError("the pod is not ready")


def upload(core: client.CoreV1Api) -> None:
    """Sends the file as one message and closes at once, as the library's own example does."""
    command = ["sh", "-c", "cat > /tmp/part && mv /tmp/part /tmp/sent"]
    connect = core.connect_get_namespaced_pod_exec
    process = stream(connect, "web", "default", command=command, stdin=True, stderr=True, _preload_content=False)
    process.write_stdin(Path("sent").read_bytes())
    process.close()


def download(core: client.CoreV1Api) -> None:
    connection = portforward(core.connect_get_namespaced_pod_portforward, "web", "default", ports="8080").socket(8080)
    connection.sendall(b"GET /sent HTTP/1.0\r\n\r\n")
    Path("received").write_bytes(connection.makefile("rb").read())


def list_all(api: object) -> None:
    """The models refuse an object that lacks a required field."""
    variants = ("_namespaced_", "_with_http_info", "_without_preload_content")
    for method in dir(api):
        if method.startswith("list_") and not any(variant in method for variant in variants):
            try:
                print(getattr(api, method)().kind.removesuffix("List"))
            except client.ApiException as error:
                if error.status != 404:
                    raise


config.load_kube_config()
for step in start_pod, upload, download:
    step(client.CoreV1Api())
for name in dir(client):
    # That model refuses the `eventTime: null` of older Events, also on Kubernetes.
    if name.endswith(("V1Api", "V2Api")) and name != "EventsV1Api":
        list_all(getattr(client, name)())
