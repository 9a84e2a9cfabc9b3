// The tour of libraries.rs with the official JavaScript client.
import { once } from "node:events";
import { createReadStream, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:net";
import * as k8s from "@kubernetes/client-node";

const config = new k8s.KubeConfig();
config.loadFromDefault();
const core = config.makeApiClient(k8s.CoreV1Api);

/** @returns {Promise<void>} */
function waitUntilReady() {
  return new Promise((resolve, reject) => {
    /** @type {(change: string, pod: k8s.V1Pod) => void} */
    const onEvent = (_change, pod) => pod.status?.containerStatuses?.[0]?.ready && resolve();
    new k8s.Watch(config).watch("/api/v1/namespaces/default/pods", { labelSelector: "tour" }, onEvent, reject);
  });
}

/** @returns {Promise<k8s.V1Status>} */
function upload() {
  const command = ["sh", "-c", "cat > /tmp/sent"];
  const input = createReadStream("sent");
  return new Promise((resolve) =>
    new k8s.Exec(config).exec("default", "web", "web", command, null, process.stderr, input, false, resolve),
  );
}

/** @returns {Promise<void>} */
async function download() {
  const forward = new k8s.PortForward(config);
  const server = createServer((socket) => forward.portForward("default", "web", [8080], socket, null, socket));
  await once(server.listen(0, "127.0.0.1"), "listening");
  const { port } = /** @type {import("node:net").AddressInfo} */ (server.address());
  const answer = await fetch(`http://127.0.0.1:${port}/sent`);
  writeFileSync("received", Buffer.from(await answer.arrayBuffer()));
}

/** @type {(list: k8s.V1APIResourceList) => Promise<void>} */
async function listAll({ groupVersion, resources }) {
  const objects = k8s.KubernetesObjectApi.makeApiClient(config);
  for (const { kind } of resources.filter((resource) => resource.verbs.includes("watch"))) {
    await objects.list(groupVersion, kind);
    console.log(kind);
  }
}

const ready = waitUntilReady();
await core.createNamespacedPod({ namespace: "default", body: JSON.parse(readFileSync("pod.json", "utf8")) });
await ready;
await upload();
await download();
await listAll(await core.getAPIResources());
for (const { name, versions } of (await config.makeApiClient(k8s.ApisApi).getAPIVersions()).groups) {
  for (const { version } of versions) {
    await listAll(await config.makeApiClient(k8s.CustomObjectsApi).getAPIResources({ group: name, version }));
  }
}
// The watch and the forwarded port are still open.
process.exit(0);
