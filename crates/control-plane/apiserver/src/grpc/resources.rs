//! The service `xebec.v1.Resources`: decodes the request, calls the verb and encodes the response.

use std::future::ready;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use futures::stream::BoxStream;
use futures::{StreamExt, TryStreamExt, stream};
use tonic::{Request, Response, Status};
use xebec_apimachinery::error::ApiError;
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;
use xebec_transport::error::to_status;

use super::convert::ObjectForm;
use super::identity::authenticate;
use super::{convert, resource_info};
use crate::open_requests::LazyAnswer;
use crate::verbs::IfMissing;
use crate::{AccessRequest, ApiServer, RequestContext};

type GrpcResult<T> = Result<Response<T>, Status>;

/// The service `xebec.v1.Resources`.
#[derive(Clone)]
pub struct ResourcesService {
    server: Arc<ApiServer>,
}

impl ResourcesService {
    /// Creates the service.
    #[must_use]
    pub fn new(server: Arc<ApiServer>) -> Self {
        Self { server }
    }

    fn open<T>(&self, request: Request<T>) -> Result<(RequestContext, T), ApiError> {
        let context = authenticate(&self.server, &request)?;
        Ok((context, request.into_inner()))
    }
}

type EventStream = BoxStream<'static, Result<v1::WatchEvent, Status>>;

fn to_grpc_result<T>(outcome: Result<T, ApiError>) -> GrpcResult<T> {
    outcome.map(Response::new).map_err(|error| to_status(&error))
}

#[tonic::async_trait]
impl Resources for ResourcesService {
    type WatchStream = EventStream;

    async fn get(&self, request: Request<v1::GetRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let object = self.server.get(&ctx, &convert::target(&self.server, request.target).await?).await?;
            Ok(convert::response(&ctx, &object, encoding))
        };
        to_grpc_result(call.await)
    }

    async fn list(&self, request: Request<v1::ListRequest>) -> GrpcResult<v1::ListResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let target = convert::target(&self.server, request.target.clone()).await?;
            let form = ObjectForm::new(&self.server, &target, &request.fields, request.encoding())?;
            let page = self.server.list_stored(&ctx, &target, &convert::list_options(&request)).await?;
            convert::page(page, &target.row, &form)
        };
        to_grpc_result(call.await)
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> GrpcResult<EventStream> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let target = convert::target(&self.server, request.target.clone()).await?;
            let form = ObjectForm::new(&self.server, &target, &request.fields, request.encoding())?;
            let options = convert::watch_options(&request);
            let batches =
                self.server.watch_stored(&ctx, &target, &options, form.narrowing_projection()).await?;
            let events = batches.map_ok(|batch| stream::iter(batch).map(Ok::<_, ApiError>)).try_flatten();
            let events = events.try_filter_map(move |event| ready(Ok(convert::event(&event, &form))));
            let ping_seconds = Arc::clone(&self.server.settings().ping_seconds);
            let events = events.map_ok(move |mut event| {
                if event.r#type() == v1::watch_event::Type::Bookmark {
                    event.ping_seconds = ping_seconds.load(Ordering::Relaxed);
                }
                event
            });
            Ok(events.map_err(|error| to_status(&error)).boxed())
        };
        let mut response = to_grpc_result(call.await)?;
        response.extensions_mut().insert(LazyAnswer::Stream);
        Ok(response)
    }

    async fn create(&self, request: Request<v1::CreateRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let target = convert::target(&self.server, request.target).await?;
            let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
            let body = async { convert::object_body(&target.row, request.object) };
            let object = self.server.create_from(&ctx, &target, Box::pin(body)).await?;
            Ok(convert::response(&ctx, &object, encoding))
        };
        to_grpc_result(call.await)
    }

    async fn update(&self, request: Request<v1::UpdateRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let target = convert::target(&self.server, request.target).await?;
            let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
            let body = async { convert::object_body(&target.row, request.object) };
            let object =
                self.server.update_from(&ctx, &target, IfMissing::Fail, Box::pin(body)).await?.object;
            Ok(convert::response(&ctx, &object, encoding))
        };
        to_grpc_result(call.await)
    }

    async fn patch(&self, request: Request<v1::PatchRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let kind = request.r#type;
            let target = convert::target(&self.server, request.target).await?;
            let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
            let body = async { convert::patch_body(kind, request.patch) };
            let object = self.server.patch_from(&ctx, &target, Box::pin(body)).await?;
            Ok(convert::response(&ctx, &object, encoding))
        };
        to_grpc_result(call.await)
    }

    async fn apply(&self, request: Request<v1::ApplyRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let target = convert::target(&self.server, request.target).await?;
            let ctx =
                RequestContext { field_manager: request.field_manager, dry_run: request.dry_run, ..ctx };
            let body = async { convert::object_body(&target.row, request.object) };
            let applied = self.server.apply_from(&ctx, &target, request.force, Box::pin(body)).await?;
            Ok(convert::response(&ctx, &applied.object, encoding))
        };
        to_grpc_result(call.await)
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> GrpcResult<v1::ObjectResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            let encoding = request.encoding();
            let options = convert::delete_options(&request)?;
            let ctx = convert::with_write_options(ctx, String::new(), request.dry_run);
            let target = convert::target(&self.server, request.target).await?;
            let object = self.server.delete(&ctx, &target, &options).await?;
            Ok(convert::response(&ctx, &object, encoding))
        };
        to_grpc_result(call.await)
    }

    /// Every authenticated user may list the kinds.
    async fn discover(&self, request: Request<v1::DiscoverRequest>) -> GrpcResult<v1::DiscoverResponse> {
        let call = async {
            let (ctx, request) = self.open(request)?;
            if !request.schemas_of.is_empty() {
                let access = AccessRequest::for_path("get", "/openapi/v3");
                self.server.access_control().check_access(&ctx, &access).await?;
            }
            let kinds = self.server.kinds(&self.server.state());
            Ok(v1::DiscoverResponse {
                resources: resource_info::describe_all(&kinds, &request.schemas_of),
                version: env!("CARGO_PKG_VERSION").to_owned(),
            })
        };
        to_grpc_result(call.await)
    }
}
