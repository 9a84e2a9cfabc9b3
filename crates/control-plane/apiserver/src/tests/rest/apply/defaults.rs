//! Applies that change a type, whose former defaults no applier owns.

use xebec_json::{Value, json};

use super::{DEPLOYMENT, RestFixture, accepted, apply, owners, refusal};

fn workload(kind: &str, field: &str, strategy: Value) -> Value {
    let pod = json!({"containers": [{"name": "a", "image": "b"}]});
    let template = json!({"metadata": {"labels": {"a": "b"}}, "spec": pod});
    let mut spec = json!({"selector": {"matchLabels": {"a": "b"}}, "template": template});
    if !strategy.is_null() {
        spec[field] = strategy;
    }
    json!({"apiVersion": "apps/v1", "kind": kind, "metadata": {"name": "a"}, "spec": spec})
}

fn deployment(strategy: Value) -> Value {
    workload("Deployment", "strategy", strategy)
}

#[tokio::test]
async fn the_update_strategy_of_every_workload_can_change() {
    let kept = json!({"type": "OnDelete", "rollingUpdate": {"maxSurge": 0, "maxUnavailable": 1}});
    for (kind, field, expected) in [
        ("Deployment", "strategy", json!({"type": "Recreate"})),
        ("StatefulSet", "updateStrategy", json!({"type": "OnDelete"})),
        // As in Kubernetes, the parameters may stay.
        ("DaemonSet", "updateStrategy", kept),
    ] {
        let path = format!("/apis/apps/v1/namespaces/default/{}s/a", kind.to_lowercase());
        let name = &expected["type"];
        for strategy in [json!({"type": name}), json!({"type": name, "rollingUpdate": null})] {
            let rest = RestFixture::new().await;
            apply(&rest, &path, "helm", workload(kind, field, Value::Null)).await;
            let changed = apply(&rest, &path, "helm", workload(kind, field, strategy.clone())).await;
            assert_eq!(changed["spec"][field], expected, "{kind}");
            let again = apply(&rest, &path, "helm", workload(kind, field, strategy)).await;
            assert_eq!(again, changed, "{kind}");
            let back = apply(&rest, &path, "helm", workload(kind, field, Value::Null)).await;
            assert_eq!(back["spec"][field]["type"], "RollingUpdate", "{kind}");
        }
    }
}

#[tokio::test]
async fn a_default_of_an_update_gives_way_but_an_applied_value_does_not() {
    let rest = RestFixture::new().await;
    let recreate = deployment(json!({"type": "Recreate"}));
    accepted(&rest.send("POST", DEPLOYMENT.trim_end_matches("/a"), &deployment(Value::Null)).await);
    assert!(refusal(&rest, DEPLOYMENT, "helm", &recreate).await.starts_with("409 "));
    let forced = apply(&rest, DEPLOYMENT, "helm&force=true", &recreate).await;
    assert_eq!(forced["spec"]["strategy"], json!({"type": "Recreate"}));
    assert!(!owners(&forced).contains("rollingUpdate"));

    let both = deployment(json!({"type": "Recreate", "rollingUpdate": {"maxSurge": 1}}));
    assert!(refusal(&rest, DEPLOYMENT, "helm", both).await.contains("rollingUpdate: Forbidden"));
    apply(&rest, DEPLOYMENT, "helm", deployment(Value::Null)).await;
    apply(&rest, DEPLOYMENT, "tuner", deployment(json!({"rollingUpdate": {"maxSurge": "25%"}}))).await;
    assert!(refusal(&rest, DEPLOYMENT, "helm", &recreate).await.contains("rollingUpdate: Forbidden"));
}

#[tokio::test]
async fn a_service_that_changes_its_type_is_like_a_new_one_of_that_type() {
    const TYPES: [&str; 4] = ["ClusterIP", "NodePort", "LoadBalancer", "ExternalName"];
    let rest = RestFixture::new().await;
    let fields_after = async |name: &str, kind: &str| {
        let mut spec = json!({"type": kind, "ports": [{"port": 80}]});
        if kind == "ExternalName" {
            spec["externalName"] = "example.com".into();
        }
        let service =
            json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name}, "spec": spec});
        let path = format!("/api/v1/namespaces/default/services/{name}");
        let spec = apply(&rest, &path, "helm", service).await["spec"].take();
        let fields: Vec<String> = spec.as_object().expect("a spec").keys().map(ToString::to_string).collect();
        (fields, spec["ports"][0].get("nodePort").is_some())
    };
    for to in TYPES {
        let expected = fields_after(&to.to_lowercase(), to).await;
        for from in TYPES {
            let name = format!("{from}-{to}").to_lowercase();
            fields_after(&name, from).await;
            assert_eq!(fields_after(&name, to).await, expected, "{name}");
        }
    }
}
