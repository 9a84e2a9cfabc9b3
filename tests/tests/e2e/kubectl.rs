//! Unmodified kubectl against a master, with the admin kubeconfig.

use std::io::{BufRead as _, BufReader};
use std::process::{ExitCode, Stdio};

use expect_test::{Expect, expect};
use xebec_json::Value;
use xebec_tests::kubectl::Kubectl;
use xebec_tests::masters::Masters;
use xebec_tests::{independent_tests, suite};

const MANIFEST: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata:
  name: settings
  labels: {app: web}
data:
  color: green
---
apiVersion: v1
kind: Service
metadata:
  name: web
spec:
  selector: {app: web}
  ports: [{name: http, port: 80, targetPort: 8080}]
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        apply_reports_created_unchanged_and_configured,
        get_prints_tables_and_structured_output,
        watch_shows_every_change_and_the_deletion,
        discovery_lists_every_group_and_resource,
        service_account_token_allows_discovery_but_not_pods,
        verbs_of_typed_clients_work,
        dry_run_drain_evicts_no_pod,
    ])
}

/// Collapses whitespace in kubectl's output and replaces ages and cluster IPs with placeholders.
fn normalize(text: &str) -> String {
    let cell = |word: &str| {
        let number = word.trim_end_matches(['s', 'm', 'h', 'd']);
        let age =
            number.len() < word.len() && !number.is_empty() && number.chars().all(|c| c.is_ascii_digit());
        if age {
            "AGE".to_owned()
        } else if word.starts_with("10.43.") {
            "CLUSTER-IP".to_owned()
        } else {
            word.to_owned()
        }
    };
    text.lines().map(|line| line.split_whitespace().map(cell).collect::<Vec<_>>().join(" ") + "\n").collect()
}

fn assert_prints(kubectl: &Kubectl, args: &[&str], expected: Expect) {
    expected.assert_eq(&normalize(&kubectl.run(args).expect("the command succeeds")));
}

/// Starts a master that has the objects of [`MANIFEST`].
fn master_with_objects() -> Masters {
    let masters = Masters::one();
    masters
        .kubectl()
        .run_with_input(&["apply", "--validate=false", "-f", "-"], MANIFEST)
        .expect("the manifest is applied");
    masters
}

fn apply_reports_created_unchanged_and_configured() {
    let masters = Masters::one();
    let kubectl = masters.kubectl();
    let apply = &["apply", "--validate=false", "-f", "-"];
    for (text, expected) in [
        (MANIFEST.to_owned(), "configmap/settings created\nservice/web created\n"),
        (MANIFEST.to_owned(), "configmap/settings unchanged\nservice/web unchanged\n"),
        (MANIFEST.replace("green", "blue"), "configmap/settings configured\nservice/web unchanged\n"),
        (MANIFEST.to_owned(), "configmap/settings configured\nservice/web unchanged\n"),
    ] {
        assert_eq!(kubectl.run_with_input(apply, &text).expect("the manifest is applied"), expected);
    }
}

fn get_prints_tables_and_structured_output() {
    let masters = master_with_objects();
    let kubectl = masters.kubectl();
    assert_prints(
        &kubectl,
        &["get", "configmap,service", "-l", "app=web"],
        expect![[r#"
        NAME DATA AGE
        configmap/settings 1 AGE
    "#]],
    );
    assert_prints(
        &kubectl,
        &["get", "service", "web", "-o", "wide"],
        expect![[r#"
        NAME TYPE CLUSTER-IP EXTERNAL-IP PORT(S) AGE SELECTOR
        web ClusterIP CLUSTER-IP <none> 80/TCP AGE app=web
    "#]],
    );
    assert_prints(
        &kubectl,
        &["get", "namespaces", "-o", "name"],
        expect![[r#"
        namespace/default
        namespace/kube-node-lease
        namespace/kube-public
        namespace/kube-system
    "#]],
    );
    assert_prints(
        &kubectl,
        &["get", "cm", "settings", "-o", "jsonpath={.data.color}{\"\\n\"}"],
        expect![[r#"
        green
    "#]],
    );
    assert_prints(
        &kubectl,
        &["get", "cm", "-A", "-l", "app=web", "--show-labels"],
        expect![[r#"
        NAMESPACE NAME DATA AGE LABELS
        default settings 1 AGE app=web
    "#]],
    );
    let yaml = kubectl.run(&["get", "cm", "settings", "-o", "yaml"]).expect("the get succeeds");
    assert!(yaml.starts_with("apiVersion: v1\ndata:\n  color: green\nkind: ConfigMap\n"), "{yaml}");
    let list = kubectl.json(&["get", "cm", "-l", "app=web"]).expect("the JSON is valid");
    assert_eq!((&list["kind"], &list["items"][0]["kind"]), (&"List".into(), &"ConfigMap".into()));
}

fn watch_shows_every_change_and_the_deletion() {
    let masters = master_with_objects();
    let kubectl = masters.kubectl();
    let mut watch = kubectl.command(&["get", "cm", "-w", "--output-watch-events", "-l", "app=web"]);
    let mut watch = watch.stdin(Stdio::null()).spawn().expect("kubectl starts");
    let mut lines = BufReader::new(watch.stdout.take().expect("the stream is piped")).lines();
    let mut line = || {
        normalize(&lines.next().expect("the watch prints a line").expect("the output is UTF-8"))
            .trim_end()
            .to_owned()
    };
    assert_eq!((line(), line()), ("EVENT NAME DATA AGE".into(), "ADDED settings 1 AGE".into()));
    for (args, expected) in [
        (&["label", "cm", "settings", "tier=front"][..], "configmap/settings labeled\n"),
        (&["annotate", "cm", "settings", "note=a b"], "configmap/settings annotated\n"),
        (
            &["patch", "cm", "settings", "--type=merge", "-p", r#"{"data": {"size": "7"}}"#],
            "configmap/settings patched\n",
        ),
        (
            &["patch", "cm", "settings", "--type=json", "-p", r#"[{"op": "remove", "path": "/data/color"}]"#],
            "configmap/settings patched\n",
        ),
        (&["delete", "cm", "settings"], "configmap \"settings\" deleted from default namespace\n"),
    ] {
        assert_eq!(kubectl.run(args).expect("the command succeeds"), expected, "{args:?}");
    }
    let events: Vec<String> = (0..5).map(|_| line()).collect();
    assert_eq!(
        events,
        [
            "MODIFIED settings 1 AGE",
            "MODIFIED settings 1 AGE",
            "MODIFIED settings 2 AGE",
            "MODIFIED settings 1 AGE",
            "DELETED settings 1 AGE"
        ]
    );
    watch.kill().and_then(|()| watch.wait()).expect("the process exits");
    assert_eq!(
        kubectl.expect_failure(&["get", "cm", "settings"]),
        "Error from server (NotFound): configmaps \"settings\" not found"
    );
}

fn discovery_lists_every_group_and_resource() {
    let masters = Masters::one();
    let kubectl = masters.kubectl();
    assert_prints(
        &kubectl,
        &["api-versions"],
        expect![[r#"
        admissionregistration.k8s.io/v1
        apiextensions.k8s.io/v1
        apiregistration.k8s.io/v1
        apps/v1
        authentication.k8s.io/v1
        authorization.k8s.io/v1
        autoscaling/v1
        autoscaling/v2
        batch/v1
        certificates.k8s.io/v1
        coordination.k8s.io/v1
        discovery.k8s.io/v1
        events.k8s.io/v1
        flowcontrol.apiserver.k8s.io/v1
        metrics.k8s.io/v1beta1
        networking.k8s.io/v1
        node.k8s.io/v1
        policy/v1
        rbac.authorization.k8s.io/v1
        resource.k8s.io/v1
        scheduling.k8s.io/v1
        storage.k8s.io/v1
        storagemigration.k8s.io/v1
        v1
    "#]],
    );
    let resources = kubectl.run(&["api-resources", "-o", "name", "--verbs=list"]).expect("the get succeeds");
    let rows = xebec_kinds::resource_table::all();
    let measured = xebec_kinds::resource_table::metrics();
    assert_eq!(resources.lines().count(), rows.len() + measured.len(), "{resources}");
    assert_prints(
        &kubectl,
        &["api-resources", "--api-group=apps"],
        expect![[r#"
        NAME SHORTNAMES APIVERSION NAMESPACED KIND
        controllerrevisions apps/v1 true ControllerRevision
        daemonsets ds apps/v1 true DaemonSet
        deployments deploy apps/v1 true Deployment
        replicasets rs apps/v1 true ReplicaSet
        statefulsets sts apps/v1 true StatefulSet
    "#]],
    );
    let version = kubectl.json(&["version"]).expect("the version is available");
    assert_eq!(version["serverVersion"]["minor"], "37");
    assert_eq!(kubectl.run(&["get", "--raw", "/readyz"]).expect("the request succeeds"), "ok");
}

fn service_account_token_allows_discovery_but_not_pods() {
    let masters = Masters::one();
    let kubectl = masters.kubectl();
    let token = default_account_token(&kubectl);
    let get_with_token = |path: &str| {
        let url = format!("https://{}{path}", masters.client_address("m1"));
        curl(&masters, &[&url, "-H", &format!("Authorization: Bearer {token}")])
    };
    let (code, body) = get_with_token("/api/v1/namespaces/default/pods");
    assert_eq!((code.as_str(), body["reason"].as_str()), ("403", Some("Forbidden")));
    assert_eq!(get_with_token("/apis").0, "200");
}

fn verbs_of_typed_clients_work() {
    let masters = Masters::one();
    let kubectl = masters.kubectl();
    for (args, expected) in [
        (&["create", "namespace", "shop"][..], "namespace/shop created"),
        (&["create", "configmap", "c", "--from-literal=a=b"], "configmap/c created"),
        (&["create", "secret", "generic", "s", "--from-literal=a=b"], "secret/s created"),
        (&["create", "serviceaccount", "robot"], "serviceaccount/robot created"),
        (
            &["create", "deployment", "web", "--image=i", "--replicas=2", "--port=80"],
            "deployment.apps/web created",
        ),
        (&["create", "job", "once", "--image=i"], "job.batch/once created"),
        (
            &["create", "role", "r", "--verb=get,list", "--resource=pods"],
            "role.rbac.authorization.k8s.io/r created",
        ),
        (
            &["create", "rolebinding", "r", "--role=r", "--serviceaccount=default:robot"],
            "rolebinding.rbac.authorization.k8s.io/r created",
        ),
        (&["create", "quota", "q", "--hard=pods=3"], "resourcequota/q created"),
        (&["expose", "deployment", "web"], "service/web exposed"),
        (&["scale", "deployment/web", "--replicas=3"], "deployment.apps/web scaled"),
        (&["set", "image", "deployment/web", "i=j"], "deployment.apps/web image updated"),
    ] {
        assert_eq!(kubectl.run(args).expect("the command succeeds").trim_end(), expected, "{args:?}");
    }
}

fn dry_run_drain_evicts_no_pod() {
    let masters = Masters::one();
    let kubectl = masters.kubectl();
    let objects = r#"{"apiVersion": "v1", "kind": "List", "items": [
        {"apiVersion": "v1", "kind": "Node", "metadata": {"name": "n9"}},
        {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "lone"},
         "spec": {"nodeName": "n9", "containers": [{"name": "a", "image": "b"}]}}]}"#;
    kubectl.run_with_input(&["create", "-f", "-"], objects).expect("the create succeeds");
    let before = kubectl.json(&["get", "pod", "lone"]).expect("the get succeeds");
    let stdout = kubectl.run(&["drain", "n9", "--dry-run=server", "--force"]).expect("the command succeeds");
    assert_eq!(stdout.lines().last(), Some("node/n9 drained (server dry run)"), "{stdout}");
    let after = kubectl.json(&["get", "pod", "lone"]).expect("the object exists");
    assert_eq!(after["metadata"]["uid"], before["metadata"]["uid"]);
    assert_eq!(after["metadata"].get("deletionTimestamp"), None);
}

/// A token of the ServiceAccount `default`.
fn default_account_token(kubectl: &Kubectl) -> String {
    kubectl.run(&["create", "token", "default"]).expect("a token is issued").trim().to_owned()
}

/// Sends a request over HTTP/1.1. Returns the status code and the body.
fn curl(masters: &Masters, args: &[&str]) -> (String, Value) {
    let ca = masters.master_dir("m1").join("data/pki/ca.crt");
    let mut command = std::process::Command::new("curl");
    command.args(["--http1.1", "--silent", "--show-error", "--write-out", "\n%{http_code} %{http_version}"]);
    let output = command.arg("--cacert").arg(ca).args(args).output().expect("curl starts");
    let stdout = String::from_utf8(output.stdout).expect("the output is UTF-8");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let (body, end) = stdout.rsplit_once('\n').expect("the code comes last");
    let (code, version) = end.split_once(' ').expect("curl prints the code and the version");
    assert_eq!(version, "1.1");
    (code.to_owned(), serde_json::from_str(body).unwrap_or_default())
}
