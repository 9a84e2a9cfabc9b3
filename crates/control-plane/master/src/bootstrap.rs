//! Makes this master a member of a cluster: it creates a new cluster, joins an existing one, or
//! continues with the identity in its data folder.

mod earlier_folders;
mod existing_cluster;
pub(crate) mod file_check;
pub(crate) mod file_repair;
mod first_start;
mod restore;
pub(crate) mod stopped_master;
pub(crate) mod successor;

use std::time::Duration;

use jiff::Timestamp;
use xebec_files::text_file;
use xebec_raft::identity::Identity;
use xebec_raft::{
    EncryptionPlan, FeatureLevel, Member, RaftNode, RaftNodeOptions, RaftSettings, RaftTimings, RecordCipher,
};
use xebec_rpc::v1;
use xebec_rpc::v1::cluster_client::ClusterClient;
use xebec_transport::pinned::PinnedConnectError;
use xebec_transport::tls::Connector;

use self::first_start::FirstStart;
use crate::config::MasterConfig;
use crate::error::MasterError;
use crate::pki::{
    CA_FILE, ClusterKeys, MasterPort, PEER_CA_FILE, PkiFiles, PortTls, SealingKey, certificate_der,
    check_clock, create_private_folder, generate_key_and_csr, pem_certificates,
};
use crate::tokens::JoinToken;

/// How long a joining master tries to reach another master.
const JOIN_TIMEOUT: Duration = Duration::from_secs(30);
/// How long one master may take to answer.
const JOIN_ANSWER_TIMEOUT: Duration = Duration::from_secs(10);

/// What a master needs to start its Raft node.
pub(crate) struct BootstrappedMaster {
    /// Its own id and its cluster's id.
    pub identity: Identity,
    /// Decrypts the cluster's keys in the store. Empty if its file is missing.
    pub sealing_key: Vec<u8>,
    /// Its certificates and keys.
    pub files: PkiFiles,
    /// How it became a member.
    pub origin: MembershipOrigin,
}

/// How a master became a member of its cluster.
pub(crate) enum MembershipOrigin {
    /// It creates the cluster, with these keys.
    Founder(Box<ClusterKeys>),
    /// It has just joined and has no vote yet.
    Joiner,
    /// It was a member before.
    Member,
}

/// Determines how this master becomes a member, and creates or fetches the files that it needs.
///
/// # Errors
/// [`MasterError`], with instructions.
pub(crate) async fn prepare_membership(
    config: &MasterConfig,
    encryption: &EncryptionPlan,
    now: Timestamp,
) -> Result<BootstrappedMaster, MasterError> {
    let dir = &config.data_dir;
    // A member starts anyway, and renews its certificates when the clock is set.
    if matches!(is_member(config), Ok(false)) {
        check_clock(now)?;
    }
    create_private_folder(dir)?;
    let files = PkiFiles::open(dir)?;
    restore::found_cluster(config, encryption, &files, now).await?;
    if let Some(identity) = Identity::load(dir, &config.name)? {
        if identity.removed {
            return Err(removed_error(config));
        }
        successor::check_folder(config)?;
        let sealing_key = files.read_sealing_key()?;
        // The last start may have ended right after it had stored the identity.
        FirstStart::finish(dir)?;
        return Ok(BootstrappedMaster { identity, sealing_key, files, origin: MembershipOrigin::Member });
    }
    let was_founding = FirstStart::find_interrupted(config)? == Some(FirstStart::Founding);
    if config.bootstrap {
        return match existing_cluster::find_existing_cluster(config, was_founding).await {
            None => create_cluster(config, files, now),
            Some(_) if existing_cluster::can_join_existing(config) => join_cluster(config, files).await,
            Some(evidence) => Err(existing_cluster::second_cluster_error(config, &evidence)),
        };
    }
    if config.join.is_empty() {
        let why = "this master has no data yet: set bootstrap = true on the master that creates the cluster, \
                   or join = [\"host:port\"] and token_file on all others";
        return Err(MasterError::Refused(why.to_owned()));
    }
    join_cluster(config, files).await
}

/// Whether the data folder belongs to a cluster already.
///
/// # Errors
/// The folder is damaged, or its master was removed or replaced. The message says how to join again.
pub fn is_member(config: &MasterConfig) -> Result<bool, MasterError> {
    match Identity::load(&config.data_dir, &config.name)? {
        Some(identity) if identity.removed => Err(removed_error(config)),
        Some(_) => successor::check_folder(config).map(|()| true),
        None => Ok(false),
    }
}

/// Records in the data folder that this master was removed, so that the next start fails without
/// asking others. Returns the error to exit with.
pub(crate) fn record_removal(config: &MasterConfig) -> MasterError {
    let mark_removed = |mut identity: Identity| {
        identity.removed = true;
        identity.store(&config.data_dir)
    };
    let known = Identity::load(&config.data_dir, &config.name);
    if let Err(error) = known.and_then(|identity| identity.map_or(Ok(()), mark_removed)) {
        tracing::warn!(%error, "failed to record the removal of this master");
    }
    removed_error(config)
}

/// Ends a first start. From now on the data folder is that of a member.
pub(crate) fn store_identity(config: &MasterConfig, identity: &Identity) -> Result<(), MasterError> {
    identity.store(&config.data_dir)?;
    FirstStart::finish(&config.data_dir)
}

pub(crate) fn removed_error(config: &MasterConfig) -> MasterError {
    MasterError::Removed { name: config.name.clone(), data_dir: config.data_dir.clone() }
}

fn create_cluster(
    config: &MasterConfig,
    files: PkiFiles,
    now: Timestamp,
) -> Result<BootstrappedMaster, MasterError> {
    config.founding_settings().map_err(MasterError::Refused)?;
    let cluster_id = uuid::Uuid::new_v4().to_string();
    let keys = Box::new(ClusterKeys::create(&cluster_id, now)?);
    let sealing_key = SealingKey::generate()?;
    FirstStart::Founding.begin(&config.data_dir)?;
    write_founder_files(config, &files, &keys, &sealing_key, now)?;
    let identity = Identity::new(random_id(), &cluster_id);
    Ok(BootstrappedMaster {
        identity,
        sealing_key: sealing_key.to_vec(),
        files,
        origin: MembershipOrigin::Founder(keys),
    })
}

/// Writes the keys and certificates of a cluster's first master.
fn write_founder_files(
    config: &MasterConfig,
    files: &PkiFiles,
    keys: &ClusterKeys,
    sealing_key: &[u8],
    now: Timestamp,
) -> Result<(), MasterError> {
    files.write("sealing.key", sealing_key)?;
    let ports = [MasterPort::Client, MasterPort::Peer].map(PortTls::new);
    ports.iter().try_for_each(|port| port.renew(config, keys, files, now))
}

async fn join_cluster(config: &MasterConfig, files: PkiFiles) -> Result<BootstrappedMaster, MasterError> {
    let path = config.token_file.as_ref().ok_or_else(|| {
        MasterError::Refused(
            "token_file: must be a file that contains a master token (`xctl token create --master`)".into(),
        )
    })?;
    let bytes = std::fs::read(path).map_err(|source| MasterError::Io { path: path.clone(), source })?;
    let token = text_file::decode(bytes).map_err(|error| error.to_string());
    let token = token.and_then(|text| JoinToken::parse(&text));
    let token = token.map_err(|why| MasterError::Join(format!("{}: {why}", path.display())))?;
    let (serving_key, serving_csr) = generate_key_and_csr()?;
    let (peer_key, peer_csr) = generate_key_and_csr()?;
    let raft_id = random_id();
    let request = v1::JoinMasterRequest {
        token: token.to_string(),
        name: config.name.clone(),
        raft_id,
        client_address: config.client_address.clone(),
        peer_address: config.peer_address.clone(),
        serving_csr,
        peer_csr,
        feature_level: FeatureLevel::SUPPORTED.0,
        pod_cidr: config.cluster.pod_cidr.clone(),
        service_cidr: config.cluster.service_cidr.clone(),
    };
    let response = request_join(&config.join, &token.ca_hash, request).await?;
    let is_pinned = |ca: &String| {
        certificate_der(ca).is_ok_and(|der| xebec_transport::pinned::hash(&der) == token.ca_hash)
    };
    if !pem_certificates(&response.ca_certificate).iter().any(is_pinned) {
        return Err(MasterError::Join("the CA in the response does not match the token".into()));
    }
    FirstStart::Joining.begin(&config.data_dir)?;
    files.write("sealing.key", &response.sealing_key)?;
    files.write(CA_FILE, &response.ca_certificate)?;
    files.write(PEER_CA_FILE, &response.peer_ca_certificate)?;
    MasterPort::Client.save_certificate(&files, serving_key, response.serving_certificate)?;
    MasterPort::Peer.save_certificate(&files, peer_key, response.peer_certificate)?;
    let identity = Identity::new(raft_id, &response.cluster_id);
    Ok(BootstrappedMaster {
        identity,
        sealing_key: response.sealing_key.to_vec(),
        files,
        origin: MembershipOrigin::Joiner,
    })
}

/// Asks the masters in turn until one answers. A refusal is final.
async fn request_join(
    addresses: &[String],
    ca_hash: &str,
    request: v1::JoinMasterRequest,
) -> Result<v1::JoinMasterResponse, MasterError> {
    let deadline = tokio::time::Instant::now() + JOIN_TIMEOUT;
    let mut last_error = String::new();
    while tokio::time::Instant::now() < deadline {
        for address in addresses {
            let channel = match xebec_transport::pinned::connect(address, ca_hash).await {
                Ok(channel) => channel,
                Err(error) => {
                    last_error = format!("{address}: {}", xebec_transport::error::with_causes(&error));
                    if matches!(error, PinnedConnectError::OtherCluster) {
                        return Err(MasterError::Join(last_error));
                    }
                    continue;
                }
            };
            let mut client = ClusterClient::new(channel);
            match tokio::time::timeout(JOIN_ANSWER_TIMEOUT, client.join_master(request.clone())).await {
                Ok(Ok(response)) => return Ok(response.into_inner()),
                Ok(Err(status)) if is_retryable(status.code()) => {
                    last_error = format!("{address}: {}", status.message());
                }
                Ok(Err(status)) => return Err(MasterError::Join(format!("{address}: {}", status.message()))),
                Err(_) => last_error = format!("{address}: no answer within {JOIN_ANSWER_TIMEOUT:?}"),
            }
        }
        tokio::time::sleep(Duration::from_millis(500)).await;
    }
    Err(MasterError::Join(format!("no master answered within {JOIN_TIMEOUT:?}: {last_error}")))
}

/// Whether to repeat the request: there is no leader, the outcome is unknown, or another membership
/// change is in progress. Repeating is safe, because the Raft id identifies the request.
fn is_retryable(code: tonic::Code) -> bool {
    matches!(code, tonic::Code::Unavailable | tonic::Code::DeadlineExceeded | tonic::Code::Aborted)
}

/// The options of this master's member of the store.
pub(crate) fn node_options(
    config: &MasterConfig,
    membership: &BootstrappedMaster,
    cipher: RecordCipher,
    peer_tls: Connector,
) -> RaftNodeOptions {
    RaftNodeOptions {
        dir: config.data_dir.clone(),
        cipher,
        cluster_id: membership.identity.cluster_id.clone(),
        raft_id: membership.identity.raft_id,
        member: member_from_config(config),
        peer_tls: Some(peer_tls),
        timings: RaftTimings::default(),
        settings: RaftSettings::SHIPPED,
        expect_log: matches!(membership.origin, MembershipOrigin::Member),
    }
}

/// The name and addresses of this master.
#[must_use]
pub(crate) fn member_from_config(config: &MasterConfig) -> Member {
    Member {
        name: config.name.clone(),
        client_address: config.client_address.clone(),
        peer_address: config.peer_address.clone(),
    }
}

/// Records a new address before the leader's loops start, if this master is the only member. With
/// other members its announcements do that, once there is a leader.
///
/// # Errors
/// [`MasterError::Propose`].
pub(crate) async fn update_own_address(
    config: &MasterConfig,
    node: &RaftNode,
    own_id: u64,
) -> Result<(), MasterError> {
    let own = member_from_config(config);
    if matches!(&node.members()[..], [only] if only.raft_id == own_id && only.member != own) {
        node.update_sole_member(own).await?;
    }
    Ok(())
}

fn random_id() -> u64 {
    // Never zero, and exact as a JSON number.
    rand::random_range(1..=(1 << 53) - 1)
}
