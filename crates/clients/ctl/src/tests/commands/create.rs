//! `create` for each kind, against the real API server.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use expect_test::expect;
use rcgen::{CertificateParams, KeyPair};
use xebec_json::{Value, json};

use crate::tests::test_cluster::TestCluster;

async fn get_json(cluster: &TestCluster, target: &str) -> Value {
    let text = cluster.xctl(&format!("get {target} -o json")).await;
    serde_json::from_str(&text).expect("valid JSON")
}

/// A certificate and its key, in PEM format.
fn certificate_and_key() -> (String, String) {
    let params = CertificateParams::new(vec!["shop.example.com".to_owned()]).expect("valid name");
    let key = KeyPair::generate().expect("key is generated");
    (params.self_signed(&key).expect("certificate is signed").pem(), key.serialize_pem())
}

#[tokio::test]
async fn creates_a_tls_secret() {
    let cluster = TestCluster::start().await;
    let (certificate, key) = certificate_and_key();
    cluster.write("shop.crt", &certificate);
    cluster.write("shop.key", &key);
    cluster.write("other.key", &certificate_and_key().1);
    cluster.write("cut.key", &key[..key.len() / 2]);
    cluster.write("shop.der", "0\u{3}\u{2}");
    cluster.write(
        "locked.key",
        "-----BEGIN ENCRYPTED PRIVATE KEY-----\nMAA=\n-----END ENCRYPTED PRIVATE KEY-----\n",
    );
    let lines = "
        create secret tls shop --cert DIR/shop.crt --key DIR/shop.key
        create secret tls other --cert DIR/shop.key --key DIR/shop.crt
        create secret tls other --cert DIR/shop.crt --key DIR/shop.crt
        create secret tls other --cert DIR/shop.der --key DIR/shop.key
        create secret tls other --cert DIR/shop.crt --key DIR/shop.der
        create secret tls other --cert DIR/shop.crt --key DIR/locked.key
        create secret tls other --cert DIR/shop.crt --key DIR/other.key
        create secret tls other --cert DIR/shop.crt --key DIR/cut.key
        create secret tls other --cert DIR/none.crt --key DIR/shop.key
        get secrets -o name
    ";
    let directory = cluster.directory.path().display().to_string();
    expect![[r#"
        $ xctl create secret tls shop --cert DIR/shop.crt --key DIR/shop.key
        secret/shop created
        $ xctl create secret tls other --cert DIR/shop.key --key DIR/shop.crt
        error: --cert DIR/shop.key: this is a private key: pass it to --key, and the certificate to --cert
        [failed]
        $ xctl create secret tls other --cert DIR/shop.crt --key DIR/shop.crt
        error: --key DIR/shop.crt: this is a certificate: pass it to --cert, and its private key to --key
        [failed]
        $ xctl create secret tls other --cert DIR/shop.der --key DIR/shop.key
        error: --cert DIR/shop.der: expected a PEM certificate (-----BEGIN CERTIFICATE-----): to convert a DER file, run `openssl x509 -inform der -in FILE -out FILE.pem`
        [failed]
        $ xctl create secret tls other --cert DIR/shop.crt --key DIR/shop.der
        error: --key DIR/shop.der: expected a PEM private key (-----BEGIN PRIVATE KEY-----): to convert a DER file, run `openssl pkey -inform der -in FILE -out FILE.pem`
        [failed]
        $ xctl create secret tls other --cert DIR/shop.crt --key DIR/locked.key
        error: --key DIR/locked.key: the key is encrypted: remove its passphrase with `openssl pkey -in FILE -out FILE.pem`
        [failed]
        $ xctl create secret tls other --cert DIR/shop.crt --key DIR/other.key
        error: --key DIR/other.key: the key does not match the certificate: use the matching key, and put the server's certificate first in --cert
        [failed]
        $ xctl create secret tls other --cert DIR/shop.crt --key DIR/cut.key
        error: --key DIR/cut.key: a PEM block has no END line: copy the file again from its source
        [failed]
        $ xctl create secret tls other --cert DIR/none.crt --key DIR/shop.key
        error: --cert DIR/none.crt: cannot read the file: No such file or directory (os error 2)
        [failed]
        $ xctl get secrets -o name
        secret/shop
    "#]]
    .assert_eq(&cluster.transcript(lines).await.replace(&directory, "DIR"));
    let secret = get_json(&cluster, "secret shop").await;
    assert_eq!(secret["type"], "kubernetes.io/tls");
    let decoded = |field: &str| {
        let packed = secret["data"][field].as_str().expect("result is a string");
        STANDARD.decode(packed).expect("valid Base64")
    };
    assert_eq!((decoded("tls.crt"), decoded("tls.key")), (certificate.into_bytes(), key.into_bytes()));
}

#[tokio::test]
async fn created_services_select_created_deployments() {
    let cluster = TestCluster::start().await;
    let lines = "
        create deployment shop --image example.com/shop/app:1 --replicas 3 --port 8080 -- serve --all
        create service clusterip shop --tcp=80:8080
        create service nodeport outside --tcp=80 --tcp=443:https
        create service clusterip broken --tcp=http
        create serviceaccount robot
        create secret docker-registry images --docker-server example.com --docker-username u --docker-password p
        create deployment tried --image web --dry-run=client
        get deploy tried
    ";
    expect![[r#"
        $ xctl create deployment shop --image example.com/shop/app:1 --replicas 3 --port 8080 -- serve --all
        deployment.apps/shop created
        $ xctl create service clusterip shop --tcp=80:8080
        service/shop created
        $ xctl create service nodeport outside --tcp=80 --tcp=443:https
        service/outside created
        $ xctl create service clusterip broken --tcp=http
        error: --tcp http: expected PORT or PORT:TARGET, with a port from 1 to 65535, such as 80:8080
        [failed]
        $ xctl create serviceaccount robot
        serviceaccount/robot created
        $ xctl create secret docker-registry images --docker-server example.com --docker-username u --docker-password p
        secret/images created
        $ xctl create deployment tried --image web --dry-run=client
        deployment.apps/tried created (dry run)
        $ xctl get deploy tried
        error: deployments.apps "tried" not found; `xctl get deployments` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    let created = get_json(&cluster, "deploy shop").await;
    let container = &created["spec"]["template"]["spec"]["containers"][0];
    assert_eq!(
        (&created["spec"]["replicas"], &container["name"], &container["command"]),
        (&json!(3), &json!("app"), &json!(["serve", "--all"]))
    );
    let service = get_json(&cluster, "svc shop").await;
    assert_eq!(service["spec"]["selector"], created["spec"]["template"]["metadata"]["labels"]);
    let port = &service["spec"]["ports"][0];
    assert_eq!((&port["name"], &port["targetPort"]), (&json!("80-8080"), &json!(8080)));
    let outside = get_json(&cluster, "svc outside").await;
    assert_eq!(outside["spec"]["type"], "NodePort");
    let targets: Vec<&Value> = (0..2).map(|index| &outside["spec"]["ports"][index]["targetPort"]).collect();
    assert_eq!(targets, [&json!(80), &json!("https")]);
    let images = get_json(&cluster, "secret images").await;
    assert_eq!(images["type"], "kubernetes.io/dockerconfigjson");
}

#[tokio::test]
async fn creates_config_maps_from_env_files() {
    let cluster = TestCluster::start().await;
    cluster.write("good.env", "# paint\n\nCOLOR=blue\n  URL=http://a/?b=c\nEMPTY=\n");
    cluster.write("bad.env", "COLOR=blue\nSHAPE\n");
    let lines = r#"
        create configmap env --from-env-file DIR/good.env
        get cm env -o jsonpath={.data}{"\n"}
        create secret generic user --from-env-file=DIR/good.env --type=example.com/paint
        get secret user -o jsonpath={.type}{"\n"}
        create configmap bad --from-env-file DIR/bad.env
    "#;
    let directory = cluster.directory.path().display().to_string();
    expect![[r#"
        $ xctl create configmap env --from-env-file DIR/good.env
        configmap/env created
        $ xctl get cm env -o jsonpath={.data}{"\n"}
        {"COLOR":"blue","EMPTY":"","URL":"http://a/?b=c"}
        $ xctl create secret generic user --from-env-file=DIR/good.env --type=example.com/paint
        secret/user created
        $ xctl get secret user -o jsonpath={.type}{"\n"}
        example.com/paint
        $ xctl create configmap bad --from-env-file DIR/bad.env
        error: DIR/bad.env: line 2: expected KEY=VALUE
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await.replace(&directory, "DIR"));
}

#[tokio::test]
async fn creates_jobs_from_images_and_cron_jobs() {
    let cluster = TestCluster::start().await;
    assert_eq!(
        cluster.xctl("create job once --image tool:1 -- sh -c true").await,
        "job.batch/once created\n"
    );
    cluster.write(
        "cron.yaml",
        "apiVersion: batch/v1\nkind: CronJob\nmetadata: {name: often}\nspec:\n  schedule: '*/5 * * * *'\n  \
         jobTemplate:\n    metadata: {labels: {tier: back}}\n    spec:\n      template:\n        spec:\n          \
         restartPolicy: Never\n          containers: [{name: often, image: 'tool:2'}]\n",
    );
    let lines = "
        apply -f DIR/cron.yaml
        create job now --from=cronjob/often
        create job other --from=often
        create job other --from=cronjob/none
    ";
    let directory = cluster.directory.path().display().to_string();
    expect![[r#"
        $ xctl apply -f DIR/cron.yaml
        cronjob.batch/often created
        $ xctl create job now --from=cronjob/often
        job.batch/now created
        $ xctl create job other --from=often
        error: --from often: expected cronjob/NAME
        [failed]
        $ xctl create job other --from=cronjob/none
        error: cronjobs.batch "none" not found; `xctl get cronjobs` lists the existing ones
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await.replace(&directory, "DIR"));
    let once = get_json(&cluster, "job once").await;
    let now = get_json(&cluster, "job now").await;
    let often = get_json(&cluster, "cronjob often").await;
    let spec = &once["spec"]["template"]["spec"];
    assert_eq!(
        (&spec["restartPolicy"], &spec["containers"][0]["command"]),
        (&json!("Never"), &json!(["sh", "-c", "true"]))
    );
    assert_eq!(now["metadata"]["ownerReferences"][0]["uid"], often["metadata"]["uid"]);
    assert_eq!(now["metadata"]["labels"]["tier"], "back");
    assert_eq!(now["metadata"]["annotations"]["cronjob.kubernetes.io/instantiate"], "manual");
    assert_eq!(now["spec"]["template"]["spec"]["containers"][0]["image"], "tool:2");
}

#[tokio::test]
async fn creates_an_ingress_from_rules() {
    let cluster = TestCluster::start().await;
    let lines = "
        create ingress web --class=xebec --rule=a.com/*=web:80,tls=web --rule=a.com/api=api:http --rule=b.com/=web:80,tls --default-backend=web:80
        create ingress bad --rule=a.com=web:80
        create ingress bad --rule=a.com/=web:80,ssl
    ";
    expect![[r"
        $ xctl create ingress web --class=xebec --rule=a.com/*=web:80,tls=web --rule=a.com/api=api:http --rule=b.com/=web:80,tls --default-backend=web:80
        ingress.networking.k8s.io/web created
        $ xctl create ingress bad --rule=a.com=web:80
        error: --rule a.com=web:80: expected HOST/PATH=SERVICE:PORT, such as example.com/*=web:80,tls
        [failed]
        $ xctl create ingress bad --rule=a.com/=web:80,ssl
        error: --rule a.com/=web:80,ssl: expected HOST/PATH=SERVICE:PORT, such as example.com/*=web:80,tls
        [failed]
    "]]
    .assert_eq(&cluster.transcript(lines).await);
    let to = |name: &str, port: Value| json!({"service": {"name": name, "port": port}});
    let expected = json!({
        "ingressClassName": "xebec",
        "defaultBackend": to("web", json!({"number": 80})),
        "rules": [
            {"host": "a.com", "http": {"paths": [
                {"path": "/", "pathType": "Prefix", "backend": to("web", json!({"number": 80}))},
                {"path": "/api", "pathType": "Exact", "backend": to("api", json!({"name": "http"}))},
            ]}},
            {"host": "b.com", "http": {"paths": [
                {"path": "/", "pathType": "Exact", "backend": to("web", json!({"number": 80}))},
            ]}},
        ],
        "tls": [{"hosts": ["a.com"], "secretName": "web"}, {"hosts": ["b.com"]}],
    });
    assert_eq!(get_json(&cluster, "ingress web").await["spec"], expected);
}

#[tokio::test]
async fn creates_budgets_quotas_and_priority_classes() {
    let cluster = TestCluster::start().await;
    let lines = "
        create pdb web --selector=app=web,tier==front --min-available=50%
        create pdb db --selector=app=db --max-unavailable=1
        create pdb bad --selector=app --max-unavailable=1
        create quota small --hard=cpu=2,memory=4Gi,pods=10
        create quota bad --hard=cpu
        create priorityclass high --value=1000 --description=first
    ";
    expect![[r"
        $ xctl create pdb web --selector=app=web,tier==front --min-available=50%
        poddisruptionbudget.policy/web created
        $ xctl create pdb db --selector=app=db --max-unavailable=1
        poddisruptionbudget.policy/db created
        $ xctl create pdb bad --selector=app --max-unavailable=1
        error: --selector app: expected KEY=VALUE
        [failed]
        $ xctl create quota small --hard=cpu=2,memory=4Gi,pods=10
        resourcequota/small created
        $ xctl create quota bad --hard=cpu
        error: --hard cpu: expected RESOURCE=AMOUNT
        [failed]
        $ xctl create priorityclass high --value=1000 --description=first
        priorityclass.scheduling.k8s.io/high created
    "]]
    .assert_eq(&cluster.transcript(lines).await);
    let spec = &get_json(&cluster, "pdb web").await["spec"];
    assert_eq!(
        (&spec["minAvailable"], &spec["selector"]["matchLabels"]),
        (&json!("50%"), &json!({"app": "web", "tier": "front"}))
    );
    assert_eq!(get_json(&cluster, "pdb db").await["spec"]["maxUnavailable"], 1);
    let hard = &get_json(&cluster, "quota small").await["spec"]["hard"];
    assert_eq!(hard, &json!({"cpu": "2", "memory": "4Gi", "pods": "10"}));
    let class = get_json(&cluster, "priorityclass high").await;
    assert_eq!((&class["value"], &class["description"]), (&json!(1000), &json!("first")));
}

#[tokio::test]
async fn creates_services_of_every_type() {
    let cluster = TestCluster::start().await;
    let lines = r#"
        create service clusterip db --clusterip=None
        create service clusterip web
        create service nodeport web --tcp=80:8080 --node-port=30123
        create service nodeport two --tcp=80,81 --node-port=30124
        create service loadbalancer lb --tcp=80
        create service externalname away --external-name=db.example.com
        get svc -o custom-columns=N:.metadata.name,T:.spec.type,P:.spec.ports[0].nodePort,E:.spec.externalName,S:.spec.selector.app -l app!=lb
        get svc db -o jsonpath={.spec.clusterIP}{"\n"}
    "#;
    expect![[r#"
        $ xctl create service clusterip db --clusterip=None
        service/db created
        $ xctl create service clusterip web
        error: specify a port with --tcp PORT or PORT:TARGET, such as 80:8080
        [failed]
        $ xctl create service nodeport web --tcp=80:8080 --node-port=30123
        service/web created
        $ xctl create service nodeport two --tcp=80,81 --node-port=30124
        error: --node-port requires exactly one --tcp port
        [failed]
        $ xctl create service loadbalancer lb --tcp=80
        service/lb created
        $ xctl create service externalname away --external-name=db.example.com
        service/away created
        $ xctl get svc -o custom-columns=N:.metadata.name,T:.spec.type,P:.spec.ports[0].nodePort,E:.spec.externalName,S:.spec.selector.app -l app!=lb
        N      T              P        E                S
        away   ExternalName   <none>   db.example.com   <none>
        db     ClusterIP      <none>   <none>           db
        web    NodePort       30123    <none>           web
        $ xctl get svc db -o jsonpath={.spec.clusterIP}{"\n"}
        None
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
}

#[tokio::test]
async fn creates_roles_and_bindings() {
    let cluster = TestCluster::start().await;
    let lines = "
        create role reader --verb=get,list --resource=pods,deployments.apps,pods/log
        create clusterrole nodes --verb=* --resource=nodes --resource-name=n1
        create role odd --verb=get --resource=ships
        create rolebinding readers --role reader --user ann --serviceaccount default:web
        create clusterrolebinding nodes --clusterrole nodes --group ops
        create clusterrolebinding other --role reader --group ops
        create rolebinding other --user ann
        create rolebinding other --role reader
        create rolebinding other --role reader --serviceaccount web
    ";
    expect![[r#"
        $ xctl create role reader --verb=get,list --resource=pods,deployments.apps,pods/log
        role.rbac.authorization.k8s.io/reader created
        $ xctl create clusterrole nodes --verb=* --resource=nodes --resource-name=n1
        clusterrole.rbac.authorization.k8s.io/nodes created
        $ xctl create role odd --verb=get --resource=ships
        error: unknown kind "ships": `xctl api-resources` lists all kinds
        [failed]
        $ xctl create rolebinding readers --role reader --user ann --serviceaccount default:web
        rolebinding.rbac.authorization.k8s.io/readers created
        $ xctl create clusterrolebinding nodes --clusterrole nodes --group ops
        clusterrolebinding.rbac.authorization.k8s.io/nodes created
        $ xctl create clusterrolebinding other --role reader --group ops
        error: --role: a ClusterRoleBinding can only refer to a ClusterRole: use --clusterrole NAME
        [failed]
        $ xctl create rolebinding other --user ann
        error: specify a role with --clusterrole NAME or --role NAME
        [failed]
        $ xctl create rolebinding other --role reader
        error: specify a subject with --user, --group or --serviceaccount NAMESPACE:NAME
        [failed]
        $ xctl create rolebinding other --role reader --serviceaccount web
        error: --serviceaccount web: expected NAMESPACE:NAME, such as default:default
        [failed]
    "#]]
    .assert_eq(&cluster.transcript(lines).await);
    assert_eq!(
        get_json(&cluster, "role reader").await["rules"],
        json!([
            {"apiGroups": [""], "resources": ["pods", "pods/log"], "verbs": ["get", "list"]},
            {"apiGroups": ["apps"], "resources": ["deployments"], "verbs": ["get", "list"]},
        ])
    );
    let binding = get_json(&cluster, "rolebinding readers").await;
    assert_eq!(binding["roleRef"]["kind"], "Role");
    assert_eq!(
        binding["subjects"],
        json!([
            {"apiGroup": "rbac.authorization.k8s.io", "kind": "User", "name": "ann"},
            {"kind": "ServiceAccount", "namespace": "default", "name": "web"},
        ])
    );
}
