//! A follower that no longer hears the leader, while clients still reach it.

use anyhow::ensure;
use xebec_client::{Client, Kubeconfig, Reason, WatchParams};
use xebec_model::{endpoint_slice, endpoints, secret};
use xebec_tests::curl::curl;
use xebec_tests::masters::Masters;
use xebec_tests::xctl::Xctl;

pub(crate) fn follower_sends_its_clients_away_and_refuses_nobody(masters: &Masters) {
    let leader = masters.wait_for_leader();
    let follower = masters.names().into_iter().find(|name| *name != leader).expect("there is a follower");
    let address = masters.client_address(&follower);
    let majority = masters.xctl_for(&leader);
    let reader = majority.reader();
    let wait_for_service = |has_follower: bool| {
        let host = format!("{:?}", address.trim_end_matches(":6443"));
        masters.eventually("the endpoints of the Service kubernetes", || {
            let slice = reader.get(endpoint_slice::KIND, "default", "kubernetes")?;
            let listed =
                slice["endpoints"].as_array().into_iter().flatten().find(|it| it.to_string().contains(&host));
            ensure!(listed.is_some_and(|it| it["conditions"]["ready"] == has_follower), "{slice}");
            let subsets = &reader.get(endpoints::KIND, "default", "kubernetes")?["subsets"];
            let list = if has_follower { &subsets[0]["addresses"] } else { &subsets[1]["notReadyAddresses"] };
            ensure!(list.to_string().contains(&host), "{subsets}");
            Ok(())
        });
    };
    wait_for_service(true);
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    let client = Client::from_kubeconfig(&masters.kubeconfig()).expect("a client");
    let client = client.patient(Some(address.parse().expect("an address")));
    let mut watch =
        runtime.block_on(client.watch(secret::KIND, "default", &WatchParams::default())).expect("open");

    // From the third master too, which could win an election by chance.
    for other in masters.names().iter().filter(|name| **name != follower) {
        masters.hosts().drop_from(masters.number(&follower), masters.number(other));
    }
    majority.run(&["create", "serviceaccount", "newer"]).expect("the majority takes writes");
    let token = majority.run(&["create", "token", "newer"]).expect("a token");
    let header = format!("Authorization: Bearer {}", token.trim());
    let call_with_token = || curl(&["-k", "-m20", "-H", &header, &format!("https://{address}/api")]);
    let refusal = format!("{:#}", call_with_token().expect_err("the follower cannot know"));
    assert!(refusal.contains("error: 503"), "{refusal}");
    let end = std::iter::repeat_with(|| runtime.block_on(watch.next())).take(3).find_map(Result::err);
    assert_eq!(end.map(|error| error.reason), Some(Reason::ServiceUnavailable));
    wait_for_service(false);
    expect_status_of_the_majority(masters, &follower, &leader);

    masters.hosts().heal();
    masters.eventually("the token to be accepted", call_with_token);
    wait_for_service(true);
}

/// The master that xctl asks first sees no majority, and would have it advise `xebec recover`.
fn expect_status_of_the_majority(masters: &Masters, cut_off: &str, other: &str) {
    let mut config = Kubeconfig::read(&masters.kubeconfig()).expect("a kubeconfig");
    config.servers =
        [cut_off, other].map(|name| masters.client_address(name).parse().expect("an address")).into();
    let path = masters.dir().join("cut-off-first.kubeconfig");
    config.write(&path).expect("the file is written");
    masters.eventually("the status of the majority", || {
        let status = Xctl::new(&path).json(&["cluster", "status"])?;
        ensure!(status["exitCode"] == 2, "{status}");
        Ok(())
    });
}
