//! Queries for external names, with upstream resolvers that behave well, badly, or not at all.

use std::net::{IpAddr, Ipv4Addr, SocketAddr};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::task::{Context, Waker};

use expect_test::expect;
use hickory_proto::op::{MessageType, ResponseCode};
use hickory_proto::rr::rdata::{A, SOA};
use hickory_proto::rr::{RData, Record};
use tokio::io::{AsyncReadExt, AsyncWriteExt};
use tokio::net::{TcpListener, UdpSocket};
use tokio::task::JoinSet;

use super::*;

const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::new(10, 42, 0, 2));

/// How an upstream resolver behaves.
#[derive(Clone, Copy)]
enum UpstreamBehavior {
    Answers,
    AnswersNxDomain,
    /// Says that it has validated its response, if it is asked.
    Validates,
    Fails,
    /// Truncates its UDP responses.
    Truncates,
    /// Truncates its UDP responses but includes a record, and does not serve TCP.
    TruncatesWithoutTcp,
    /// Cuts its UDP responses to this many bytes, and marks them as truncated.
    CutsAfter(usize),
    /// Ignores the size that the query allows.
    SendsHugeDatagrams,
    /// Sends mismatched responses first.
    SendsForgedResponses,
    Silent,
    /// Ignores every other query.
    LosesEveryOtherQuery,
    /// Ignores queries for `dead.test`.
    IgnoresOneName,
    /// Ignores the first probe, and queries for all names below `dead.test`.
    LosesFirstProbe,
}

/// A resolver on loopback that counts its UDP queries, and apart from them its probes.
struct TestUpstream {
    address: SocketAddr,
    query_count: Arc<AtomicUsize>,
    probe_count: Arc<AtomicUsize>,
    _tasks: JoinSet<()>,
}

impl TestUpstream {
    async fn start(behavior: UpstreamBehavior) -> Self {
        let (udp, tcp) = bind_udp_and_tcp().await;
        let address = udp.local_addr().expect("bound");
        let query_count = Arc::new(AtomicUsize::new(0));
        let queries = Arc::clone(&query_count);
        let probe_count = Arc::new(AtomicUsize::new(0));
        let probes = Arc::clone(&probe_count);
        let mut tasks = JoinSet::new();
        tasks.spawn(async move {
            let mut buffer = [0; 2048];
            while let Ok((length, peer)) = udp.recv_from(&mut buffer).await {
                let query = Message::from_vec(&buffer[..length]).expect("a query");
                let is_probe = query.queries[0].name().is_root();
                let counter = if is_probe { &probes } else { &queries };
                let before = counter.fetch_add(1, Ordering::Relaxed);
                let is_lost = match behavior {
                    UpstreamBehavior::LosesEveryOtherQuery => before.is_multiple_of(2),
                    UpstreamBehavior::LosesFirstProbe => is_probe && before == 0,
                    _ => false,
                };
                if is_lost {
                    continue;
                }
                for answer in answers(behavior, &buffer[..length]) {
                    udp.send_to(&answer, peer).await.expect("sent");
                }
            }
        });
        tasks.spawn(async move {
            if matches!(behavior, UpstreamBehavior::TruncatesWithoutTcp) {
                return;
            }
            while let Ok((mut stream, _)) = tcp.accept().await {
                let mut query = vec![0; stream.read_u16().await.expect("a length").into()];
                stream.read_exact(&mut query).await.expect("a query");
                let answer = answers(UpstreamBehavior::Answers, &query).remove(0);
                stream.write_u16(u16::try_from(answer.len()).expect("the value fits")).await.expect("sent");
                stream.write_all(&answer).await.expect("sent");
            }
        });
        Self { address, query_count, probe_count, _tasks: tasks }
    }

    fn query_count(&self) -> usize {
        self.query_count.load(Ordering::Relaxed)
    }
}

/// A port that is free for UDP and TCP. The kernel picks a free UDP port, which a TCP connection of
/// another test may use.
async fn bind_udp_and_tcp() -> (UdpSocket, TcpListener) {
    loop {
        let udp = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
        if let Ok(tcp) = TcpListener::bind(udp.local_addr().expect("bound")).await {
            return (udp, tcp);
        }
    }
}

fn answers(behavior: UpstreamBehavior, query: &[u8]) -> Vec<Vec<u8>> {
    let mut answer = Message::from_vec(query).expect("a query");
    answer.metadata.message_type = MessageType::Response;
    answer.metadata.authentic_data &= matches!(behavior, UpstreamBehavior::Validates);
    let name = answer.queries[0].name().clone();
    let address = |last| Record::from_rdata(name.clone(), 60, RData::A(A(Ipv4Addr::new(192, 0, 2, last))));
    match behavior {
        UpstreamBehavior::Silent => return Vec::new(),
        UpstreamBehavior::Fails => answer.metadata.response_code = ResponseCode::ServFail,
        UpstreamBehavior::AnswersNxDomain => {
            answer.metadata.response_code = ResponseCode::NXDomain;
            let server = Name::from_ascii("ns.test.").expect("a name");
            let zone = Name::from_ascii("test.").expect("a name");
            let soa = SOA::new(server.clone(), server, 1, 2, 3, 4, 20);
            answer.add_authority(Record::from_rdata(zone, 600, RData::SOA(soa)));
        }
        UpstreamBehavior::Truncates => answer.metadata.truncation = true,
        UpstreamBehavior::TruncatesWithoutTcp => {
            answer.metadata.truncation = true;
            answer.add_answer(address(1));
        }
        UpstreamBehavior::CutsAfter(length) => {
            answer.metadata.truncation = true;
            answer.add_answers((2..9).map(address));
            return vec![bytes(&answer)[..length].to_vec()];
        }
        UpstreamBehavior::SendsHugeDatagrams => drop(answer.add_answers((0..500).map(|_| address(2)))),
        UpstreamBehavior::IgnoresOneName if name.to_string() == "dead.test." => return Vec::new(),
        UpstreamBehavior::LosesFirstProbe if name.to_string().ends_with(".dead.test.") => return Vec::new(),
        UpstreamBehavior::Answers
        | UpstreamBehavior::Validates
        | UpstreamBehavior::LosesFirstProbe
        | UpstreamBehavior::LosesEveryOtherQuery
        | UpstreamBehavior::IgnoresOneName => drop(answer.add_answer(address(1))),
        UpstreamBehavior::SendsForgedResponses => {
            let mut other_id = answer.clone();
            let mut other_name = answer.clone();
            other_id.metadata.id = !answer.metadata.id;
            other_id.add_answer(address(66));
            other_name.queries[0].set_name(Name::from_ascii("bank.test.").expect("a name"));
            other_name.add_answer(address(66));
            answer.add_answer(address(1));
            return vec![b"noise".to_vec(), bytes(&other_id), bytes(&other_name), bytes(&answer)];
        }
    }
    vec![bytes(&answer)]
}

async fn ask(resolver: &Resolver, question: &str) -> String {
    format_response(
        &resolver.answer(&bytes(&query(question)), Transport::Udp, CLIENT).await.expect("an answer"),
    )
}

#[tokio::test]
async fn responses_are_forwarded_and_cached() {
    let upstream = TestUpstream::start(UpstreamBehavior::Answers).await;
    let resolver = resolver(vec![upstream.address]);
    let mut text = ask(&resolver, "A WWW.example.com.").await;
    text += &ask(&resolver, "A www.Example.com.").await;
    assert_eq!(upstream.query_count(), 1, "the cache ignores case");
    text += &ask(&resolver, "A out.default.svc.cluster.local.").await;
    assert_eq!(upstream.query_count(), 1, "the alias target is cached");
    let with_options = with_edns(query("A www.example.com."), 1232, 0);
    let answer = resolver.answer(&bytes(&with_options), Transport::Udp, CLIENT).await;
    text += &format_response(&answer.expect("an answer"));
    assert_eq!(upstream.query_count(), 2, "the DNSSEC flag is part of the cache key");
    expect![[r#"
        No Error rd ra
        ? WWW.example.com. A
          WWW.example.com. 60 IN A 192.0.2.1
        No Error rd ra
        ? www.Example.com. A
          www.Example.com. 60 IN A 192.0.2.1
        No Error rd ra
        ? out.default.svc.cluster.local. A
          out.default.svc.cluster.local. 5 IN CNAME www.example.com.
          www.example.com. 60 IN A 192.0.2.1
        No Error rd ra edns 1232
        ? www.example.com. A
          www.example.com. 60 IN A 192.0.2.1
    "#]]
    .assert_eq(&text);
}

#[tokio::test]
async fn negative_responses_keep_their_ttl() {
    let upstream = TestUpstream::start(UpstreamBehavior::AnswersNxDomain).await;
    let resolver = resolver(vec![upstream.address]);
    let text = ask(&resolver, "A none.test.").await;
    assert_eq!(text, ask(&resolver, "A none.test.").await);
    assert_eq!(upstream.query_count(), 1);
    expect![[r#"
        Non-Existent Domain rd ra
        ? none.test. A
        ! test. 600 IN SOA ns.test. ns.test. 1 2 3 4 20
    "#]]
    .assert_eq(&text);
}

#[tokio::test]
async fn truncated_responses_are_fetched_by_tcp_and_forged_ones_ignored() {
    for behavior in [UpstreamBehavior::Truncates, UpstreamBehavior::SendsForgedResponses] {
        let upstream = TestUpstream::start(behavior).await;
        let text = ask(&resolver(vec![upstream.address]), "A www.example.com.").await;
        assert!(text.contains("192.0.2.1") && !text.contains("tc"), "{text}");
    }
}

/// A truncated response is forwarded as such and not cached. A resolver with the full response is
/// preferred.
#[tokio::test]
async fn a_truncated_response_is_better_than_none() {
    let without_tcp = TestUpstream::start(UpstreamBehavior::TruncatesWithoutTcp).await;
    let single_upstream = resolver(vec![without_tcp.address]);
    let text = ask(&single_upstream, "A www.example.com.").await;
    assert_eq!(text, ask(&single_upstream, "A www.example.com.").await);
    assert_eq!(without_tcp.query_count(), 2);
    expect![[r#"
        No Error tc rd ra
        ? www.example.com. A
          www.example.com. 60 IN A 192.0.2.1
    "#]]
    .assert_eq(&text);
    let with_tcp = TestUpstream::start(UpstreamBehavior::Truncates).await;
    let text = ask(&resolver(vec![without_tcp.address, with_tcp.address]), "A www.example.com.").await;
    assert!(text.starts_with("No Error rd ra") && text.contains("192.0.2.1"), "{text}");
}

#[tokio::test]
async fn a_silent_upstream_is_avoided() {
    let silent = TestUpstream::start(UpstreamBehavior::Silent).await;
    let failing = TestUpstream::start(UpstreamBehavior::Fails).await;
    let good = TestUpstream::start(UpstreamBehavior::Answers).await;
    let resolver = resolver(vec![silent.address, failing.address, good.address]);
    for name in ["a", "b", "c"] {
        let text = ask(&resolver, &format!("A {name}.example.com.")).await;
        assert!(text.contains("192.0.2.1"), "{text}");
    }
    assert_eq!((silent.query_count(), failing.query_count(), good.query_count()), (1, 3, 3));
}

#[tokio::test]
async fn a_dead_name_sends_no_other_name_to_the_second_resolver() {
    let company = TestUpstream::start(UpstreamBehavior::IgnoresOneName).await;
    let public = TestUpstream::start(UpstreamBehavior::AnswersNxDomain).await;
    let resolver = resolver(vec![company.address, public.address]);
    ask(&resolver, "A dead.test.").await;
    let text = ask(&resolver, "A wiki.test.").await;
    assert!(text.contains("192.0.2.1"), "{text}");
    assert_eq!(public.query_count(), 1);
}

#[tokio::test]
async fn many_dead_names_cause_few_probes_and_one_may_get_lost() {
    let company = TestUpstream::start(UpstreamBehavior::LosesFirstProbe).await;
    let public = TestUpstream::start(UpstreamBehavior::AnswersNxDomain).await;
    let resolver = resolver(vec![company.address, public.address]);
    let mut clients = JoinSet::new();
    for number in 0..50 {
        let resolver = Arc::clone(&resolver);
        clients.spawn(async move { ask(&resolver, &format!("A {number}.dead.test.")).await });
    }
    clients.join_all().await;
    let text = ask(&resolver, "A wiki.test.").await;
    assert!(text.contains("192.0.2.1"), "{text}");
    let probes = company.probe_count.load(Ordering::Relaxed);
    assert!((2..10).contains(&probes), "{probes}");
}

/// With a single resolver, as on most hosts, one lost datagram must not make the name fail.
#[tokio::test]
async fn a_lost_query_is_repeated() {
    let upstream = TestUpstream::start(UpstreamBehavior::LosesEveryOtherQuery).await;
    let text = ask(&resolver(vec![upstream.address]), "A www.example.com.").await;
    assert!(text.contains("192.0.2.1"), "{text}");
    assert_eq!(upstream.query_count(), 2);
}

/// An application that repeats an unanswered query does not block other clients.
#[tokio::test]
async fn repeated_queries_without_a_response_do_not_block_others() {
    let upstream = TestUpstream::start(UpstreamBehavior::IgnoresOneName).await;
    let resolver = resolver(vec![upstream.address]);
    let mut clients = JoinSet::new();
    let started = Arc::new(AtomicUsize::new(0));
    for _ in 0..2000 {
        let resolver = Arc::clone(&resolver);
        let query = bytes(&query("A dead.test."));
        let started = Arc::clone(&started);
        clients.spawn(async move {
            started.fetch_add(1, Ordering::Relaxed);
            resolver.answer(&query, Transport::Udp, CLIENT).await
        });
    }
    while started.load(Ordering::Relaxed) < 2000 {
        tokio::task::yield_now().await;
    }
    let text = ask(&resolver, "A www.example.com.").await;
    assert!(text.contains("192.0.2.1"), "{text}");
    assert_eq!(upstream.query_count(), 2, "identical queries share one upstream request");
}

#[tokio::test]
async fn unanswered_queries_use_up_only_the_share_of_their_tenant() {
    let silent = TestUpstream::start(UpstreamBehavior::Silent).await;
    let good = TestUpstream::start(UpstreamBehavior::Answers).await;
    let greedy = IpAddr::from([10, 42, 0, 3]);
    for (names, share) in [(3000, 512), (10, 1024)] {
        let resolver = resolver(vec![good.address]);
        resolver.forwarder.set_zones([("test".to_owned(), vec![silent.address])].into());
        let queries = Vec::from_iter((0..3000).map(|it| bytes(&query(&format!("A {}.test.", it % names)))));
        let mut waiting =
            Vec::from_iter(queries.iter().map(|it| Box::pin(resolver.answer(it, Transport::Udp, greedy))));
        // Each query is polled only once, so none of them times out.
        waiting
            .retain_mut(|answer| answer.as_mut().poll(&mut Context::from_waker(Waker::noop())).is_pending());
        assert_eq!(waiting.len(), share, "the others are refused at once");
        let text = ask(&resolver, "A www.example.com.").await;
        assert!(text.contains("192.0.2.1"), "{text}");
    }
}

#[tokio::test]
async fn without_upstreams_cluster_names_still_resolve() {
    let failing = TestUpstream::start(UpstreamBehavior::Fails).await;
    for upstreams in [vec![], vec![failing.address]] {
        let resolver = resolver(upstreams);
        let text = ask(&resolver, "A www.example.com.").await;
        assert!(text.starts_with("Server Failure"), "{text}");
        let text = ask(&resolver, "A web.default.svc.cluster.local.").await;
        assert!(text.contains("10.43.0.5"), "{text}");
    }
}

/// The upstream resolver forwards to us. The query waits for itself and causes no further ones.
#[tokio::test]
async fn forwarding_loops_end() {
    let looped = UdpSocket::bind("127.0.0.1:0").await.expect("a port");
    let resolver = resolver(vec![looped.local_addr().expect("bound")]);
    let loop_target = Arc::clone(&resolver);
    let query_count = Arc::new(AtomicUsize::new(0));
    let counter = Arc::clone(&query_count);
    let mut tasks = JoinSet::new();
    tasks.spawn(async move {
        let mut buffer = [0; 2048];
        while let Ok((length, _)) = looped.recv_from(&mut buffer).await {
            counter.fetch_add(1, Ordering::Relaxed);
            // Without our EDNS options, as a forwarder would send it, so that it is the same query.
            let mut query = Message::from_vec(&buffer[..length]).expect("a query");
            query.edns = None;
            let loop_target = Arc::clone(&loop_target);
            tokio::spawn(async move { loop_target.answer(&bytes(&query), Transport::Udp, CLIENT).await });
        }
    });
    let text = ask(&resolver, "A www.example.com.").await;
    assert!(text.starts_with("Server Failure"), "{text}");
    assert_eq!(query_count.load(Ordering::Relaxed), 2, "one query per round");
}

#[tokio::test]
async fn a_response_that_is_cut_anywhere_is_asked_for_over_tcp() {
    use UpstreamBehavior::{Answers, CutsAfter, SendsHugeDatagrams};
    let answer = async |behavior| {
        let upstream = TestUpstream::start(behavior).await;
        ask(&resolver(vec![upstream.address]), "A www.example.com.").await
    };
    let whole = answer(Answers).await;
    for behavior in [CutsAfter(12), CutsAfter(40), CutsAfter(63), SendsHugeDatagrams] {
        assert_eq!(answer(behavior).await, whole);
    }
}

#[tokio::test]
async fn only_the_resolvers_of_the_nearest_zone_are_asked() {
    let start = TestUpstream::start;
    let host = start(UpstreamBehavior::Answers).await;
    let corp = start(UpstreamBehavior::Answers).await;
    let lab = start(UpstreamBehavior::Fails).await;
    let resolver = resolver(vec![host.address]);
    let nested = format!("corp={}, lab.corp={}", corp.address, lab.address);
    let root = format!(".={}", corp.address);
    for (zones, name, expected) in [
        (&nested, "a.CORP", [0, 1, 0]),
        (&nested, "lab.corp", [0, 0, 1]),
        (&nested, "acorp", [1, 0, 0]),
        (&root, "acorp", [0, 1, 0]),
    ] {
        resolver.forwarder.set_zones(xebec_model::dns_settings::parse_forwarders(zones).expect("valid"));
        resolver
            .answer(&bytes(&query(&format!("A {name}"))), Transport::Udp, CLIENT)
            .await
            .expect("a response");
        assert_eq!(
            [&host, &corp, &lab].map(|it| it.query_count.swap(0, Ordering::Relaxed)),
            expected,
            "{name}"
        );
    }
}

#[tokio::test]
async fn clients_that_know_dnssec_learn_that_a_response_is_validated() {
    for (behavior, is_validated) in [(UpstreamBehavior::Validates, true), (UpstreamBehavior::Answers, false)]
    {
        let upstream = TestUpstream::start(behavior).await;
        let resolver = Resolver::new(table(), Forwarder::new(vec![upstream.address]));
        for (asks_for_flag, dnssec_ok) in [(false, false), (true, false), (false, true)] {
            let mut question = with_edns(query("A signed.test."), 1232, 0);
            question.metadata.authentic_data = asks_for_flag;
            question.edns.as_mut().expect("it was added").set_dnssec_ok(dnssec_ok);
            let answer = resolver.answer(&bytes(&question), Transport::Udp, CLIENT).await.expect("an answer");
            let answer = Message::from_vec(&answer).expect("a message");
            assert_eq!(answer.metadata.authentic_data, is_validated && (asks_for_flag || dnssec_ok));
            assert_eq!(answer.edns.expect("as in the query").flags().dnssec_ok, dnssec_ok);
        }
    }
}

#[tokio::test]
async fn a_response_counts_also_after_the_query_was_repeated() {
    let (socket, _) = bind_udp_and_tcp().await;
    let resolver = Resolver::new(table(), Forwarder::new(vec![socket.local_addr().expect("bound")]));
    let slow_upstream = async {
        let mut first = [0; 512];
        let (length, asker) = socket.recv_from(&mut first).await.expect("the query");
        socket.recv_from(&mut [0]).await.expect("its repetition");
        socket.send_to(&answers(UpstreamBehavior::Answers, &first[..length])[0], asker).await.expect("sent");
    };
    let (answer, ()) = tokio::join!(ask(&resolver, "A slow.test."), slow_upstream);
    assert!(answer.contains("192.0.2.1"), "{answer}");
}
