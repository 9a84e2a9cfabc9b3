//! Tests for Services without endpoints and Ingresses without a working backend.

use expect_test::expect;
use xebec_apimachinery::object::Object;
use xebec_json::{Value, json};
use xebec_user_certificates::fake;

use super::{Situation, event, node, pod_with_state, ready};

fn service(selector: &Value, target: &Value) -> Value {
    json!({"kind": "Service", "metadata": {"name": "web", "namespace": "default"},
        "spec": {"type": "ClusterIP", "clusterIP": "10.43.0.7", "selector": selector,
            "ports": [{"name": "http", "port": 80, "targetPort": target}]}})
}

pub(super) fn valid_service() -> Value {
    service(&json!({"app": "web"}), &json!("http"))
}

fn slice() -> Value {
    json!({"kind": "EndpointSlice", "metadata": {"name": "web-1", "namespace": "default",
        "labels": {"kubernetes.io/service-name": "web"}},
        "endpoints": [{"addresses": ["10.42.0.5"], "conditions": {"ready": true}}]})
}

fn situation() -> Situation {
    Situation::default().with(node("n1", "2", "4Gi"))
}

#[test]
fn selector_that_matches_nothing() {
    let typo = service(&json!({"app": "wbe"}), &json!("http"));
    situation().with(typo.clone()).with(ready("web-1")).with(ready("web-2")).check("Service/web", &expect!["Service web has no endpoints: its selector app=wbe matches no pod in namespace default; set spec.selector of the Service to app=web, which web-1 and web-2 have, or label the intended pods with app=wbe."]);
    situation().with(typo.clone()).check("Service/web", &expect!["Service web has no endpoints: its selector app=wbe matches no pod in namespace default; correct its spec.selector, or apply the workload whose pods have the labels app=wbe. No pod in the namespace has similar labels."]);
    let scaled = json!({"kind": "Deployment", "metadata": {"name": "wbe", "namespace": "default"},
        "spec": {"replicas": 0, "template": {"metadata": {"labels": {"app": "wbe"}}}}, "status": {}});
    situation().with(typo).with(scaled).check("Service/web", &expect!["Deployment wbe is scaled to 0, so it has no pods; scale it up with `xctl scale deployment/wbe --replicas 1`. As a result, Service web has no endpoints: its selector app=wbe matches no pod in namespace default."]);
}

#[test]
fn pods_that_are_not_ready() {
    let mut failing = pod_with_state(
        "web-1",
        &json!({"running": {"startedAt": super::CREATED_AT}}),
        &json!({"started": true}),
    );
    failing["spec"]["containers"][0]["readinessProbe"] = json!({"tcpSocket": {"port": 8080}});
    situation()
        .with(valid_service())
        .with(failing)
        .with(event("Pod/web-1", "Unhealthy", "Readiness probe failed: Connection refused (os error 111)", 5))
        .check("Service/web", &expect!["Pod web-1 is not ready: its container web is not listening on port 8080; make it listen on all addresses, not only on localhost, or correct the probe's port (see `xctl logs web-1 -c web`). Its readiness probe (TCP connection to port 8080) failed 5 times, most recently 10s ago: Connection refused (os error 111). As a result, Service web has no ready endpoints: 1 pod matches its selector, and it is not ready."]);
}

#[test]
fn wrong_target_ports() {
    let named = service(&json!({"app": "web"}), &json!("htpp"));
    situation().with(named).with(ready("web-1")).check("Service/web", &expect!["Service web has no endpoints for its port 80: its targetPort is htpp, and no container of the pod that it selects has a port with that name; set its targetPort to http, or name the container's port htpp. The containers declare 8080 (http)."]);
    let numbered = service(&json!({"app": "web"}), &json!(80));
    situation().with(numbered).with(ready("web-1")).with(slice()).check("Service/web", &expect!["Service web has ready endpoints, but its port 80 targets port 80, and its pods only declare 8080 (http); set its targetPort to 8080 (http), or declare port 80. Connections are refused unless a container listens on the undeclared port."]);
}

#[test]
fn only_xebec_itself_may_leave_a_port_undeclared() {
    for (sidecar, is_healthy) in [("xebec.local/system:0.1.0", true), ("exporter", false)] {
        let mut pod = ready("web-1");
        pod["spec"]["containers"][0]["image"] = "xebec.local/system:0.1.0".into();
        pod["spec"]["initContainers"] =
            json!([{"name": "side", "image": sidecar, "restartPolicy": "Always"}]);
        let mut situation = situation();
        for mut object in [service(&json!({"app": "web"}), &json!(9153)), pod, slice()] {
            object["metadata"]["namespace"] = "kube-system".into();
            situation = situation.with(object);
        }
        assert_eq!(situation.explain("Service", "web").is_healthy(), is_healthy, "{sidecar}");
    }
}

#[test]
fn load_balancer_with_a_port_conflict() {
    let mut web = valid_service();
    web["spec"]["type"] = "LoadBalancer".into();
    web["status"]["conditions"] = json!([{"type": "LoadBalancerPortsError", "status": "True",
        "message": "port 80/TCP belongs to Service default/old: choose another port in spec.ports"}]);
    situation().with(web).with(ready("web-1")).with(slice()).check("Service/web", &expect!["Service web lacks an external port: port 80/TCP belongs to Service default/old; choose another port in spec.ports."]);
}

#[test]
fn healthy_services() {
    situation().with(valid_service()).with(ready("web-1")).with(slice()).check(
        "Service/web",
        &expect!["(healthy) Service web is healthy: it routes 10.43.0.7 port 80 to its ready pods (1 of 1)."],
    );
    let mut outside = valid_service();
    outside["spec"]["type"] = "LoadBalancer".into();
    outside["spec"]["ports"][0]["nodePort"] = 30080.into();
    situation().with(outside).with(ready("web-1")).with(slice()).check("Service/web", &expect!["(healthy) Service web is healthy: it routes 10.43.0.7 port 80 and node port 30080 to its ready pods (1 of 1). It has no external address yet: check that cluster.disable leaves load-balancer on, or use the node port."]);
    let mut headless = valid_service();
    headless["spec"] = json!({"clusterIP": "None", "selector": {"app": "web"}});
    situation().with(headless).with(ready("web-1")).with(slice()).check(
        "Service/web",
        &expect!["(healthy) Service web is healthy: its DNS name leads to its ready pods (1 of 1)."],
    );
    let mut alias = service(&json!(null), &json!(80));
    alias["spec"]["type"] = "ExternalName".into();
    alias["spec"]["externalName"] = "db.example.com".into();
    situation().with(alias).check(
        "Service/web",
        &expect!["(healthy) Service web is an alias for the external name db.example.com."],
    );
    situation().with(service(&json!({}), &json!(80))).check("Service/web", &expect!["Service web has no endpoints: it has no selector and no EndpointSlice with a ready endpoint; give it a selector, or create an EndpointSlice with the label kubernetes.io/service-name=web."]);
}

fn ingress(class: &str, service: &str, port: &Value) -> Value {
    json!({"kind": "Ingress", "metadata": {"name": "shop", "namespace": "default"},
        "spec": {"ingressClassName": class, "tls": [{"hosts": ["shop.example.com"], "secretName": "shop-tls"}],
            "rules": [{"host": "shop.example.com", "http": {"paths": [
                {"path": "/", "pathType": "Prefix", "backend": {"service": {"name": service, "port": port}}}]}}]}})
}

fn own_class() -> Value {
    json!({"kind": "IngressClass", "metadata": {"name": "xebec"},
        "spec": {"controller": xebec_model::ingress_class::CONTROLLER}})
}

fn served_with(mut secret: Object) -> Situation {
    secret.set(&["metadata"], json!({"name": "shop-tls", "namespace": "default"}));
    situation()
        .with(own_class())
        .with(secret.into_value())
        .with(valid_service())
        .with(ready("web-1"))
        .with(slice())
}

pub(super) fn served() -> Situation {
    served_with(fake::P521.secret())
}

pub(super) fn shop() -> Value {
    ingress("xebec", "web", &json!({"number": 80}))
}

fn annotated(mut ingress: Value, key: &str, value: &str) -> Value {
    ingress["metadata"]["annotations"][key] = value.into();
    ingress
}

#[test]
fn ingress_with_annotations_of_nginx() {
    let with = |name: &str, value| {
        served().with(annotated(shop(), &format!("nginx.ingress.kubernetes.io/{name}"), value))
    };
    with("backend-protocol", "FCGI").check("Ingress/shop", &expect![[r#"Ingress shop has an invalid annotation: nginx.ingress.kubernetes.io/backend-protocol: "FCGI" is not HTTP, HTTPS, AUTO_HTTP, GRPC or GRPCS; this Ingress answers 503; correct the annotation, or remove it."#]]);
    with("canary", "true").check("Ingress/shop", &expect![[r#"Ingress shop has a rule without effect: host "shop.example.com" path "/": no Ingress of this namespace has the same rule, so this canary gets no requests; give the canary the host and path of its main Ingress."#]]);
    with("permanent-redirect", "https://example.com")
        .check("Ingress/shop", &expect!["(healthy) Ingress shop is healthy: it redirects every request."]);
}

#[test]
fn ingress_with_a_restriction() {
    let restricted = annotated(shop(), "nginx.ingress.kubernetes.io/server-snippet", "default/ca");
    let mut sibling = shop();
    sibling["metadata"]["name"] = "sibling".into();
    sibling["spec"]["rules"][0]["http"]["paths"][0]["path"] = "/cart".into();
    served()
        .with(restricted)
        .with(sibling)
        .check("Ingress/shop", &expect!["Ingress shop answers 403 to everybody: the built-in ingress does not enforce nginx.ingress.kubernetes.io/server-snippet, and will not serve it unprotected; protect the application in another way, then open it with `xctl annotate ingress shop nginx.ingress.kubernetes.io/server-snippet-`. Or set spec.ingressClassName to a controller that enforces the restriction."])
        .check("Ingress/sibling", &expect![[r#"Ingress sibling has a rule without effect: host "shop.example.com" path "/cart" answers 403: ingress default/shop asks for a restriction that covers it and is not enforced; remove the restriction from that Ingress, or use another host."#]]);
}

#[test]
fn ingress_whose_rule_an_older_one_has() {
    let mut older = shop();
    older["metadata"] = json!({"name": "older", "namespace": "a"});
    served().with(older).with(shop()).check("Ingress/shop", &expect![[r#"Ingress shop has a rule without effect: host "shop.example.com" path "/" (Prefix): ingress a/older has the same rule and is older; this one is not used; remove the rule from one of the Ingresses."#]]);
}

#[test]
fn ingress_to_an_external_name() {
    let mut alias = valid_service();
    alias["metadata"]["name"] = "outside".into();
    alias["spec"]["type"] = "ExternalName".into();
    served()
        .with(alias)
        .with(ingress("xebec", "outside", &json!({"number": 80})))
        .check("Ingress/shop", &expect![[r#"Ingress shop has a rule without effect: host "shop.example.com" path "/" (Prefix): service "outside" is of type ExternalName, which an administrator must allow with `xctl annotate -n kube-system service ingress ingress.xebec.io/external-names=true`; correct the backend of the rule."#]]);
}

#[test]
fn ingress_of_another_controller() {
    let class = json!({"kind": "IngressClass", "metadata": {"name": "nginx"}, "spec": {"controller": "k8s.io/ingress-nginx"}});
    let mut theirs = annotated(
        ingress("nginx", "web", &json!({"number": 80})),
        "ingress.kubernetes.io/auth-type",
        "basic",
    );
    served().with(class.clone()).with(theirs.clone()).check("Ingress/shop", &expect!["Ingress shop has no ingress controller: its class nginx belongs to k8s.io/ingress-nginx, and none has given it an address; set its spec.ingressClassName to xebec, or deploy a controller for its class."]);
    served()
        .with(annotated(shop(), "kubernetes.io/ingress.class", "traefik"))
        .check("Ingress/shop", &expect!["Ingress shop has no ingress controller: its annotation kubernetes.io/ingress.class asks for traefik, and none has given it an address; run `xctl annotate ingress shop kubernetes.io/ingress.class-` and set its spec.ingressClassName to xebec, or deploy that controller."]);
    theirs["status"] = json!({"loadBalancer": {"ingress": [{"ip": "192.0.2.1"}]}});
    served_with(fake::RSA_1024.secret()).with(class).with(theirs).check(
        "Ingress/shop",
        &expect![
            "(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints."
        ],
    );
}

#[test]
fn ingress_with_an_unusable_certificate() {
    served_with(fake::RSA_1024.secret()).with(shop()).check("Ingress/shop", &expect!["Ingress shop has no certificate for shop.example.com: the Secret shop-tls is unusable, as an RSA key of 1024 bits is not supported; to replace it, issue the certificate for a new key: ECDSA P-256, or RSA of 2048, 3072 or 4096 bits."]);
    served_with(fake::tls_secret(fake::P521.pem, fake::VERSION_1.pem))
        .with(shop())
        .check("Ingress/shop", &expect!["Ingress shop has no certificate for shop.example.com: the Secret shop-tls is unusable, as the key does not match the certificate; to replace it, use the matching key, and put its certificate first in the chain."]);
    let mut opaque = fake::P521.secret();
    opaque.set(&["type"], "Opaque");
    served_with(opaque).with(shop()).check("Ingress/shop", &expect!["Ingress shop has no certificate for shop.example.com: the Secret shop-tls is unusable, as its type is not kubernetes.io/tls; to replace it, delete it and create it with that type."]);
}

#[test]
fn service_with_too_many_routes() {
    let mut web = valid_service();
    web["spec"]["ports"] = vec![web["spec"]["ports"][0].clone(); 600].into();
    web["spec"]["externalIPs"] = vec!["192.0.2.1"; 600].into();
    situation().with(web).with(ready("web-1")).with(slice()).check("Service/web", &expect!["Service web is not served: namespace default has more than 250000 routes (ports times endpoints, addresses and source ranges), and it is among the largest Services; give it fewer ports, or move it to another namespace."]);
}

#[test]
fn ingress_without_backend() {
    served().with(ingress("xebec", "wbe", &json!({"number": 80}))).check("Ingress/shop", &expect!["Ingress shop has no backend for its rule shop.example.com/: the Service wbe does not exist (but web does); change the name to web, or create the Service wbe."]);
    served().with(ingress("xebec", "web", &json!({"number": 8080}))).check("Ingress/shop", &expect!["Ingress shop has no backend for its rule shop.example.com/: the Service web has no port 8080, only 80 (http); change the rule's port to 80 (http)."]);
    served().with(ingress("nginx", "web", &json!({"name": "http"}))).check("Ingress/shop", &expect!["Ingress shop has no ingress controller: its class nginx does not exist (the cluster has xebec); set its spec.ingressClassName to xebec."]);
    let typo = service(&json!({"app": "wbe"}), &json!("http"));
    let situation = situation().with(own_class()).with(typo).with(ready("web-1"));
    situation.with(ingress("xebec", "web", &json!({"number": 80}))).check("Ingress/shop", &expect!["Service web has no endpoints: its selector app=wbe matches no pod in namespace default; set spec.selector of the Service to app=web, which web-1 has, or label the intended pods with app=wbe. As a result, Ingress shop has no backend for its rule shop.example.com/: its Service is unavailable. Ingress shop has no certificate for shop.example.com: the Secret shop-tls does not exist. Create it with `xctl create secret tls shop-tls --cert FILE --key FILE`."]);
}

#[test]
fn healthy_ingress() {
    served().with(ingress("xebec", "web", &json!({"name": "http"}))).check(
        "Ingress/shop",
        &expect![
            "(healthy) Ingress shop is healthy: its 1 rule routes to Service web, which has ready endpoints."
        ],
    );
}

#[test]
fn service_of_another_proxy() {
    let mut service = valid_service();
    service["metadata"]["labels"] = json!({"service.kubernetes.io/service-proxy-name": "other"});
    situation().with(service).with(ready("web-1")).with(slice()).check("Service/web", &expect![[r#"Service web is not served by the built-in proxy: its label service.kubernetes.io/service-proxy-name leaves it to "other"; remove the label, unless that proxy runs."#]]);
}
