//! `describe`: selecting objects, and related objects in the output.

use expect_test::expect;
use xebec_client::Patch;
use xebec_json::json;

use crate::selection::resource_arg;
use crate::tests::run_xctl;
use crate::tests::test_cluster::{apply_manifest, start_api_server};

const NODE_WITH_PODS: &str = "
apiVersion: v1
kind: Node
metadata: {name: n1}
---
apiVersion: v1
kind: Pod
metadata: {name: web-1}
spec:
  nodeName: n1
  containers:
    - {name: web, image: 'web:1', resources: {requests: {cpu: 500m, memory: 1Gi}, limits: {memory: 2Gi}}}
---
apiVersion: v1
kind: Pod
metadata: {name: web-2}
spec: {containers: [{name: web, image: 'web:1'}]}
---
apiVersion: v1
kind: Event
metadata: {name: web.1, namespace: default}
involvedObject: {kind: Pod, name: web-2, namespace: default, apiVersion: v1}
type: Warning
reason: BackOff
message: Back-off
firstTimestamp: '2026-11-24T09:58:05Z'
lastTimestamp: '2026-11-24T10:00:00Z'
count: 3
---
apiVersion: v1
kind: Event
metadata: {name: web.0, namespace: default}
involvedObject: {kind: Pod, name: web-2, namespace: default, apiVersion: v1}
type: Normal
reason: Killing
lastTimestamp: '2026-11-24T10:00:00Z'
";

#[tokio::test]
async fn describes_objects_by_name_prefix_or_manifest() {
    let client = start_api_server().await;
    apply_manifest(&client, NODE_WITH_PODS).await;
    let allocatable =
        Patch::Merge(json!({"status": {"allocatable": {"cpu": "2", "memory": "4Gi", "pods": "110"}}}));
    let nodes = resource_arg::resolve_kind("nodes").expect("known kind");
    client.patch_subresource(nodes, "", "n1", "status", &allocatable).await.expect("patch succeeds");
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    let names = |text: &str| {
        let named = text.lines().filter_map(|line| line.strip_prefix("Name:"));
        named.map(|name| name.trim().to_owned()).collect::<Vec<_>>()
    };
    assert_eq!(names(&xctl("describe pod web").await), ["web-1", "web-2"]);
    assert_eq!(names(&xctl("describe pod web-2").await), ["web-2"]);
    let none = "error: pods \"shop\" not found; `xctl get pods` lists the existing ones\n[failed]\n";
    assert_eq!(xctl("describe pod shop").await, none);
    let output = xctl("describe pod web-2").await;
    assert!(output.contains("BackOff   5s (x3 over 2m)"), "{output}");
    assert!(
        output.find("BackOff") < output.find("Killing"),
        "events of one second keep their order: {output}"
    );
    assert!(!xctl("describe pod web-2 --show-events=false").await.contains("Events"));
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("busy.yaml");
    std::fs::write(&path, NODE_WITH_PODS.split("---").take(2).collect::<Vec<_>>().join("---"))
        .expect("file is written");
    let output = xctl(&format!("describe -f {}", path.display())).await;
    assert_eq!(names(&output), ["n1", "web-1"]);
    let allocated = output.lines().skip_while(|line| *line != "Allocated:").take(4);
    expect![[r"
        Allocated:
          RESOURCE   REQUESTS       LIMITS
          cpu        500m (25%)     0m (0%)
          memory     1024Mi (25%)   2048Mi (50%)"]]
    .assert_eq(&allocated.collect::<Vec<_>>().join("\n"));
}

#[tokio::test]
async fn describes_the_endpoints_of_an_ingress() {
    let client = start_api_server().await;
    let directory = tempfile::tempdir().expect("directory is accessible");
    let path = directory.path().join("ingress.yaml");
    let text = "
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {ports: [{name: http, port: 80}]}
---
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: web-1, labels: {kubernetes.io/service-name: web}}
addressType: IPv4
ports: [{name: http, port: 8080}]
endpoints: [{addresses: [10.42.0.7]}]
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: site}
spec:
  ingressClassName: xebec
  tls: [{hosts: [a.com], secretName: site}]
  rules:
    - host: a.com
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}
          - {path: /gone, pathType: Exact, backend: {service: {name: gone, port: {name: http}}}}
          - {path: /port, pathType: Exact, backend: {service: {name: web, port: {name: grpc}}}}
";
    std::fs::write(&path, text).expect("file is written");
    let applied = run_xctl(client.clone(), &format!("apply -f {}", path.display())).await;
    assert!(applied.contains("ingress.networking.k8s.io/site created"), "{applied}");
    let page = run_xctl(client, "describe ingress site").await;
    let lines: Vec<String> =
        page.lines().map(|line| line.split_whitespace().collect::<Vec<_>>().join(" ")).collect();
    for expected in [
        "Ingress Class: xebec",
        "Default Backend: <default>",
        "TLS: site terminates a.com",
        "a.com / Prefix web:80 (10.42.0.7:8080)",
        "/gone Exact gone:http (<error: services \"gone\" not found>)",
        "/port Exact web:grpc (<error: the service has no such port>)",
        "Events: <none>",
    ] {
        assert!(lines.iter().any(|line| line == expected), "{expected} is not in\n{page}");
    }
}

#[tokio::test]
async fn describes_cron_jobs_and_jobs() {
    let client = start_api_server().await;
    let xctl = async |words: &str| {
        run_xctl(client.clone(), words).await.split_whitespace().collect::<Vec<_>>().join(" ")
    };
    xctl("create cronjob nightly --image backup:1 --schedule @daily").await;
    xctl("create job now --from cronjob/nightly").await;
    for (words, expected) in [
        ("describe cronjob nightly", "Schedule: @daily Concurrency Policy: Allow"),
        ("describe job now", "Pods: 0 active (0 ready), 0 succeeded, 0 failed Parallelism: 1"),
    ] {
        let output = xctl(words).await;
        assert!(output.contains(expected) && output.contains("Image: backup:1"), "{output}");
    }
}

#[tokio::test]
async fn describes_the_claims_of_a_stateful_set() {
    let client = start_api_server().await;
    let manifest = "
apiVersion: apps/v1
kind: StatefulSet
metadata: {name: db}
spec:
  selector: {matchLabels: {app: db}}
  template: {metadata: {labels: {app: db}}, spec: {containers: [{name: db, image: 'db:1'}]}}
  volumeClaimTemplates:
    - {metadata: {name: data}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
";
    apply_manifest(&client, manifest).await;
    let output = run_xctl(client, "describe sts db").await.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(output.contains("STORAGE CLASS data 1Gi ReadWriteOnce <default>"), "{output}");
}

#[tokio::test]
async fn a_controller_revision_is_no_workload() {
    let client = start_api_server().await;
    let manifest =
        "{apiVersion: apps/v1, kind: ControllerRevision, metadata: {name: db-1}, revision: 7, data: {}}";
    apply_manifest(&client, manifest).await;
    let output = run_xctl(client, "describe controllerrevision db-1").await;
    assert!(output.contains("Revision:") && !output.contains("Replicas:"), "{output}");
}
