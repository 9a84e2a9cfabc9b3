//! Tests for the status of Ingresses and the events about their problems.

use expect_test::expect;
use xebec_json::{Value, json};
use xebec_user_certificates::fake;

use super::certificates::IngressCertificates;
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

fn events(plan: &Plan) -> String {
    let events = plan.actions.iter().filter_map(|action| match action {
        crate::plan::Action::Record(event) => Some(format!("{}: {}\n", event.reason, event.message)),
        _ => None,
    });
    events.collect()
}

#[test]
fn a_restriction_is_reported_only_for_our_class() {
    let mut cluster = cluster();
    for class in ["xebec", "nginx"] {
        put(&mut cluster, class, class, "web");
        cluster.edit_unchecked(INGRESSES, "default", class, |ingress| {
            ingress.set(&["metadata", "annotations", "nginx.ingress.kubernetes.io/stream-snippet"], "basic");
        });
    }
    expect![[r#"
        RestrictionNotEnforced: annotation nginx.ingress.kubernetes.io/stream-snippet restricts access and is not enforced, so this Ingress answers 403: protect the application in another way and remove the annotation, or use a controller that enforces it
    "#]].assert_eq(&events(&reconcile(&mut cluster)));
}

#[test]
fn an_ingress_that_left_our_class_loses_only_our_addresses() {
    let mut cluster = cluster();
    for manager in ["ingress", "nginx"] {
        put(&mut cluster, manager, "nginx", "web");
        cluster.edit_unchecked(INGRESSES, "default", manager, |ingress| {
            let fields = json!({"f:status": {"f:loadBalancer": {"f:ingress": {}}}});
            ingress.set(&["metadata", "managedFields"], json!([{"manager": manager, "fieldsV1": fields}]));
            ingress.set(&["status", "loadBalancer", "ingress"], json!([{"ip": "10.99.0.21"}]));
        });
    }
    assert_eq!(cluster.run_controllers(&[&Ingress]), "status Ingress ingress\n");
    let stored = cluster.get(INGRESSES, "default", "ingress").expect("the object exists");
    assert_eq!(stored.get(&["status", "loadBalancer", "ingress"]), None);
}

#[test]
fn invalid_certificate_is_reported_once_and_rules_still_apply() {
    let mut cluster = cluster();
    put(&mut cluster, "site", "xebec", "web");
    cluster.edit_unchecked(INGRESSES, "default", "site", |ingress| {
        let tls = json!([{"secretName": "bad", "hosts": ["a.com"]}, {"secretName": "bad", "hosts": ["b.com"]},
            {"secretName": "good", "hosts": ["c.com"]}, {"secretName": "gone"}, {},
            {"secretName": "mixed", "hosts": ["d.com"]}, {"secretName": "short", "hosts": ["e.com"]}]);
        ingress.set(&["spec", "tls"], tls);
    });
    for (name, mut secret) in [
        ("bad", fake::tls_secret(fake::P521.pem, "text")),
        ("good", fake::P521.secret()),
        ("mixed", fake::tls_secret(fake::P521.pem, fake::VERSION_1.pem)),
        ("short", fake::RSA_1024.secret()),
    ] {
        secret.set(&["metadata"], json!({"namespace": "default", "name": name}));
        cluster.put(secret.into_value());
    }
    expect![[r#"
        SecretNotFound: tls: there is no Secret "gone" of type kubernetes.io/tls in namespace "default"; its hosts get the default certificate
    "#]].assert_eq(&events(&reconcile(&mut cluster)));
    let keys = IngressCertificates.initial_keys(&cluster);
    assert_eq!(keys, [ObjectKey::new("namespaces", "", "default")]);
    expect![[r#"
        InvalidCertificate: tls: secret "bad" has no usable certificate: tls.key has no PEM block "PRIVATE KEY"; its hosts get the default certificate: store a PEM certificate chain in tls.crt and its PEM key in tls.key
        InvalidCertificate: tls: secret "mixed" has no usable certificate: the key does not match the certificate; its hosts get the default certificate: use the matching key, and put its certificate first in the chain
        InvalidCertificate: tls: secret "short" has no usable certificate: an RSA key of 1024 bits is not supported; its hosts get the default certificate: issue the certificate for a new key: ECDSA P-256, or RSA of 2048, 3072 or 4096 bits
    "#]].assert_eq(&events(&cluster.reconcile(&IngressCertificates, &keys[0])));
}

#[test]
fn status_write_loads_no_keys_again() {
    let mut cluster = cluster();
    put(&mut cluster, "site", "xebec", "web");
    let controllers: [Box<dyn Controller>; 1] = [Box::new(IngressCertificates)];
    assert_eq!(cluster.take_triggered_keys(&controllers).len(), 1);
    for (path, is_loaded) in [(["status", "observed"], false), (["metadata", "generation"], true)] {
        cluster.edit_unchecked(INGRESSES, "default", "site", |ingress| ingress.set(&path, 7));
        assert_eq!(!cluster.take_triggered_keys(&controllers).is_empty(), is_loaded, "{path:?}");
    }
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
            && triggers(SECRETS, json!({"type": TLS_SECRET_TYPE}))
    );
    assert!(!triggers(SECRETS, json!({"type": "Opaque"})) && !triggers("pods", json!({})));
    assert_eq!(reconcile(&mut TestCluster::new()), Plan::empty());
}

#[test]
fn an_older_ingress_gets_an_exclusive_host_only_when_it_is_free() {
    let mut cluster = cluster();
    let metadata = json!({"namespace": "kube-system", "name": "ingress", "annotations": {"ingress.xebec.io/exclusive-hosts": "true"}});
    cluster.put(json!({"apiVersion": "v1", "kind": "Service", "metadata": metadata, "spec": {"ports": [{"port": 80}]}}));
    for namespace in ["older", "younger"] {
        cluster.put(json!({"apiVersion": "networking.k8s.io/v1", "kind": "Ingress", "metadata": {"namespace": namespace, "name": "web"},
            "spec": {"ingressClassName": "xebec", "rules": [{"host": "a.com"}]}}));
    }
    let mut move_to = |namespace: &str, host: &str| {
        cluster.edit_unchecked(INGRESSES, namespace, "web", |it| {
            it.set(&["spec", "rules"], json!([{"host": host}]))
        });
        reconcile(&mut cluster);
        let record = cluster.get("configmaps", "kube-system", "ingress-host-owners").expect("a record");
        xebec_model::config_map::DATA.get(&record).text("ingress-host-owners").replace('"', "")
    };
    assert_eq!(move_to("younger", "*.b.com"), "{*.b.com:younger,a.com:older}");
    assert_eq!(move_to("older", "login.b.com"), "{*.b.com:younger}");
    assert_eq!(move_to("younger", "c.com"), "{c.com:younger,login.b.com:older}");
}
