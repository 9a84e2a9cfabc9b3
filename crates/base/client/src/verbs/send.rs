//! Sends the message of each verb, with failover.
//!
//! The verbs are generic, so each crate that calls one generates its code again. These methods are not, and return
//! boxed futures: the gRPC client and the failover behind them are generated once, here.

use futures::future::BoxFuture;
use xebec_apimachinery::error::ApiError;
use xebec_rpc::v1;

use crate::client::{Client, resources};
use crate::failover::call::{RetryPolicy, with_timeout};

/// Defines the method `$name`, which calls `$method` of the service `Resources`.
macro_rules! sender {
    ($name:ident, $method:ident, $request:ty, $response:ty) => {
        pub(super) fn $name<'a>(
            &'a self,
            policy: RetryPolicy,
            message: &'a $request,
        ) -> BoxFuture<'a, Result<$response, ApiError>> {
            Box::pin(self.call(policy, move |channel, timeout| {
                let request = with_timeout(message.clone(), timeout);
                async move { Ok(resources(channel).$method(request).await?.into_inner()) }
            }))
        }
    };
}

impl Client {
    sender!(send_get, get, v1::GetRequest, v1::ObjectResponse);
    sender!(send_list, list, v1::ListRequest, v1::ListResponse);
    sender!(send_create, create, v1::CreateRequest, v1::ObjectResponse);
    sender!(send_update, update, v1::UpdateRequest, v1::ObjectResponse);
    sender!(send_patch, patch, v1::PatchRequest, v1::ObjectResponse);
    sender!(send_apply, apply, v1::ApplyRequest, v1::ObjectResponse);
    sender!(send_delete, delete, v1::DeleteRequest, v1::ObjectResponse);
}
