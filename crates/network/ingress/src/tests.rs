//! Tests of the whole server on real sockets, with endpoints that behave well and badly.

mod access;
mod annotations;
mod compression;
mod connection_limit;
mod connection_reuse;
mod endpoint_protocols;
mod gateways;
mod http2;
mod lenient_parsing;
mod lost_packets;
mod refused_requests;
mod requests;
mod restrictions;
mod shares;
mod shutdown;
mod test_endpoint;
mod test_ingress;
mod tls;
mod trusted_proxies;
mod uploads;
