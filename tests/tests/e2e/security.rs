//! Authentication and authorization on a master. A refused client gets a one-line error, the master logs
//! the refusal, and nothing changes. Also file permissions and listening ports.

use std::fs;
use std::io::{Read as _, Write as _};
use std::net::TcpStream;
use std::path::Path;
use std::process::{Command, ExitCode};
use std::time::{Duration, Instant};

use anyhow::ensure;
use expect_test::expect;
use xebec_json::{Value, json};
use xebec_tests::child_process::expect_failure;
use xebec_tests::masters::Masters;
use xebec_tests::permissions::{assert_private, permission_bits, write_private};
use xebec_tests::programs;
use xebec_tests::waiting::eventually;
use xebec_tests::xctl::Xctl;
use xebec_tests::{grpcurl, independent_tests, suite};

pub(crate) fn run_suite() -> ExitCode {
    suite::run_side_by_side(independent_tests![
        join_without_a_valid_token_is_refused,
        unauthenticated_client_is_refused,
        unauthorized_user_gets_the_kubernetes_error,
        peer_port_admits_only_masters,
        running_master_issues_a_new_admin_kubeconfig,
        data_files_are_private,
        a_master_listens_on_two_ports_and_both_speak_tls_only,
    ])
}

fn join_without_a_valid_token_is_refused() {
    let masters = Masters::one();
    let other = Masters::one();
    let token = |masters: &Masters, args: &[&str]| {
        let created = masters.xctl().run(&[&["token", "create"], args].concat()).expect("a token is issued");
        created.trim().to_owned()
    };
    let expired = [token(&masters, &["--ttl", "1s"]), token(&masters, &["--master", "--ttl", "1s"])];
    let node = token(&masters, &[]);
    let master = token(&masters, &["--master"]);
    let foreign = token(&other, &["--master"]);
    let created = Instant::now();
    let before = membership(&masters);
    let cases = [
        ("a wrong secret", "node", with_another_secret(&node)),
        ("a wrong secret", "master", with_another_secret(&master)),
        ("a token for nodes", "master", node),
        ("a token for masters", "node", master),
        ("another cluster's", "node", foreign.clone()),
        ("another cluster's", "master", foreign),
        ("no token", "node", "please".to_owned()),
        ("no token", "master", "please".to_owned()),
        ("expired", "node", expired[0].clone()),
        ("expired", "master", expired[1].clone()),
    ];
    eventually("the expiry of two tokens", Duration::from_secs(3), || {
        ensure!(created.elapsed() > Duration::from_secs(1), "the tokens are valid for one second");
        Ok(())
    });
    let stderr: Vec<String> = cases
        .iter()
        .map(|(case, role, token)| format!("{case}, {role}: {}", join_error(&masters, role, token)))
        .collect();
    expect![[r#"
        a wrong secret, node: error: join: MASTER: the token is unknown: create a new one with `xctl token create`
        a wrong secret, master: error: join: MASTER: the token is unknown: create a new one with `xctl token create`
        a token for nodes, master: error: join: MASTER: this is a node token, but a master token is needed
        a token for masters, node: error: join: MASTER: this is a master token, but a node token is needed
        another cluster's, node: error: join: MASTER: the token belongs to a different cluster: the CA hash does not match
        another cluster's, master: error: join: MASTER: the token belongs to a different cluster: the CA hash does not match
        no token, node: error: join: DIR/token: a join token looks like xbc1<64 hex digits>.<id>.<secret>: copy the whole token
        no token, master: error: join: DIR/token: a join token looks like xbc1<64 hex digits>.<id>.<secret>: copy the whole token
        expired, node: error: join: MASTER: the token has expired: create a new one with `xctl token create`
        expired, master: error: join: MASTER: the token has expired: create a new one with `xctl token create`
    "#]].assert_eq(&stderr.concat());
    expect![[r#"
        refused a joining node: the token is unknown: create a new one with `xctl token create` from=Some(CLIENT node="x1"
        refused a joining master: the token is unknown: create a new one with `xctl token create` from=Some(CLIENT name="x1"
        refused a joining master: this is a node token, but a master token is needed from=Some(CLIENT name="x1"
        refused a joining node: this is a master token, but a node token is needed from=Some(CLIENT node="x1"
        refused: the TLS handshake failed from=CLIENT error=received fatal alert: HandshakeFailure
        refused a joining node: the token has expired: create a new one with `xctl token create` from=Some(CLIENT node="x1"
        refused a joining master: the token has expired: create a new one with `xctl token create` from=Some(CLIENT name="x1"
    "#]].assert_eq(&refusals_in_the_log(&masters));
    assert_eq!(membership(&masters), before, "no host joined and nothing was written");
}

/// Returns the token with its last four digits changed.
fn with_another_secret(token: &str) -> String {
    let (prefix, last) = token.split_at(token.len() - 4);
    format!("{prefix}{}", if last == "0000" { "1111" } else { "0000" })
}

/// Starts a master or a node that joins with this token, and returns its error.
fn join_error(masters: &Masters, role: &str, token: &str) -> String {
    let dir = tempfile::tempdir().expect("the directory is accessible");
    let config = dir.path().join("config.toml");
    let file = dir.path().join("token");
    write_private(&file, token);
    let address = masters.client_address("m1");
    let role_config = match role {
        "master" => format!(
            "client_address = \"127.0.0.1:16443\"\npeer_address = \"127.0.0.1:16444\"\njoin = [{address:?}]\n"
        ),
        _ => format!("address = \"127.0.0.1\"\nmasters = [{address:?}]\n"),
    };
    let data = dir.path().join("data");
    fs::write(&config, format!("name = \"x1\"\ndata_dir = {data:?}\ntoken_file = {file:?}\n{role_config}"))
        .expect("the file is written");
    let stderr = expect_failure(Command::new(programs::xebec()).args([role, "--config"]).arg(&config));
    stderr.replace(&dir.path().display().to_string(), "DIR").replace(&address, "MASTER")
}

/// Returns the state that a successful join would change.
fn membership(masters: &Masters) -> (Value, Value, Value) {
    let status = masters.xctl().json(&["cluster", "status"]).expect("the status is available");
    let read =
        |case: &str| masters.xctl().json(&["get", case]).expect("the result is a list")["items"].clone();
    (status["masters"][0]["name"].clone(), read("nodes"), read("certificatesigningrequests"))
}

fn unauthenticated_client_is_refused() {
    let masters = Masters::one();
    let other = Masters::one();
    let strangers = [
        ("another CA's certificate", other.admin_config()["users"][0]["user"].clone()),
        ("no certificate", json!({})),
        ("no token of ours", json!({"token": "rubbish"})),
        ("another cluster's token", json!({"token": unprivileged_token(&other)})),
    ];
    let stderr: Vec<String> = strangers
        .into_iter()
        .map(|(case, user)| {
            let stderr = xctl_as(&masters, user).expect_failure(&["create", "configmap", "stranger"]);
            format!("{case}: {}\n", stderr.replace(&masters.client_address("m1"), "MASTER"))
        })
        .collect();
    expect![[r#"
        another CA's certificate: error: the server rejected the client certificate: connection error: received fatal alert: UnknownCA; use a kubeconfig for this cluster with a valid certificate or token
        no certificate: error: Unauthorized: no credentials: present a client certificate of this cluster's CA, or a bearer token; use a kubeconfig for this cluster with a valid certificate or token
        no token of ours: error: Unauthorized: invalid bearer token: it is not a JWT; use a kubeconfig for this cluster with a valid certificate or token
        another cluster's token: error: Unauthorized: invalid bearer token: it was not signed by this cluster; use a kubeconfig for this cluster with a valid certificate or token
    "#]].assert_eq(&stderr.concat());
    let log = refusals_in_the_log(&masters);
    for line in [
        "refused: the TLS handshake failed from=CLIENT error=invalid peer certificate: UnknownIssuer\n",
        "refused: not authenticated peer=\"CLIENT error=Unauthorized: no credentials: ",
        "refused: not authenticated peer=\"CLIENT error=Unauthorized: invalid bearer token: it is not a JWT\n",
        "invalid bearer token: it was not signed by this cluster\n",
    ] {
        assert!(log.contains(line), "{line}is not in:\n{log}");
    }
    assert_config_map_absent(&masters, "stranger");
}

fn unauthorized_user_gets_the_kubernetes_error() {
    let masters = Masters::one();
    let unprivileged = xctl_as(&masters, json!({"token": unprivileged_token(&masters)}));
    let stderr: Vec<String> = [
        &["get", "pods"][..],
        &["get", "secrets", "-A"],
        &["create", "configmap", "mine"],
        &["delete", "namespace", "default"],
        &["token", "create", "--master"],
    ]
    .into_iter()
    .map(|args| format!("{}\n", unprivileged.expect_failure(args)))
    .collect();
    expect![[r#"
        error: pods is forbidden: User "system:serviceaccount:default:poor" cannot list resource "pods" in API group "" in the namespace "default"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: secrets is forbidden: User "system:serviceaccount:default:poor" cannot list resource "secrets" in API group "" at the cluster scope; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: configmaps is forbidden: User "system:serviceaccount:default:poor" cannot create resource "configmaps" in API group "" in the namespace "default"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: namespaces "default" is forbidden: User "system:serviceaccount:default:poor" cannot delete resource "namespaces" in API group "" in the namespace "default"; ask the cluster administrator for a role binding, or use another user's --kubeconfig
        error: User "system:serviceaccount:default:poor" may not create join tokens: only members of system:masters may; ask the cluster administrator for a role binding, or use another user's --kubeconfig
    "#]].assert_eq(&stderr.concat());
    expect![[r#"
        refused: not authorized audit_id=ID user="system:serviceaccount:default:poor" pods is forbidden: User "system:serviceaccount:default:poor" cannot list resource "pods" in API group "" in the namespace "default"
        refused: not authorized audit_id=ID user="system:serviceaccount:default:poor" secrets is forbidden: User "system:serviceaccount:default:poor" cannot list resource "secrets" in API group "" at the cluster scope
        refused: not authorized audit_id=ID user="system:serviceaccount:default:poor" configmaps is forbidden: User "system:serviceaccount:default:poor" cannot create resource "configmaps" in API group "" in the namespace "default"
        refused: not authorized audit_id=ID user="system:serviceaccount:default:poor" namespaces "default" is forbidden: User "system:serviceaccount:default:poor" cannot get resource "namespaces" in API group "" in the namespace "default"
        refused: not authorized audit_id=ID user="system:serviceaccount:default:poor" namespaces "default" is forbidden: User "system:serviceaccount:default:poor" cannot delete resource "namespaces" in API group "" in the namespace "default"
        refused: User "system:serviceaccount:default:poor" may not create join tokens: only members of system:masters may
    "#]].assert_eq(&refusals_in_the_log(&masters));
    assert_config_map_absent(&masters, "mine");
}

fn peer_port_admits_only_masters() {
    let masters = Masters::one();
    masters.write_admin_credentials();
    let pki = masters.master_dir("m1").join("data/pki");
    let term =
        || masters.xctl().json(&["cluster", "status"]).expect("the status is available")["term"].clone();
    let before = term();

    let admin = masters.admin_config()["users"][0]["user"].clone();
    for (user, alert) in [(json!({}), "CertificateRequired"), (admin, "AccessDenied")] {
        let mut stranger = masters.admin_config();
        stranger["clusters"][0]["cluster"]["server"] =
            format!("https://{}", masters.peer_address("m1")).into();
        stranger["clusters"][0]["cluster"]["extensions"] = json!([]);
        stranger["users"][0]["user"] = user;
        let path = masters.dir().join("stranger.kubeconfig");
        write_private(&path, &stranger.to_string());
        let stderr = Xctl::new(&path).expect_failure(&["get", "pods"]);
        assert!(stderr.contains(&format!("received fatal alert: {alert}")), "{stderr}");
    }
    // A master's certificate is accepted: this call fails only because the request is empty.
    let stderr = peer_call_error(&masters, "Raft/Vote", &pki.join("peer.crt"), &pki.join("peer.key"));
    assert!(stderr.contains("Message: envelope: missing"), "{stderr}");

    let log = refusals_in_the_log(&masters);
    for line in [
        "refused: the TLS handshake failed from=CLIENT error=peer sent no certificates\n",
        "refused on the peers' port: not a master user=\"xebec-admin\"\n",
        "refused: the TLS handshake failed from=CLIENT error=invalid peer certificate: ApplicationVerificationFailure\n",
    ] {
        assert!(log.contains(line), "{line}is not in:\n{log}");
    }
    assert_eq!(term(), before, "the Raft term is unchanged");
}

fn running_master_issues_a_new_admin_kubeconfig() {
    let mut masters = Masters::one();
    let config = masters.config_path("m1");
    let next = masters.dir().join("next.kubeconfig");
    let kubeconfig_command = || {
        let mut command = Command::new(programs::xebec());
        command.args(["kubeconfig", "--config"]).arg(&config).arg("--output").arg(&next);
        command
    };
    let output = kubeconfig_command().output().expect("xebec starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    assert_eq!(String::from_utf8_lossy(&output.stdout), format!("{}\n", next.display()));
    assert_eq!(permission_bits(&next), 0o600);
    let text = fs::read_to_string(&next).expect("the file exists");
    let created: Value = serde_json::from_str(&text).expect("the JSON is valid");
    let old = masters.admin_config();
    let new = created;
    assert_eq!(new["clusters"], old["clusters"]);
    assert_ne!(new["users"][0]["user"]["client-key-data"], old["users"][0]["user"]["client-key-data"]);
    for xctl in [masters.xctl(), Xctl::new(&next)] {
        xctl.run(&["token", "create", "--master"]).expect("both kubeconfigs have admin rights");
    }
    masters.kill("m1");
    let stderr = expect_failure(&mut kubeconfig_command());
    assert!(stderr.contains("error: the master m1 does not answer at peer_address = "), "{stderr}");
    assert!(stderr.contains(": check that it is running on this host"), "{stderr}");
    assert_eq!(fs::read_to_string(&next).expect("the file exists"), text);
}

/// Sends an empty request to the peer port with grpcurl and returns the error.
fn peer_call_error(masters: &Masters, method: &str, certificate: &Path, key: &Path) -> String {
    let protos = Path::new(env!("CARGO_MANIFEST_DIR")).join("../proto");
    let output = Command::new(grpcurl::install())
        .arg("-import-path")
        .arg(protos)
        .args(["-proto", "xebec/raft/v1/raft.proto", "-cacert", "ca.crt", "-cert"])
        .arg(certificate)
        .arg("-key")
        .arg(key)
        .args(["-d", "{}", &masters.peer_address("m1"), &format!("xebec.raft.v1.{method}")])
        .current_dir(masters.dir())
        .output()
        .expect("grpcurl starts");
    assert!(!output.status.success(), "{method} must fail");
    String::from_utf8_lossy(&output.stderr).into_owned()
}

fn assert_config_map_absent(masters: &Masters, name: &str) {
    let stderr = masters.xctl().expect_failure(&["get", "configmap", name]);
    assert!(stderr.contains("not found"), "{stderr}");
}

/// Returns a token of a ServiceAccount that has no role bindings.
fn unprivileged_token(masters: &Masters) -> String {
    let manifest = masters.dir().join("account.yaml");
    fs::write(&manifest, "{apiVersion: v1, kind: ServiceAccount, metadata: {name: poor}}")
        .expect("the file is written");
    masters.xctl().run(&["apply", "-f", &manifest.display().to_string()]).expect("the create succeeds");
    let request = json!({
        "target": {"resource": "serviceaccounts", "namespace": "default", "name": "poor", "subresource": "token"},
        "object": {"struct": {"apiVersion": "authentication.k8s.io/v1", "kind": "TokenRequest", "spec": {}}},
    });
    masters.write_admin_credentials();
    let output = Command::new(grpcurl::install())
        .args(["-cacert", "ca.crt", "-cert", "admin.crt", "-key", "admin.key", "-d", &request.to_string()])
        .args([&masters.client_address("m1"), "xebec.v1.Resources/Create"])
        .current_dir(masters.dir())
        .output()
        .expect("grpcurl starts");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let answer: Value = serde_json::from_slice(&output.stdout).expect("the JSON is valid");
    answer["object"]["struct"]["status"]["token"].as_str().expect("a token is issued").to_owned()
}

/// Returns `xctl` with the credentials of `user`. It still trusts the cluster's CA.
fn xctl_as(masters: &Masters, user: Value) -> Xctl {
    let mut config = masters.admin_config();
    config["users"][0]["user"] = user;
    let path = masters.dir().join("somebody.kubeconfig");
    write_private(&path, &config.to_string());
    Xctl::new(&path)
}

/// Returns the distinct refusals in the master's log, without timestamps, ports and audit IDs.
fn refusals_in_the_log(masters: &Masters) -> String {
    let log = masters.log("m1");
    let mut lines = Vec::new();
    for line in log.lines().filter_map(|line| line.split_once("refused")) {
        let words: Vec<String> = line.1.split(' ').map(redact_word).collect();
        let line = format!("refused{}\n", words.join(" "));
        if !lines.contains(&line) {
            lines.push(line);
        }
    }
    lines.concat()
}

fn redact_word(word: &str) -> String {
    match word.split_once("127.0.0.1:") {
        Some((before, _)) => format!("{before}CLIENT"),
        None if word.starts_with("audit_id=") => "audit_id=ID".to_owned(),
        None => word.to_owned(),
    }
}

fn data_files_are_private() {
    let masters = Masters::three();
    let mut files = vec![masters.kubeconfig()];
    for name in masters.names() {
        // A running master replaces its files.
        masters.freeze(&name);
        collect_files_of_private_dirs(&masters.data_dir(&name), &mut files);
    }
    assert!(files.len() > 3 * 8, "expected keys and databases: {files:?}");
    assert_private(&files);
}

/// Collects all files under `dir` and asserts that every directory has mode 0700.
fn collect_files_of_private_dirs(dir: &Path, files: &mut Vec<std::path::PathBuf>) {
    assert_eq!(permission_bits(dir), 0o700, "{}", dir.display());
    for entry in fs::read_dir(dir).expect("the directory is accessible") {
        let path = entry.expect("the entry is readable").path();
        if path.is_dir() { collect_files_of_private_dirs(&path, files) } else { files.push(path) }
    }
}

fn a_master_listens_on_two_ports_and_both_speak_tls_only() {
    let masters = Masters::one();
    let ports = [masters.client_address("m1"), masters.peer_address("m1")];
    let sockets = Command::new("ss").args(["-Hltnp"]).output().expect("ss starts");
    let sockets = String::from_utf8(sockets.stdout).expect("the output is UTF-8");
    let pid = format!("pid={},", masters.pid("m1"));
    let mut open: Vec<&str> = sockets
        .lines()
        .filter(|line| line.contains(&pid))
        .filter_map(|line| line.split_whitespace().nth(3))
        .collect();
    open.sort_unstable();
    assert_eq!(open, ports, "the master listens on no other port");
    for port in ports {
        let mut plain = TcpStream::connect(&port).expect("the connection opens");
        plain.set_read_timeout(Some(Duration::from_secs(10))).expect("the timeout is set");
        plain.write_all(b"PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n\0\0\0\x04\0\0\0\0\0").expect("the write succeeds");
        let mut answer = Vec::new();
        // The connection may be reset once the alert is sent.
        let _ = plain.read_to_end(&mut answer);
        let is_alert = answer.first() == Some(&0x15);
        assert!(answer.is_empty() || is_alert, "{port} answers plain HTTP/2: {answer:?}");
    }
}
