//! Invalid manifests, requests and configurations. Each gets a one-line error that names the field and
//! the fix, and none causes a panic or a partial change.

use std::fs;
use std::net::TcpListener;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode, Output};

use expect_test::expect;
use xebec_tests::child_process::expect_failure;
use xebec_tests::masters::Masters;
use xebec_tests::{independent_tests, programs, suite};

/// Documents with all kinds of mistakes, between two valid ones.
const MANIFESTS: &str = r#"
apiVersion: v1
kind: ConfigMap
metadata: {name: good-one}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: unknown-field}
dta: {a: b}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: unknown-field-far-down}
spec:
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}}
    spec: {containers: [{name: c, image: x, whatever: []}]}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: wrong-type}
spec:
  replicas: three
  selector: {matchLabels: {a: b}}
  template:
    metadata: {labels: {a: b}}
    spec: {containers: [{name: c, image: x}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: Bad_Name}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: bad-label, labels: {"a b": "c d"}}
---
apiVersion: v1
kind: Pod
metadata: {name: no-image}
spec: {containers: [{name: c}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: lost, namespace: nowhere}
---
apiVersion: v1
kind: Confgmap
metadata: {name: unknown-kind}
---
apiVersion: v2
kind: ConfigMap
metadata: {name: unknown-version}
---
apiVersion: v1
kind: ConfigMap
---
kind: ConfigMap
metadata: {name: no-version}
---
just words
---
a: [1
---
apiVersion: v1
kind: Pod
metadata: {name: two-mistakes}
spec: {containers: [{name: c, image: x, ports: [{containerPort: 99999}], imagePullPolicy: Maybe}]}
---
apiVersion: v1
kind: ConfigMap
metadata: {name: good-two}
"#;

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        invalid_documents_are_reported_and_valid_ones_applied,
        empty_binary_and_oversized_manifests_are_rejected,
        invalid_configuration_is_reported_with_line_and_fix,
    ])
}

fn invalid_documents_are_reported_and_valid_ones_applied() {
    let masters = Masters::one();
    let output = apply(&masters, "all.yaml", MANIFESTS.as_bytes());
    assert_eq!(output.status.code(), Some(1));
    expect![[r#"
        configmap/good-one created
        configmap/good-two created
    "#]]
    .assert_eq(&redact_dir(&masters, &output.stdout));
    expect![[r#"
        error: configmap/unknown-field: ConfigMap "unknown-field" is invalid: dta: unknown field (did you mean "data"?)
        error: deployment.apps/unknown-field-far-down: Deployment.apps "unknown-field-far-down" is invalid: spec.template.spec.containers[0].whatever: unknown field
        error: deployment.apps/wrong-type: Deployment.apps "wrong-type" is invalid: spec.replicas: invalid type: string "three", expected i32
        error: configmap/Bad_Name: ConfigMap "Bad_Name" is invalid: metadata.name: Invalid value: "Bad_Name": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character (e.g. 'example.com', regex used for validation is '[a-z0-9]([-a-z0-9]*[a-z0-9])?(\.[a-z0-9]([-a-z0-9]*[a-z0-9])?)*')
        error: configmap/bad-label: ConfigMap "bad-label" is invalid: metadata.labels: Invalid value: "a b": name part must consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyName',  or 'my.name',  or '123-abc', regex used for validation is '([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9]'); metadata.labels: Invalid value: "c d": a valid label must be an empty string or consist of alphanumeric characters, '-', '_' or '.', and must start and end with an alphanumeric character (e.g. 'MyValue',  or 'my_value',  or '12345', regex used for validation is '(([A-Za-z0-9][-A-Za-z0-9_.]*)?[A-Za-z0-9])?')
        error: pod/no-image: Pod "no-image" is invalid: spec.containers[0].image: Required value
        error: configmap/lost: namespaces "nowhere" not found; `xctl get namespaces` lists the existing ones
        error: DIR/all.yaml: document 9 (line 47): unknown kind "Confgmap" in "v1": `xctl api-resources` lists all kinds
        error: DIR/all.yaml: document 10 (line 51): unknown kind "ConfigMap" in "v2": its apiVersion is v1
        error: configmap/: metadata.name: missing: use `xctl create` for generateName
        error: DIR/all.yaml: document 12 (line 58): apiVersion: missing
        error: DIR/all.yaml: document 13 (line 61): expected an object with apiVersion and kind, found a string
        error: DIR/all.yaml: document 14 (line 64): did not find expected ',' or ']'
        error: pod/two-mistakes: Pod "two-mistakes" is invalid: spec.containers[0].imagePullPolicy: Unsupported value: "Maybe": supported values: "Always", "IfNotPresent", "Never"; spec.containers[0].ports[0].containerPort: Invalid value: 99999: must be between 1 and 65535, inclusive
    "#]].assert_eq(&redact_dir(&masters, &output.stderr));
    expect![[r#"
        configmap/good-one
        configmap/good-two
        configmap/kube-root-ca.crt
    "#]]
    .assert_eq(
        &masters
            .xctl()
            .run(&["get", "configmaps,deployments,pods", "-o", "name"])
            .expect("the result is a list"),
    );
    masters.assert_healthy("m1");
}

fn empty_binary_and_oversized_manifests_are_rejected() {
    let masters = Masters::one();
    let large = format!(
        "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: large}}\ndata: {{a: {}}}\n",
        "x".repeat(3_000_000)
    );
    let deep = |levels: usize| {
        format!(
            "apiVersion: v1\nkind: ConfigMap\nmetadata: {{name: deep}}\ndata: {}{}\n",
            "{a: ".repeat(levels),
            "}".repeat(levels)
        )
    };
    let files: [(&str, Vec<u8>); 7] = [
        ("empty.yaml", Vec::new()),
        ("only-comments.yaml", b"# nothing\n---\n# more of it\n".to_vec()),
        ("large.yaml", large.clone().into_bytes()),
        ("deep.yaml", deep(90).into_bytes()),
        ("too-deep.yaml", deep(100).into_bytes()),
        ("deeper.yaml", deep(5_000).into_bytes()),
        ("noise.yaml", (0..=255).cycle().take(4096).collect()),
    ];
    let mut errors = String::new();
    for (name, bytes) in files {
        let output = apply(&masters, name, &bytes);
        assert_eq!((output.status.code(), output.stdout.len()), (Some(1), 0), "{name}");
        errors.push_str(&redact_dir(&masters, &output.stderr));
    }
    for args in
        [&["create", "-f", "DIR/large.yaml"][..], &["apply", "-f", "DIR/nowhere.yaml"], &["get", "podz"]]
    {
        let args: Vec<String> =
            args.iter().map(|arg| arg.replace("DIR", &masters.dir().display().to_string())).collect();
        let args: Vec<&str> = args.iter().map(String::as_str).collect();
        errors.push_str(&redact_dir(&masters, masters.xctl().expect_failure(&args).as_bytes()));
        errors.push('\n');
    }
    expect![[r#"
        error: no objects found in DIR/empty.yaml
        error: no objects found in DIR/only-comments.yaml
        error: configmap/large: the manifest has 3000104 bytes, more than the 262144 that `xctl apply` can store in its last-applied annotation: add --server-side
        error: configmap/deep: ConfigMap "deep" is invalid: data[a]: invalid type: map, expected a string
        error: configmap/deep: the object is nested more than 100 levels deep
        error: DIR/deeper.yaml: document 1 (line 4): more than 128 levels of nested lists and maps
        error: DIR/noise.yaml: line 1 has a zero byte, as in UTF-32 or in UTF-16 without a byte-order mark: save the file as UTF-8
        error: configmap/large: the object has 3000104 bytes; the limit is 1572864
        error: cannot read DIR/nowhere.yaml: No such file or directory (os error 2)
        error: unknown kind "podz" (did you mean "pods"?): `xctl api-resources` lists all kinds
    "#]].assert_eq(&errors);
    masters.assert_healthy("m1");
}

fn invalid_configuration_is_reported_with_line_and_fix() {
    let dir = tempfile::tempdir().expect("the directory is accessible");
    let occupied = TcpListener::bind("127.0.0.1:0").expect("the socket is bound");
    let occupied = occupied.local_addr().expect("an address is assigned");
    let master = format!(
        "name = \"m1\"\ndata_dir = \"{}/data\"\nclient_address = \"{occupied}\"\npeer_address = \"127.0.0.1:16444\"\n",
        dir.path().display()
    );
    let node = format!(
        "name = \"n1\"\ndata_dir = \"{}/data\"\naddress = \"127.0.0.1\"\nmasters = [\"127.0.0.1:1\"]\n",
        dir.path().display()
    );
    let cases = [
        ("master", format!("{master}boostrap = true\n")),
        ("master", format!("{master}[cluster]\nservice_cidr = \"10.43.0.0/24\"\n")),
        ("master", master.replace("127.0.0.1:16444", "localhost")),
        ("master", master.replace("name = \"m1\"\n", "")),
        ("master", master.replace("\"m1\"", "1")),
        ("master", format!("{master}join = [\n")),
        ("master", master.replace("data\"", "${NOWHERE}\"")),
        ("master", format!("{master}bootstrap = true\n")),
        ("master", master.replace(&occupied.to_string(), "192.0.2.1:6443")),
        ("master", master.replace(&occupied.to_string(), "127.0.0.1:16443")),
        ("node", format!("{node}lables = {{}}\n")),
        ("node", node.replace("[\"127.0.0.1:1\"]", "[]")),
        ("node", node.replace("\"127.0.0.1\"", "\"here\"")),
        ("node", node.clone()),
        ("node", format!("{node}token_file = \"/nowhere/token\"\n")),
    ];
    let mut errors = String::new();
    for (role, text) in cases {
        let config = dir.path().join("config.toml");
        fs::write(&config, text).expect("the file is written");
        errors.push_str(&startup_error(role, &config));
    }
    for role in ["master", "node"] {
        errors.push_str(&startup_error(role, &dir.path().join("nowhere.toml")));
        errors.push_str(&startup_error(role, dir.path()));
    }
    let errors =
        errors.replace(&dir.path().display().to_string(), "DIR").replace(&occupied.to_string(), "TAKEN");
    expect![[r#"
        error: DIR/config.toml: line 5 (boostrap = true): unknown field `boostrap`, expected one of `name`, `data_dir`, `client_address`, `peer_address`, `external_address`, `bootstrap`, `join`, `token_file`, `admin_kubeconfig`, `oidc`, `token_webhook`, `audit`, `encryption_provider_config`, `manifests_dir`, `allow_upgrades`, `cluster`
        error: DIR/config.toml: cluster.service_cidr = "10.43.0.0/24": expected a /16 of IPv4, or a /64 to /112 of IPv6
        error: DIR/config.toml: peer_address = "localhost": expected an IP address and a port, such as "10.0.0.1:6443"
        error: DIR/config.toml: missing field `name`
        error: DIR/config.toml: line 1 (name = 1): invalid type: integer `1`, expected a string
        error: DIR/config.toml: line 5 (join = [): unclosed array, expected `]`
        error: DIR/config.toml: ${NOWHERE}: environment variable NOWHERE is not set
        error: client_address = "TAKEN": Address already in use (os error 98): choose a free port on this host, or stop the process using it
        error: client_address = "192.0.2.1:6443": Cannot assign requested address (os error 99): set an address that this host has now
        error: this master has no data yet: set bootstrap = true on the master that creates the cluster, or join = ["host:port"] and token_file on all others
        error: DIR/config.toml: line 5 (lables = {}): unknown field `lables`, expected one of `name`, `data_dir`, `address`, `external_address`, `masters`, `token_file`, `images_dir`, `registries`, `registries_file`, `image_credential_provider`, `network`, `labels`, `taints`, `system_reserved`, `eviction`, `deleted_volume_hours`, `pod_pids_limit`, `fencing`, `kubelet`, `static_pods_dir`, `allowed_unsafe_sysctls`, `container_logs`, `cpu_manager_policy`, `enable_selinux`, `allow_upgrades`
        error: DIR/config.toml: masters: list at least one, such as ["10.0.0.1:6443"]
        error: DIR/config.toml: line 3 (address = "here"): invalid IP address syntax
        error: join: token_file: specify a file with a node token (`xctl token create`)
        error: /nowhere/token: No such file or directory (os error 2)
        error: DIR/nowhere.toml: No such file or directory (os error 2)
        error: DIR: Is a directory (os error 21)
        error: DIR/nowhere.toml: No such file or directory (os error 2)
        error: DIR: Is a directory (os error 21)
    "#]].assert_eq(&errors);
    assert!(!errors.contains("panicked"), "{errors}");
    let data_files: Vec<PathBuf> =
        ["data/log", "data/state", "data/meta.json"].iter().map(|name| dir.path().join(name)).collect();
    assert!(data_files.iter().all(|path| !path.exists()), "a failed start left data behind: {data_files:?}");
}

fn startup_error(role: &str, config: &Path) -> String {
    expect_failure(Command::new(programs::xebec()).args([role, "--config"]).arg(config))
}

fn apply(masters: &Masters, name: &str, bytes: &[u8]) -> Output {
    let path = masters.dir().join(name);
    fs::write(&path, bytes).expect("the file is written");
    masters.xctl().output(&["apply", "-f", &path.display().to_string()]).expect("xctl starts")
}

fn redact_dir(masters: &Masters, bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).replace(&masters.dir().display().to_string(), "DIR")
}
