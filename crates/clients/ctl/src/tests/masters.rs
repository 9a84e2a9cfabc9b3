//! Commands about the cluster's masters, join tokens and locks of nodes.

use std::collections::VecDeque;
use std::sync::{Arc, Mutex};

use expect_test::expect;
use tokio_stream::wrappers::TcpListenerStream;
use tonic::transport::Server as TonicServer;
use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, Reason};
use xebec_client::{Client, Credentials, Identity, Trust};
use xebec_rpc::v1;
use xebec_rpc::v1::cluster_server::{Cluster, ClusterServer};
use xebec_transport::error::to_status;

use super::run_xctl;

/// Allows the removal of m2 only, and records all requested removals.
#[derive(Clone, Default)]
struct FakeMasters {
    removals: Arc<Mutex<Vec<String>>>,
    /// The answers to the next requests for the status.
    statuses: Arc<Mutex<VecDeque<v1::ClusterStatusResponse>>>,
    /// The answer to `finish-upgrade`.
    feature_level: u32,
}

#[tonic::async_trait]
impl Cluster for FakeMasters {
    type BackupStream = tokio_stream::Once<Result<v1::BackupResponse, Status>>;

    /// Ends before the summary, as a master does that shuts down.
    async fn backup(&self, _: Request<v1::BackupRequest>) -> Result<Response<Self::BackupStream>, Status> {
        let part = Some(v1::backup_response::Part::Data("a beginning".into()));
        Ok(Response::new(tokio_stream::once(Ok(v1::BackupResponse { part }))))
    }

    async fn status(
        &self,
        _: Request<v1::ClusterStatusRequest>,
    ) -> Result<Response<v1::ClusterStatusResponse>, Status> {
        let next = self.statuses.lock().expect("lock is not poisoned").pop_front();
        next.map(Response::new).ok_or_else(|| Status::unimplemented("no status is left"))
    }

    async fn join_master(
        &self,
        _: Request<v1::JoinMasterRequest>,
    ) -> Result<Response<v1::JoinMasterResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn promote_master(
        &self,
        _: Request<v1::PromoteMasterRequest>,
    ) -> Result<Response<v1::PromoteMasterResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn remove_master(
        &self,
        request: Request<v1::RemoveMasterRequest>,
    ) -> Result<Response<v1::RemoveMasterResponse>, Status> {
        let name = request.into_inner().name;
        self.removals.lock().expect("lock is not poisoned").push(name.clone());
        let refused = match name.as_str() {
            "m2" => return Ok(Response::new(v1::RemoveMasterResponse {})),
            // The outcome is unknown.
            "m3" => ApiError::new(Reason::Timeout, "no answer from the leader"),
            _ => ApiError::new(
                Reason::NotFound,
                format!("there is no master {name:?}: the masters are m1, m2, m3"),
            ),
        };
        Err(to_status(&refused))
    }

    async fn revoke_certificate(
        &self,
        _: Request<v1::RevokeCertificateRequest>,
    ) -> Result<Response<v1::RevokeCertificateResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn list_revocations(
        &self,
        _: Request<v1::ListRevocationsRequest>,
    ) -> Result<Response<v1::ListRevocationsResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn finish_upgrade(
        &self,
        _: Request<v1::FinishUpgradeRequest>,
    ) -> Result<Response<v1::FinishUpgradeResponse>, Status> {
        Ok(Response::new(v1::FinishUpgradeResponse { feature_level: self.feature_level }))
    }

    async fn transfer_leadership(
        &self,
        _: Request<v1::TransferLeadershipRequest>,
    ) -> Result<Response<v1::TransferLeadershipResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn describe_host(
        &self,
        _: Request<v1::DescribeHostRequest>,
    ) -> Result<Response<v1::DescribeHostResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn install_package(
        &self,
        _: Request<tonic::Streaming<v1::InstallPackageRequest>>,
    ) -> Result<Response<v1::InstallPackageResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn push_image(
        &self,
        _: Request<tonic::Streaming<v1::PushImageRequest>>,
    ) -> Result<Response<v1::PushImageResponse>, Status> {
        Err(Status::unimplemented(""))
    }

    async fn create_token(
        &self,
        _: Request<v1::CreateTokenRequest>,
    ) -> Result<Response<v1::CreateTokenResponse>, Status> {
        Err(Status::unimplemented("not used by these tests"))
    }

    async fn list_tokens(
        &self,
        _: Request<v1::ListTokensRequest>,
    ) -> Result<Response<v1::ListTokensResponse>, Status> {
        let token = |id: &str, r#use: v1::create_token_request::Use, uses, description: &str| v1::JoinToken {
            id: id.to_owned(),
            r#use: r#use.into(),
            expires_at: "2026-11-24T10:00:00Z".to_owned(),
            description: description.to_owned(),
            uses,
            used: uses / 2,
        };
        let node = token("0a1b2c3d", v1::create_token_request::Use::Node, 0, "spare");
        let master = token("4e5f6a7b", v1::create_token_request::Use::Master, 2, "rack 2");
        Ok(Response::new(v1::ListTokensResponse { tokens: vec![node, master] }))
    }

    async fn delete_token(
        &self,
        request: Request<v1::DeleteTokenRequest>,
    ) -> Result<Response<v1::DeleteTokenResponse>, Status> {
        self.removals.lock().expect("lock is not poisoned").push(request.into_inner().id);
        Ok(Response::new(v1::DeleteTokenResponse {}))
    }

    async fn lock_node(
        &self,
        request: Request<v1::LockNodeRequest>,
    ) -> Result<Response<v1::LockNodeResponse>, Status> {
        let has_node = request.into_inner().name == "n1";
        let valid_tokens = Vec::from_iter(has_node.then(|| "0a1b2c3d".to_owned()));
        Ok(Response::new(v1::LockNodeResponse { has_node, valid_tokens }))
    }

    async fn list_node_locks(
        &self,
        _: Request<v1::ListNodeLocksRequest>,
    ) -> Result<Response<v1::ListNodeLocksResponse>, Status> {
        let lock = |(name, successor_key): (&str, &str)| v1::NodeLock {
            name: name.to_owned(),
            locked_at: "2026-11-24T10:00:00Z".to_owned(),
            locked_by: "jane".to_owned(),
            keys: vec!["sha256:01".to_owned()],
            successor_key: successor_key.to_owned(),
        };
        Ok(Response::new(v1::ListNodeLocksResponse {
            locks: [("n1", ""), ("n2", "sha256:02")].map(lock).into(),
        }))
    }

    async fn unlock_node(
        &self,
        _: Request<v1::UnlockNodeRequest>,
    ) -> Result<Response<v1::UnlockNodeResponse>, Status> {
        Ok(Response::new(v1::UnlockNodeResponse {}))
    }
}

/// Returns a client of the fake masters, and their address.
async fn start_masters(masters: FakeMasters) -> (Client, String) {
    let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.expect("a port is free");
    let server = format!("http://{}", listener.local_addr().expect("listener is bound"));
    let services = TonicServer::builder().add_service(ClusterServer::new(masters));
    tokio::spawn(services.serve_with_incoming(TcpListenerStream::new(listener)));
    let anonymous = Credentials { trust: Trust::None, identity: Identity::Anonymous };
    let client = Client::new(vec![server.parse().expect("valid server URL")], &anonymous)
        .expect("valid client settings");
    (client, server)
}

#[tokio::test]
async fn removes_a_master_once_and_explains_how_it_rejoins() {
    let masters = FakeMasters::default();
    let (client, server) = start_masters(masters.clone()).await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await.replace(&server, "SERVER");
    let output = [
        xctl("cluster remove-master m2").await,
        xctl("cluster remove-master m3").await,
        xctl("cluster remove-master m9").await,
    ];
    expect![[r#"
        m2 was removed from the cluster; to add it again, stop it, move its data directory aside, write a token from `xctl token create --master` to its token_file, and start it
        error: SERVER: no answer from the leader: the request may or may not have taken effect; check before retrying
        [failed]
        error: there is no master "m9": the masters are m1, m2, m3
        [failed]
    "#]]
    .assert_eq(&output.concat());
    assert_eq!(
        *masters.removals.lock().expect("lock is not poisoned"),
        ["m2", "m3", "m9"],
        "no removal is retried"
    );
}

#[tokio::test]
async fn a_removal_without_an_answer_is_repeated_only_for_the_same_master() {
    let status = |leader: &str, id_of_m3: Option<u64>| {
        let members = [("m1", Some(1)), ("m3", id_of_m3)].into_iter().filter_map(|(name, raft_id)| {
            let name = name.to_owned();
            Some(v1::MasterStatus {
                name,
                raft_id: raft_id?,
                voter: true,
                reachable: true,
                ..Default::default()
            })
        });
        v1::ClusterStatusResponse {
            leader: leader.to_owned(),
            masters: members.collect(),
            ..Default::default()
        }
    };
    for (case, afterwards, requests, outcome) in [
        ("gone", status("m1", None), 1, "m3 was removed"),
        ("joined anew", status("m1", Some(8)), 1, "m3 was removed"),
        ("still there", status("m1", Some(7)), 2, "error: "),
        ("unknown to a master that is cut off", status("", None), 1, "error: "),
    ] {
        let statuses = Arc::new(Mutex::new([status("m1", Some(7)), afterwards].into()));
        let masters = FakeMasters { statuses, ..FakeMasters::default() };
        let (client, _) = start_masters(masters.clone()).await;
        let output = run_xctl(client, "cluster remove-master m3").await;
        assert!(output.starts_with(outcome), "{case}: {output}");
        assert_eq!(masters.removals.lock().expect("lock is not poisoned").len(), requests, "{case}");
    }
}

/// Runs a command on masters with these versions. One without a version is silent.
async fn run_during_upgrade(
    words: &str,
    versions: [&str; 3],
    unfinished_upgrade: Option<v1::UnfinishedUpgrade>,
    feature_level: u32,
) -> String {
    let members = (1..).zip(versions).map(|(raft_id, version)| v1::MasterStatus {
        name: format!("m{raft_id}"),
        raft_id,
        voter: true,
        reachable: !version.is_empty(),
        version: version.to_owned(),
        ..Default::default()
    });
    let status = v1::ClusterStatusResponse {
        leader: "m1".to_owned(),
        masters: members.collect(),
        unfinished_upgrade,
        ..Default::default()
    };
    let statuses = Arc::new(Mutex::new([status].into()));
    let (client, _) = start_masters(FakeMasters { statuses, feature_level, ..FakeMasters::default() }).await;
    run_xctl(client, words).await
}

#[tokio::test]
async fn success_of_a_master_that_checks_no_hosts_finishes_no_upgrade() {
    let finish =
        async |versions, level| run_during_upgrade("cluster finish-upgrade", versions, None, level).await;
    let output = [
        finish(["0.4.0-dev", "0.5.0-dev", "0.4.1"], 3).await,
        finish(["0.5.0", "0.5.0", ""], 4).await,
        finish(["0.5.0"; 3], 5).await,
    ];
    expect![[r#"
        error: cannot finish the upgrade: these masters run an earlier release: m1, m3: upgrade them
        [failed]
        error: cannot finish the upgrade: a master of an earlier release has answered: find it with `xctl cluster status`, and upgrade it
        [failed]
        the upgrade is finished: the cluster has feature level 5
    "#]]
    .assert_eq(&output.concat());
}

#[tokio::test]
async fn status_has_a_line_for_an_unfinished_upgrade() {
    let waiting = v1::UnfinishedUpgrade {
        awaited_masters: vec!["m3".to_owned()],
        awaited_nodes: (1..=6).map(|number| format!("n{number}")).collect(),
        ..Default::default()
    };
    let counting =
        v1::UnfinishedUpgrade { finishes_at: "2027-01-08T10:00:00Z".to_owned(), ..Default::default() };
    let mut lines = String::new();
    for (versions, upgrade) in [
        (["0.4.0", "0.4.0", ""], None),
        (["0.4.0", "0.5.0", "0.4.0"], None),
        (["0.5.0", "0.5.0", "0.4.0"], Some(waiting)),
        (["0.5.0"; 3], Some(counting)),
        (["0.5.0"; 3], None),
    ] {
        let output = run_during_upgrade("cluster status", versions, upgrade, 0).await;
        lines += output.lines().find(|line| line.starts_with("upgrade")).unwrap_or("-");
        lines.push('\n');
    }
    expect![[r#"
        -
        upgrade   unfinished: it waits for master m1, master m3
        upgrade   unfinished: it waits for master m3, node n1, node n2, node n3, node n4, and 2 more
        upgrade   unfinished: it finishes by itself at 2027-01-08T10:00:00Z, or with `xctl cluster finish-upgrade`
        -
    "#]]
    .assert_eq(&lines);
}

#[tokio::test]
async fn lists_and_removes_tokens_by_id() {
    let masters = FakeMasters::default();
    let (client, _) = start_masters(masters.clone()).await;
    let xctl = async |words: &str| run_xctl(client.clone(), words).await;
    let output = [
        xctl("token ls").await,
        xctl("token list -o name").await,
        xctl("token rm 0a1b2c3d xbc1aa.4e5f6a7b.secret").await,
    ];
    expect![[r#"
        ID         FOR      USED   EXPIRES                DESCRIPTION
        0a1b2c3d   node     -      2026-11-24T10:00:00Z   spare
        4e5f6a7b   master   1/2    2026-11-24T10:00:00Z   rack 2
        0a1b2c3d
        4e5f6a7b
        token 0a1b2c3d revoked
        token 4e5f6a7b revoked
    "#]]
    .assert_eq(&output.concat());
    let json: xebec_json::Value = serde_json::from_str(&xctl("token ls -o json").await).expect("valid JSON");
    let spare = &json["tokens"][0];
    assert_eq!(
        (spare["id"].as_str(), spare["for"].as_str(), spare.get("uses")),
        (Some("0a1b2c3d"), Some("node"), None)
    );
    assert_eq!((&json["tokens"][1]["used"], &json["tokens"][1]["uses"]), (&1.into(), &2.into()));
    assert_eq!(
        *masters.removals.lock().expect("lock is not poisoned"),
        ["0a1b2c3d", "4e5f6a7b"],
        "no secret is sent"
    );
}

#[tokio::test]
async fn locking_a_node_names_what_is_left_to_do() {
    let (client, _) = start_masters(FakeMasters::default()).await;
    let mut output = String::new();
    for words in ["node lock n1", "node lock m1", "node locks", "node locks -o name", "node unlock m1"] {
        output.push_str(&run_xctl(client.clone(), words).await);
    }
    expect![[r#"
        node/n1 locked out
        Its pods keep running until you stop the host. Remove the Node with `xctl delete node n1`.
        With a join token, the host can join under another name. Revoke them with `xctl token rm 0a1b2c3d`.
        node/m1 locked out
        There is no Node m1. If the name is wrong, run `xctl node unlock m1`.
        NAME   LOCKED                 BY     REJOINED
        n1     2026-11-24T10:00:00Z   jane   no
        n2     2026-11-24T10:00:00Z   jane   with a new key
        n1
        n2
        node/m1 unlocked
    "#]]
    .assert_eq(&output);
}

#[tokio::test]
async fn incomplete_backup_leaves_no_file_and_removes_none() {
    let (client, _) = start_masters(FakeMasters::default()).await;
    let folder = tempfile::tempdir().expect("directory is accessible");
    let older = folder.path().join("xebec-1970-01-01T000000Z.backup");
    std::fs::write(&older, "also serves as the passphrase").expect("file is written");
    let words =
        format!("cluster backup {} --keep 1 --passphrase-file {}", folder.path().display(), older.display());
    let output = run_xctl(client, &words).await;
    assert!(output.contains("the master stopped sending (it shuts down): try again"), "{output}");
    let entries = std::fs::read_dir(&folder).expect("directory is accessible").flatten();
    assert_eq!(entries.map(|entry| entry.path()).collect::<Vec<_>>(), [older]);
}
