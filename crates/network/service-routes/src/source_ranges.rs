//! The clients that may use the load balancer of a Service. A list that cannot be read allows nobody.

use ipnet::IpNet;
use xebec_apimachinery::ip::IpFamily;
use xebec_apimachinery::object::Object;
use xebec_model::service::spec;
use xebec_model::well_known::SOURCE_RANGES;

/// The ranges as they are written.
pub(crate) fn written_ranges(service: &Object) -> Vec<&str> {
    let field: Vec<&str> = spec::LOAD_BALANCER_SOURCE_RANGES.get(service).collect();
    match service.annotation(SOURCE_RANGES) {
        Some(text) if field.is_empty() && !text.trim().is_empty() => text.split(',').collect(),
        _ => field,
    }
}

/// The allowed networks; none allows all. As in Kubernetes, a Service with ranges of only one family allows every
/// client of the other.
pub(crate) fn source_ranges(service: &Object, family: IpFamily) -> Vec<IpNet> {
    let read = |range: &str| match range.trim().parse::<IpNet>() {
        Ok(network) => family.has(network.addr()).then_some(network),
        // No client has the unspecified address.
        Err(_) => Some(IpNet::from(family.parse_address(range.trim()).unwrap_or(family.unspecified()))),
    };
    written_ranges(service).into_iter().filter_map(read).collect()
}

#[cfg(test)]
mod tests {
    use xebec_json::{Value, json};

    use super::*;

    #[test]
    fn no_way_to_write_a_restriction_allows_everybody() {
        let ranges = |field: Value, annotation: &str| {
            let mut service = Object::default();
            service.set(&["spec", "loadBalancerSourceRanges"], field);
            service.set(&["metadata", "annotations", SOURCE_RANGES], annotation);
            format!("{:?}", source_ranges(&service, IpFamily::V4))
        };
        assert_eq!(ranges(json!([]), " "), "[]");
        assert_eq!(ranges(json!([]), "10.0.0.0/8, 192.0.2.0/24"), "[10.0.0.0/8, 192.0.2.0/24]");
        assert_eq!(ranges(json!(["192.0.2.0/24"]), "10.0.0.0/8"), "[192.0.2.0/24]");
        assert_eq!(ranges(json!(["192.0.2.7"]), ""), "[192.0.2.7/32]");
        assert_eq!(ranges(json!(["office"]), ""), "[0.0.0.0/32]");
    }
}
