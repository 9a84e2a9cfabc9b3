//! Tests for programs that end because the API, a server, a file system or their own parser of options refuses them.

use expect_test::expect;
use xebec_json::{Value, json};

use super::{Situation, node, pod_with_state, ready};

fn crashing(line: &str, edit: impl FnOnce(&mut Value)) -> Situation {
    let mut pod = pod_with_state("web", &json!({"terminated": {"exitCode": 1}}), &json!({}));
    edit(&mut pod["spec"]);
    Situation::default().with(node("n1", "2", "4Gi")).with(pod).log(&[line])
}

/// The pod may not list all pods, and the ClusterRole `reader` would allow that.
fn forbidden(account: &str) -> Situation {
    let line = format!(
        r#"User "system:serviceaccount:default:{account}" cannot list resource "pods" in API group "" at the cluster scope"#
    );
    let role = |name: &str, resource: &str| {
        json!({"kind": "ClusterRole", "metadata": {"name": name},
            "rules": [{"apiGroups": [""], "resources": [resource], "verbs": ["*"]}]})
    };
    let situation = crashing(&line, |spec| spec["serviceAccountName"] = account.into());
    situation.with(role("reader", "pods")).with(role("other", "nodes"))
}

/// Binds the account `bot` of the namespace `home`, in `scope` or in the whole cluster.
fn binding(scope: Option<&str>, role: &str, home: &str) -> Value {
    let kind = if scope.is_some() { "RoleBinding" } else { "ClusterRoleBinding" };
    json!({"kind": kind, "metadata": {"name": "bot", "namespace": scope},
        "roleRef": {"kind": "ClusterRole", "name": role},
        "subjects": [{"kind": "ServiceAccount", "name": "bot", "namespace": home}]})
}

#[test]
fn a_binding_is_nearly_right() {
    forbidden("bot").with(binding(None, "reader", "tools")).check("Pod/web", &expect![[r#"Pod web does not stay up: its container web is not allowed to list pods at the cluster scope as ServiceAccount bot, and ClusterRoleBinding bot allows that to the account of that name in namespace tools; give that binding a subject with the namespace default. Its log ends with: User "system:serviceaccount:default:bot" cannot list resource "pods" in API group "" at the cluster scope."#]]);
    forbidden("bot").with(binding(Some("default"), "reader", "default")).check("Pod/web", &expect![[r#"Pod web does not stay up: its container web is not allowed to list pods at the cluster scope as ServiceAccount bot, and its RoleBinding bot allows that only in namespace default; grant the permission with `xctl create clusterrole bot-pods --verb get,list,watch --resource pods` and `xctl create clusterrolebinding bot-pods --clusterrole bot-pods --serviceaccount default:bot`. Its log ends with: User "system:serviceaccount:default:bot" cannot list resource "pods" in API group "" at the cluster scope."#]]);
    forbidden("bot").with(binding(None, "raeder", "default")).check("Pod/web", &expect![[r#"Pod web does not stay up: its container web is not allowed to list pods at the cluster scope as ServiceAccount bot, and its ClusterRoleBinding bot refers to the ClusterRole raeder, which does not exist; create that ClusterRole, or create the binding again with another roleRef. Its log ends with: User "system:serviceaccount:default:bot" cannot list resource "pods" in API group "" at the cluster scope."#]]);
    forbidden("default").with(binding(None, "reader", "default")).check("Pod/web", &expect![[r#"Pod web does not stay up: its container web is not allowed to list pods at the cluster scope as ServiceAccount default, and ClusterRoleBinding bot allows that to the ServiceAccount bot; if that account is meant, set serviceAccountName: bot in the pod's spec. Its log ends with: User "system:serviceaccount:default:default" cannot list resource "pods" in API group "" at the cluster scope."#]]);
}

#[test]
fn a_binding_of_another_role_is_not_blamed() {
    let with_binding = forbidden("bot").with(binding(None, "other", "tools"));
    assert_eq!(with_binding.explain("Pod", "web"), forbidden("bot").explain("Pod", "web"));
}

#[test]
fn a_role_allows_only_some_names() {
    let cause = |object: &str, verb: &str, home: &str| {
        let line = format!(
            r#"{object} is forbidden: User "system:serviceaccount:default:bot" cannot {verb} resource "pods" in API group """#
        );
        let role = json!({"kind": "ClusterRole", "metadata": {"name": "reader"},
            "rules": [
                {"apiGroups": [""], "resources": ["pods"], "resourceNames": ["db"], "verbs": ["*"]},
                {"apiGroups": ["*"], "resources": ["*"], "resourceNames": ["queue", "db"], "verbs": ["list"]}]});
        let situation = crashing(&line, |spec| spec["serviceAccountName"] = "bot".into());
        let mut explanation = situation.with(role).with(binding(None, "reader", home)).explain("Pod", "web");
        explanation
            .reasons
            .remove(0)
            .split_once("ServiceAccount bot")
            .expect("the account is named")
            .1
            .to_owned()
    };
    let only_db = ", and its ClusterRoleBinding bot allows that only for the resourceNames db.";
    assert_eq!(cause("pods", "list", "default"), only_db.replace("db", "db and queue"));
    assert_eq!(cause(r#"pods "cache""#, "get", "default"), only_db);
    assert_eq!(cause(r#"pods "cache""#, "get", "tools"), ".", "another subject alone would not help");
    assert!(cause(r#"pods "db""#, "get", "tools").ends_with("the account of that name in namespace tools."));
}

#[test]
fn a_database_keeps_its_first_password() {
    let installed = |secret_created_at: &str| {
        let mut database = ready("db");
        let source = json!({"secretKeyRef": {"name": "db", "key": "password"}});
        database["spec"]["containers"][0]["env"] =
            json!([{"name": "POSTGRES_PASSWORD", "valueFrom": source}]);
        database["spec"]["volumes"] =
            json!([{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]);
        crashing("FATAL: password authentication failed", |_| ())
            .with(database)
            .with(json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "data", "namespace": "default"}}))
            .with(json!({"kind": "Secret", "data": {"password": "eA=="},
                "metadata": {"name": "db", "namespace": "default", "creationTimestamp": secret_created_at}}))
    };
    let together = "2026-11-24T10:00:02Z";
    installed(together).check("Pod/web", &expect!["Pod web does not stay up: its container web exits with code 1 after printing: FATAL: password authentication failed; fix this error (`xctl logs web -c web` shows the full log)."]);
    installed("2026-11-24T10:05:00Z").check("Pod/web", &expect!["Pod web does not stay up: its container web cannot log in, and the key password of Secret db is newer than the claim data, whose database keeps its first password; set the new password in the database, or put the old one back into the Secret. Its log ends with: FATAL: password authentication failed."]);
    let rotated =
        installed(together).changed("Secret/db", "data.password", ["(old value)", "(new value)"], 60);
    assert!(rotated.explain("Pod", "web").reasons[0].contains("is newer than the claim data"));
}

#[test]
fn an_option_and_its_value_are_one_argument() {
    let started =
        |line, argument: &str| crashing(line, |spec| spec["containers"][0]["args"] = json!([argument]));
    started("flag provided but not defined: -port 8080", "--port 8080").check("Pod/web", &expect!["Pod web does not stay up: its container web gets --port and its value as one argument, because no shell splits them; make --port and the value two items of the list. Its log ends with: flag provided but not defined: -port 8080."]);
    started("unknown flag: --title", "--title=my shop").check("Pod/web", &expect!["Pod web does not stay up: its container web exits with code 1 after printing: unknown flag: --title; fix this error (`xctl logs web -c web` shows the full log)."]);
}

fn service(name: &str, port: u16) -> Value {
    json!({"kind": "Service", "metadata": {"name": name, "namespace": "default"},
        "spec": {"type": "ExternalName", "ports": [{"port": port}]}})
}

fn with_variables(line: &str, variables: &[[&str; 2]]) -> Situation {
    let env = Vec::from_iter(variables.iter().map(|[name, value]| json!({"name": name, "value": value})));
    crashing(line, |spec| spec["containers"][0]["env"] = env.into())
}

#[test]
fn a_variable_names_localhost_instead_of_a_service() {
    let refused =
        || with_variables("URLError: Connection refused", &[["AUTH_URL", "http://localhost:8081/v1"]]);
    refused().with(service("auth", 8081)).check("Pod/web", &expect!["Pod web does not stay up: its container web is refused, and its variable AUTH_URL names port 8081 of localhost, which is its own pod; name the Service auth there, which has that port. Its log ends with: URLError: Connection refused."]);
    assert_eq!(refused().with(service("auth", 80)).explain("Pod", "web"), refused().explain("Pod", "web"));
}

#[test]
fn a_proxy_gets_the_requests_for_a_service() {
    let proxied = |exceptions| {
        let variables = [
            ["API", "http://api.default.svc"],
            ["HTTP_PROXY", "http://proxy:3128"],
            ["no_proxy", exceptions],
        ];
        with_variables("HTTP Error 503", &variables).with(service("api", 80))
    };
    proxied("localhost").check("Pod/web", &expect!["Pod web does not stay up: its container web has a call that fails, and its HTTP_PROXY sends requests for the Service at api.default.svc to a proxy; add api.default.svc to its NO_PROXY. Its log ends with: HTTP Error 503."]);
    for exceptions in ["localhost, .svc", "*"] {
        assert!(!proxied(exceptions).explain("Pod", "web").paragraph().contains("proxy"), "{exceptions}");
    }
}

fn mount(spec: &mut Value, mut volume: Value) {
    volume["name"] = "data".into();
    spec["volumes"] = json!([volume]);
    spec["containers"][0]["volumeMounts"] = json!([{"name": "data", "mountPath": "/data"}]);
}

#[test]
fn a_folder_of_the_node_ignores_fs_group() {
    let denied = |volume| crashing("mkdir /data/db: Permission denied", |spec| mount(spec, volume));
    let direct = denied(json!({"hostPath": {"path": "/srv/db"}}));
    direct.check("Pod/web", &expect!["Pod web does not stay up: its container web has no permission for /data/db of its volume data, which is the node's folder /srv/db; make the container's user the owner of that folder, because fsGroup does not apply to a hostPath. Its log ends with: mkdir /data/db: Permission denied."]);
    let claimed = denied(json!({"persistentVolumeClaim": {"claimName": "db"}}))
        .with(json!({"kind": "PersistentVolumeClaim", "metadata": {"name": "db", "namespace": "default"},
            "spec": {"volumeName": "disk"}, "status": {"phase": "Bound"}}))
        .with(json!({"kind": "PersistentVolume", "metadata": {"name": "disk"}, "spec": {"hostPath": {"path": "/srv/db"}}}));
    assert_eq!(claimed.explain("Pod", "web"), direct.explain("Pod", "web"));
}

#[test]
fn a_volume_lacks_a_file() {
    let claim = |name: &str| json!({"persistentVolumeClaim": {"claimName": name}});
    let reading = |line| crashing(line, |spec| mount(spec, claim("own")));
    let mut writer = ready("writer");
    mount(&mut writer["spec"], claim("uploads"));
    reading("No such file: /data/17").check("Pod/web", &expect!["Pod web does not stay up: its container web cannot find /data/17 in its volume data, which hides whatever the image has in /data; put the file there, as with an init container. If the volume is not meant for that path, move it. Its log ends with: No such file: /data/17."]);
    reading("No such file: /data/17").with(writer).check("Pod/web", &expect!["Pod web does not stay up: its container web cannot find /data/17 in its volume data, while pod writer has another one at /data: the claim uploads; if they are meant to share files, give both that claim. Its log ends with: No such file: /data/17."]);
    reading(r#"directory index of "/data/" is forbidden"#).check("Pod/web", &expect![[r#"Pod web does not stay up: its container web finds no index file in /data/, and its volume data hides what the image has in /data; put an index.html into that volume. Its log ends with: directory index of "/data/" is forbidden."#]]);
}
