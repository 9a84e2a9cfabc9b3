//! Which TLS Secrets the ingress sees.

use super::*;
use crate::{DeleteOptions, ListOptions, WatchStream};

const TLS: &str = "type=kubernetes.io/tls";

fn account() -> RequestContext {
    user("system:serviceaccount:kube-system:ingress", &[])
}

fn naming(secret: &str) -> Value {
    json!({"spec": {"tls": [{"secretName": secret}]}})
}

/// Only `site` is named by an Ingress that is served.
async fn cluster() -> TestServer {
    let api = api().await;
    for name in ["foreign", "next", "site", "webhook"] {
        let data = json!({"tls.crt": "a", "tls.key": "b"});
        api.create(
            "secrets",
            object(json!({"metadata": {"name": name}, "type": "kubernetes.io/tls", "stringData": data})),
        )
        .await;
    }
    api.create("secrets", object(json!({"metadata": {"name": "password"}, "stringData": {"a": "b"}}))).await;
    for (namespace, name, class) in
        [("default", "site", "xebec"), ("default", "foreign", "nginx"), ("kube-system", "webhook", "xebec")]
    {
        let spec =
            json!({"ingressClassName": class, "rules": [{"host": "a.com"}], "tls": [{"secretName": name}]});
        let ingresses = Target { namespace: namespace.into(), ..target("ingresses", "") };
        api.0
            .create(&admin(), &ingresses, object(json!({"metadata": {"name": name}, "spec": spec})))
            .await
            .expect("created");
    }
    api
}

async fn watch(api: &TestServer, after: &str) -> WatchStream {
    let options = WatchOptions {
        field_selector: TLS.into(),
        resource_version: after.into(),
        ..WatchOptions::default()
    };
    api.0.watch(&account(), &target("secrets", ""), &options).await.expect("a watch")
}

/// The events that arrive without the watch's timer.
async fn received(stream: &mut WatchStream) -> Vec<String> {
    let mut lines = Vec::new();
    while let Ok(Some(event)) = tokio::time::timeout(Duration::from_secs(1), stream.next()).await {
        let event = event.expect("no error");
        let data = if event.object.as_map().contains_key("data") { " with data" } else { "" };
        lines.push(format!("{:?} {}{data}", event.kind, event.object.name()));
    }
    lines
}

#[tokio::test(start_paused = true)]
async fn no_list_and_no_history_shows_a_secret_that_is_not_named() {
    let api = cluster().await;
    let options = ListOptions { field_selector: TLS.into(), limit: 1, ..ListOptions::default() };
    let page = api.0.list(&account(), &target("secrets", ""), &options).await.expect("a list");
    assert_eq!((page.items[0].name(), page.continue_token.as_str()), ("site", ""));
    for after in ["", "1"] {
        assert_eq!(received(&mut watch(&api, after).await).await, ["Added site with data"]);
    }
}

#[tokio::test(start_paused = true)]
async fn a_watch_follows_the_names() {
    let api = cluster().await;
    let site = target("ingresses", "site");
    let mut stream = watch(&api, "").await;
    received(&mut stream).await;
    api.patch(&site, naming("next")).await;
    assert_eq!(received(&mut stream).await, ["Added next with data", "Deleted site"]);
    for name in ["site", "next"] {
        api.patch(&target("secrets", name), json!({"stringData": {"tls.key": "c"}})).await;
    }
    assert_eq!(received(&mut stream).await, ["Modified next with data"]);
    api.patch(&site, naming("password")).await;
    assert_eq!(received(&mut stream).await, ["Deleted next", "Deleted password"]);
    let class =
        object(json!({"metadata": {"name": "nginx"}, "spec": {"controller": "xebec.io/ingress-controller"}}));
    api.create("ingressclasses", class).await;
    assert_eq!(received(&mut stream).await, ["Added foreign with data"]);
}

#[tokio::test(start_paused = true)]
async fn a_resumed_watch_gets_what_it_has_missed() {
    let api = cluster().await;
    api.patch(&target("ingresses", "foreign"), json!({"spec": {"ingressClassName": "xebec"}})).await;
    let seen = api.0.state().revision().to_string();
    api.0.delete(&admin(), &target("secrets", "site"), &DeleteOptions::default()).await.expect("deleted");
    assert_eq!(received(&mut watch(&api, &seen).await).await, ["Added foreign with data", "Deleted site"]);
}

#[tokio::test(start_paused = true)]
async fn a_missing_secret_is_not_taken_for_a_deletion_of_the_same_revision() {
    let api = cluster().await;
    let secrets = target("secrets", "");
    let resource_version =
        api.patch(&target("ingresses", "site"), naming("missing")).await.resource_version().to_owned();
    api.0.delete(&admin(), &target("secrets", "webhook"), &DeleteOptions::default()).await.expect("deleted");
    let options = WatchOptions { field_selector: TLS.into(), resource_version, ..WatchOptions::default() };
    let [shared, _other] = [(); 2].map(|()| api.0.watch_hub().results.join(&secrets.row, "plain"));
    for (context, expected) in [(admin(), "webhook"), (account(), "missing")] {
        let mut batches = api.0.watch_stored(&context, &secrets, &options, None).await.expect("a watch");
        let event = batches.next().await.expect("a batch").expect("no error").remove(0);
        let json = shared.event(&event, || Ok::<_, ()>(event.entry.value.clone())).expect("encoded");
        assert_eq!(Object::from_json(&json).expect("an object").name(), expected);
    }
}
