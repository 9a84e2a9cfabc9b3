//! Fields of APIServices.

fields! {
    Object ["apiregistration.v1.APIService"] {
        SERVICE_NAME: Text = spec.service.name;
    }
}
