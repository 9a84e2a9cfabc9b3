//! The service `xebec.v1.Resources`: decodes the request, calls the verb and encodes the response.

use std::pin::Pin;
use std::sync::Arc;

use futures::{Stream, StreamExt, TryStreamExt, stream};
use tonic::{Request, Response, Status};
use xebec_api::error::ApiError;
use xebec_rpc::error::to_status;
use xebec_rpc::v1;
use xebec_rpc::v1::resources_server::Resources;

use super::identity::authenticate;
use super::{convert, resource_info};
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

    async fn get_object(&self, request: Request<v1::GetRequest>) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let encoding = request.encoding();
        let object = self.server.get(&ctx, &convert::target(&self.server, request.target).await?).await?;
        Ok(convert::response(&ctx, &object, encoding))
    }

    async fn list_objects(&self, request: Request<v1::ListRequest>) -> Result<v1::ListResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let target = convert::target(&self.server, request.target.clone()).await?;
        let page = self.server.list_stored(&ctx, &target, &convert::list_options(&request)).await?;
        convert::page(page, &target.row, request.encoding())
    }

    async fn watch_objects(&self, request: Request<v1::WatchRequest>) -> Result<EventStream, ApiError> {
        let (ctx, request) = self.open(request)?;
        let target = convert::target(&self.server, request.target.clone()).await?;
        let options = convert::watch_options(&request);
        let events = if request.encoding() == v1::Encoding::Json {
            let batches = self.server.watch_stored(&ctx, &target, &options).await?;
            let shared = self.server.watch_hub().results.join(&target.row, "gRPC");
            let events = batches.map_ok(|batch| stream::iter(batch).map(Ok::<_, ApiError>)).try_flatten();
            events.map_ok(move |event| convert::json_event(&event, &shared)).boxed()
        } else {
            self.server.watch(&ctx, &target, &options).await?.map_ok(convert::struct_event).boxed()
        };
        Ok(Box::pin(events.map_err(|error| to_status(&error))))
    }

    async fn create_object(
        &self,
        request: Request<v1::CreateRequest>,
    ) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let encoding = request.encoding();
        let target = convert::target(&self.server, request.target).await?;
        let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
        let body = async { convert::object_body(&target.row, request.object) };
        let object = self.server.create_from(&ctx, &target, body).await?;
        Ok(convert::response(&ctx, &object, encoding))
    }

    async fn update_object(
        &self,
        request: Request<v1::UpdateRequest>,
    ) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let encoding = request.encoding();
        let target = convert::target(&self.server, request.target).await?;
        let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
        let body = async { convert::object_body(&target.row, request.object) };
        let object = self.server.update_from(&ctx, &target, body).await?;
        Ok(convert::response(&ctx, &object, encoding))
    }

    async fn patch_object(&self, request: Request<v1::PatchRequest>) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let (encoding, kind) = (request.encoding(), request.r#type());
        let target = convert::target(&self.server, request.target).await?;
        let ctx = convert::with_write_options(ctx, request.field_manager, request.dry_run);
        let body = async { convert::patch_body(kind, request.patch) };
        let object = self.server.patch_from(&ctx, &target, body).await?;
        Ok(convert::response(&ctx, &object, encoding))
    }

    async fn apply_object(&self, request: Request<v1::ApplyRequest>) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let encoding = request.encoding();
        let target = convert::target(&self.server, request.target).await?;
        let ctx = RequestContext { field_manager: request.field_manager, dry_run: request.dry_run, ..ctx };
        let body = async { convert::object_body(&target.row, request.object) };
        let applied = self.server.apply_from(&ctx, &target, request.force, body).await?;
        Ok(convert::response(&ctx, &applied.object, encoding))
    }

    async fn delete_object(
        &self,
        request: Request<v1::DeleteRequest>,
    ) -> Result<v1::ObjectResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        let (encoding, options) = (request.encoding(), convert::delete_options(&request));
        let ctx = convert::with_write_options(ctx, String::new(), request.dry_run);
        let object =
            self.server.delete(&ctx, &convert::target(&self.server, request.target).await?, &options).await?;
        Ok(convert::response(&ctx, &object, encoding))
    }

    async fn discover_kinds(
        &self,
        request: Request<v1::DiscoverRequest>,
    ) -> Result<v1::DiscoverResponse, ApiError> {
        let (ctx, request) = self.open(request)?;
        if !request.schemas_of.is_empty() {
            self.server
                .access_control()
                .check_access(&ctx, &AccessRequest::for_path("get", "/openapi/v3"))
                .await?;
        }
        let kinds = self.server.kinds(&self.server.state());
        Ok(v1::DiscoverResponse {
            resources: resource_info::describe_all(&kinds, &request.schemas_of),
            version: env!("CARGO_PKG_VERSION").to_owned(),
        })
    }
}

type EventStream = Pin<Box<dyn Stream<Item = Result<v1::WatchEvent, Status>> + Send>>;

fn to_grpc_result<T>(outcome: Result<T, ApiError>) -> GrpcResult<T> {
    outcome.map(Response::new).map_err(|error| to_status(&error))
}

#[tonic::async_trait]
impl Resources for ResourcesService {
    type WatchStream = EventStream;

    async fn get(&self, request: Request<v1::GetRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.get_object(request).await)
    }

    async fn list(&self, request: Request<v1::ListRequest>) -> GrpcResult<v1::ListResponse> {
        to_grpc_result(self.list_objects(request).await)
    }

    async fn watch(&self, request: Request<v1::WatchRequest>) -> GrpcResult<EventStream> {
        to_grpc_result(self.watch_objects(request).await)
    }

    async fn create(&self, request: Request<v1::CreateRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.create_object(request).await)
    }

    async fn update(&self, request: Request<v1::UpdateRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.update_object(request).await)
    }

    async fn patch(&self, request: Request<v1::PatchRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.patch_object(request).await)
    }

    async fn apply(&self, request: Request<v1::ApplyRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.apply_object(request).await)
    }

    async fn delete(&self, request: Request<v1::DeleteRequest>) -> GrpcResult<v1::ObjectResponse> {
        to_grpc_result(self.delete_object(request).await)
    }

    /// Every authenticated user may list the kinds.
    async fn discover(&self, request: Request<v1::DiscoverRequest>) -> GrpcResult<v1::DiscoverResponse> {
        to_grpc_result(self.discover_kinds(request).await)
    }
}
