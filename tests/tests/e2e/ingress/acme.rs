//! Certificates from pebble. For DNS-01 it asks Knot.

use base64::prelude::{BASE64_STANDARD, Engine as _};
use xebec_json::json;
use xebec_tests::demo::{Demo, NODE_ADDRESSES};
use xebec_tests::demo_hosts::BRIDGE;
use xebec_tests::pebble::{ACCOUNT_KEY, DIRECTORY, Pebble, PebbleOptions};

use super::curl_any_status;
use super::edge::{wait_for_fragment, wait_for_text};
use super::gateways::{install_definitions, run, why};
use super::knot::{self, Knot};

/// Returns when the cluster's setting names it.
fn start_ca(demo: &Demo, challenge: &str, options: PebbleOptions) -> Pebble {
    let pebble = Pebble::start(options);
    let ca = pebble.path("ca.crt");
    let mut keys = format!("directory={DIRECTORY} --from-literal challenge={challenge} --from-file {ca}");
    if options.has_external_account {
        keys += &format!(" --from-literal eab-key-id=team --from-literal eab-hmac-key={ACCOUNT_KEY}");
    }
    run(demo, &format!("create secret generic acme -n kube-system --from-literal {keys}")).expect("created");
    pebble
}

fn wait_for_trusted(pebble: &Pebble, host_and_port: &str, page: &str) {
    let resolve = format!("{host_and_port}:{}", NODE_ADDRESSES[1]);
    let url = format!("https://{host_and_port}/");
    wait_for_fragment(page, || {
        curl_any_status(&["--cacert", &pebble.path("root"), "--resolve", &resolve, &url])
    });
}

fn ask(demo: &Demo, name: &str) {
    let annotations = "--annotation ingress.xebec.io/acme=true --annotation nginx.ingress.kubernetes.io/force-ssl-redirect=true";
    run(demo, &format!("create ingress {name} --rule {name}.test/*=website:http,tls={name} {annotations}"))
        .expect("created");
}

pub(crate) fn an_order_outlives_its_leader_and_failures_are_explained(demo: &Demo) {
    ask(demo, "first");
    wait_for_fragment("the cluster has no CA", || why(demo, "ingress/first"));
    let leader = demo.leader().expect("a leader");
    let pebble = start_ca(demo, "http-01", PebbleOptions::default());
    // By now the order is stored, and the leader waits before it starts the validation.
    wait_for_text("true", || Ok((pebble.count("POST /authZ/") > 0).to_string()));
    demo.kill_component(&leader);
    wait_for_trusted(&pebble, "first.test:443", "A website");
    assert_eq!([pebble.count("Added order"), pebble.count("Issued certificate")], [1, 1]);
    demo.restart_master(&leader);
    wait_for_fragment("is healthy", || why(demo, "ingress/first"));

    // A master's host has no ingress.
    curl_any_status(&[
        "-d",
        r#"{"host": "astray.test", "addresses": ["10.99.0.11"]}"#,
        &format!("{BRIDGE}:8055/add-a"),
    ])
    .expect("added");
    run(demo, "create secret generic manual").expect("created");
    ["astray", "manual"].into_iter().for_each(|name| ask(demo, name));
    wait_for_fragment("check that astray.test leads to port 80", || why(demo, "ingress/astray"));
    wait_for_fragment("is somebody else's", || why(demo, "ingress/manual"));
    run(demo, "create quota full --hard secrets=0").expect("created");
    ask(demo, "unstorable");
    wait_for_fragment("cannot store it", || why(demo, "ingress/unstorable"));
    assert_eq!(pebble.count("Added order"), 2);
    run(demo, "delete quota/full ingress/unstorable").expect("deleted");

    run(demo, "delete ingress astray").expect("deleted");
    let rules =
        ["good", "astray", "banned"].map(|name| format!("--rule {name}.test/*=website:http,tls=mixed"));
    run(demo, &format!("create ingress mixed {} --annotation ingress.xebec.io/acme=true", rules.join(" ")))
        .expect("created");
    wait_for_trusted(&pebble, "good.test:443", "A website");
    wait_for_fragment("forbidden by policy", || why(demo, "ingress/mixed"));
    run(demo, "delete ingress first manual mixed").expect("deleted");
    run(demo, "delete secret -n kube-system acme acme-ledger").expect("deleted");
}

fn change_setting(demo: &Demo, key: &str, value: &str) {
    let patch = json!({"stringData": {key: value}});
    run(demo, &format!("patch secret acme -n kube-system -p {patch}")).expect("patched");
}

pub(crate) fn a_wildcard_is_proven_by_dns_and_renewed_when_the_ca_asks(demo: &Demo) {
    let _knot = Knot::start();
    let options =
        PebbleOptions { dns_port: knot::PORT, validity_seconds: 90 * 86_400, has_external_account: false };
    let pebble = start_ca(demo, "dns-01", options);
    let hosts = ["*.lan.test", "lan.test", "www.lan.test", "nas.cellar.lan.test"];
    let rules = hosts.map(|host| format!("--rule {host}/*=website:http,tls=lan")).join(" ");
    run(demo, &format!("create ingress lan {rules} --annotation ingress.xebec.io/acme=true"))
        .expect("created");
    wait_for_fragment("together with dns-domains", || why(demo, "ingress/lan"));
    change_setting(demo, "dns-wait-seconds", "0");
    change_setting(demo, "dns-domains", "lan.test");
    change_setting(demo, "rfc2136-server", &format!("{BRIDGE}:{}", knot::PORT));
    change_setting(demo, "rfc2136-key", "hmac-sha256:acme:AAAA");
    wait_for_fragment("answers NotAuth: check rfc2136-key", || why(demo, "ingress/lan"));

    change_setting(demo, "rfc2136-key", knot::KEY);
    for host in hosts {
        wait_for_trusted(&pebble, &format!("{}:443", host.replace('*', "any")), "A website");
    }
    wait_for_text(r#""foreign""#, || Ok(Knot::challenge_records()));
    assert_eq!(pebble.count("Issued certificate"), 1);

    let stored = || run(demo, r"get secret lan -o=jsonpath={.data.tls\.crt}");
    let first = stored().expect("a Secret");
    let chain = String::from_utf8(BASE64_STANDARD.decode(first.trim()).expect("base64")).expect("PEM");
    let leaf = chain.split_inclusive("-----END CERTIFICATE-----\n").next();
    let info = json!({"suggestedWindow": {"start": "2020-01-01T00:00:00Z", "end": "2020-01-02T00:00:00Z"}});
    let request = json!({"Certificate": leaf, "ARIResponse": info.to_string()}).to_string();
    curl_any_status(&["-k", "-d", &request, &format!("https://{BRIDGE}:15000/set-renewal-info/")])
        .expect("set");
    change_setting(demo, "dns-wait-seconds", "1");
    wait_for_text("true", || Ok((stored()? != first).to_string()));
    assert_eq!([pebble.count("is a replacement"), pebble.count("Issued certificate")], [1, 2]);
    run(demo, "delete ingress lan").expect("deleted");
    run(demo, "delete secret -n kube-system acme acme-ledger").expect("deleted");
}

pub(crate) fn a_gateways_certificate_is_proven_by_tls_and_renewed(demo: &Demo) {
    install_definitions(demo);
    let options =
        PebbleOptions { validity_seconds: 15, has_external_account: true, ..PebbleOptions::default() };
    let pebble = start_ca(demo, "tls-alpn-01", options);
    let listener = json!({"name": "https", "port": 7443, "protocol": "HTTPS", "hostname": "brief.test", "tls": {"certificateRefs": [{"name": "brief"}]}});
    let gateway = json!({
        "apiVersion": "gateway.networking.k8s.io/v1", "kind": "Gateway",
        "metadata": {"name": "brief", "annotations": {"ingress.xebec.io/acme": "true"}},
        "spec": {"gatewayClassName": "xebec", "listeners": [listener]},
    });
    demo.apply(&gateway.to_string());
    wait_for_trusted(&pebble, "brief.test:7443", "404");
    let stored = || run(demo, "get secret brief -o=jsonpath={.data}");
    let first = stored().expect("a Secret");
    wait_for_text("true", || Ok((stored()? != first).to_string()));
    wait_for_trusted(&pebble, "brief.test:7443", "404");
    run(demo, "delete gateway brief").expect("deleted");
}
