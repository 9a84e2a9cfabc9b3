//! CertificateSigningRequests.

use xebec_apimachinery::object::Object;
use xebec_apimachinery::time;
use xebec_model::{certificate_signing_request as csr, condition};

use crate::field_selector::selected_text;
use crate::resource::{Column, Strategy};
use crate::table_view::age;

/// The strategy of CertificateSigningRequests.
pub(crate) struct CertificateSigningRequest;

impl Strategy for CertificateSigningRequest {
    fn selectable_field(&self, object: &Object, field: &str) -> Option<String> {
        selected_text(object, field, &[csr::spec::SIGNER_NAME])
    }

    fn columns(&self, object: &Object, now: i64) -> Vec<Column> {
        let duration = csr::spec::EXPIRATION_SECONDS.find(object).map(time::human_duration);
        vec![
            Column::new("NAME", object.name()),
            Column::new("AGE", age(object, now)),
            Column::new("SIGNERNAME", csr::spec::SIGNER_NAME.get(object)),
            Column::new("REQUESTOR", csr::spec::USERNAME.get(object)),
            Column::new("REQUESTEDDURATION", duration.as_deref().unwrap_or("<none>")),
            Column::new("CONDITION", condition(object)),
        ]
    }
}

fn condition(request: &Object) -> String {
    let mut found: Vec<&str> =
        csr::status::CONDITIONS.get(request).filter_map(|entry| condition::TYPE.find(entry)).collect();
    if found.is_empty() {
        found.push("Pending");
    }
    if !csr::status::CERTIFICATE.text(request).is_empty() {
        found.push("Issued");
    }
    found.join(",")
}
