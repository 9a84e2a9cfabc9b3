//! The calls to the history of changes.

use anyhow::{Context as _, Result, bail};
use futures::future::BoxFuture;
use jiff::{Timestamp, ZonedDateTime};
use serde::de::DeserializeOwned;
use tonic::{Response, Status};
use xebec_client::{Channel, ClientSettings};
use xebec_history::answers::{ChangeList, PastObjects, UndoPlan};
use xebec_kinds::resource::Resource;
use xebec_rpc::v1::history_client::HistoryClient;
use xebec_rpc::v1::object::Body;
use xebec_rpc::v1::{Encoding, HistoryRequest, ObjectResponse, Target};

use super::Session;
use crate::moments;

const MAX_ANSWER_BYTES: usize = 128 << 20;

impl Session {
    /// The current time in the user's time zone.
    pub fn local_time(&self) -> ZonedDateTime {
        Timestamp::from_second((self.now)()).unwrap_or_default().to_zoned_datetime((self.time_zone)())
    }

    /// A request for the session's namespace, or for a kind or an object in it. `at` is as the user wrote it.
    pub fn history_request(
        &self,
        resource: Option<&Resource>,
        name: &str,
        at: Option<&str>,
    ) -> Result<HistoryRequest> {
        let mut target =
            Target { namespace: self.namespace.clone(), name: name.to_owned(), ..Target::default() };
        if let Some(row) = resource {
            target.group = row.group().to_owned();
            target.version = row.version().to_owned();
            target.resource = row.plural().to_owned();
            target.namespace = self.namespace_for(row).to_owned();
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

    /// One page of changes, the newest first.
    pub fn list_changes<'a>(&'a self, request: &'a HistoryRequest) -> BoxFuture<'a, Result<ChangeList>> {
        Box::pin(async move {
            self.ask_history(|mut client| async move { client.list_changes(request.clone()).await }).await
        })
    }

    /// The objects as they were at the moment of the request.
    pub fn list_past_objects<'a>(
        &'a self,
        request: &'a HistoryRequest,
    ) -> BoxFuture<'a, Result<PastObjects>> {
        Box::pin(async move {
            self.ask_history(|mut client| async move { client.list_objects(request.clone()).await }).await
        })
    }

    /// The writes that would bring the objects back to that moment. Nothing is written yet.
    pub fn plan_undo<'a>(&'a self, request: &'a HistoryRequest) -> BoxFuture<'a, Result<UndoPlan>> {
        Box::pin(async move {
            self.ask_history(|mut client| async move { client.plan_undo(request.clone()).await }).await
        })
    }

    async fn ask_history<T: DeserializeOwned, F>(
        &self,
        call: impl Fn(HistoryClient<Channel>) -> F,
    ) -> Result<T>
    where
        F: Future<Output = Result<Response<ObjectResponse>, Status>>,
    {
        // One attempt gets the whole deadline: a slow answer is work that another master would have to repeat.
        let settings = self.client.settings();
        let client = self
            .client
            .clone()
            .with_settings(ClientSettings { attempt_timeout: settings.deadline, ..settings.clone() });
        let send = |channel| call(HistoryClient::new(channel).max_decoding_message_size(MAX_ANSWER_BYTES));
        let response = client.call_service(true, send).await?.into_inner();
        let Some(Body::Json(json)) = response.object.and_then(|object| object.body) else {
            bail!("the master sent no answer")
        };
        serde_json::from_slice(&json).context("cannot read the master's answer: upgrade xctl")
    }
}
