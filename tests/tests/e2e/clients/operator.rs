//! Replicas of an operator written with kube-rs: a custom kind, status, a finalizer and leader election.

mod controller;
mod election;

use kube::config::Kubeconfig;
use kube::{Api, Client};
use tokio::runtime::Runtime;
use xebec_tests::demo::Demo;

use super::{run, wait_for_output};

const STATUS: &str = "get greeting/door -o jsonpath={.status.replica}:{.status.observedGeneration}";
const TEXT: &str = "get configmap/door -o jsonpath={.data.text}";

pub(crate) fn standby_takes_over_and_finalizes(demo: &Demo) {
    let kubectl = demo.kubectl();
    run(&kubectl, "apply -f operator/greetings.yaml");
    run(&kubectl, "wait --for=condition=Established crd/greetings.example.com");
    let first = start_replica(demo, "first");
    demo.apply("apiVersion: example.com/v1\nkind: Greeting\nmetadata: {name: door}");
    wait_for_output(&kubectl, STATUS, "first:1");
    assert_eq!(run(&kubectl, TEXT), "hello");

    let second = start_replica(demo, "second");
    run(&kubectl, r#"patch greeting/door --type=merge -p {"spec":{"text":"ahoy"}}"#);
    wait_for_output(&kubectl, STATUS, "first:2");
    run(&kubectl, "delete configmap/door --wait=false");
    wait_for_output(&kubectl, TEXT, "ahoy");

    drop(first);
    wait_for_output(&kubectl, STATUS, "second:2");
    assert_eq!(run(&kubectl, "get lease/greeter -o jsonpath={.spec.holderIdentity}"), "second");

    // Orphaning keeps the garbage collector away, so only the operator can delete the ConfigMap.
    drop(second);
    run(&kubectl, "delete greeting/door --cascade=orphan --wait=false");
    wait_for_output(
        &kubectl,
        "get greeting/door -o jsonpath={.metadata.finalizers[*]}",
        "example.com/withdraw",
    );
    assert_eq!(run(&kubectl, TEXT), "ahoy");
    let _restarted = start_replica(demo, "second");
    wait_for_output(&kubectl, "get greeting/door configmap/door --ignore-not-found", "");
}

/// Dropping the runtime ends the replica as a crash does: it does not release the Lease.
fn start_replica(demo: &Demo, replica: &'static str) -> Runtime {
    let kubeconfig = Kubeconfig::read_from(demo.kubeconfig()).expect("kube-rs reads the kubeconfig");
    let runtime = Runtime::new().expect("the runtime starts");
    runtime.spawn(async move {
        let client = Client::try_from(kubeconfig).expect("kube-rs accepts the credentials");
        let leases = Api::default_namespaced(client.clone());
        loop {
            election::lead(&leases, replica, Box::pin(controller::run(client.clone(), replica))).await;
        }
    });
    runtime
}
