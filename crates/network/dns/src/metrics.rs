//! The server's metrics, under the names of CoreDNS. Counting takes no lock and no allocation.

use std::time::Duration;

use xebec_metrics::{Counter, Labels, LatencyHistogram, MetricsPage, labels};

use crate::query::{HEADER_BYTES, MessageReader};
use crate::resolver::Transport;

/// The port, as for CoreDNS.
pub(crate) const METRICS_PORT: u16 = 9153;

const TRANSPORTS: [(Transport, &str); 2] = [(Transport::Udp, "udp"), (Transport::Tcp, "tcp")];
/// The first entry counts all types that have none.
const TYPES: [(u16, &str); 11] = [
    (0, "other"),
    (1, "A"),
    (2, "NS"),
    (5, "CNAME"),
    (6, "SOA"),
    (12, "PTR"),
    (15, "MX"),
    (16, "TXT"),
    (28, "AAAA"),
    (33, "SRV"),
    (65, "HTTPS"),
];
/// By their number.
const RCODES: [&str; 7] = ["NOERROR", "FORMERR", "SERVFAIL", "NXDOMAIN", "NOTIMP", "REFUSED", "other"];

/// The counts of answered queries.
#[derive(Default)]
pub(crate) struct QueryMetrics {
    requests: [[Counter; TYPES.len()]; TRANSPORTS.len()],
    responses: [Counter; RCODES.len()],
    duration: LatencyHistogram,
    pub(crate) cache_hits: Counter,
    pub(crate) cache_misses: Counter,
}

impl QueryMetrics {
    /// Counts a query by its response, which repeats the question. An empty response does not count.
    pub(crate) fn record(&self, transport: Transport, response: &[u8], elapsed: Duration) {
        let Some(flags) = response.get(3) else { return };
        let kind =
            question_type(response).and_then(|kind| TYPES.iter().position(|(known, _)| *known == kind));
        self.requests[transport as usize][kind.unwrap_or(0)].inc();
        self.responses[usize::from(flags & 0xf).min(RCODES.len() - 1)].inc();
        self.duration.observe(elapsed);
    }

    pub(crate) fn scrape(&self) -> MetricsPage {
        let series =
            |more: &[(&'static str, &str)], count: &Counter| (server_labels(more), count.get() as f64);
        let requests = TRANSPORTS.into_iter().flat_map(|(transport, proto)| {
            let counts = TYPES.into_iter().zip(&self.requests[transport as usize]);
            counts.map(move |((_, kind), count)| series(&[("proto", proto), ("type", kind)], count))
        });
        let responses =
            RCODES.into_iter().zip(&self.responses).map(|(rcode, count)| series(&[("rcode", rcode)], count));
        let mut page = MetricsPage::default();
        page.numbers("coredns_dns_requests_total", "Answered queries", requests);
        page.numbers("coredns_dns_responses_total", "Responses", responses);
        page.histograms(
            "coredns_dns_request_duration_seconds",
            "Time to answer",
            [(server_labels(&[]), &self.duration)],
        );
        page.numbers("coredns_cache_hits_total", "Answers from the cache", [series(&[], &self.cache_hits)]);
        page.numbers("coredns_cache_misses_total", "Forwarded queries", [series(&[], &self.cache_misses)]);
        page
    }
}

/// Dashboards group by the labels that Kubernetes' usual Corefile gives.
fn server_labels(more: &[(&'static str, &str)]) -> Labels {
    labels(&[&[("server", "dns://:53"), ("zone", ".")], more].concat())
}

fn question_type(message: &[u8]) -> Option<u16> {
    let mut reader = MessageReader { message, offset: HEADER_BYTES };
    reader.skip_name()?;
    reader.read_u16()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn responses_count_by_transport_type_and_code() {
        let metrics = QueryMetrics::default();
        let response = b"id\x81\x83\0\x01\0\0\0\0\0\0\x03a\0b\0\0\x1c\0\x01";
        metrics.record(Transport::Tcp, response, Duration::ZERO);
        metrics.record(Transport::Udp, &response[..14], Duration::ZERO);
        metrics.record(Transport::Udp, &[], Duration::ZERO);
        let text = metrics.scrape().to_string();
        let counted =
            text.split_inclusive('\n').filter(|line| line.contains("_total{") && !line.ends_with(" 0.0\n"));
        expect_test::expect![[r#"
            coredns_dns_requests_total{server="dns://:53",zone=".",proto="udp",type="other"} 1.0
            coredns_dns_requests_total{server="dns://:53",zone=".",proto="tcp",type="AAAA"} 1.0
            coredns_dns_responses_total{server="dns://:53",zone=".",rcode="NXDOMAIN"} 2.0
        "#]]
        .assert_eq(&counted.collect::<String>());
    }
}
