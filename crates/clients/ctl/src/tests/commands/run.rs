//! `run`: the pod and the Service that its options produce.

use expect_test::expect;
use xebec_json::{Value, json};

use crate::tests::run_xctl;
use crate::tests::test_cluster::start_api_server;

#[tokio::test]
async fn runs_a_pod_with_all_options() {
    let client = start_api_server().await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    assert_eq!(xctl("run web --image web:1").await, "pod/web created\n");
    let job = "run job --image job:1 --restart Never --env A=b --env C=d=e -- -v all";
    assert_eq!(xctl(job).await, "pod/job created\n");
    assert_eq!(xctl("run tool --image tool:1 --command -- sh -c true").await, "pod/tool created\n");
    let created = async |name: &str| {
        let text = xctl(&format!("get pod {name} -o json")).await;
        serde_json::from_str::<Value>(&text).expect("valid JSON")
    };
    let web = created("web").await;
    let job = created("job").await;
    let tool = created("tool").await;
    assert_eq!(
        (&web["metadata"]["labels"], &web["spec"]["restartPolicy"]),
        (&json!({"run": "web"}), &json!("Always"))
    );
    let container = &job["spec"]["containers"][0];
    assert_eq!((&job["spec"]["restartPolicy"], &container["args"]), (&json!("Never"), &json!(["-v", "all"])));
    assert_eq!(container["env"], json!([{"name": "A", "value": "b"}, {"name": "C", "value": "d=e"}]));
    assert_eq!(tool["spec"]["containers"][0]["command"], json!(["sh", "-c", "true"]));
    expect![[r"
        apiVersion: v1
        kind: Pod
        metadata:
          annotations:
            note: x
          labels:
            app: web
            tier: front
          name: web
        spec:
          containers:
          - image: web:2
            imagePullPolicy: Never
            name: web
            ports:
            - containerPort: 8080
          restartPolicy: Always
    "]]
    .assert_eq(
        &xctl(
            "run web --image=web:2 --port=8080 -l app=web,tier=front --annotations=note=x \
             --image-pull-policy=Never --dry-run=client -o yaml",
        )
        .await,
    );
    assert_eq!(
        xctl("run shop --image web:1 --port 80 --expose").await,
        "service/shop created\npod/shop created\n"
    );
    let selected =
        xctl("get service shop -o jsonpath={.spec.selector.run}:{.spec.ports[0].targetPort}").await;
    assert_eq!(selected, "shop:80");
    for (words, expected) in [
        (
            "run other --image web:1 --attach --dry-run=client",
            "error: --dry-run cannot be combined with --attach or -i",
        ),
        ("run web --image web:1", "error: pods \"web\" already exists"),
        ("run other --image web:1 --rm", "error: --rm requires --attach or -i"),
        ("run other --image web:1 --env A", "error: --env A: expected NAME=VALUE"),
        ("run Other --image web:1", "error: Pod \"Other\" is invalid: metadata.name: "),
    ] {
        let output = xctl(words).await;
        assert!(output.starts_with(expected) && output.ends_with("[failed]\n"), "{words}: {output}");
    }
}
