//! Tests for the status of Ingresses and the events about their problems.

use expect_test::expect;
use serde_json::{Value, json};

use super::*;
use crate::tests::TestCluster;

fn cluster() -> TestCluster {
    let mut cluster = TestCluster::new();
    for (name, address) in [("n1", "10.99.0.21"), ("n2", "10.99.0.22")] {
        cluster.put_node(name);
        cluster.edit_unchecked(NODES, "", name, |node| {
            node.set(
                &["status", "addresses"],
                json!([{"type": "Hostname", "address": name}, {"type": "InternalIP", "address": address}]),
            );
        });
    }
    cluster.put(
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "default", "name": "web"},
        "spec": {"ports": [{"name": "http", "port": 80}]}}),
    );
    cluster
}

fn put(cluster: &mut TestCluster, name: &str, class: &str, service: &str) {
    let backend = json!({"service": {"name": service, "port": {"number": 80}}});
    cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"namespace": "default", "name": name},
        "spec": {"ingressClassName": class, "rules": [{"host": format!("{name}.com"),
            "http": {"paths": [{"path": "/", "pathType": "Prefix", "backend": backend}]}}]}}));
}

fn reconcile(cluster: &mut TestCluster) -> Plan {
    cluster.reconcile(&Ingress, &ObjectKey::new(INGRESSES, "", "*"))
}

#[test]
fn status_lists_the_addresses_of_ready_nodes() {
    let mut cluster = cluster();
    put(&mut cluster, "ours", "xebec", "web");
    put(&mut cluster, "theirs", "nginx", "web");
    assert_eq!(cluster.run_controllers(&[&Ingress]), "status Ingress ours\n");
    expect![[r#"
        {
          "loadBalancer": {
            "ingress": [
              {
                "ip": "10.99.0.21"
              },
              {
                "ip": "10.99.0.22"
              }
            ]
          }
        }
    "#]]
    .assert_eq(&cluster.status(INGRESSES, "default", "ours"));
    cluster.edit_unchecked(NODES, "", "n1", |node| {
        node.set(&["status", "conditions"], json!([{"type": "Ready", "status": "Unknown"}]));
    });
    assert_eq!(cluster.run_controllers(&[&Ingress]), "status Ingress ours\n");
    let stored = cluster.get(INGRESSES, "default", "ours").expect("the object exists");
    assert_eq!(stored.get(&["status", "loadBalancer", "ingress"]), Some(&json!([{"ip": "10.99.0.22"}])));
}

#[test]
fn each_problem_is_reported_once_for_its_ingress() {
    let mut cluster = cluster();
    put(&mut cluster, "broken", "xebec", "gone");
    put(&mut cluster, "good", "xebec", "web");
    let plan = reconcile(&mut cluster);
    expect![[r#"
        status Ingress broken
        status Ingress good
          Warning Ingress/broken: ServiceNotFound
    "#]]
    .assert_eq(&cluster.take_log());
    let recorded = plan.actions.iter().find_map(|action| match action {
        crate::plan::Action::Record(event) => Some(event.clone()),
        _ => None,
    });
    let event = recorded.expect("an event is recorded");
    assert_eq!(
        event.message,
        "host \"broken.com\" path \"/\" (Prefix): service \"gone\" does not exist in namespace \"default\": create it, or specify another"
    );
    cluster
        .put(json!({"apiVersion": "v1", "kind": "Event", "metadata": {"namespace": "default", "name": "e"},
        "involvedObject": {"uid": event.involved.uid}, "reason": event.reason, "message": event.message}));
    assert_eq!(reconcile(&mut cluster), Plan::empty());
}

/// A formally valid PEM document with minimal content, in base64.
const CERTIFICATE: &str = "LS0tLS1CRUdJTiBDRVJUSUZJQ0FURS0tLS0tCk1BQT0KLS0tLS1FTkQgQ0VSVElGSUNBVEUtLS0tLQo=";
const KEY: &str = "LS0tLS1CRUdJTiBQUklWQVRFIEtFWS0tLS0tCk1BQT0KLS0tLS1FTkQgUFJJVkFURSBLRVktLS0tLQo=";

#[test]
fn invalid_certificate_is_reported_once_and_rules_still_apply() {
    let mut cluster = cluster();
    put(&mut cluster, "site", "xebec", "web");
    cluster.edit_unchecked(INGRESSES, "default", "site", |ingress| {
        let tls = json!([{"secretName": "bad", "hosts": ["a.com"]}, {"secretName": "bad", "hosts": ["b.com"]},
            {"secretName": "good", "hosts": ["c.com"]}, {"secretName": "gone"}, {}]);
        ingress.set(&["spec", "tls"], tls);
    });
    let mut secret = |name: &str, key: &str| {
        cluster.put(
            json!({"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "default", "name": name},
            "type": TLS_SECRET, "data": {"tls.crt": CERTIFICATE, "tls.key": key}}),
        );
    };
    secret("bad", "dGV4dA==");
    secret("good", KEY);
    let plan = reconcile(&mut cluster);
    let events = plan.actions.iter().filter_map(|action| match action {
        crate::plan::Action::Record(event) => Some(format!("{}: {}\n", event.reason, event.message)),
        _ => None,
    });
    expect![[r#"
        SecretNotFound: tls: there is no Secret "gone" of type kubernetes.io/tls in namespace "default"; its hosts get the default certificate
        InvalidCertificate: tls: secret "bad" has no usable certificate: tls.key has no PEM block "PRIVATE KEY"; its hosts get the default certificate: store a PEM certificate chain in tls.crt and its PEM key in tls.key
    "#]]
    .assert_eq(&events.collect::<String>());
}

#[test]
fn only_relevant_changes_trigger_a_reconcile() {
    let cluster = cluster();
    let triggers = |resource: &str, value: Value| {
        !Ingress.keys(&cluster, resource, &crate::ensure::object(value)).is_empty()
    };
    assert!(
        triggers(SERVICES, json!({}))
            && triggers(INGRESS_CLASSES, json!({}))
            && triggers(SECRETS, json!({"type": TLS_SECRET}))
    );
    assert!(!triggers(SECRETS, json!({"type": "Opaque"})) && !triggers("pods", json!({})));
    assert_eq!(reconcile(&mut TestCluster::new()), Plan::empty());
}
