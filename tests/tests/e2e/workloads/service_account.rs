//! A pod calls the API through the `kubernetes` Service, with its mounted token and CA certificate. It
//! has exactly the permissions of its ServiceAccount, also while the cluster's keys are replaced.

use std::path::Path;
use std::process::Command;

use anyhow::ensure;
use xebec_model::pod;
use xebec_tests::child_process::KillOnDrop;
use xebec_tests::demo::Demo;
use xebec_tests::objects::is_ready;
use xebec_tests::waiting::eventually;
use xebec_tests::{program_image, programs};

use super::{TIMEOUT, exec_shell, wait_for_object};

const CALLER: &str = r#"
apiVersion: v1
kind: ServiceAccount
metadata: {name: lister}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: list-pods}
rules: [{apiGroups: [""], resources: [pods], verbs: [get, list]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: list-pods}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: list-pods}
subjects: [{kind: ServiceAccount, name: lister, namespace: default}]
---
apiVersion: v1
kind: Pod
metadata: {name: caller}
spec:
  serviceAccountName: lister
  terminationGracePeriodSeconds: 0
  containers: [{name: main, image: "xebec.local/curl:1", command: [/bin/busybox, sleep, "1000"]}]
"#;

const CREDENTIALS_DIR: &str = "/var/run/secrets/kubernetes.io/serviceaccount";

pub(crate) fn pod_calls_the_api_with_its_own_permissions(demo: &Demo) {
    let node = demo.dir().join("single/data/node");
    program_image::import("curl", Path::new("/usr/bin/curl"), &node).expect("the image is imported");
    demo.apply(CALLER);
    wait_for_object(demo, pod::KIND, "caller", is_ready);
    let call = |path: &str| {
        let curl =
            format!("/usr/bin/curl -sS --max-time 10 --cacert {CREDENTIALS_DIR}/ca.crt -w ' %{{http_code}}'");
        let token = format!("-H \"Authorization: Bearer $(cat {CREDENTIALS_DIR}/token)\"");
        exec_shell(demo, "caller", &format!("{curl} {token} https://kubernetes.default.svc{path}"))
    };
    eventually("the pod to list pods", TIMEOUT, || {
        let pods = call("/api/v1/namespaces/default/pods")?;
        ensure!(pods.ends_with(" 200") && pods.contains("\"caller\""), "{pods}");
        Ok(())
    });
    let error = call("/api/v1/namespaces/default/secrets").expect("the request succeeds");
    let message =
        "secrets is forbidden: User \\\"system:serviceaccount:default:lister\\\" cannot list resource";
    assert!(error.ends_with(" 403") && error.contains(message), "{error}");
    let environment = exec_shell(demo, "caller", "echo $KUBERNETES_SERVICE_HOST:$KUBERNETES_SERVICE_PORT")
        .expect("the command succeeds");
    assert_eq!(environment, "10.43.0.1:443\n");

    let ca_before = exec_shell(demo, "caller", &format!("cat {CREDENTIALS_DIR}/ca.crt")).expect("readable");
    let mut rotation = Command::new(programs::xebec());
    rotation.args(["rotate-keys", "--overlap=10s", "--data-dir"]).arg(demo.dir().join("single/data"));
    let mut rotation = KillOnDrop(rotation.spawn().expect("xebec starts"));
    while rotation.0.try_wait().expect("a child").is_none() {
        let pods = call("/api/v1/namespaces/default/pods").expect("no request fails during a rotation");
        assert!(pods.ends_with(" 200"), "{pods}");
    }
    assert!(rotation.0.wait().expect("it has ended").success());
    assert!(call("/api/v1/namespaces/default/pods").expect("the new token works").ends_with(" 200"));
    let ca_after = exec_shell(demo, "caller", &format!("cat {CREDENTIALS_DIR}/ca.crt")).expect("readable");
    assert!(ca_after != ca_before && ca_after.contains(ca_before.trim()), "the pod trusts both CAs");
    let pod = demo.api().get(pod::KIND, "default", "caller").expect("the pod exists");
    assert_eq!(pod["status"]["containerStatuses"][0]["restartCount"], 0);
    demo.xctl(&["delete", "pod", "caller"]).expect("the delete succeeds");
}
