//! Tests for objects that look well, and whose counts or sockets show otherwise.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_traffic::{
    Caller, ConnectionKey, ConnectionOutcome, IngressFault, ListeningSocket, LookupKey, NodeCoverage,
    PodSockets, Protocol, RequestKey, RequestOutcome, Series, SeriesPoint, SystemServer, Tally,
    TrafficReport, Workload,
};

use super::services::{served, shop, valid_service};
use super::{CREATED_AT, NOW, Situation, event, ready};

pub(super) fn now() -> u32 {
    xebec_apimachinery::time::parse(NOW).expect("valid timestamp").as_second().try_into().expect("in range")
}

/// The Ingress `shop`, the Service `web` and its pod `web-1`, which listens at this address.
fn listening_at(address: &str) -> Situation {
    let mut situation = served().with(shop());
    situation.edit("web-1", &["status", "podIP"], json!("10.42.0.5"));
    situation.edit("web-1", &["status", "podIPs"], json!([{"ip": "10.42.0.5"}]));
    let servers = [SystemServer::Proxy, SystemServer::Ingress];
    let node = NodeCoverage {
        name: "n1".to_owned(),
        running: servers.into(),
        counting: servers.into(),
        ..NodeCoverage::default()
    };
    let socket = ListeningSocket { protocol: Protocol::Tcp, address: address.parse().expect("an address") };
    let sockets =
        PodSockets { namespace: "default".to_owned(), uid: "Pod-web-1".to_owned(), listening: vec![socket] };
    situation.traffic = Some(TrafficReport {
        now: now(),
        nodes: vec![node],
        sockets: vec![sockets],
        ..TrafficReport::default()
    });
    situation
}

fn working() -> Situation {
    listening_at("0.0.0.0:8080")
}

impl Situation {
    fn edit(&mut self, name: &str, path: &[&str], value: Value) {
        self.objects.iter_mut().find(|object| object.name() == name).expect("it exists").set(path, value);
    }

    pub(super) fn report(&mut self) -> &mut TrafficReport {
        self.traffic.as_mut().expect("it has traffic")
    }

    fn requests(mut self, status: u16, fault: Option<IngressFault>, count: u32, seconds_ago: u32) -> Self {
        let key = RequestKey {
            namespace: "default".to_owned(),
            route: "shop".to_owned(),
            service: "web".to_owned(),
            outcome: RequestOutcome { status, fault },
        };
        let points = vec![SeriesPoint { at: now() - seconds_ago, amount: Tally::from_count(count) }];
        self.report().requests.push(Series { key, points });
        self
    }

    /// The pod `client` has just called the Service three times.
    fn calls(self, port: u16, outcome: ConnectionOutcome) -> Self {
        let mut client = ready("client");
        client["metadata"]["labels"] = json!({"app": "client"});
        let mut situation = self.with(client);
        let caller = Workload::from_pod(situation.objects.last().expect("it was added"));
        let key = ConnectionKey {
            namespace: "default".to_owned(),
            service: "web".to_owned(),
            port,
            protocol: Protocol::Tcp,
            caller: Caller::Workload(caller),
            outcome,
        };
        let points = vec![SeriesPoint { at: now(), amount: Tally::from_count(3) }];
        situation.report().connections.push(Series { key, points });
        situation
    }
}

fn closed_policy() -> Value {
    json!({"kind": "NetworkPolicy", "metadata": {"name": "closed", "namespace": "default"},
        "spec": {"podSelector": {}, "policyTypes": ["Ingress"]}})
}

#[test]
fn a_healthy_verdict_says_what_it_rests_on() {
    working().check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints. It has seen no traffic in the last 10m, so nothing shows that it works."]);
    working().requests(200, None, 40, 5).check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints. In the last 10m it has had 40 requests (none failed, 0.0ms on average)."]);
    let mut partial = working().calls(80, ConnectionOutcome::Connected);
    partial.report().gaps.push("node n2 is not ready".to_owned());
    partial.check("Service/web", &expect!["(healthy) Service web is healthy: it routes 10.43.0.7 port 80 to its ready pods (1 of 1). In the last 10m it has had 3 connections (all accepted). Some traffic is not known: node n2 is not ready."]);
}

#[test]
fn a_program_that_listens_elsewhere() {
    listening_at("127.0.0.1:8080").check("Ingress/shop", &expect!["Pod web-1 listens only on 127.0.0.1:8080, where Service web cannot reach it; make the program listen on 0.0.0.0:8080. As a result, Ingress shop has no backend for its rule shop.example.com/: its Service is unavailable."]);
    listening_at("[::]:3000").check("Service/web", &expect!["Pod web-1 does not listen on port 8080/TCP, to which Service web sends its port 80: it listens on 3000; set the targetPort of the Service to 3000, or make the program listen on 8080."]);
}

#[test]
fn a_program_that_answers_with_errors() {
    let failing = || working().requests(200, None, 90, 60).requests(500, None, 12, 30);
    failing().log(&["cannot render the cart"]).check("Ingress/shop", &expect!["Pod web-1 answers requests of Ingress shop with status 500; look for the error with `xctl logs web-1`. The last 12 requests have failed, the latest at most 60s ago. The log of web-1 ends with: cannot render the cart."]);
    assert!(
        !failing().explain("Service", "web").is_healthy() && !failing().explain("Pod", "web-1").is_healthy()
    );
    assert!(failing().requests(204, None, 50, 5).explain("Ingress", "shop").is_healthy());
}

#[test]
fn every_fault_of_the_ingress_has_a_cause_and_a_fix() {
    let with = |status, fault| working().requests(status, Some(fault), 4, 5);
    with(504, IngressFault::ConnectTimedOut).check("Ingress/shop", &expect!["Pod web-1 does not accept the connections of Ingress shop in time; check that it is not overloaded, and that the tunnel between the nodes is open. The last 4 requests have failed, the latest at most 35s ago."]);
    with(504, IngressFault::ResponseTimedOut).check("Ingress/shop", &expect!["Pod web-1 answers requests of Ingress shop so slowly that the ingress gives up; look for the error with `xctl logs web-1`. The last 4 requests have failed, the latest at most 35s ago. If it needs that long, run `xctl annotate --overwrite ingress shop nginx.ingress.kubernetes.io/proxy-read-timeout=300`."]);
    with(502, IngressFault::HandshakeFailed).check("Ingress/shop", &expect!["Ingress shop speaks TLS to Pod web-1, and the handshake fails; if the program speaks plain HTTP, remove backend-protocol or the BackendTLSPolicy; otherwise check its certificate. The last 4 requests have failed, the latest at most 35s ago."]);
    with(502, IngressFault::InvalidResponse).check("Ingress/shop", &expect!["Pod web-1 closes the connections of Ingress shop, or answers in another protocol; check that the rule names its port for HTTP, and that nginx.ingress.kubernetes.io/backend-protocol says what it speaks. The last 4 requests have failed, the latest at most 35s ago."]);
    with(413, IngressFault::BodyTooLarge).check("Ingress/shop", &expect!["Ingress shop refuses requests whose body is larger than it allows; run `xctl annotate --overwrite ingress shop nginx.ingress.kubernetes.io/proxy-body-size=100m`. The last 4 requests have failed, the latest at most 35s ago."]);
}

#[test]
fn failures_whose_cause_is_gone_are_past() {
    for fault in [IngressFault::ConnectFailed, IngressFault::NoEndpoints] {
        assert!(
            working().requests(502, Some(fault), 4, 5).explain("Ingress", "shop").is_healthy(),
            "{fault:?}"
        );
    }
    assert!(working().calls(80, ConnectionOutcome::Denied).explain("Pod", "client").is_healthy());
}

#[test]
fn a_policy_is_named_with_the_rule_that_it_lacks() {
    working().with(closed_policy()).check("Ingress/shop", &expect![[r#"The ingress cannot connect to Pod web-1: NetworkPolicy default/closed allows no such ingress on port 8080/TCP; add the rule `{"from":[{"namespaceSelector":{"matchLabels":{"kubernetes.io/metadata.name":"kube-system"}},"podSelector":{"matchLabels":{"k8s-app":"ingress"}}}],"ports":[{"port":8080,"protocol":"TCP"}]}` to spec.ingress of NetworkPolicy default/closed."#]]);
    working().with(closed_policy()).calls(80, ConnectionOutcome::Denied).check("Pod/client", &expect![[r#"Pod client cannot connect to Service web on port 80: NetworkPolicy default/closed allows no such ingress on port 8080/TCP; add the rule `{"from":[{"podSelector":{"matchLabels":{"app":"client"}}}],"ports":[{"port":8080,"protocol":"TCP"}]}` to spec.ingress of NetworkPolicy default/closed. The last 3 connections have failed, the latest at most 30s ago."#]]);
}

#[test]
fn a_node_that_lacks_a_server() {
    let without = |server| {
        let mut situation = working();
        situation.report().nodes[0].running.remove(&server);
        situation
    };
    without(SystemServer::Proxy).check("Service/web", &expect!["Node n1 has no running proxy, so its pods and its ports reach no Service; find the cause with `xctl why daemonset/kube-proxy -n kube-system`. As a result, Service web cannot be reached from that node."]).check("Node/n1", &expect!["Node n1 has no running proxy, so its pods and its ports reach no Service; find the cause with `xctl why daemonset/kube-proxy -n kube-system`."]);
    without(SystemServer::Ingress).check("Ingress/shop", &expect!["No pod of the built-in ingress is running; find the cause with `xctl why deployment/ingress -n kube-system`."]);
}

#[test]
fn an_address_that_nobody_announces() {
    let mut balancer = valid_service();
    balancer["metadata"]["name"] = "edge".into();
    balancer["spec"]["type"] = "LoadBalancer".into();
    balancer["status"] = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.9"}]},
        "conditions": [{"type": "xebec.io/AddressFromPool", "status": "True"}]});
    let mut situation = working().with(balancer);
    let slice = situation.objects.iter_mut().find(|it| it.kind() == "EndpointSlice").expect("it exists");
    slice.set(&["metadata", "labels", "kubernetes.io/service-name"], "edge");
    situation.check("Service/edge", &expect!["Service edge has the address 192.0.2.9, but no node announces it; give it a free address in the nodes' network, or have your router send this one to a node. A node announces only an address that is in one of its own networks, and that no other device has."]);
    situation.report().nodes[0].announced_addresses.push([192, 0, 2, 9].into());
    assert!(situation.explain("Service", "edge").is_healthy());
}

#[test]
fn a_ready_pod_that_keeps_logging_errors() {
    let logging = |line| working().log(&["started", line, line, line]);
    logging("sync: HTTP 401 Unauthorized").check("Pod/web-1", &expect!["Pod web-1 is ready, but its container web keeps logging an error: sync: HTTP 401 Unauthorized; find its cause with `xctl logs web-1 -c web`."]);
    logging("dial tcp 127.0.0.1:6379: connection refused").check("Pod/web-1", &expect!["Pod web-1 is ready, but its container web calls localhost, which is its own pod, and nothing listens there; give it the name of the server's Service instead. It keeps logging: dial tcp 127.0.0.1:6379: connection refused."]);
    logging("cannot parse the port tcp://10.43.0.7:80").check("Pod/web-1", &expect!["Pod web-1 is ready, but its container web cannot read the variable WEB_PORT, which it gets because a Service is named web; set enableServiceLinks: false in the pod's spec. It keeps logging: cannot parse the port tcp://10.43.0.7:80."]);
    let recovered = working().log(&["failed", "failed", "failed", "connected", "synced", "idle"]);
    assert!(recovered.explain("Pod", "web-1").is_healthy());
}

#[test]
fn a_selector_that_also_matches_a_worker() {
    let mut worker = ready("worker");
    worker["status"]["podIPs"] = json!([{"ip": "10.42.0.6"}]);
    let mut situation = working().with(worker);
    let sockets =
        PodSockets { namespace: "default".to_owned(), uid: "Pod-worker".to_owned(), listening: Vec::new() };
    situation.report().sockets.push(sockets);
    situation.check("Service/web", &expect!["Service web also selects Pod worker, which does not listen on port 8080/TCP; add a label to its selector that only Pod web-1 has."]);
}

#[test]
fn a_headless_service_maps_no_port() {
    let calling = |url: &str| {
        let mut client = ready("client");
        client["metadata"]["labels"] = json!({});
        client["spec"]["containers"][0]["env"] = json!([{"name": "URL", "value": url}]);
        let mut situation = working().with(client);
        situation.edit("web", &["spec", "clusterIP"], json!("None"));
        situation
    };
    calling("http://web:80/cart").check("Service/web", &expect!["Service web is headless, so it does not map its port 80 to 8080, and Pod client calls the first; call port 8080, or create the Service again with a ClusterIP."]);
    assert!(calling("http://web:8080/cart").explain("Service", "web").is_healthy());
}

#[test]
fn a_sleeping_workload_is_healthy_unless_a_policy_keeps_the_ingress_out() {
    let sleeping = || {
        let mut situation = working().with(json!({"kind": "Deployment",
            "metadata": {"name": "site", "namespace": "default", "annotations": {"xebec.io/sleep-after": "15m"}},
            "spec": {"template": {"metadata": {"labels": {"app": "web"}}, "spec": ready("web-1")["spec"]}},
            "status": {"conditions": [{"type": "xebec.io/Asleep", "status": "True"}]}}));
        situation.objects.retain(|object| !matches!(object.kind(), "Pod" | "EndpointSlice"));
        situation
    };
    sleeping()
        .check("Deployment/site", &expect!["(healthy) Deployment site is asleep, which is no problem: nobody has connected to it for 15m, and the next connection starts its pods."])
        .check("Service/web", &expect!["(healthy) Service web has no endpoints while Deployment site is asleep, which is no problem: the next connection wakes it. It has seen no traffic in the last 10m, so nothing shows that it works."])
        .check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints or can wake them: Deployment site is asleep. It has seen no traffic in the last 10m, so nothing shows that it works."]);
    assert!(!sleeping().with(closed_policy()).explain("Ingress", "shop").is_healthy());
}

#[test]
fn the_ingress_turns_every_request_away() {
    let with_rule = |path: &str, kind: &str| {
        let mut situation = working();
        let backend = json!({"service": {"name": "web", "port": {"number": 80}}});
        let paths = json!([{"path": path, "pathType": kind, "backend": backend}]);
        situation.edit(
            "shop",
            &["spec", "rules"],
            json!([{"host": "shop.example.com", "http": {"paths": paths}}]),
        );
        situation
    };
    let unmatched = |situation: Situation| situation.requests(404, Some(IngressFault::NoRule), 3, 5);
    unmatched(with_rule("/api", "Exact")).check("Ingress/shop", &expect!["Ingress shop has answered 404 to 3 requests and served none: no rule has their paths, and /api has the pathType Exact, which matches nothing below it; change the pathType to Prefix."]);
    unmatched(with_rule("/api", "Prefix")).check("Ingress/shop", &expect!["Ingress shop has answered 404 to 3 requests and served none: no rule has their paths, as it has only /api; add a rule for the paths that `xctl logs deployment/ingress -n kube-system` shows, or correct the clients."]);
    unmatched(with_rule("/api", "Prefix").requests(200, None, 1, 5)).check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints. In the last 10m it has had 4 requests (none failed, 3 for a path without a rule, 0.0ms on average)."]);
    with_rule("/api/*", "ImplementationSpecific").check("Ingress/shop", &expect!["Ingress shop takes its path /api/* literally, so that rule matches no request; write /api/ with pathType Prefix, or set nginx.ingress.kubernetes.io/use-regex to true for a regular expression."]);
    working().requests(403, Some(IngressFault::AddressDenied), 3, 5).check("Ingress/shop", &expect!["Ingress shop has answered 403 to 3 requests and served none: its access rule excludes their addresses; if they should get in, allow the addresses that `xctl logs deployment/ingress -n kube-system` shows. Behind a load balancer that is not trusted, the ingress sees only that one's address."]);

    let mut flat = with_rule("/auth", "Prefix");
    flat.edit(
        "shop",
        &["metadata", "annotations"],
        json!({"nginx.ingress.kubernetes.io/rewrite-target": "/"}),
    );
    flat.check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints. It has seen no traffic in the last 10m, so nothing shows that it works. Its rewrite-target turns every path of the rule /auth into /; to keep the rest of a path, remove the annotation, or use the rule /auth(/|$)(.*) with the target /$2."]);
    flat.requests(302, None, 20, 5).check("Ingress/shop", &expect!["Ingress shop has answered all of 20 requests with a redirect, and its rewrite-target turns every path of the rule /auth into /; to keep the rest of a path, remove the annotation, or use the rule /auth(/|$)(.*) with the target /$2."]);
    working().requests(302, None, 20, 5).check("Ingress/shop", &expect!["(healthy) Ingress shop has answered all of 20 requests with a redirect, so nothing shows that a client gets a page. If browsers go in circles, the program insists on HTTPS: make it trust X-Forwarded-Proto, or switch its redirect off."]);
}

#[test]
fn a_redirect_to_the_same_url_is_a_failure() {
    let looping = || working().requests(301, Some(IngressFault::EndpointRedirectLoop), 20, 5);
    looping().check("Ingress/shop", &expect!["Pod web-1 redirects requests of Ingress shop in circles; if the program insists on HTTPS, make it trust X-Forwarded-Proto, or switch its redirect off. The last 20 requests have failed, the latest at most 35s ago. Otherwise check that it gets the host and the path of its configured URL, which a rewrite changes."]);
    assert!(!looping().explain("Service", "web").is_healthy());
    assert!(looping().requests(200, None, 1, 2).explain("Ingress", "shop").is_healthy());

    // A rule that only redirects has no Service.
    let mut by_rule = working().requests(308, Some(IngressFault::RuleRedirectLoop), 20, 5);
    by_rule.report().requests[0].key.service.clear();
    by_rule.check("Ingress/shop", &expect!["Ingress shop redirects requests to their own URL, so browsers go in circles; let its annotation for redirects name another host or path. The last 20 requests have failed, the latest at most 35s ago."]);
    assert!(by_rule.requests(200, None, 1, 2).explain("Ingress", "shop").is_healthy());
}

#[test]
fn a_probe_is_refused_where_the_program_does_not_listen() {
    let refused = |address| {
        let mut situation = listening_at(address).with(event(
            "Pod/web-1",
            "Unhealthy",
            "Readiness probe failed: Connection refused",
            9,
        ));
        let container = json!({"name": "web", "readinessProbe": {"tcpSocket": {"port": 8080}}});
        situation.edit("web-1", &["spec", "containers"], json!([container]));
        situation.edit("web-1", &["status", "conditions"], json!([]));
        let status = json!({"name": "web", "state": {"running": {"startedAt": CREATED_AT}}, "started": true});
        situation.edit("web-1", &["status", "containerStatuses"], json!([status]));
        situation
    };
    refused("127.0.0.1:8080").check("Pod/web-1", &expect!["Pod web-1 is not ready: its container web listens only on 127.0.0.1:8080, where its probe cannot reach it; make the program listen on 0.0.0.0:8080. Its readiness probe (TCP connection to port 8080) failed 9 times, most recently 10s ago: Connection refused."]);
    refused("0.0.0.0:80").check("Pod/web-1", &expect!["Pod web-1 is not ready: its container web is probed on port 8080, but listens on 80; point the probe at port 80, or make the program listen on 8080. Its readiness probe (TCP connection to port 8080) failed 9 times, most recently 10s ago: Connection refused."]);
}

#[test]
fn a_full_name_has_another_domain() {
    let mut situation = working();
    let workload =
        Workload::from_pod(situation.objects.iter().find(|it| it.name() == "web-1").expect("it exists"));
    let key = LookupKey { workload, name: "web.default.svc.corp.local".to_owned() };
    let points = vec![SeriesPoint { at: now(), amount: Tally::from_count(5) }];
    situation.report().failed_lookups.push(Series { key, points });
    situation.check("Service/web", &expect!["Pod web-1 cannot resolve the host name web.default.svc.corp.local: the Service exists, but corp.local is not the cluster's domain; change the host name to web.default.svc. It has tried 5 times in the last minute."]);
}
