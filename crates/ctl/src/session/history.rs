//! The calls to the history of changes.

use anyhow::{Context as _, Result, bail};
use jiff::tz::TimeZone;
use jiff::{Timestamp, Zoned};
use serde::de::DeserializeOwned;
use tonic::{Response, Status};
use xebec_client::{Channel, ClientSettings, Reason};
use xebec_history::answers::{ChangeList, PastObjects, UndoPlan};
use xebec_kinds::resource::Resource;
use xebec_rpc::v1::history_client::HistoryClient;
use xebec_rpc::v1::object::Body;
use xebec_rpc::v1::{Encoding, HistoryRequest, ObjectResponse, Target};

use super::Session;
use crate::cli::moments;

const MAX_ANSWER_BYTES: usize = 128 << 20;

impl Session {
    /// The present in the user's time zone.
    pub(crate) fn local_time(&self) -> Zoned {
        let zone = if cfg!(test) { TimeZone::UTC } else { TimeZone::system() };
        Timestamp::from_second((self.now)()).unwrap_or_default().to_zoned(zone)
    }

    /// A request for the session's namespace, or for a kind or an object in it. `at` is as the user wrote it.
    pub(crate) fn history_request(
        &self,
        resource: Option<&Resource>,
        name: &str,
        at: Option<&str>,
    ) -> Result<HistoryRequest> {
        let mut target =
            Target { namespace: self.namespace.clone(), name: name.to_owned(), ..Target::default() };
        if let Some(row) = resource {
            [target.group, target.version, target.resource, target.namespace] =
                [row.group(), row.version(), row.plural(), self.namespace_for(row)].map(str::to_owned);
        }
        let moment = at.map(|text| moments::parse(text, &self.local_time())).transpose()?;
        let at = moment.map(|moment| moment.to_string()).unwrap_or_default();
        Ok(HistoryRequest {
            target: Some(target),
            encoding: Encoding::Json.into(),
            at,
            ..HistoryRequest::default()
        })
    }

    pub(crate) async fn list_changes(&self, request: &HistoryRequest) -> Result<ChangeList> {
        self.ask_history(|mut client| async move { client.list_changes(request.clone()).await }).await
    }

    pub(crate) async fn list_past_objects(&self, request: &HistoryRequest) -> Result<PastObjects> {
        self.ask_history(|mut client| async move { client.list_objects(request.clone()).await }).await
    }

    pub(crate) async fn plan_undo(&self, request: &HistoryRequest) -> Result<UndoPlan> {
        self.ask_history(|mut client| async move { client.plan_undo(request.clone()).await }).await
    }

    async fn ask_history<T: DeserializeOwned, F>(
        &self,
        call: impl Fn(HistoryClient<Channel>) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<Response<ObjectResponse>, Status>>,
    {
        // Another master would need as long.
        let settings = self.client.settings();
        let client = self
            .client
            .clone()
            .with_settings(ClientSettings { attempt_timeout: settings.deadline, ..settings.clone() });
        let send = |channel| call(HistoryClient::new(channel).max_decoding_message_size(MAX_ANSWER_BYTES));
        let response = match client.call_service(true, send).await {
            Err(error) if error.reason == Reason::NotImplemented => {
                bail!("this master keeps no history: upgrade the masters")
            }
            response => response?.into_inner(),
        };
        let Some(Body::Json(json)) = response.object.and_then(|object| object.body) else {
            bail!("the master sent no answer")
        };
        serde_json::from_slice(&json).context("cannot read the master's answer: upgrade xctl")
    }
}
