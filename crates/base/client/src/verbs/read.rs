//! Get and List. A list reads all pages, which show one revision whichever master serves them.

use xebec_apimachinery::error::{ApiError, Reason};
use xebec_apimachinery::object::Object;
use xebec_rpc::v1::{Encoding, GetRequest, ListRequest, ListResponse};

use crate::client::Client;
use crate::failover::call::RetryPolicy;
use crate::target;
use xebec_model::ResourceName;

/// The most objects of a page. The master ends a page of large objects earlier.
const PAGE_SIZE: u32 = 500;
/// How often to restart a list whose revision was compacted.
const MAX_RESTARTS: usize = 3;

/// Selectors of a list.
#[derive(Clone, Debug, Default)]
pub struct ListParams {
    /// A label selector such as `app=web,tier!=db`, or `""` for all.
    pub label_selector: String,
    /// A field selector such as `spec.nodeName=n1`, or `""` for all.
    pub field_selector: String,
    /// Paths such as `spec.ports`. If there are any, the master may leave out other fields.
    pub fields: Vec<String>,
}

/// A collection at one revision.
#[derive(Clone, Debug, Default)]
pub struct ObjectList<T = Object> {
    /// The objects, sorted by namespace and name.
    pub items: Vec<T>,
    /// The revision to start a watch from.
    pub resource_version: String,
    /// The kind, such as `Pod`.
    pub kind: String,
    /// The version, such as `v1`.
    pub api_version: String,
}

impl Client {
    /// Reads an object. Cluster-scoped objects have the namespace `""`.
    ///
    /// # Errors
    /// `NotFound`, and as for every request.
    pub async fn get(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
    ) -> Result<Object, ApiError> {
        self.get_subresource(resource, namespace, name, "").await
    }

    /// Reads a subresource, such as `scale`.
    ///
    /// # Errors
    /// `NotFound`, and as for every request.
    pub async fn get_subresource(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
        subresource: &str,
    ) -> Result<Object, ApiError> {
        let target = target::new(&resource.into(), namespace, name, subresource);
        let message = GetRequest { target: Some(target), encoding: Encoding::Json.into() };
        let response = self.send_get(RetryPolicy::Always, &message).await?;
        self.decode_response(response)
    }

    /// Reads an object, or returns `None` if it does not exist.
    ///
    /// # Errors
    /// As for every request.
    pub async fn find(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        name: &str,
    ) -> Result<Option<Object>, ApiError> {
        match self.get(resource, namespace, name).await {
            Ok(object) => Ok(Some(object)),
            Err(error) if error.reason == Reason::NotFound => Ok(None),
            Err(error) => Err(error),
        }
    }

    /// Lists a collection, filtered by the selectors. The namespace `""` means all.
    ///
    /// # Errors
    /// As for every request.
    pub async fn list(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        params: &ListParams,
    ) -> Result<ObjectList, ApiError> {
        self.list_with(resource, namespace, params, |object| object).await
    }

    /// Like [`Client::list`], but keeps only what `extract` returns for each object. It is applied
    /// page by page, so that the whole collection is never in memory.
    pub(crate) async fn list_with<T>(
        &self,
        resource: impl Into<ResourceName>,
        namespace: &str,
        params: &ListParams,
        extract: impl Fn(Object) -> T,
    ) -> Result<ObjectList<T>, ApiError> {
        let message = ListRequest {
            target: Some(target::new(&resource.into(), namespace, "", "")),
            encoding: Encoding::Json.into(),
            label_selector: params.label_selector.clone(),
            field_selector: params.field_selector.clone(),
            fields: params.fields.clone(),
            limit: PAGE_SIZE,
            ..ListRequest::default()
        };
        let mut restarts = 0;
        loop {
            match self.list_pages(message.clone(), &extract).await {
                Err(error) if error.reason == Reason::Expired && restarts < MAX_RESTARTS => restarts += 1,
                outcome => return outcome,
            }
        }
    }

    async fn list_pages<T>(
        &self,
        mut message: ListRequest,
        extract: impl Fn(Object) -> T,
    ) -> Result<ObjectList<T>, ApiError> {
        let mut list = ObjectList {
            items: Default::default(),
            resource_version: Default::default(),
            kind: Default::default(),
            api_version: Default::default(),
        };
        loop {
            let page = self.list_page(&message).await?;
            for object in page.items {
                list.items.extend(self.decode_item(Some(object))?.map(&extract));
            }
            list.resource_version = page.resource_version;
            list.kind = page.kind;
            list.api_version = page.api_version;
            if page.r#continue.is_empty() {
                return Ok(list);
            }
            message.r#continue = page.r#continue;
        }
    }

    async fn list_page(&self, message: &ListRequest) -> Result<ListResponse, ApiError> {
        self.send_list(RetryPolicy::Always, message).await
    }
}
