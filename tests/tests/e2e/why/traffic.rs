//! Applications whose objects all look well, and whose traffic fails.
//!
//! Each has a namespace of its own, with the Ingress `web` at the host `NAMESPACE.example.com`.

use xebec_client::{Identity, Kubeconfig};
use xebec_tests::curl::curl;
use xebec_tests::xctl::Xctl;

use super::*;

const APPLICATION: &str = r#"
{apiVersion: v1, kind: Namespace, metadata: {name: NAMESPACE}}
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: NAMESPACE}
spec:
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec:
      terminationGracePeriodSeconds: 0
      containers:
        - {name: web, image: "xebec.local/busybox:1", command: [sh, -c, "SERVER"], resources: {requests: {cpu: 1m}, limits: {cpu: LIMIT}}}
---
apiVersion: v1
kind: Service
metadata: {name: web, namespace: NAMESPACE}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 8080}]}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: web, namespace: NAMESPACE}
spec:
  rules:
    - host: NAMESPACE.example.com
      http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}
"#;
const SERVE: &str = "echo ahoy >/tmp/index.html; exec httpd -f -h /tmp -p 8080";
const SCRIPT: &str = r##"
{apiVersion: v1, kind: ConfigMap, metadata: {name: scripts}, data: {start.sh: "#!/bin/sh\r\nsleep 999\r\n"}}
---
apiVersion: v1
kind: Pod
metadata: {name: windows}
spec:
  containers:
    - {name: app, image: "xebec.local/busybox:1", command: [/opt/start.sh], volumeMounts: [{name: scripts, mountPath: /opt}]}
  volumes: [{name: scripts, configMap: {name: scripts, defaultMode: 0755}}]
"##;

/// Starts all at once, so that their waits overlap.
pub(crate) fn deploy(demo: &Demo) {
    let deploy_one = |namespace: &str, server: &str, limit: &str| {
        demo.apply(
            &APPLICATION.replace("NAMESPACE", namespace).replace("SERVER", server).replace("LIMIT", limit),
        );
    };
    deploy_one("loopback", &SERVE.replace("-p ", "-p 127.0.0.1:"), "1");
    deploy_one("throttled", &format!("yes >/dev/null & {SERVE}"), "20m");
    for namespace in ["closed", "egress", "calls", "loops"] {
        deploy_one(namespace, SERVE, "1");
    }
    apply_policy(demo, "closed", "podSelector: {}, ingress: [{from: [{podSelector: {}}]}]");
    apply_policy(
        demo,
        "egress",
        "podSelector: {}, policyTypes: [Egress], egress: [{to: [{podSelector: {}}]}]",
    );
    run_client(demo, "egress", "worker", "timeout 2 wget -qO- http://web && sleep 999; exit 1");
    for (name, url) in [("good", "web"), ("misdialed", "web:8080"), ("misspelled", "wep")] {
        run_client(demo, "calls", name, &format!("while :; do wget -qO- http://{url}; sleep 1; done"));
    }
    demo.apply(SCRIPT);
}

fn apply_policy(demo: &Demo, namespace: &str, spec: &str) {
    let metadata = format!("{{name: own, namespace: {namespace}}}");
    demo.apply(&format!(
        "{{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {metadata}, spec: {{{spec}}}}}"
    ));
}

fn run_client(demo: &Demo, namespace: &str, name: &str, script: &str) {
    let words = [
        "run",
        "-n",
        namespace,
        name,
        "--image=xebec.local/busybox:1",
        "--command",
        "--",
        "sh",
        "-c",
        script,
    ];
    demo.xctl(&words).expect("created");
}

fn request(demo: &Demo, host: &str) -> Result<String> {
    curl(&["-H", &format!("Host: {host}.example.com"), &demo.access().ingress])
}

/// Waits until the explanation has each of the texts. Returns it.
#[track_caller]
pub(crate) fn expect_why(demo: &Demo, namespace: &str, object: &str, texts: &[&str]) -> String {
    eventually(&format!("{namespace} {object}: {texts:?}"), TIMEOUT, || {
        let actual = demo.xctl(&["why", "-n", namespace, object])?;
        ensure!(texts.iter().all(|text| actual.contains(text)), "{actual}");
        Ok(actual)
    })
}

/// Adds the rule that an explanation has between its first backticks.
fn add_suggested_rule(demo: &Demo, namespace: &str, list: &str, explanation: &str) {
    let rule = explanation.split('`').nth(1).expect("a rule");
    let patch = format!(r#"[{{"op": "add", "path": "/spec/{list}/-", "value": {rule}}}]"#);
    demo.xctl(&["patch", "-n", namespace, "networkpolicy/own", "--type=json", "-p", &patch])
        .expect("a valid rule");
}

pub(crate) fn a_program_on_loopback_is_found_before_any_request(demo: &Demo) {
    for object in ["ingress/web", "service/web", "deployment/web"] {
        expect_why(demo, "loopback", object, &["listens only on 127.0.0.1:8080", "listen on 0.0.0.0:8080"]);
    }
}

pub(crate) fn the_suggested_rule_lets_the_ingress_in(demo: &Demo) {
    let denial = "NetworkPolicy closed/own allows no such ingress on port 8080/TCP";
    let explanation = expect_why(demo, "closed", "ingress/web", &[denial]);
    add_suggested_rule(demo, "closed", "ingress", &explanation);
    expect_why(demo, "closed", "ingress/web", &["is healthy", "has seen no traffic"]);
    eventually("an answer", TIMEOUT, || request(demo, "closed"));
    expect_why(demo, "closed", "ingress/web", &["is healthy", "it has had"]);
}

pub(crate) fn the_suggested_rule_lets_a_crashing_pod_reach_dns(demo: &Demo) {
    let denial = "Pod worker cannot reach the cluster's DNS: NetworkPolicy egress/own allows no such egress";
    let explanation = expect_why(demo, "egress", "pod/worker", &[denial, "restart"]);
    assert!(explanation.starts_with(denial), "{explanation}");
    add_suggested_rule(demo, "egress", "egress", &explanation);
    eventually("a call by name", TIMEOUT, || {
        demo.xctl(&[
            "exec",
            "-n",
            "egress",
            "deployment/web",
            "--",
            "timeout",
            "2",
            "wget",
            "-qO-",
            "http://web",
        ])
    });
}

pub(crate) fn a_throttled_pod_is_not_healthy(demo: &Demo) {
    expect_why(demo, "throttled", "deployment/web", &["is throttled", "its CPU limit of 20m"]);
    demo.xctl(&["delete", "namespace", "throttled", "--wait=false"]).expect("deleted");
}

pub(crate) fn requests_that_the_ingress_turns_away_are_explained(demo: &Demo) {
    let allowlist = "--annotation=nginx.ingress.kubernetes.io/allowlist-source-range=192.0.2.0/24";
    for (name, path, option, cause) in [
        ("exact", "/shop", "--class=xebec", "/shop has the pathType Exact"),
        ("walled", "/*", allowlist, "its allowlist-source-range 192.0.2.0/24 excludes their addresses"),
    ] {
        let rule = format!("--rule={name}.example.com{path}=web:80");
        demo.xctl(&["create", "-n", "closed", "ingress", name, &rule, option]).expect("created");
        eventually(cause, TIMEOUT, || {
            request(demo, name).expect_err("it is turned away");
            let actual = demo.xctl(&["why", "-n", "closed", &format!("ingress/{name}")])?;
            ensure!(actual.contains(cause), "{actual}");
            Ok(())
        });
    }
}

/// The web server redirects `/shop` to `/shop/`, because that is a folder.
pub(crate) fn loops_of_redirects_are_not_healthy(demo: &Demo) {
    let url = format!("{}/shop/", demo.access().ingress.trim_end_matches('/'));
    eventually("the folder", TIMEOUT, || {
        demo.xctl(&["exec", "-n", "loops", "deployment/web", "--", "mkdir", "-p", "/tmp/shop"])
    });
    for (name, setting, cause) in [
        (
            "by-rule",
            "permanent-redirect=http://by-rule.example.com/shop/",
            "redirects requests to their own URL",
        ),
        ("by-pod", "rewrite-target=/shop", "in circles because the rewrite-target turns every path"),
    ] {
        let rule = format!("--rule={name}.example.com/*=web:80");
        let annotation = format!("--annotation=nginx.ingress.kubernetes.io/{setting}");
        demo.xctl(&["create", "-n", "loops", "ingress", name, &rule, &annotation]).expect("created");
        eventually(cause, TIMEOUT, || {
            curl(&["-H", &format!("Host: {name}.example.com"), &url])?;
            let actual = demo.xctl(&["why", "-n", "loops", &format!("ingress/{name}")])?;
            ensure!(actual.contains(cause), "{actual}");
            Ok(())
        });
        let table = demo.xctl(&["top", "ingresses", "-n", "loops", name]).expect("it succeeds");
        assert!(table.contains(" redirect loop"), "{table}");
    }
    demo.xctl(&["delete", "namespace", "loops", "--wait=false"]).expect("deleted");
}

pub(crate) fn a_config_map_is_found_in_another_namespace(demo: &Demo) {
    let (_, pod) = SCRIPT.split_once("---").expect("two objects");
    demo.apply(&pod.replace("{name: windows}", "{name: astray, namespace: closed}"));
    expect_why(demo, "closed", "pod/astray", &["ConfigMap scripts, which is in namespace default"]);
}

pub(crate) fn windows_line_ends_are_named(demo: &Demo) {
    expect_why(
        demo,
        "default",
        "pod/windows",
        &["start.sh from ConfigMap scripts, which has Windows line ends"],
    );
}

/// The backend is the ingress's own port for HTTPS.
pub(crate) fn a_backend_that_speaks_tls_is_found(demo: &Demo) {
    demo.xctl(&["create", "-n", "kube-system", "ingress", "tls", "--rule=tls.example.com/*=ingress:443"])
        .expect("created");
    eventually("the cause", TIMEOUT, || {
        request(demo, "tls").expect_err("it sends plain HTTP");
        let actual = demo.xctl(&["why", "-n", "kube-system", "ingress/tls"])?;
        ensure!(
            actual.contains("Deployment ingress speaks TLS") && actual.contains("backend-protocol=HTTPS"),
            "{actual}"
        );
        Ok(())
    });
    demo.xctl(&["delete", "-n", "kube-system", "ingress/tls"]).expect("deleted");
}

pub(crate) fn the_failing_calls_of_ready_pods_are_named(demo: &Demo) {
    expect_why(
        demo,
        "calls",
        "pod/misdialed",
        &["Service web on port 8080: the Service has no such port, only 80"],
    );
    expect_why(demo, "calls", "pod/misspelled", &["cannot resolve the host name wep", "is named web"]);
    expect_why(demo, "calls", "pod/good", &["is healthy"]);
    let table = demo.xctl(&["top", "services", "-n", "calls", "web"]).expect("it succeeds");
    let state_of = |caller: &str| table.lines().find(|line| line.contains(caller)).expect(&table);
    assert!(
        state_of("pod/good").ends_with(" ok") && state_of("pod/misdialed").ends_with(" not served"),
        "{table}"
    );
}

pub(crate) fn the_printed_policies_allow_only_what_was_seen(demo: &Demo) {
    let call_from = |pod: &str| {
        demo.xctl(&["exec", "-n", "calls", pod, "--", "timeout", "2", "wget", "-qO-", "http://web"])
    };
    eventually("a request", TIMEOUT, || request(demo, "calls"));
    eventually("a connection", TIMEOUT, || call_from("good"));
    let table = demo.xctl(&["top", "ingresses", "-n", "calls", "--no-headers"]).expect("it succeeds");
    assert!(table.starts_with("web ") && table.ends_with(" ok\n"), "{table}");

    let policies = demo.xctl(&["net", "policy", "calls"]).expect("it succeeds");
    demo.apply(&policies);
    // A new pod starts only after all earlier policies are in the kernel.
    run_client(demo, "calls", "stranger", "sleep 999");
    demo.xctl(&["wait", "-n", "calls", "pod/stranger", "--for=condition=Ready"]).expect("it starts");
    call_from("stranger").expect_err(&policies);
    call_from("good").expect(&policies);
    // With a new pod, the ingress cannot use a connection from before the policies.
    demo.xctl(&["delete", "-n", "calls", "pod", "-l", "app=web"]).expect("deleted");
    eventually("a request", TIMEOUT, || request(demo, "calls"));
}

pub(crate) fn a_tenant_sees_only_its_own_traffic(demo: &Demo) {
    demo.xctl(&["create", "-n", "calls", "serviceaccount", "ann"]).expect("created");
    demo.xctl(&[
        "create",
        "-n",
        "calls",
        "rolebinding",
        "ann",
        "--clusterrole=view",
        "--serviceaccount=calls:ann",
    ])
    .expect("created");
    let token = demo.xctl(&["create", "-n", "calls", "token", "ann"]).expect("a token");
    let mut config = Kubeconfig::read(&demo.kubeconfig()).expect("valid");
    let path = demo.dir().join("ann.kubeconfig");
    config.credentials.identity = Identity::Token(token.trim().to_owned());
    config.write(&path).expect("written");
    let top = |scope| Xctl::new(&path).run(&["top", "services", scope]);
    eventually("her own calls", TIMEOUT, || {
        let own = top("--namespace=calls")?;
        ensure!(own.contains("pod/good") && !own.contains("worker"), "{own}");
        Ok(())
    });
    for scope in ["--namespace=egress", "--all-namespaces"] {
        let refusal = top(scope).expect_err("refused");
        assert!(format!("{refusal:#}").contains("cannot list resource"), "{refusal:#}");
    }
}

/// Must be the last test: the node keeps no proxy.
pub(crate) fn a_node_without_a_proxy_is_named(demo: &Demo) {
    demo.xctl(&["create", "-n", "kube-system", "quota", "none", "--hard=pods=0"]).expect("created");
    demo.xctl(&["delete", "-n", "kube-system", "pods", "-l", "k8s-app=kube-proxy", "--force"])
        .expect("deleted");
    expect_why(demo, "calls", "service/web", &["has no running proxy", "why daemonset/kube-proxy"]);
    expect_why(demo, "kube-system", "daemonset/kube-proxy", &["exceeded quota: none"]);
}
