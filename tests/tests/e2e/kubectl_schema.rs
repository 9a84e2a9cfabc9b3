//! The kubectl features that depend on the schema: validated apply, diff, replace, explain, strategic
//! merge patches and protobuf bodies. The cluster has one master and no nodes.

use std::process::ExitCode;

use xebec_json::{Value, json};
use xebec_tests::kubectl::Kubectl;
use xebec_tests::masters::Masters;
use xebec_tests::{suite, test_cases};

const WEB: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, labels: {app: web}}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: web:1
        ports:
        - {containerPort: 80, name: http}
        - {containerPort: 443, name: https}
        - {containerPort: 53, name: dns-tcp}
        env:
        - {name: A, value: '1'}
        - {name: B, value: '2'}
      - name: side
        image: side:1
";

/// As [`WEB`], without a port, a variable and a label, with a changed image and one more container.
const WEB_CHANGED: &str = "
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      containers:
      - name: web
        image: web:2
        ports:
        - {containerPort: 80, name: http}
        - {containerPort: 53, name: dns-tcp}
        env:
        - {name: B, value: '2'}
      - name: third
        image: third:1
      - name: side
        image: side:1
";

pub(crate) fn run_suite() -> ExitCode {
    suite::run(
        || Some(Masters::one()),
        test_cases![
            apply_rejects_unknown_fields,
            apply_is_idempotent,
            diff_shows_changes_inside_lists,
            apply_merges_three_ways,
            strategic_merge_patch_merges_lists_by_key,
            replace_and_create_take_whole_objects,
            explain_describes_fields,
            protobuf_bodies_are_accepted,
            both_clients_use_a_custom_kind,
            server_side_apply_takes_a_large_definition
        ],
    )
}

fn apply_rejects_unknown_fields(masters: &Masters) {
    let kubectl = masters.kubectl();
    let misspelled = WEB.replace("replicas:", "replcas:").replace("image: side:1", "imag: side:1");
    let error = kubectl.output(&["apply", "-f", "-"], &misspelled).expect("kubectl runs");
    let error = String::from_utf8_lossy(&error.stderr);
    let expected = r#"Deployment in version "v1" cannot be handled as a Deployment: strict decoding error: unknown field "spec.replcas", unknown field "spec.template.spec.containers[1].imag""#;
    assert!(error.contains("Error from server (BadRequest)") && error.contains(expected), "{error}");
    assert!(kubectl.run(&["get", "deployment", "web"]).is_err(), "nothing was created");
}

fn apply_is_idempotent(masters: &Masters) {
    let kubectl = masters.kubectl();
    assert_eq!(apply_manifest(&kubectl, WEB), "deployment.apps/web created\n");
    assert_eq!(apply_manifest(&kubectl, WEB), "deployment.apps/web unchanged\n");
}

fn diff_shows_changes_inside_lists(masters: &Masters) {
    let kubectl = masters.kubectl();
    apply_manifest(&kubectl, WEB);
    let diff = kubectl.output(&["diff", "-f", "-"], WEB_CHANGED).expect("kubectl runs");
    assert_eq!(diff.status.code(), Some(1), "{}", String::from_utf8_lossy(&diff.stderr));
    let diff = String::from_utf8(diff.stdout).expect("the output is UTF-8");
    for line in [
        "+        image: web:2",
        "-        image: web:1",
        "-          name: https",
        "+      - image: third:1",
    ] {
        assert!(diff.contains(line), "{line} is not in\n{diff}");
    }
}

fn apply_merges_three_ways(masters: &Masters) {
    let kubectl = masters.kubectl();
    apply_manifest(&kubectl, WEB);
    // The three-way merge keeps changes to fields that the manifest does not set.
    kubectl.run(&["scale", "deployment/web", "--replicas=5"]).expect("the scale succeeds");
    kubectl.run(&["annotate", "deployment/web", "by=hand"]).expect("the patch succeeds");

    assert_eq!(apply_manifest(&kubectl, WEB_CHANGED), "deployment.apps/web configured\n");
    assert_eq!(apply_manifest(&kubectl, WEB_CHANGED), "deployment.apps/web unchanged\n");
    let web = kubectl.json(&["get", "deployment", "web"]).expect("the object exists");
    assert_eq!(web["spec"]["replicas"], 2);
    assert_eq!(web["metadata"]["annotations"]["by"], "hand");
    assert_eq!(web["metadata"]["labels"], Value::Null);
    let containers = &web["spec"]["template"]["spec"]["containers"];
    assert_eq!(names(containers), ["web", "third", "side"]);
    assert_eq!(containers[0]["env"], json!([{"name": "B", "value": "2"}]));
}

fn apply_manifest(kubectl: &Kubectl, manifest: &str) -> String {
    kubectl.run_with_input(&["apply", "-f", "-"], manifest).expect("the manifest is applied")
}

fn names(items: &Value) -> Vec<&str> {
    items.as_array().into_iter().flatten().filter_map(|item| item["name"].as_str()).collect()
}

fn strategic_merge_patch_merges_lists_by_key(masters: &Masters) {
    let kubectl = masters.kubectl();
    apply_manifest(&kubectl, WEB_CHANGED);
    let patch = r#"{"spec": {"template": {"spec": {"containers": [
        {"name": "side", "$patch": "delete"}, {"name": "web", "env": [{"name": "C", "value": "3"}]}]}}}}"#;
    kubectl
        .run(&["patch", "deployment", "web", "--type=strategic", "-p", patch])
        .expect("the patch succeeds");
    kubectl.run(&["set", "image", "deployment/web", "third=third:2"]).expect("the command succeeds");
    let web = kubectl.json(&["get", "deployment", "web"]).expect("the object exists");
    let containers = &web["spec"]["template"]["spec"]["containers"];
    assert_eq!(names(containers), ["web", "third"]);
    assert_eq!(containers[1]["image"], "third:2");
    assert_eq!(names(&containers[0]["env"]), ["C", "B"]);

    let nameless = r#"{"spec": {"template": {"spec": {"containers": [{"image": "x"}]}}}}"#;
    let error = kubectl.expect_failure(&["patch", "deployment", "web", "-p", nameless]);
    let expected = "spec.template.spec.containers[0]: name: Required value";
    assert!(error.contains(expected), "{error}");
}

fn replace_and_create_take_whole_objects(masters: &Masters) {
    let kubectl = masters.kubectl();
    apply_manifest(&kubectl, WEB_CHANGED);
    // kubectl reads the resourceVersion first, and conflicts while the controller still writes the status.
    let replaced =
        masters.eventually("the replace succeeds", || kubectl.run_with_input(&["replace", "-f", "-"], WEB));
    assert_eq!(replaced, "deployment.apps/web replaced\n");
    let web = kubectl.json(&["get", "deployment", "web"]).expect("the object exists");
    assert_eq!(names(&web["spec"]["template"]["spec"]["containers"]), ["web", "side"]);
    let created = kubectl.run_with_input(&["create", "-f", "-"], &WEB.replace("name: web,", "name: other,"));
    assert_eq!(created.expect("the create succeeds"), "deployment.apps/other created\n");
}

fn explain_describes_fields(masters: &Masters) {
    let kubectl = masters.kubectl();
    let port = kubectl.run(&["explain", "pod.spec.containers.ports"]).expect("explain succeeds");
    for expected in [
        "KIND:       Pod\nVERSION:    v1\n\nFIELD: ports <[]ContainerPort>\n",
        "    A port that a container listens on.\n",
        "  containerPort\t<integer> -required-\n    The port number on the pod's IP address.\n",
        "  protocol\t<string>\n  enum: SCTP, TCP, UDP\n    The port's protocol. Defaults to TCP.\n",
    ] {
        assert!(port.contains(expected), "{expected} is not in\n{port}");
    }
    let containers = kubectl.run(&["explain", "pod.spec.containers"]).expect("explain succeeds");
    assert!(containers.contains("  name\t<string> -required-\n"), "{containers}");
    let policy =
        kubectl.run(&["explain", "deployment.spec.template.spec.restartPolicy"]).expect("explain succeeds");
    assert!(policy.contains("ENUM:\n    Always\n    Never\n    OnFailure\n"), "{policy}");
    for kind in ["ingresses.spec.rules.http.paths", "crd.spec.versions", "networkpolicies.spec", "hpa.spec"] {
        let stdout = kubectl.run(&["explain", kind]).expect("explain succeeds");
        assert!(stdout.contains("FIELDS:"), "{stdout}");
    }
    let unknown = kubectl.expect_failure(&["explain", "pod.spec.contianers"]);
    assert!(unknown.contains(r#"field "contianers" does not exist"#), "{unknown}");
}

/// These kubectl commands send their requests as protobuf.
fn protobuf_bodies_are_accepted(masters: &Masters) {
    let kubectl = masters.kubectl();
    for (args, expected) in [
        ("namespace shop", "namespace/shop"),
        ("configmap colors --from-literal=sky=blue", "configmap/colors"),
        ("secret generic password --from-literal=word=xyzzy", "secret/password"),
        ("serviceaccount robot", "serviceaccount/robot"),
        ("deployment front --image=front:1 --port=80 --replicas=2", "deployment.apps/front"),
        ("service clusterip front --tcp=80:8080", "service/front"),
        ("job once --image=once:1", "job.batch/once"),
        ("role reader --verb=get --resource=pods", "role.rbac.authorization.k8s.io/reader"),
        (
            "rolebinding readers --role=reader --serviceaccount=default:robot",
            "rolebinding.rbac.authorization.k8s.io/readers",
        ),
        ("quota small --hard=pods=3,cpu=1500m", "resourcequota/small"),
    ] {
        let args: Vec<&str> = ["create"].into_iter().chain(args.split(' ')).collect();
        assert_eq!(kubectl.run(&args).expect("the create succeeds"), format!("{expected} created\n"));
    }
    let get = |kind: &str, name: &str| kubectl.json(&["get", kind, name]).expect("the object exists");
    assert_eq!(get("secret", "password")["data"], json!({"word": "eHl6enk="}));
    let front = get("deployment", "front");
    let container = &front["spec"]["template"]["spec"]["containers"][0];
    assert_eq!((&front["spec"]["replicas"], &container["image"]), (&json!(2), &json!("front:1")));
    assert_eq!(container["ports"][0]["containerPort"], 80);
    assert_eq!(get("service", "front")["spec"]["ports"][0]["targetPort"], 8080);
    assert_eq!(get("quota", "small")["spec"]["hard"], json!({"cpu": "1500m", "pods": "3"}));
    assert_eq!(kubectl.run(&["auth", "can-i", "list", "pods"]).expect("the request succeeds"), "yes\n");
    let token = kubectl.run(&["create", "token", "robot"]).expect("a token is issued");
    assert_eq!(token.trim().split('.').count(), 3, "{token}");
}

/// A definition and an object of its kind, which is named like a built-in one.
const FERRY_SERVICE: &str = "
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: services.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Service, plural: services, shortNames: [ferry]}
  versions:
  - name: v1
    served: true
    storage: true
    additionalPrinterColumns: [{name: Boats, type: integer, jsonPath: .spec.boats}]
    subresources: {scale: {specReplicasPath: .spec.boats, statusReplicasPath: .status.boats}}
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            x-kubernetes-validations: [{rule: self.boats < 10, message: the harbor is full}]
            properties: {boats: {type: integer, default: 2, description: How many sail.}}
---
{apiVersion: example.com/v1, kind: Service, metadata: {name: north}, spec: {}}
";

fn both_clients_use_a_custom_kind(masters: &Masters) {
    let xctl = masters.xctl();
    let kubectl = masters.kubectl();
    let run = |line: &str| xctl.run(&line.split(' ').collect::<Vec<_>>()).expect(line);
    let file = masters.dir().join("ferry.yaml");
    std::fs::write(&file, FERRY_SERVICE).expect("the file is written");
    let apply = format!("apply -f {}", file.display());
    assert!(run(&apply).ends_with("service.example.com/north created\n"));
    assert!(run(&apply).ends_with("service.example.com/north unchanged\n"));
    assert_eq!(run("get ferry"), "NAME    BOATS\nnorth   2\n");
    assert!(run("why ferry/north").contains("reports no problems"));
    assert!(xctl.expect_failure(&["scale", "ferry/north", "--replicas=10"]).contains("the harbor is full"));
    run("scale ferry/north --replicas=3");
    let table = kubectl.run(&["get", "services.example.com"]).expect("the kind is served");
    assert_eq!(table, "NAME    BOATS\nnorth   3\n");
    assert!(kubectl.run(&["explain", "ferry.spec"]).expect("it has a schema").contains("How many sail."));
    run("delete crd services.example.com");
    assert!(xctl.expect_failure(&["get", "ferry"]).contains("unknown kind"));
}

fn server_side_apply_takes_a_large_definition(masters: &Masters) {
    let definition =
        FERRY_SERVICE.split("---").next().expect("a document").replace("example.com", "example.org");
    let apply = |manager: &str, text: &str| {
        let args = ["apply", "--server-side", "--field-manager", manager, "-f", "-"];
        masters.kubectl().run_with_input(&args, &definition.replace("How many sail.", text))
    };
    apply("first", &"x".repeat(300 << 10)).expect("no annotation limits its size");
    let conflict = apply("second", "Another text.").expect_err("the field has an owner").to_string();
    assert!(conflict.contains(r#"conflict with "first": .spec.versions"#), "{conflict}");
}
