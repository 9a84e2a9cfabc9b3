//! Greedy and modest tenants beside each other.

use std::iter;
use std::pin::pin;

use futures::FutureExt as _;
use proptest::prelude::*;

use super::*;

fn take_all(limit: &SharedLimit, tenant: &str) -> Vec<SharePermit> {
    iter::from_fn(|| limit.try_take(tenant, 1).ok()).collect()
}

#[test]
fn each_greedy_tenant_leaves_room_for_the_next() {
    for (share, expected) in [
        (TenantShare::Quarter, [256, 192, 144, 108]),
        (TenantShare::Half, [512, 256, 128, 64]),
        (TenantShare::ThreeQuarters, [768, 192, 48, 12]),
    ] {
        let limit = SharedLimit::new("connections", 1024, share);
        let held = ["a", "b", "c", "d"].map(|tenant| take_all(&limit, tenant));
        assert_eq!(held.each_ref().map(Vec::len), expected);
        assert!(limit.try_take("modest", 1).is_ok());
    }
}

#[test]
fn refusal_says_who_holds_how_much() {
    let limit = SharedLimit::new("bytes", 100, TenantShare::Half);
    let _other = limit.adopt("b", 20);
    let mut permit = limit.try_take("a", 30).expect("within the share");
    let refusal = permit.try_resize(41).expect_err("half of 80 is 40");
    assert_eq!(
        refusal.to_string(),
        r#""a" has used up its share of the bytes: it holds 30 of 100, and others hold 20"#
    );
    assert!(permit.try_resize(40).is_ok());
}

#[test]
fn one_large_item_passes_if_it_fits_into_the_total() {
    let limit = SharedLimit::new("bytes", 100, TenantShare::Quarter);
    assert!(limit.try_take("a", usize::MAX).is_err());
    let _large = limit.try_take("a", 60).expect("its only item");
    assert!(limit.try_take("a", 1).is_err());
    assert!(limit.try_take("b", 41).is_err());
}

#[tokio::test(start_paused = true)]
async fn waiters_of_a_tenant_keep_their_order_and_delay_no_other_tenant() {
    let limit = SharedLimit::new("requests", 4, TenantShare::Quarter);
    let running = limit.take("a", 1).await;
    let mut first = pin!(limit.take("a", 1));
    let mut second = pin!(limit.take_within("a", 1, Duration::from_secs(5)));
    assert!(first.as_mut().now_or_never().is_none());
    assert!(second.as_mut().now_or_never().is_none());
    assert!(limit.take("b", 1).now_or_never().is_some());
    drop(running);
    assert!(second.as_mut().now_or_never().is_none());
    let _first = first.await;
    assert!(second.await.is_err());
    assert_eq!(limit.held(), 1);
}

proptest! {
    #[test]
    fn total_holds_and_everything_is_given_back(steps in prop::collection::vec(("[a-d]", 0..40_usize, 0..40_usize), 0..40)) {
        let limit = SharedLimit::new("bytes", 100, TenantShare::ThreeQuarters);
        let mut permits = Vec::new();
        for (tenant, amount, new_amount) in steps {
            match limit.try_take(&tenant, amount) {
                Ok(mut permit) => {
                    prop_assert!(permit.try_resize(new_amount).is_ok() || new_amount > amount);
                    permits.push(permit);
                }
                Err(_) => drop(permits.pop()),
            }
            prop_assert_eq!(limit.held(), permits.iter().map(|permit| permit.amount).sum::<usize>());
            prop_assert!(limit.held() <= 100);
        }
        drop(permits);
        prop_assert_eq!(limit.held(), 0);
    }
}
