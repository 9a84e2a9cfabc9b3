//! `/openapi/v2`: a document without schemas.
//!
//! kubectl and helm request it before they send a `List`. They leave the validation of kinds that
//! it does not describe to the server.

use axum::body::Body;
use axum::extract::Request;
use axum::response::Response;
use http::StatusCode;
use http::header::{ACCEPT, CONTENT_TYPE};

/// The content type of the response, as in Kubernetes. Clients request `…v2@v1.0+protobuf`, which is
/// not a valid media type.
const PROTOBUF: &str = "application/com.github.proto-openapi.spec.v2.v1.0+protobuf";
const JSON: &str = r#"{"swagger":"2.0","info":{"title":"Xebec","version":"v1"},"paths":{},"definitions":{}}"#;
/// An encoded gnostic `openapi.v2.Document`: `swagger` (1), `info` (2) with `title` (1) and `version`
/// (2), `paths` (8), `definitions` (9).
const MESSAGE: &[u8] = b"\x0a\x032.0\x12\x0b\x0a\x05Xebec\x12\x02v1\x42\x00\x4a\x00";

/// Responds in protobuf if the client requests it, as kubectl does, otherwise in JSON.
pub(super) async fn document(request: Request) -> Response {
    let accepted = request.headers().get_all(ACCEPT);
    let protobuf = accepted.iter().any(|value| value.to_str().is_ok_and(|value| value.contains("protobuf")));
    let (kind, body) =
        if protobuf { (PROTOBUF, Body::from(MESSAGE)) } else { ("application/json", Body::from(JSON)) };
    super::build_response(StatusCode::OK, body, &[(CONTENT_TYPE, kind)])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[derive(Clone, PartialEq, prost::Message)]
    struct Info {
        #[prost(string, tag = "1")]
        title: String,
        #[prost(string, tag = "2")]
        version: String,
    }

    #[derive(Clone, PartialEq, prost::Message)]
    struct Document {
        #[prost(string, tag = "1")]
        swagger: String,
        #[prost(message, optional, tag = "2")]
        info: Option<Info>,
        #[prost(bytes, optional, tag = "8")]
        paths: Option<Vec<u8>>,
        #[prost(bytes, optional, tag = "9")]
        definitions: Option<Vec<u8>>,
    }

    #[test]
    fn json_and_protobuf_are_equal() {
        let read = <Document as prost::Message>::decode(MESSAGE).expect("a message");
        let info = Info { title: "Xebec".into(), version: "v1".into() };
        let nothing = Some(Vec::new());
        let expected = Document {
            swagger: "2.0".into(),
            info: Some(info),
            paths: nothing.clone(),
            definitions: nothing,
        };
        assert_eq!(read, expected);
        let json: serde_json::Value = serde_json::from_str(JSON).expect("JSON");
        assert_eq!((&json["swagger"], &json["info"]["version"]), (&"2.0".into(), &"v1".into()));
    }
}
