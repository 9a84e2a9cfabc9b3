//! `events`: order and filters.

use expect_test::expect;

use crate::tests::run_xctl;
use crate::tests::test_cluster::{apply_manifest, start_api_server};

const EVENTS: &str = "
apiVersion: v1
kind: Event
metadata: {name: web.2, namespace: default}
involvedObject: {kind: Pod, name: web, namespace: default, apiVersion: v1}
type: Warning
reason: BackOff
message: Back-off restarting failed container
firstTimestamp: '2026-11-24T09:59:00Z'
lastTimestamp: '2026-11-24T10:00:00Z'
count: 3
---
apiVersion: v1
kind: Event
metadata: {name: web.1, namespace: default}
involvedObject: {kind: Pod, name: web, namespace: default, apiVersion: v1}
type: Normal
reason: Started
message: Started container web
firstTimestamp: '2026-11-24T09:59:30Z'
lastTimestamp: '2026-11-24T09:59:30Z'
count: 1
---
apiVersion: v1
kind: Event
metadata: {name: dns.1, namespace: kube-system}
involvedObject: {kind: Pod, name: dns, namespace: kube-system, apiVersion: v1}
type: Normal
reason: Pulled
message: Image is present
firstTimestamp: '2026-11-24T09:50:00Z'
lastTimestamp: '2026-11-24T09:50:00Z'
count: 1
";

#[tokio::test]
async fn lists_events_oldest_first() {
    let client = start_api_server().await;
    apply_manifest(&client, EVENTS).await;
    let xctl = async |words: &str| format!("$ xctl {words}\n{}", run_xctl(client.clone(), words).await);
    let output = [
        xctl("events").await,
        xctl("events -A --no-headers").await,
        xctl("events --types Warning").await,
        xctl("events --for pod/web --types normal").await,
        xctl("events --for pod/none").await,
        xctl("events --for web").await,
    ];
    expect![[r#"
        $ xctl events
        LAST SEEN   TYPE      REASON    OBJECT    MESSAGE
        35s         Normal    Started   pod/web   Started container web
        5s          Warning   BackOff   pod/web   Back-off restarting failed container
        $ xctl events -A --no-headers
        kube-system   10m         Normal    Pulled    pod/dns   Image is present
        default       35s         Normal    Started   pod/web   Started container web
        default       5s          Warning   BackOff   pod/web   Back-off restarting failed container
        $ xctl events --types Warning
        LAST SEEN   TYPE      REASON    OBJECT    MESSAGE
        5s          Warning   BackOff   pod/web   Back-off restarting failed container
        $ xctl events --for pod/web --types normal
        LAST SEEN   TYPE     REASON    OBJECT    MESSAGE
        35s         Normal   Started   pod/web   Started container web
        $ xctl events --for pod/none
        No events found in default namespace.
        $ xctl events --for web
        error: --for "web": expected TYPE/NAME
        [failed]
    "#]]
    .assert_eq(&output.concat());
}
