//! Tests of whole responses.

use expect_test::expect;

use super::*;

fn resolve_all(questions: &[&str]) -> String {
    let ask =
        |question: &&str| answer_to(&bytes(&query(question)), Transport::Udp).expect("answered from memory");
    questions.iter().map(ask).map(|answer| format_response(&answer)).collect()
}

#[test]
fn cluster_names_resolve() {
    expect![[r#"
        No Error aa rd ra
        ? Web.default.svc.cluster.local. A
          Web.default.svc.cluster.local. 5 IN A 10.43.0.5
        No Error aa rd ra
        ? web.default.svc.cluster.local. AAAA
          web.default.svc.cluster.local. 5 IN AAAA fd00::5
        No Error aa rd ra
        ? _http._tcp.web.default.svc.cluster.local. SRV
          _http._tcp.web.default.svc.cluster.local. 5 IN SRV 0 10 80 web.default.svc.cluster.local.
        + web.default.svc.cluster.local. 5 IN A 10.43.0.5
        No Error aa rd ra
        ? _sql._tcp.db.default.svc.cluster.local. SRV
          _sql._tcp.db.default.svc.cluster.local. 5 IN SRV 0 10 5432 db-1.db.default.svc.cluster.local.
          _sql._tcp.db.default.svc.cluster.local. 5 IN SRV 0 10 5432 db-2.db.default.svc.cluster.local.
        + db-1.db.default.svc.cluster.local. 5 IN A 10.42.1.1
        + db-2.db.default.svc.cluster.local. 5 IN A 10.42.1.2
        No Error aa rd ra
        ? 5.0.43.10.in-addr.arpa. PTR
          5.0.43.10.in-addr.arpa. 5 IN PTR web.default.svc.cluster.local.
        No Error aa rd ra
        ? 1.1.42.10.in-addr.arpa. PTR
          1.1.42.10.in-addr.arpa. 5 IN PTR db-1.db.default.svc.cluster.local.
          1.1.42.10.in-addr.arpa. 5 IN PTR db-1.big.default.svc.cluster.local.
        No Error aa rd ra
        ? 10-42-1-5.default.pod.cluster.local. A
          10-42-1-5.default.pod.cluster.local. 5 IN A 10.42.1.5
        No Error aa rd ra
        ? dns-version.cluster.local. TXT
          dns-version.cluster.local. 28800 IN TXT 1.1.0
        No Error aa rd ra
        ? cluster.local. SOA
          cluster.local. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        No Error aa rd ra
        ? cluster.local. NS
          cluster.local. 5 IN NS kube-dns.kube-system.svc.cluster.local.
    "#]].assert_eq(&resolve_all(&[
        "A Web.default.svc.cluster.local.",
        "AAAA web.default.svc.cluster.local.",
        "SRV _http._tcp.web.default.svc.cluster.local.",
        "SRV _sql._tcp.db.default.svc.cluster.local.",
        "PTR 5.0.43.10.in-addr.arpa.",
        "PTR 1.1.42.10.in-addr.arpa.",
        "A 10-42-1-5.default.pod.cluster.local.",
        "TXT dns-version.cluster.local.",
        "SOA cluster.local.",
        "NS cluster.local.",
    ]));
}

#[test]
fn aliases_are_followed() {
    expect![[r#"
        No Error aa rd ra
        ? near.default.svc.cluster.local. A
          near.default.svc.cluster.local. 5 IN CNAME far.default.svc.cluster.local.
          far.default.svc.cluster.local. 5 IN CNAME web.default.svc.cluster.local.
          web.default.svc.cluster.local. 5 IN A 10.43.0.5
        No Error aa rd ra
        ? near.default.svc.cluster.local. CNAME
          near.default.svc.cluster.local. 5 IN CNAME far.default.svc.cluster.local.
        No Error aa rd ra
        ? near.default.svc.cluster.local. MX
          near.default.svc.cluster.local. 5 IN CNAME far.default.svc.cluster.local.
          far.default.svc.cluster.local. 5 IN CNAME web.default.svc.cluster.local.
        ! cluster.local. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        Non-Existent Domain aa rd ra
        ? stale.default.svc.cluster.local. A
          stale.default.svc.cluster.local. 5 IN CNAME gone.default.svc.cluster.local.
        ! cluster.local. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        Server Failure rd ra
        ? a.default.svc.cluster.local. A
    "#]].assert_eq(&resolve_all(&[
        "A near.default.svc.cluster.local.",
        "CNAME near.default.svc.cluster.local.",
        "MX near.default.svc.cluster.local.",
        "A stale.default.svc.cluster.local.",
        "A a.default.svc.cluster.local.",
    ]));
}

#[test]
fn negative_responses_have_a_soa_record() {
    expect![[r#"
        Non-Existent Domain aa rd ra
        ? none.default.svc.cluster.local. A
        ! cluster.local. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        No Error aa rd ra
        ? web.default.svc.cluster.local. MX
        ! cluster.local. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        Non-Existent Domain aa rd ra
        ? 9.9.43.10.in-addr.arpa. PTR
        ! 43.10.in-addr.arpa. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
    "#]].assert_eq(&resolve_all(&[
        "A none.default.svc.cluster.local.",
        "MX web.default.svc.cluster.local.",
        "PTR 9.9.43.10.in-addr.arpa.",
    ]));
}

#[test]
fn responses_respect_the_edns_size() {
    let big = || query("A big.default.svc.cluster.local.");
    let size = |message: &Message, transport| {
        let answer = answer_to(&bytes(message), transport).expect("answered from memory");
        let decoded = Message::from_vec(&answer).expect("the message decodes");
        (answer.len(), decoded.answers.len(), decoded.metadata.truncation, decoded.edns.is_some())
    };
    assert_eq!(size(&big(), Transport::Udp), (511, 29, true, false));
    assert_eq!(size(&with_edns(big(), 100, 0), Transport::Udp), (506, 28, true, true));
    assert_eq!(
        size(&with_edns(big(), 4096, 0), Transport::Udp),
        (1226, 73, true, true),
        "the size is capped to avoid fragmentation"
    );
    assert_eq!(size(&big(), Transport::Tcp), (3247, 200, false, false));
}

#[test]
fn addresses_are_rotated() {
    let first = |id: u16| {
        let mut message = query("A big.default.svc.cluster.local.");
        message.metadata.id = id;
        let answer = answer_to(&bytes(&message), Transport::Tcp).expect("answered from memory");
        Message::from_vec(&answer).expect("the message decodes").answers[0].data.to_string()
    };
    assert_eq!([first(0), first(1), first(200)], ["10.42.1.1", "10.42.1.2", "10.42.1.1"]);
}

#[test]
fn unsupported_messages_are_refused() {
    let mut texts = String::new();
    let mut show = |case: &str, message: &[u8]| {
        let answer = answer_to(message, Transport::Udp);
        let text = answer.map_or("no answer\n".to_owned(), |answer| format_response(&answer));
        write!(texts, "{case}: {text}").expect("a String");
    };
    let valid = bytes(&query("A web.default.svc.cluster.local."));
    let patched = |at: usize, value: u8| {
        let mut message = valid.clone();
        message[at] = value;
        message
    };
    show("an answer", &patched(2, 0x80));
    show("eleven bytes", &valid[..11]);
    show("a header", &valid[..12]);
    show("an update", &patched(2, 0x28));
    show("two questions", &patched(5, 2));
    show("a missing record", &patched(11, 1));
    show("a truncated question", &valid[..20]);
    show("a compressed name", &patched(12, 0xC0));
    show("another class", &patched(valid.len() - 1, 3));
    show("a transfer", &bytes(&query("AXFR cluster.local.")));
    show("an unknown EDNS version", &bytes(&with_edns(query("A web.default.svc.cluster.local."), 1232, 1)));
    expect![[r#"
        an answer: no answer
        eleven bytes: no answer
        a header: Form Error rd ra
        an update: Not Implemented ra
        two questions: Form Error rd ra
        a missing record: Form Error rd ra
        ? web.default.svc.cluster.local. A
        a truncated question: Form Error rd ra
        a compressed name: Form Error rd ra
        another class: Query Refused rd ra
        ? web.default.svc.cluster.local. A
        a transfer: Query Refused rd ra
        ? cluster.local. AXFR
        an unknown EDNS version: TSIG Failure rd ra edns 1232
        ? web.default.svc.cluster.local. A
    "#]]
    .assert_eq(&texts);
}

#[test]
fn own_names_come_before_their_wildcard() {
    let ask = |question| {
        answer_to(&bytes(&query(question)), Transport::Udp)
            .map_or("forwarded\n".into(), |it| format_response(&it))
    };
    expect![[r#"
        No Error aa rd ra
        ? NAS.home.arpa. A
          NAS.home.arpa. 5 IN A 192.0.2.5
        No Error aa rd ra
        ? nas.home.arpa. AAAA
        ! nas.home.arpa. 5 IN SOA kube-dns.kube-system.svc.cluster.local. hostmaster.kube-dns.kube-system.svc.cluster.local. 7 7200 1800 86400 5
        No Error aa rd ra
        ? a.b.home.arpa. A
          a.b.home.arpa. 5 IN CNAME web.default.svc.cluster.local.
          web.default.svc.cluster.local. 5 IN A 10.43.0.5
        forwarded
    "#]].assert_eq(
        &["A NAS.home.arpa", "AAAA nas.home.arpa", "A a.b.home.arpa", "A home.arpa"].map(ask).concat(),
    );
}

#[test]
fn a_wildcard_ends_at_a_forwarded_zone_below_it() {
    let is_forwarded = |question| answer_to(&bytes(&query(question)), Transport::Udp).is_none();
    assert_eq!(
        ["A lab.home.arpa", "A a.b.lab.home.arpa", "A slab.home.arpa"].map(is_forwarded),
        [true, true, false]
    );
}
