//! Options and errors that several commands share: selectors, `-f`, `--dry-run` and hints.

use expect_test::expect;
use xebec_client::fake::FakeMaster;

use crate::tests::check;
use crate::tests::test_cluster::{BASE_MANIFEST, TestCluster};

#[tokio::test]
async fn selects_many_objects_at_once() {
    let cluster = TestCluster::start().await;
    cluster.write(
        "deploy.yaml",
        &BASE_MANIFEST.split("---").next().expect("first document exists").replacen(
            "name: web,",
            "name: shop,",
            1,
        ),
    );
    let lines = r#"
        apply -f DIR/deploy.yaml,DIR/web.yaml
        label cm --all tier=front
        label cm --list -l tier=front
        scale deploy -l app=web --replicas 3
        scale -f DIR/deploy.yaml --replicas 4
        get deploy -o jsonpath={.items[*].spec.replicas}{"\n"}
        set image deploy --all web=example.com/web:3
        set image -f DIR/deploy.yaml web=example.com/web:4
        taint nodes --all role=db:NoSchedule
        taint nodes --all role-
        wait deploy --all -A --for jsonpath={.spec.selector}
        wait deploy web -A --for create
        rollout restart deployment
        rollout status deploy -l app=web --watch=false
        rollout status ds
        rollout restart rs
        delete cm -l tier=none
        delete cm,deploy --all --dry-run=client -o name
        delete deploy --all -A --now
    "#;
    expect![[r#"
        $ xctl apply -f DIR/deploy.yaml,DIR/web.yaml
        deployment.apps/shop created
        deployment.apps/web unchanged
        configmap/paint unchanged
        node/n1 unchanged
        $ xctl label cm --all tier=front
        configmap/paint labeled
        $ xctl label cm --list -l tier=front
        tier=front
        $ xctl scale deploy -l app=web --replicas 3
        deployment.apps/shop scaled
        deployment.apps/web scaled
        $ xctl scale -f DIR/deploy.yaml --replicas 4
        deployment.apps/shop scaled
        $ xctl get deploy -o jsonpath={.items[*].spec.replicas}{"\n"}
        4 3
        $ xctl set image deploy --all web=example.com/web:3
        deployment.apps/shop image updated
        deployment.apps/web image updated
        $ xctl set image -f DIR/deploy.yaml web=example.com/web:4
        deployment.apps/shop image updated
        $ xctl taint nodes --all role=db:NoSchedule
        node/n1 tainted
        $ xctl taint nodes --all role-
        node/n1 untainted
        $ xctl wait deploy --all -A --for jsonpath={.spec.selector}
        deployment.apps/shop condition met
        deployment.apps/web condition met
        $ xctl wait deploy web -A --for create
        error: -A requires -l, --field-selector or --all: a name is only unique within a namespace
        [failed]
        $ xctl rollout restart deployment
        deployment.apps/shop restarted
        deployment.apps/web restarted
        $ xctl rollout status deploy -l app=web --watch=false
        Waiting for deployment spec update to be observed...
        Waiting for deployment spec update to be observed...
        $ xctl rollout status ds
        error: no matching workloads in namespace default
        [failed]
        $ xctl rollout restart rs
        error: replicasets have no rollouts: only deployments, daemonsets and statefulsets do
        [failed]
        $ xctl delete cm -l tier=none
        No resources found
        $ xctl delete cm,deploy --all --dry-run=client -o name
        configmap/paint
        deployment.apps/shop
        deployment.apps/web
        $ xctl delete deploy --all -A --now
        deployment.apps/shop deleted
        deployment.apps/web deleted
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn a_watch_takes_a_manifest_with_one_document() {
    let cluster = TestCluster::start().await;
    cluster.write("one.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: paint}\n");
    // The watch never ends by itself, but it refuses this format when it prints the first object.
    let watched = cluster.xctl("get -f DIR/one.yaml -w -o jsonpath-as-json={.data}").await;
    assert!(watched.starts_with("error: jsonpath-as-json cannot be combined with -w"), "{watched}");
    let refused = cluster.xctl("get -f DIR/web.yaml -w").await;
    assert!(refused.starts_with("error: -w can only watch one object"), "{refused}");
}

#[tokio::test]
async fn every_command_reads_manifests() {
    let cluster = TestCluster::start().await;
    cluster.write("other.yaml", "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: other}\ndata: {a: b}\n");
    let lines = "
        create -f DIR/other.yaml --dry-run=client -o yaml
        create --dry-run=client configmap x -o yaml
        create -n default configmap x --dry-run=client -o yaml
        create -f DIR -R --dry-run=client -o name
        create -f DIR/other.yaml configmap x
        get cm -o name
        apply
        replace -f DIR/none.yaml
    ";
    let directory = cluster.directory.path().display().to_string();
    expect![[r#"
        $ xctl create -f DIR/other.yaml --dry-run=client -o yaml
        apiVersion: v1
        data:
          a: b
        kind: ConfigMap
        metadata:
          name: other
          namespace: default
        $ xctl create --dry-run=client configmap x -o yaml
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: x
        $ xctl create -n default configmap x --dry-run=client -o yaml
        apiVersion: v1
        kind: ConfigMap
        metadata:
          name: x
          namespace: default
        $ xctl create -f DIR -R --dry-run=client -o name
        configmap/other
        deployment.apps/web
        configmap/paint
        node/n1
        $ xctl create -f DIR/other.yaml configmap x
        error: -f cannot be combined with a kind and a name
        [failed]
        $ xctl get cm -o name
        configmap/paint
        $ xctl apply
        error: specify manifests with -f: a file, a directory, a URL, or - for standard input
        [failed]
        $ xctl replace -f DIR/none.yaml
        error: cannot read DIR/none.yaml: No such file or directory (os error 2)
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await.replace(&directory, "DIR"));
}

#[tokio::test]
async fn a_dry_run_changes_nothing() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        create configmap other --from-literal a=1 --dry-run=server
        create configmap other --from-literal a=1 --dry-run=client
        patch cm paint -p {"data":{"color":"green"}} --dry-run=server
        delete cm paint --dry-run=client
        delete cm paint --dry-run=server
        get cm -o name
        get cm paint -o jsonpath={.data.color}{"\n"}
    "#;
    expect![[r#"
        $ xctl create configmap other --from-literal a=1 --dry-run=server
        configmap/other created (server dry run)
        $ xctl create configmap other --from-literal a=1 --dry-run=client
        configmap/other created (dry run)
        $ xctl patch cm paint -p {"data":{"color":"green"}} --dry-run=server
        configmap/paint patched (server dry run)
        $ xctl delete cm paint --dry-run=client
        configmap/paint deleted (dry run)
        $ xctl delete cm paint --dry-run=server
        configmap/paint deleted (server dry run)
        $ xctl get cm -o name
        configmap/paint
        $ xctl get cm paint -o jsonpath={.data.color}{"\n"}
        red
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn errors_about_missing_objects_contain_a_hint() {
    let fake = FakeMaster::start().await;
    check(
        &fake,
        "get pods web db",
        expect![[r#"
            error: pods "web" not found; `xctl get pods` lists the existing ones; pods "db" not found; `xctl get pods` lists the existing ones
            [failed]
        "#]],
    )
    .await;
    check(
        &fake,
        "get pods",
        expect![[r"
        No resources found in default namespace.
    "]],
    )
    .await;
    check(
        &fake,
        "scale configmap x --replicas 2",
        expect![[r"
        error: configmaps cannot be scaled: only deployments, replicasets and statefulsets can
        [failed]
    "]],
    )
    .await;
    check(
        &fake,
        "delete pods",
        expect![[r#"
            error: specify the pods by name, or use -l SELECTOR or --all
            [failed]
        "#]],
    )
    .await;
}
