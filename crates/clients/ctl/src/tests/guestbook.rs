//! The guestbook example from `apply` to `delete`.

use expect_test::expect;

use crate::tests::run_xctl;
use crate::tests::test_cluster::start_api_server;

const GUESTBOOK: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../../../examples/guestbook");

#[tokio::test]
async fn applies_shows_and_deletes_the_guestbook() {
    let client = start_api_server().await;
    let xctl = async |words: &str| run_xctl(client.clone(), &words.replace("GUESTBOOK", GUESTBOOK)).await;
    let created = xctl("apply -f GUESTBOOK").await;
    expect![[r#"
        configmap/guestbook created
        secret/redis created
        service/redis created
        service/guestbook created
        service/website created
        deployment.apps/redis created
        deployment.apps/guestbook created
        deployment.apps/website created
    "#]]
    .assert_eq(&created);
    assert_eq!(xctl("apply -f GUESTBOOK").await, created.replace("created", "unchanged"));
    expect![[r#"
        NAME                TYPE        CLUSTER-IP   EXTERNAL-IP   PORT(S)        AGE   SELECTOR
        service/guestbook   NodePort    10.43.0.3    <none>        80:30080/TCP   5s    app=guestbook
        service/redis       ClusterIP   10.43.0.2    <none>        6379/TCP       5s    app=redis
        service/website     NodePort    10.43.0.4    <none>        80:30081/TCP   5s    app=website

        NAME                        READY   UP-TO-DATE   AVAILABLE   AGE   CONTAINERS   IMAGES                    SELECTOR
        deployment.apps/guestbook   0/2     0            0           5s    guestbook    xebec.local/guestbook:1   app=guestbook
        deployment.apps/redis       0/1     0            0           5s    redis        xebec.local/redis:1       app=redis
        deployment.apps/website     0/1     0            0           5s    httpd        xebec.local/busybox:1     app=website

        NAME                  DATA   AGE
        configmap/guestbook   1      5s

        NAME           TYPE     DATA   AGE
        secret/redis   Opaque   1      5s
    "#]].assert_eq(&xctl("get all,cm,secrets -o wide").await);
    for words in ["deploy", "svc", "cm", "secrets", "namespaces", "clusterroles"] {
        let text = xctl(&format!("describe {words}")).await;
        assert!(!text.contains("[failed]") && !text.contains("three-masts"), "{words}: {text}");
        assert!(!text.contains("dGhyZWUtbWFzdHM"), "{words}: {text}");
    }
    expect![[r#"
        Name:                   guestbook
        Namespace:              default
        Labels:                 app=guestbook
        Annotations:            <none>
        Created:                2026-11-24T10:00:00Z
        Selector:               app=guestbook
        Replicas:               2 desired, 0 updated, 0 total, 0 ready, 0 available
        Strategy:               RollingUpdate, 25% max unavailable, 25% max surge
        Progress Deadline:      600
        Pod Template:
          Labels:               app=guestbook
          Containers:
            guestbook:
              Image:            xebec.local/guestbook:1
              Ports:            8080/TCP (http)
              Requests:         cpu=50m, memory=16Mi
              Limits:           memory=64Mi
              Liveness:         tcp-socket :http delay=0s timeout=1s period=10s success=1 failure=3
              Readiness:        http-get http://:http/healthz delay=0s timeout=1s period=1s success=1 failure=2
              Environment:      GREETING: <key "greeting" of configmap "guestbook">
                                REDIS_PASSWORD: <key "password" of secret "redis">
        Events:                 <none>
    "#]]
    .assert_eq(&xctl("describe deployment guestbook").await);
    let scaled = xctl("scale deploy/guestbook --replicas 3").await;
    assert_eq!(scaled, "deployment.apps/guestbook scaled\n");
    // The manifest sets 2 replicas, so applying it again reverts the change.
    assert!(
        xctl("apply -f GUESTBOOK/30-guestbook.yaml").await.contains("deployment.apps/guestbook configured")
    );
    let deleted = xctl("delete -f GUESTBOOK --timeout 5s").await;
    assert_eq!(deleted, created.replace("created", "deleted"));
    assert_eq!(xctl("get deploy,svc,cm,secrets").await, "No resources found in default namespace.\n");
}
