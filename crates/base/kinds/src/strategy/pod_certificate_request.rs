//! PodCertificateRequests. The spec cannot change; a signer answers in the status.

use xebec_apimachinery::object::Object;
use xebec_model::pod_certificate_request as request;

use super::cell_format::{label_list, or_none, true_condition};
use super::defaults::set_empty_status;
use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};

/// The default lifetime of a certificate.
pub const DAY_SECONDS: i64 = 24 * 3600;

/// The strategy of PodCertificateRequests.
pub(crate) struct PodCertificateRequest;

impl Strategy for PodCertificateRequest {
    fn prepare_create(&self, object: &mut Object) {
        set_empty_status(object);
    }

    fn default_fields(&self, object: &mut Object) {
        request::spec::MAX_EXPIRATION_SECONDS.set_default(object, DAY_SECONDS);
    }

    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(
            object,
            field,
            &[request::spec::SIGNER_NAME, request::spec::POD_NAME, request::spec::NODE_NAME],
        )
    }

    fn columns(&self, object: &Object, _now: i64) -> Vec<Column> {
        vec![
            Column::new("NAME", object.name()),
            Column::new("PODNAME", or_none(request::spec::POD_NAME.get(object))),
            Column::new("SERVICEACCOUNTNAME", or_none(request::spec::SERVICE_ACCOUNT_NAME.get(object))),
            Column::new("NODENAME", or_none(request::spec::NODE_NAME.get(object))),
            Column::new("SIGNERNAME", or_none(request::spec::SIGNER_NAME.get(object))),
            Column::new("STATE", true_condition(object, ["Issued", "Denied", "Failed"]).unwrap_or("Pending")),
            Column::new(
                "UNVERIFIEDUSERANNOTATIONS",
                label_list(request::spec::UNVERIFIED_USER_ANNOTATIONS.get(object)),
            ),
        ]
    }
}
