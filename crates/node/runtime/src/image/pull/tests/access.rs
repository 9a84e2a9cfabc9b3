//! TLS, credentials, tokens, redirects and mirrors.

use std::net::Ipv6Addr;

use base64::prelude::{BASE64_STANDARD, Engine as _};
use oci_spec::image::Arch;
use xebec_json::{Value, json};

use super::*;

fn node_with_settings(registry: &Registry, settings: Value) -> TestNode {
    TestNode::with_config(&json!({"configs": {registry.address().to_string(): settings}}).to_string())
}

fn bearer_challenge(token_service: &Front) -> String {
    format!(r#"WWW-Authenticate: Bearer realm="http://{}/token",service="a,b""#, token_service.address)
}

#[tokio::test]
async fn private_registry_needs_its_ca_and_a_password() {
    let options = RegistryOptions { tls: true, password: true };
    let registry = Registry::start(Ipv4Addr::LOCALHOST.into(), options).expect("starts");
    let name = push(&registry, "app", &[TestLayer::new("file", 1)]);
    TestNode::new().assert_fails(&name, PullErrorKind::Certificate).await;
    let node = node_with_settings(&registry, json!({"tls": {"ca_file": registry.dir().join("missing")}}));
    assert!(node.assert_fails(&name, PullErrorKind::Certificate).await.contains("tls.ca_file"));

    let node = node_with_settings(&registry, json!({"tls": {"ca_file": registry.ca_file()}}));
    node.puller.pull(&name, &[password("wrong"), password(PASSWORD)]).await.expect("the second one fits");
    // The local copy does not replace the password.
    node.assert_fails(&name, PullErrorKind::Credentials).await;

    let auth = json!({"username": USERNAME, "password": PASSWORD});
    let node = node_with_settings(&registry, json!({"auth": auth, "tls": {"insecure_skip_verify": true}}));
    node.puller.pull(&name, &[password("wrong")]).await.expect("the node's password fits");
}

#[tokio::test]
async fn a_private_image_is_for_the_namespaces_that_the_registry_has_admitted() {
    let options = RegistryOptions { tls: false, password: true };
    let registry = Registry::start(Ipv4Addr::LOCALHOST.into(), options).expect("starts");
    let name = push(&registry, "app", &[TestLayer::new("file", 1)]);
    let node = TestNode::new();
    let audience = |name: &str| {
        let audience = node.store.status(name).expect("readable").expect("present").audience;
        ["shop", "blog", "intruder"].map(|namespace| audience.includes(namespace))
    };
    let login = [password(PASSWORD)];
    let first = node.puller.pull_for("shop", &name, &login).await.expect("admitted");
    assert_eq!(audience(&name), [true, false, false]);
    node.puller.pull_for("intruder", &name, &[password("wrong")]).await.expect_err("refused");
    node.puller.pull_for("blog", &name, &login).await.expect("admitted");
    assert_eq!(audience(&name), [true, true, false]);

    push(&registry, "app", &[TestLayer::new("newer", 1)]);
    node.puller.pull_for("shop", &name, &login).await.expect("admitted");
    assert_eq!(audience(&name), [true, false, false], "the tag has moved");
    assert_eq!(
        audience(&format!("other.example/any@{}", first.digest)),
        [true, true, false],
        "by its digest"
    );
    node.puller.pull(&name, &login).await.expect("the administrator's pull");
    assert_eq!(audience(&name), [true, true, true]);
}

#[tokio::test]
async fn an_image_of_the_previous_release_goes_to_the_namespaces_that_run_it() {
    let registry = start_registry();
    let [used, unused] = ["used", "unused"].map(|name| push(&registry, name, &[TestLayer::new(name, 1)]));
    let node = TestNode::new();
    for name in [&used, &unused] {
        node.pull(name).await;
    }
    for mut reference in node.store.references().expect("readable") {
        reference.audience = None;
        node.store.put_reference(&reference).expect("written");
    }
    let sandbox = |namespace: &str| {
        let container = crate::ContainerState {
            id: "main".into(),
            image: used.clone(),
            image_id: String::new(),
            pid: 1,
            started_at: jiff::Timestamp::UNIX_EPOCH,
            phase: crate::ContainerPhase::Running,
        };
        let spec = crate::SandboxSpec { namespace: namespace.into(), ..Default::default() };
        crate::Sandbox { containers: vec![container], ..crate::Sandbox::new(&spec, Vec::new(), 1, true) }
    };
    for namespace in ["shop", "later"] {
        node.store.record_present_users(&[sandbox(namespace)]).expect("recorded");
    }
    let audiences =
        [used, unused].map(|name| node.store.status(&name).expect("readable").expect("present").audience);
    assert_eq!(audiences, [ImageAudience::Namespaces(["shop".to_owned()].into()), ImageAudience::default()]);
}

#[tokio::test]
async fn a_registry_or_mirror_may_have_an_ipv6_address() {
    // skopeo takes no such address in a name, so a second registry serves the same folder.
    let source = start_registry();
    push(&source, "app", &[TestLayer::new("file", 1)]);
    let storage = source.dir().join("storage").display().to_string();
    let overrides = [("REGISTRY_STORAGE_FILESYSTEM_ROOTDIRECTORY", storage.as_str())];
    for tls in [false, true] {
        let options = RegistryOptions { tls, password: true };
        let registry = Registry::start_with_overrides((Ipv6Addr::LOCALHOST, 0).into(), options, &overrides)
            .expect("starts");
        let mut settings = json!({"auth": {"username": USERNAME, "password": PASSWORD}});
        if tls {
            settings["tls"] = json!({"ca_file": registry.ca_file()});
        }
        let config = json!({
            "configs": {registry.address().to_string(): settings},
            "mirrors": {"[::1]:1": {"endpoint": [registry.url()]}},
        });
        for name in [format!("{}/app", registry.address()), "[::1]:1/app".to_owned()] {
            TestNode::with_config(&config.to_string()).pull(&name).await;
        }
    }
}

#[tokio::test]
async fn self_signed_registry_accepts_a_client_certificate() {
    let overrides = [
        ("REGISTRY_HTTP_TLS_CERTIFICATE", "ca.crt"),
        ("REGISTRY_HTTP_TLS_KEY", "ca.key"),
        ("REGISTRY_HTTP_TLS_CLIENTCAS", "[ca.crt]"),
    ];
    let options = RegistryOptions { tls: true, password: false };
    let registry =
        Registry::start_with_overrides((Ipv4Addr::LOCALHOST, 0).into(), options, &overrides).expect("starts");
    let certificates = TempDir::new().expect("tempdir");
    let layout = OciLayout::new();
    let [cert_file, key_file] =
        [("leaf.crt", "client.cert"), ("leaf.key", "client.key")].map(|(from, to)| {
            fs::copy(registry.dir().join(from), certificates.path().join(to)).expect("copies");
            certificates.path().join(to)
        });
    let image = layout.add_image(Arch::default(), &[TestLayer::new("file", 1)]);
    let flag = format!("--dest-cert-dir={}", certificates.path().display());
    let name = layout.push_with_flag(&registry, "app", &image, &flag);

    let mut tls = json!({"cert_file": cert_file, "key_file": key_file});
    node_with_settings(&registry, json!({"tls": tls})).assert_fails(&name, PullErrorKind::Certificate).await;
    tls["ca_file"] = json!(registry.ca_file());
    let node = TestNode::with_config(&json!({"configs": {"*": {"tls": tls}}}).to_string());
    node.pull(&name).await;
    node.assert_fails(&name.replace("127.0.0.1", "localhost"), PullErrorKind::Certificate).await;
    let node = node_with_settings(&registry, json!({"tls": {"ca_file": registry.ca_file()}}));
    node.puller.pull(&name, &[]).await.expect_err("the client has no certificate");
}

#[tokio::test]
async fn tokens_are_fetched_and_renewed() {
    let registry = start_registry();
    push(&registry, "app", &[TestLayer::new("a", 1), TestLayer::new("b", 1)]);
    let basic = format!("Basic {}", BASE64_STANDARD.encode(format!("{USERNAME}:{PASSWORD}")));
    for (credentials, expected) in [
        (None, "GET /token?service=a%2Cb&scope=repository%3Aapp%3Apull "),
        (Some(password(PASSWORD)), &basic),
        (Some(Credentials::IdentityToken("secret".into())), "grant_type=refresh_token&refresh_token=secret"),
    ] {
        let mut tokens = [r#"{"token": "first"}"#, r#"{"access_token": "second"}"#].into_iter();
        let service = Front::start(&registry, move |_| Reply::Body(tokens.next().unwrap_or("").into())).await;
        let challenge = bearer_challenge(&service);
        let front = Front::start(&registry, move |request| {
            // The first token expires after the manifest.
            let is_valid = request.contains("Bearer second")
                || request.contains("Bearer first") && request.contains("/manifests/");
            if is_valid { Reply::Forward } else { Reply::Status(401, challenge.clone()) }
        })
        .await;
        let name = front.name("app");
        TestNode::new().puller.pull(&name, credentials.as_slice()).await.expect("pulls");
        TestNode::new()
            .puller
            .pull(&name, &[Credentials::RegistryToken("second".into())])
            .await
            .expect("pulls");
        assert_eq!(service.count(expected), 2);
        TestNode::new().assert_fails(&name, PullErrorKind::Credentials).await;
    }
}

#[tokio::test]
async fn credentials_do_not_follow_redirects() {
    let registry = start_registry();
    for repository in ["app", "denied"] {
        push(&registry, repository, &[TestLayer::new("file", 1)]);
    }
    let token_service = Front::start(&registry, |_| Reply::Body("{}".into())).await;
    let challenge = bearer_challenge(&token_service);
    let storage = Front::start(&registry, move |request| {
        if request.contains("/denied/") { Reply::Status(401, challenge.clone()) } else { Reply::Forward }
    })
    .await;
    let front = Front::start(&registry, move |request| match request.split(' ').nth(1).unwrap_or_default() {
        path if path.contains("/cycle/") => Reply::Status(302, format!("Location: {path}")),
        _ if !request.contains("authorization") => Reply::Status(401, "WWW-Authenticate: Basic".into()),
        path if path.contains("/blobs/") => {
            Reply::Status(307, format!("Location: http://{}{path}?signature=secret", storage.address))
        }
        _ => Reply::Forward,
    })
    .await;
    let node = TestNode::new();
    let credentials = [password(PASSWORD)];
    node.puller.pull(&front.name("app"), &credentials).await.expect("pulls");
    let error = node.puller.pull(&front.name("denied"), &credentials).await.expect_err("is denied");
    assert!(!error.message.contains("secret"), "{error}");
    assert_eq!([storage.count("GET "), storage.count("authorization")], [3, 0]);
    assert_eq!([token_service.count("GET "), token_service.count("authorization")], [1, 0]);
    node.assert_fails(&front.name("cycle"), PullErrorKind::Network).await;
}

#[tokio::test]
async fn host_behind_a_redirect_gets_its_own_anonymous_token() {
    let registry = start_registry();
    push(&registry, "app", &[TestLayer::new("a", 1), TestLayer::new("b", 1)]);
    let token_service = Front::start(&registry, |_| Reply::Body(r#"{"Token": "anonymous"}"#.into())).await;
    let challenge = bearer_challenge(&token_service);
    let target = Front::start(&registry, move |request| {
        if request.contains("Bearer anonymous") {
            Reply::Forward
        } else {
            Reply::Status(401, challenge.clone())
        }
    })
    .await;
    let address = target.address;
    let front = Front::start(&registry, move |request| match request.split(' ').nth(1) {
        Some(path) if request.contains("authorization") => {
            Reply::Status(307, format!("Location: http://{address}{path}"))
        }
        _ => Reply::Status(401, "WWW-Authenticate: Basic".into()),
    })
    .await;
    for credentials in [password(PASSWORD), Credentials::RegistryToken("secret".into())] {
        TestNode::new().puller.pull(&front.name("app"), &[credentials]).await.expect("pulls");
    }
    assert_eq!([token_service.count("GET "), token_service.count("authorization")], [2, 0]);
    assert_eq!([target.count("authorization"), target.count("Bearer anonymous")], [8, 8]);
    assert_eq!(front.count("anonymous"), 0);
}

#[tokio::test]
async fn mirrors_are_tried_in_order_and_then_the_registry() {
    let registry = start_registry();
    let cache = start_registry();
    let layers = [TestLayer::new("file", 1)];
    push(&cache, "hub/cached", &layers);
    let uncached = push(&registry, "uncached", &layers);
    let broken = Front::start(&cache, |_| Reply::CutAfter(0)).await;
    let mirror = Front::start(&cache, |request| Reply::Rewrite(request.replace("/prefix/", "/"))).await;
    let endpoints = [format!("http://{}", broken.address), format!("http://{}/prefix/v2", mirror.address)];
    let config = json!({"mirrors": {"*": {"endpoint": endpoints, "rewrite": {"^(.+)": "hub/$1"}}}});
    let node = TestNode::with_config(&config.to_string());
    node.pull(&format!("{}/cached", registry.address())).await;
    assert_eq!(mirror.count("GET /prefix/v2/hub/cached/manifests/latest?ns=127.0.0.1"), 1);
    node.pull(&uncached).await;
    let message = node.assert_fails(&format!("{uncached}:missing"), PullErrorKind::Network).await;
    assert_eq!(message.split("; ").count(), 3, "{message}");
}
