//! `cluster-info`: the addresses of the API and of system Services.

use expect_test::expect;

use crate::tests::run_xctl;
use crate::tests::test_cluster::{apply_manifest, start_api_server};

const SYSTEM: &str = "
apiVersion: v1
kind: Service
metadata: {name: ingress, namespace: kube-system}
spec:
  type: NodePort
  ports: [{name: http, port: 80, nodePort: 30880}, {name: https, port: 443, nodePort: 30443}]
---
apiVersion: v1
kind: Service
metadata: {name: kube-dns, namespace: kube-system, labels: {kubernetes.io/cluster-service: 'true'}}
spec: {clusterIP: 10.43.0.10, ports: [{port: 53}]}
---
apiVersion: v1
kind: Service
metadata: {name: other, namespace: kube-system}
spec: {ports: [{port: 53}]}
";

#[tokio::test]
async fn cluster_info_prints_addresses() {
    let client = start_api_server().await;
    apply_manifest(&client, SYSTEM).await;
    let server = client.servers()[0].to_string();
    expect![[r"
        Kubernetes control plane is running at SERVER
        ingress is running at port 30880 and 30443 of every node
        kube-dns is running at 10.43.0.10

        `xctl cluster status` shows the masters and the current leader.
    "]]
    .assert_eq(&run_xctl(client, "cluster-info").await.replace(&server, "SERVER"));
}
