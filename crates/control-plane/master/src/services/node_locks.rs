//! Operations on [`NodeLock`]s: administrators set, list and remove them; a joining host must get past them.

use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apimachinery::object::Object;
use xebec_apiserver::clock::rfc3339;
use xebec_apiserver::node_key::bound_to;
use xebec_apiserver::node_lock::{NodeLock, locked_out_message};
use xebec_rpc::v1;
use xebec_state::{Key, Operation, Precondition, State, Transaction, TransactionReply};

use crate::agents::node_name_claim::NodeNameClaim;
use crate::master::MasterContext;
use crate::services::cluster::api_error;
use crate::tokens;

/// How often to try a change of a lock while others change it too.
const CHANGE_ATTEMPTS: usize = 8;

impl MasterContext {
    /// Locks out every key that has a certificate for this name. The Node need not exist.
    pub(super) async fn lock_node(&self, user: &str, name: &str) -> Result<v1::LockNodeResponse, ApiError> {
        xebec_apimachinery::name::dns_subdomain(name)
            .map_err(|why| bad_request(format!("name = {name:?}: {why}")))?;
        let now = self.now();
        let node = |state: &State| Object::from_json(&state.get(&Key::new("nodes", "", name))?.value).ok();
        self.change_lock(name, |state| {
            let NodeLock { mut keys, successor, .. } = NodeLock::read(state, name).unwrap_or_default();
            keys.extend(successor);
            keys.extend(node(state).as_ref().and_then(bound_to).map(str::to_owned));
            let tokens = tokens::list(state, now).into_iter().map(|(id, _)| id).collect();
            Ok(Some(NodeLock {
                locked_at: rfc3339(now),
                locked_by: user.to_owned(),
                keys,
                tokens,
                successor: None,
            }))
        })
        .await?;
        tracing::info!(user, node = name, "locked a node out");
        let state = self.node.state();
        let valid_tokens = tokens::list(&state, now).into_iter().map(|(id, _)| id).collect();
        Ok(v1::LockNodeResponse { has_node: node(&state).is_some(), valid_tokens })
    }

    /// Removes a lock, which admits all earlier certificates of the name again.
    pub(super) async fn unlock_node(&self, name: &str) -> Result<(), ApiError> {
        self.change_lock(name, |state| match NodeLock::read(state, name) {
            Some(_) => Ok(None),
            None => {
                let why = format!("node {name:?} is not locked out: `xctl node locks` lists those that are");
                Err(ApiError::new(Reason::NotFound, why))
            }
        })
        .await
    }

    pub(super) async fn list_node_locks(&self) -> Result<Vec<v1::NodeLock>, ApiError> {
        self.node.barrier().await.map_err(api_error)?;
        let state = self.node.state();
        let locks = NodeLock::list(&state).map(|(name, lock)| v1::NodeLock {
            name: name.to_owned(),
            locked_at: lock.locked_at,
            locked_by: lock.locked_by,
            keys: lock.keys.into_iter().collect(),
            successor_key: lock.successor.unwrap_or_default(),
        });
        Ok(locks.collect())
    }

    /// Makes a joining key the one that passes the lock of its name, if the name has a lock.
    pub(super) async fn admit_successor(
        &self,
        claim: NodeNameClaim<'_>,
        token_id: &str,
    ) -> Result<(), ApiError> {
        if NodeLock::read(&self.node.state(), claim.name).is_none() {
            return Ok(());
        }
        self.change_lock(claim.name, |state| {
            check_join(state, claim, token_id)?;
            let successor = Some(claim.key.to_owned());
            Ok(NodeLock::read(state, claim.name).map(|lock| NodeLock { successor, ..lock }))
        })
        .await
    }

    /// Stores the lock that `decide` derives from a current state, or removes it for `None`.
    async fn change_lock(
        &self,
        name: &str,
        decide: impl Fn(&State) -> Result<Option<NodeLock>, ApiError>,
    ) -> Result<(), ApiError> {
        for _ in 0..CHANGE_ATTEMPTS {
            self.node.barrier().await.map_err(api_error)?;
            let state = self.node.state();
            let key = NodeLock::key(name);
            let lock = decide(&state)?;
            let unchanged = match state.get(&key) {
                Some(entry) => Precondition::AtRevision(key.clone(), entry.revision),
                None if lock.is_none() => return Ok(()),
                None => Precondition::Absent(key.clone()),
            };
            let operation = match lock {
                Some(lock) => Operation::Put(key, lock.encode().into()),
                None => Operation::Delete(key),
            };
            let transaction = Transaction {
                preconditions: vec![unchanged],
                operations: vec![operation],
                ..Transaction::default()
            };
            if let TransactionReply::Applied { .. } =
                self.node.propose(&transaction).await.map_err(api_error)?
            {
                return Ok(());
            }
        }
        let why = format!("the lock of node {name:?} keeps changing: try again");
        Err(ApiError::new(Reason::ServiceUnavailable, why))
    }
}

/// Refuses a locked key under any name, and a locked name with a token that its former host may have.
pub(super) fn check_join(state: &State, claim: NodeNameClaim<'_>, token_id: &str) -> Result<(), ApiError> {
    if let Some((node, _)) = NodeLock::list(state).find(|(_, lock)| lock.keys.contains(claim.key)) {
        return Err(ApiError::new(Reason::Forbidden, locked_out_message(node)));
    }
    if NodeLock::read(state, claim.name).is_some_and(|lock| lock.tokens.contains(token_id)) {
        let why = format!(
            "node {:?} was locked out after this token was created: join with a new one (`xctl token create`)",
            claim.name
        );
        return Err(ApiError::new(Reason::Forbidden, why));
    }
    Ok(())
}
