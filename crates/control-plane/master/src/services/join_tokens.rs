//! Operations on join tokens: administrators create, list and delete them; joining hosts use them. The
//! token format is in [`crate::tokens`].

use jiff::Timestamp;
use xebec_apimachinery::error::{ApiError, Reason, bad_request};
use xebec_apiserver::clock::rfc3339;
use xebec_rpc::v1;
use xebec_rpc::v1::create_token_request::Use as ProtoUse;
use xebec_state::{Operation, Precondition, Transaction, TransactionReply};

use crate::master::MasterContext;
use crate::services::cluster::api_error;
use crate::tokens::{self, JoinToken, MAX_USES, TokenRecord, TokenUse};

/// The default and the maximum lifetime of a token, in seconds.
const DEFAULT_TTL_SECONDS: u32 = 24 * 3600;
const MAX_TTL_SECONDS: u32 = 365 * 24 * 3600;
/// How often to retry counting a use while other hosts join with the same token.
const COUNT_ATTEMPTS: usize = 32;

impl MasterContext {
    /// Creates a token, and deletes those that expired long ago.
    pub(super) async fn create_token(
        &self,
        user: &str,
        request: &v1::CreateTokenRequest,
    ) -> Result<v1::CreateTokenResponse, ApiError> {
        let r#use = match request.r#use() {
            ProtoUse::Master => TokenUse::Master,
            ProtoUse::Node | ProtoUse::Unspecified => TokenUse::Node,
        };
        if request.uses > MAX_USES {
            let why = format!("uses = {}: must be at most {MAX_USES}, or 0 for the default", request.uses);
            return Err(bad_request(why));
        }
        let uses = Some(request.uses).filter(|uses| *uses > 0);
        let seconds = if request.ttl_seconds == 0 { DEFAULT_TTL_SECONDS } else { request.ttl_seconds };
        let now = self.now();
        let expires = now.as_second() + i64::from(seconds.min(MAX_TTL_SECONDS));
        let token = JoinToken::generate(&self.keys().server_authority().hash());
        let record = token.record(r#use, expires, uses, &request.description);
        let mut operations = tokens::remove_expired(&self.node.state(), now);
        operations.push(Operation::Put(token.key(), record.encode().into()));
        let preconditions = vec![Precondition::Absent(token.key())];
        let transaction = Transaction { preconditions, operations, ..Transaction::default() };
        if let TransactionReply::Refused(_) = self.node.propose(&transaction).await.map_err(api_error)? {
            return Err(ApiError::new(Reason::Conflict, "another token has the same id: try again"));
        }
        tracing::info!(user, id = token.id, ?r#use, uses = record.uses, "created a join token");
        Ok(v1::CreateTokenResponse { token: token.to_string(), expires_at: format_unix_time(expires) })
    }

    /// Lists the valid tokens.
    pub(super) async fn list_tokens(&self) -> Result<Vec<v1::JoinToken>, ApiError> {
        self.node.barrier().await.map_err(api_error)?;
        let tokens = tokens::list(&self.node.state(), self.now());
        Ok(tokens.into_iter().map(|(id, record)| token_to_wire(id, record)).collect())
    }

    /// Deletes a token.
    pub(super) async fn delete_token(&self, id: &str) -> Result<(), ApiError> {
        let key = tokens::key(id);
        let transaction = Transaction {
            preconditions: vec![Precondition::Exists(key.clone())],
            operations: vec![Operation::Delete(key)],
            ..Transaction::default()
        };
        match self.node.propose(&transaction).await.map_err(api_error)? {
            TransactionReply::Applied { .. } => Ok(()),
            TransactionReply::Refused(_) => {
                let why = format!("there is no join token {id:?}: `xctl token ls` lists the existing ones");
                Err(ApiError::new(Reason::NotFound, why))
            }
        }
    }

    /// Parses and verifies a token.
    pub(super) async fn check_token(
        &self,
        text: &str,
        r#use: TokenUse,
        now: Timestamp,
    ) -> Result<JoinToken, ApiError> {
        let token = JoinToken::parse(text).map_err(unauthorized)?;
        if token.ca_hash != self.keys().server_authority().hash() {
            return Err(unauthorized("the token belongs to another cluster".to_owned()));
        }
        self.node.barrier().await.map_err(api_error)?;
        token.verify(r#use, &self.node.state(), now).map_err(unauthorized)?;
        Ok(token)
    }

    /// Counts a use of the token. This is the last step before the host is admitted.
    pub(super) async fn count_use(
        &self,
        token: &JoinToken,
        r#use: TokenUse,
        holder: &str,
        now: Timestamp,
    ) -> Result<(), ApiError> {
        for _ in 0..COUNT_ATTEMPTS {
            let counted = token.count_use(r#use, holder, &self.node.state(), now).map_err(unauthorized)?;
            let Some(transaction) = counted else { return Ok(()) };
            if let TransactionReply::Applied { .. } =
                self.node.propose(&transaction).await.map_err(api_error)?
            {
                return Ok(());
            }
            self.node.barrier().await.map_err(api_error)?;
        }
        Err(ApiError::new(Reason::ServiceUnavailable, "too many concurrent joins with this token: try again"))
    }
}

fn unauthorized(why: String) -> ApiError {
    ApiError::new(Reason::Unauthorized, why)
}

fn token_to_wire(id: String, record: TokenRecord) -> v1::JoinToken {
    let r#use = match record.r#use {
        TokenUse::Node => ProtoUse::Node,
        TokenUse::Master => ProtoUse::Master,
    };
    v1::JoinToken {
        id,
        r#use: r#use.into(),
        expires_at: format_unix_time(record.expires),
        description: record.description,
        uses: record.uses.unwrap_or_default(),
        used: u32::try_from(record.used_by.len()).unwrap_or(u32::MAX),
    }
}

fn format_unix_time(seconds: i64) -> String {
    Timestamp::from_second(seconds).map(rfc3339).unwrap_or_default()
}
