//! Node names and join tokens on a running master.

use rcgen::PublicKeyData as _;
use xebec_apimachinery::object::Object;
use xebec_apiserver::node_key::{NODE_KEY, bound_to, fingerprint};
use xebec_apiserver::{DeleteOptions, Target};
use xebec_json::json;
use xebec_kinds::resource_table;
use xebec_rpc::v1::cluster_server::Cluster as _;

use super::*;
use crate::services::ClusterService;

fn node(name: &str) -> Target {
    Target::object(resource_table::find("", "nodes").expect("a kind"), "", name)
}

/// Registers the Node of an agent with this certificate, and reports its status, as the agent does.
pub(super) async fn register(master: &TestMaster, certificate: &[u8]) -> Object {
    let user = xebec_apiserver::authentication::certificate(certificate).expect("a user");
    let name = user.node().expect("a node").to_owned();
    let context = RequestContext::new(user, "test".to_owned());
    let body = json!({
        "apiVersion": "v1", "kind": "Node", "metadata": {"name": name}, "spec": {},
        "status": {"nodeInfo": {"kubeletVersion": "v1"}},
    });
    let body = Object::from_json(body.to_string().as_bytes()).expect("an object");
    master.shared.api.create(&context, &node(""), body).await.expect("registered")
}

/// A host with its key.
struct JoiningHost(KeyPair);

impl JoiningHost {
    fn new() -> Self {
        Self(KeyPair::generate().expect("a key"))
    }

    fn csr(&self) -> String {
        let request = CertificateParams::default().serialize_request(&self.0).expect("a request");
        request.pem().expect("PEM")
    }

    fn key(&self) -> String {
        fingerprint(&self.0.subject_public_key_info())
    }

    /// Joins with a token and returns the issued certificate.
    async fn join(
        &self,
        master: &TestMaster,
        token: &str,
        name: &str,
        earlier: &str,
    ) -> Result<Vec<u8>, String> {
        let request = v1::JoinNodeRequest {
            token: token.to_owned(),
            node_name: name.to_owned(),
            csr: self.csr(),
            certificate: earlier.to_owned(),
        };
        let joined = NodesService(master.shared.clone()).join(Request::new(request)).await;
        let answer = joined.map_err(describe_status)?.into_inner();
        Ok(certificate_der(&answer.certificate).expect("a certificate"))
    }

    async fn renew(&self, master: &TestMaster, certificate: &[u8]) -> Result<(), String> {
        let renewal_request = renewal_request(Some(certificate.to_vec()), &self.csr());
        NodesService(master.shared.clone()).renew(renewal_request).await.map(drop).map_err(describe_status)
    }
}

fn describe_status(status: tonic::Status) -> String {
    format!("{:?}: {}", status.code(), status.message())
}

async fn token(master: &TestMaster, uses: u32) -> String {
    let admin = master.certificate("xebec-admin", "system:masters");
    let request =
        request_with_certificate(Some(admin), v1::CreateTokenRequest { uses, ..Default::default() });
    let created = ClusterService(master.shared.clone()).create_token(request).await;
    created.expect("created").into_inner().token
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn token_does_not_permit_another_hosts_name() {
    let master = TestMaster::start().await;
    let token = token(&master, 0).await;
    let [host, other] = [JoiningHost::new(), JoiningHost::new()];
    let first = host.join(&master, &token, "n1", "").await.expect("name is free");
    let registered = register(&master, &first).await;
    assert_eq!(bound_to(&registered), Some(&*host.key()));
    let refused = other.join(&master, &token, "n1", "").await.expect_err("name belongs to another host");
    assert_eq!(
        refused,
        "AlreadyExists: node \"n1\" is already registered with another key: if its host was reinstalled, \
         delete the Node (`xctl delete node n1`) and let it join again; otherwise give this host another \
         name"
    );
    host.join(&master, &token, "n1", "").await.expect("the same host, whose answer was lost");
    host.renew(&master, &first).await.expect("renewed");
    let other_key = other.renew(&master, &first).await.expect_err("another key");
    assert!(other_key.starts_with("InvalidArgument: node \"n1\": renewal cannot change the key"));

    // Deleting the Node frees its name.
    let admin = RequestContext::internal("test");
    master.shared.api.delete(&admin, &node("n1"), &DeleteOptions::default()).await.expect("deleted");
    let deleted = host.renew(&master, &first).await.expect_err("there is no Node");
    assert!(deleted.starts_with("PermissionDenied: there is no Node \"n1\""), "{deleted}");
    let second = other.join(&master, &token, "n1", "").await.expect("name is free");
    register(&master, &second).await;
    let late = host.renew(&master, &first).await.expect_err("name belongs to another host");
    assert!(late.starts_with("Unauthenticated: Unauthorized: node \"n1\" is already registered"), "{late}");
    other.renew(&master, &second).await.expect("renewed");
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn lock_outlives_the_node_and_admits_only_a_new_key_with_a_new_token() {
    let master = TestMaster::start().await;
    let service = ClusterService(master.shared.clone());
    let admin = || Some(master.certificate("xebec-admin", "system:masters"));
    let lock = async |certificate, name: &str| {
        let request = request_with_certificate(certificate, v1::LockNodeRequest { name: name.to_owned() });
        service.lock_node(request).await.map(tonic::Response::into_inner).map_err(describe_status)
    };
    let unlock = async |certificate, name: &str| {
        let request = request_with_certificate(certificate, v1::UnlockNodeRequest { name: name.to_owned() });
        service.unlock_node(request).await.map(drop).map_err(describe_status)
    };
    let authenticate = |certificate: &[u8]| {
        let request = request_with_certificate(Some(certificate.to_vec()), ());
        xebec_apiserver::grpc::authenticate(&master.shared.api, &request).map(drop)
    };
    let old_token = token(&master, 0).await;
    let [host, successor, absent] = [(); 3].map(|()| JoiningHost::new());
    let old = host.join(&master, &old_token, "n1", "").await.expect("joined");
    let unregistered = absent.join(&master, &old_token, "n2", "").await.expect("joined");
    register(&master, &old).await;
    assert!(lock(Some(old.clone()), "n2").await.expect_err("no admin").starts_with("PermissionDenied"));
    let locked = lock(admin(), "n1").await.expect("locked");
    assert_eq!((locked.has_node, locked.valid_tokens.len()), (true, 1));
    let internal = RequestContext::internal("test");
    master.shared.api.delete(&internal, &node("n1"), &DeleteOptions::default()).await.expect("deleted");

    expect![[r#"Unauthorized: this key of node "n1" is locked out: to join again, delete the Node, remove the folder pki from the host's data_dir, and join with a new token (`xctl token create`); `xctl node unlock n1` admits the old key again"#]]
        .assert_eq(&authenticate(&old).expect_err("locked out").message);
    assert!(host.renew(&master, &old).await.expect_err("no renewal").contains("is locked out"));
    unlock(Some(old.clone()), "n1").await.expect_err("not by itself");
    assert!(
        unlock(Some(unregistered.clone()), "n1").await.expect_err("no admin").starts_with("PermissionDenied")
    );
    let new_token = token(&master, 0).await;
    for name in ["n1", "n3"] {
        assert!(host.join(&master, &new_token, name, "").await.expect_err(name).contains("is locked out"));
    }
    let refused =
        successor.join(&master, &old_token, "n1", "").await.expect_err("the old host has this token");
    assert!(refused.contains("locked out after this token was created"), "{refused}");
    let new = successor.join(&master, &new_token, "n1", "").await.expect("a new key and a new token");
    assert!(authenticate(&new).is_ok() && authenticate(&old).is_err());

    assert!(!lock(admin(), "n2").await.expect("the key need not be known").has_node);
    authenticate(&unregistered).expect_err("locked out");
    let listed =
        service.list_node_locks(request_with_certificate(admin(), v1::ListNodeLocksRequest {})).await;
    let listed: Vec<_> = listed
        .expect("listed")
        .into_inner()
        .locks
        .into_iter()
        .map(|it| (it.name, it.keys, it.successor_key))
        .collect();
    assert_eq!(
        listed,
        [("n1".into(), vec![host.key()], successor.key()), ("n2".into(), vec![], String::new())]
    );
    unlock(admin(), "n2").await.expect("unlocked");
    authenticate(&unregistered).expect("admitted again");
    assert!(unlock(admin(), "n2").await.expect_err("no lock").starts_with("NotFound"));
    lock(admin(), "n1").await.expect("locked again");
    assert!(authenticate(&new).is_err() && authenticate(&old).is_err());
    drop(service);
    master.stop().await;
}

/// Earlier versions did not bind Nodes to keys.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn node_of_an_earlier_version_keeps_its_name() {
    let master = TestMaster::start().await;
    let token = token(&master, 0).await;
    let [host, other] = [JoiningHost::new(), JoiningHost::new()];
    let certificate = host.join(&master, &token, "n1", "").await.expect("joined");
    register(&master, &certificate).await;
    let admin = RequestContext::internal("test");
    let unbind = async || {
        let patch = xebec_apiserver::Patch::Merge(json!({"metadata": {"annotations": {NODE_KEY: null}}}));
        master.shared.api.patch(&admin, &node("n1"), &patch).await.expect("patched")
    };
    assert_eq!(bound_to(&unbind().await), None);
    other.join(&master, &token, "n1", "").await.expect_err("name belongs to another host");
    let pem = master.shared.keys().authority().sign(
        &host.csr(),
        &CertificatePurpose::Client {
            name: "system:node:n1".to_owned(),
            groups: vec!["system:nodes".to_owned()],
        },
        "2020-01-01T00:00:00Z".parse().expect("a time"),
    );
    let expired = pem.expect("signed");
    other.join(&master, &token, "n1", &expired).await.expect_err("another host's certificate");
    host.join(&master, &token, "n1", &expired).await.expect("expired certificate identifies the host");

    host.renew(&master, &certificate).await.expect("renewed");
    let bound = master.shared.api.get(&admin, &node("n1")).await.expect("exists");
    assert_eq!(bound_to(&bound), Some(&*host.key()), "a renewal binds the key");
    unbind().await;
    master.shared.bind_registered("n1", &host.key()).await;
    let bound = master.shared.api.get(&admin, &node("n1")).await.expect("exists");
    assert_eq!(bound_to(&bound), Some(&*host.key()), "a session binds the key");
    master.stop().await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn tokens_are_counted_listed_and_deleted() {
    let master = TestMaster::start().await;
    let service = ClusterService(master.shared.clone());
    let [single_use, unlimited] = [token(&master, 1).await, token(&master, 0).await];
    let id = |token: &str| token.split('.').nth(1).unwrap_or_default().to_owned();
    let host = JoiningHost::new();
    let other = JoiningHost::new();
    other.join(&master, &single_use, "N 2", "").await.expect_err("invalid name, which consumes no use");
    for _ in 0..2 {
        host.join(&master, &single_use, "n1", "").await.expect("first host joins and may retry");
    }
    let spent = other.join(&master, &single_use, "n2", "").await.expect_err("token is used up");
    assert!(spent.starts_with("Unauthenticated: the token has no uses left"), "{spent}");
    other.join(&master, &unlimited, "n2", "").await.expect("token is unlimited");

    let admin = || Some(master.certificate("xebec-admin", "system:masters"));
    let listed = service
        .list_tokens(request_with_certificate(admin(), v1::ListTokensRequest {}))
        .await
        .expect("listed");
    let mut listed: Vec<_> =
        listed.into_inner().tokens.into_iter().map(|token| (token.id, token.used, token.uses)).collect();
    listed.sort();
    let mut expected = [(id(&single_use), 1, 1), (id(&unlimited), 0, 0)];
    expected.sort();
    assert_eq!(listed, expected);

    let remove = async |certificate, id: &str| {
        let request = request_with_certificate(certificate, v1::DeleteTokenRequest { id: id.to_owned() });
        service.delete_token(request).await.map(drop).map_err(describe_status)
    };
    let node = Some(master.certificate("system:node:n1", "system:nodes"));
    let refused = remove(node, &id(&unlimited)).await.expect_err("not an admin");
    assert!(refused.starts_with("PermissionDenied"), "{refused}");
    remove(admin(), &id(&unlimited)).await.expect("deleted");
    let again = remove(admin(), &id(&unlimited)).await.expect_err("already deleted");
    assert!(again.starts_with("NotFound: there is no join token"), "{again}");
    let late = JoiningHost::new().join(&master, &unlimited, "n3", "").await.expect_err("deleted");
    assert!(late.starts_with("Unauthenticated: the token is unknown"), "{late}");
    drop(service);
    master.stop().await;
}
