"""The tour of libraries.rs with kr8s."""

import json
from pathlib import Path
from urllib.request import urlopen

import kr8s
from kr8s.objects import Pod

pod = Pod(json.loads(Path("pod.json").read_text()), namespace="default")
pod.create()
change, _ = next(iter(kr8s.watch("pods", namespace="default", label_selector="tour")))
assert change == "ADDED", change
pod.wait("condition=Ready", timeout=60)
# The library sends no input, so the file travels in arguments.
content = Path("sent").read_text()
for start in range(0, len(content), 16_384):
    pod.exec(["sh", "-c", 'printf %s "$0" >> /tmp/sent', content[start : start + 16_384]])
with pod.portforward(8080, local_port="auto") as port:
    Path("received").write_bytes(urlopen(f"http://127.0.0.1:{port}/sent").read())
for resource in kr8s.api_resources():
    if "watch" in resource["verbs"]:
        group = resource["version"].rpartition("/")[0]
        list(kr8s.get(f"{resource['name']}.{group}".rstrip("."), namespace=kr8s.ALL))
        print(resource["kind"])
