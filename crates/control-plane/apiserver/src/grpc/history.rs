//! The service `xebec.v1.History`.

use std::sync::Arc;

use tonic::{Request, Response, Status};
use xebec_apimachinery::error::{ApiError, bad_request};
use xebec_rpc::object;
use xebec_rpc::v1::history_server::History;
use xebec_rpc::v1::{self, HistoryRequest, ObjectResponse};
use xebec_transport::error::to_status;

use super::authenticate;
use crate::history::HistoryQuestion;
use crate::{ApiServer, long_work};

/// A Struct is built from a decoded answer, which takes many times its size.
const MAX_STRUCT_BYTES: usize = 2 << 20;

type GrpcResult = Result<Response<ObjectResponse>, Status>;

/// The service `xebec.v1.History`.
pub struct HistoryService(pub Arc<ApiServer>);

impl HistoryService {
    async fn answer(&self, question: HistoryQuestion, request: Request<HistoryRequest>) -> GrpcResult {
        let call = async {
            let ctx = authenticate(&self.0, &request)?;
            let json = Box::pin(self.0.ask_history(&ctx, question, request.get_ref())).await?;
            encode(json, request.get_ref().encoding())
        };
        let object = call.await.map_err(|error| to_status(&error))?;
        Ok(Response::new(ObjectResponse { object: Some(object), warnings: Vec::new() }))
    }
}

fn encode(json: Vec<u8>, encoding: v1::Encoding) -> Result<v1::Object, ApiError> {
    let bytes = json.len();
    let as_json = v1::Object { body: Some(v1::object::Body::Json(json.into())) };
    match encoding {
        v1::Encoding::Json => Ok(as_json),
        _ if bytes > MAX_STRUCT_BYTES => {
            Err(bad_request("the answer is too large for a Struct: set ENCODING_JSON"))
        }
        _ => long_work::run(true, || Ok(object::encode(&object::decode(Some(as_json))?, encoding))),
    }
}

#[tonic::async_trait]
impl History for HistoryService {
    async fn list_changes(&self, request: Request<HistoryRequest>) -> GrpcResult {
        self.answer(HistoryQuestion::Changes, request).await
    }

    async fn list_objects(&self, request: Request<HistoryRequest>) -> GrpcResult {
        self.answer(HistoryQuestion::Objects, request).await
    }

    async fn plan_undo(&self, request: Request<HistoryRequest>) -> GrpcResult {
        self.answer(HistoryQuestion::Undo, request).await
    }
}
