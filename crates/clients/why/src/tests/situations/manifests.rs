//! A log says what has failed, and the manifest says why.

use expect_test::{Expect, expect};
use xebec_json::{Value, json};

use super::{Situation, crashing, deployed, ended_run, owned_by, ready, service, with_field};

fn failing() -> Value {
    crashing(&ended_run(1, "Error", 1))
}

/// The pod with the volume `files` at `/app`.
fn mounting(mut pod: Value, source: &str, settings: Value) -> Value {
    pod["spec"]["volumes"] = json!([{"name": "files", source: settings}]);
    with_field(pod, "volumeMounts", json!([{"name": "files", "mountPath": "/app"}]))
}

/// Checks the cause and the fix for each last line of the log.
fn check(situation: Situation, lines: &[&str], expected: &Expect) {
    let mut situation = situation;
    let mut actual = String::new();
    for line in lines {
        situation = situation.log(&[line]);
        let explanation = situation.explain("Pod", "web-a");
        let cause = explanation.reasons[0].replace("Pod web-a keeps restarting: its container web ", "");
        actual += &format!("{cause} {}\n", explanation.fixes[0]);
    }
    expected.assert_eq(&actual);
}

fn with_settings(pod: Value) -> Situation {
    deployed(pod).with(json!({"kind": "ConfigMap", "metadata": {"name": "settings", "namespace": "default"},
        "data": {"run.sh": "true"}}))
}

#[test]
fn a_volume_covers_a_folder_of_programs() {
    for (command, mount_path, is_blamed) in [
        ("python", "/usr/local/bin/", true),
        ("python", "/usr", true),
        ("python", "/usr/local/bin/run.sh", false),
        ("python", "/app", false),
        ("/web", "/usr/local/bin", false),
    ] {
        let mut last = ended_run(127, "StartError", 0);
        last["terminated"]["message"] = format!("cannot start {command:?}: no such file or directory").into();
        let pod = mounting(crashing(&last), "emptyDir", json!({}));
        let pod = with_field(pod, "volumeMounts", json!([{"name": "files", "mountPath": mount_path}]));

        let explanation = deployed(pod).explain("Pod", "web-a");

        let blame = format!("its volume files hides the programs that the image has in {mount_path}");
        assert_eq!(explanation.reasons[0].contains(&blame), is_blamed, "{}", explanation.reasons[0]);
    }
}

#[test]
fn a_config_map_is_mounted_where_the_file_is() {
    let lines = [
        "sh: /app/run.sh: Permission denied",
        "open /app/mime.types: no such file or directory",
        "open /app/run.sh: no such file or directory",
        "open /application/x: no such file or directory",
        "open /etc/run.sh: no such file or directory",
        "touch: /app/state: Read-only file system",
        "read /app: is a directory",
        "open /var/run/secrets/kubernetes.io/serviceaccount/token: no such file or directory",
    ];
    check(
        with_settings(mounting(failing(), "configMap", json!({"name": "settings"}))),
        &lines,
        &expect![[r#"
        cannot run /app/run.sh, because the files of its volume files have the mode 0644. Set defaultMode: 0755 in that volume.
        cannot find /app/mime.types: its volume files hides what the image has in /app, and has only run.sh. Mount single files with subPath, or correct the file's name.
        exits with code 1 after printing: open /app/run.sh: no such file or directory. Fix this error (`xctl logs web-a -c web` shows the full log).
        exits with code 1 after printing: open /application/x: no such file or directory. Fix this error (`xctl logs web-a -c web` shows the full log).
        looks for /etc/run.sh, but its volume files puts that file into /app. Set the mountPath to /etc/, or tell the program where the file is.
        writes to /app/state, but its volume files is a ConfigMap, which is always read-only. Copy its files to an emptyDir with an init container, and mount that there.
        finds a folder at /app, because the whole ConfigMap settings is mounted there. Set the subPath of the volumeMount to the file's key (run.sh).
        has no token for the API, because automountServiceAccountToken is false. Set it to true in the pod's spec.
    "#]],
    );
}

#[test]
fn a_program_that_cannot_be_started() {
    let mut ended = ended_run(128, "StartError", 0);
    ended["terminated"]["message"] = r#"cannot start "/app/run.sh": permission denied"#.into();
    check(
        with_settings(mounting(crashing(&ended), "configMap", json!({"name": "settings"}))),
        &[""],
        &expect![[r#"
            cannot run /app/run.sh, because the files of its volume files have the mode 0644. Set defaultMode: 0755 in that volume.
        "#]],
    );
    check(
        deployed(with_field(crashing(&ended), "command", json!(["/app/run.sh --fast"]))),
        &[""],
        &expect![[r#"
            has a whole command line as the first item of its command. Make each word an item of the list, or put `sh` and `-c` before it.
        "#]],
    );
}

#[test]
fn the_security_context_takes_a_right_away() {
    let lines = [
        "mkdir /app/db: permission denied",
        "mkdir /var/db: permission denied",
        "bind() to 0.0.0.0:80 failed (13: Permission denied)",
        "chown: /var/cache: Operation not permitted",
    ];
    let with_context = |context| {
        deployed(with_field(mounting(failing(), "emptyDir", json!({})), "securityContext", context))
    };
    check(
        with_context(json!({"runAsUser": 1000})),
        &lines,
        &expect![[r#"
        has no permission for /app/db, because its volume files does not belong to its user 1000. Set securityContext.fsGroup: 1000 in the pod's spec, or change the owner with an init container.
        has no permission for /var/db of its image, because runAsUser makes it user 1000. Use the user that the image is made for, or mount a volume there if it writes.
        may not listen on a port below 1024 as user 1000. Make it listen on a higher port, and set the Service's targetPort to that.
        needs the capability CHOWN of root, but runs as user 1000. Use an image that is made for another user, or remove runAsUser.
    "#]],
    );
    check(
        with_context(json!({"capabilities": {"drop": ["ALL"]}})),
        &lines[2..],
        &expect![[r#"
        needs the capability NET_BIND_SERVICE, but its securityContext drops ALL. Add NET_BIND_SERVICE to securityContext.capabilities.add.
        needs the capability CHOWN, but its securityContext drops ALL. Add CHOWN to securityContext.capabilities.add.
    "#]],
    );
}

#[test]
fn a_reference_is_not_replaced() {
    let env = json!([{"name": "URL", "value": "$(HOST):$(PORT)/${NAME}"}, {"name": "HOST", "value": "db"}]);
    let lines = ["bad address $(HOST)", "bad port $(PORT)", "no database ${NAME}", "cannot log in"];
    check(
        deployed(with_field(failing(), "env", env)),
        &lines,
        &expect![[r#"
            gets $(HOST) in its variable URL as it stands, because a variable can only use those before it. List HOST before URL in its env.
            gets $(PORT) in its variable URL as it stands, because its env has no PORT. Add PORT to its env.
            gets ${NAME} in its variable URL as it stands, because only a shell would replace that. Write $(NAME).
            gets $(HOST) in its variable URL as it stands, because a variable can only use those before it. List HOST before URL in its env.
        "#]],
    );
}

#[test]
fn a_password_ends_with_a_line_break() {
    let env = json!([{"name": "PASSWORD", "valueFrom": {"secretKeyRef": {"name": "db", "key": "password"}}}]);
    let with_password = |encoded: &str| {
        deployed(with_field(failing(), "env", env.clone()))
            .with(json!({"kind": "Secret", "metadata": {"name": "db", "namespace": "default"}, "data": {"password": encoded}}))
    };
    check(
        with_password("YWhveQo="),
        &["password authentication failed"],
        &expect![[r#"
        cannot log in, and the key password of Secret db ends with a line break. Create the Secret again without it: `echo` adds one, and `printf` does not.
    "#]],
    );
    check(
        with_password("YWhveQ=="),
        &["password authentication failed"],
        &expect![[r#"
        exits with code 1 after printing: password authentication failed. Fix this error (`xctl logs web-a -c web` shows the full log).
    "#]],
    );
}

#[test]
fn another_pod_holds_the_lock() {
    let with_claim = |pod| mounting(pod, "persistentVolumeClaim", json!({"claimName": "data"}));
    let mut old = owned_by(with_claim(ready("web-b")), "ReplicaSet/web-0");
    old["metadata"]["labels"]["pod-template-hash"] = "0".into();
    let mut new = with_claim(failing());
    new["metadata"]["labels"]["pod-template-hash"] = "1".into();
    let lines = ["the database is locked by another process", "Not the leader. Waiting."];
    check(
        deployed(new.clone()).with(old),
        &lines,
        &expect![[r#"
        cannot get a lock, because pod web-b uses the claim data too. Set the Deployment's strategy to Recreate, which ends the old pod first.
        waits to lead, while the rollout keeps the old pod web-b until it is ready. Set the Deployment's strategy to Recreate, which ends the old pod first.
    "#]],
    );
    check(
        deployed(new).with(with_claim(ready("backup"))),
        &lines,
        &expect![[r#"
        cannot get a lock, because pod backup uses the claim data too. Give each of them a claim of its own.
        exits with code 1 after printing: Not the leader. Waiting. Fix this error (`xctl logs web-a -c web` shows the full log).
    "#]],
    );
}

#[test]
fn the_name_of_a_pod_or_a_service_does_not_resolve() {
    let mut headless = service("peers", "default", &json!({"app": "web"}));
    headless["spec"]["clusterIP"] = "None".into();
    let alias = json!({"kind": "Service", "metadata": {"name": "db", "namespace": "default"},
        "spec": {"type": "ExternalName", "externalName": "postgres.data"}});
    let situation = |pod| {
        let services = [
            headless.clone(),
            alias.clone(),
            service("postgres", "data", &json!({})),
            service("plain", "default", &json!({"app": "web"})),
        ];
        services.into_iter().fold(deployed(pod).with(ready("web-0")), Situation::with)
    };
    let names = [
        "web-0.peers",
        "web-7.peers.default.svc",
        "web-0.plain",
        "peers",
        "db",
        "web-0.peers.prod.svc",
        "web-0",
    ]
    .map(|it| format!("bad address '{it}'"));
    check(
        situation(failing()),
        &names.each_ref().map(String::as_str),
        &expect![[r#"
            cannot resolve the host name web-0.peers: the serviceName of its StatefulSet is not peers. Set the serviceName of its StatefulSet to peers.
            cannot resolve the host name web-7.peers.default.svc: there is no pod web-7. Correct the name, or the number of replicas.
            cannot resolve the host name web-0.plain: Service plain is not headless, so its pods have no names. Create it again with clusterIP: None.
            cannot resolve the host name peers: its headless Service has that name only while one of its pods is ready. Set publishNotReadyAddresses: true in Service peers.
            Pod web-a is waiting for Service db, which has no ready endpoints because Service db leads nowhere: the externalName of Service db is postgres.data, which lacks the cluster's domain. Write it in full, as postgres.data.svc.cluster.local.
            cannot resolve the host name web-0.peers.prod.svc: the Service peers is in namespace default. Change the host name to web-0.peers.default.
            cannot resolve the host name web-0: the Service of Pod web-0 is named peers. Use peers in the host name.
        "#]],
    );
    let mut on_host = failing();
    on_host["spec"]["dnsPolicy"] = "Default".into();
    check(
        situation(on_host),
        &["bad address 'postgres.data'"],
        &expect![[r#"
        cannot resolve the host name postgres.data: with dnsPolicy Default, it does not use the cluster's DNS settings. Set its dnsPolicy to ClusterFirst.
    "#]],
    );
}

#[test]
fn the_error_is_quoted_instead_of_its_stack_trace() {
    for log in [
        ["panic: no kubeconfig", "goroutine 1 [running]:", "/build/main.go:59 +0xc54"],
        ["Error: no kubeconfig", "at main (index.js:1)", "Node.js v22.1.0"],
    ] {
        let cause = deployed(failing()).log(&log).explain("Pod", "web-a").reasons.remove(0);
        assert!(cause.ends_with(&format!("after printing: {}.", log[0])), "{cause}");
    }
}

#[test]
fn what_a_namespace_lacks_is_in_another_one() {
    let mut stray = ready("redis-0");
    stray["metadata"]["namespace"] = "data".into();
    stray["metadata"]["labels"] = json!({"role": "redis"});
    Situation::default()
        .with(stray)
        .with(service("redis", "default", &json!({"role": "redis"})))
        .check("Service/redis", &expect!["Service redis has no endpoints: its selector role=redis matches no pod in namespace default; create the Service in namespace data, where such pods are: it selects only in its own."]);
}
