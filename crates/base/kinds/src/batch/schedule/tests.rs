//! The syntax of schedules, and their times.

use std::time::Duration;

use expect_test::expect;

use super::*;

/// Up to three runs after a day begins, in UTC. Checks that the search backward finds the same.
fn runs(text: &str, zone: &str, day: &str) -> String {
    let zone = find_time_zone(zone).expect("the zone exists");
    let schedule = CronSchedule { recurrence: syntax::parse(text).expect("the schedule is valid"), zone };
    let start: Timestamp = format!("{day}T00:00:00Z").parse().expect("the day is valid");
    let mut previous = start;
    let mut times = Vec::new();
    while times.len() < 3
        && let Some(next) = schedule.next_run(previous, previous)
    {
        assert_eq!(schedule.latest_run(previous, next - Duration::from_millis(1)), None, "{text}");
        assert_eq!(schedule.latest_run(start, next + Duration::from_millis(1)), Some(next), "{text}");
        times.push(next.strftime("%m-%d %H:%M").to_string());
        previous = next;
    }
    times.join(", ")
}

#[test]
fn schedules_mean_what_they_mean_in_kubernetes() {
    for (text, expected) in [
        ("*/1 * * * ?", "11-24 00:01, 11-24 00:02, 11-24 00:03"),
        ("50/5 1,,3 * * *", "11-24 01:50, 11-24 01:55, 11-24 03:50"),
        ("0 0 ? Dec SUN-mon", "12-06 00:00, 12-07 00:00, 12-13 00:00"),
        ("0 0 */10 * fri", "11-27 00:00, 12-01 00:00, 12-04 00:00"),
        ("0 0 */1 * fri", "11-27 00:00, 12-04 00:00, 12-11 00:00"),
        ("0 0 1-31 * fri", "11-25 00:00, 11-26 00:00, 11-27 00:00"),
        ("0 0 29 2 *", "02-29 00:00, 02-29 00:00, 02-29 00:00"),
        ("0 0 30 2 *", ""),
        ("@weekly", "11-29 00:00, 12-06 00:00, 12-13 00:00"),
        ("@every 1h30m", "11-24 01:30, 11-24 03:00, 11-24 04:30"),
    ] {
        assert_eq!(runs(text, "UTC", "2026-11-24"), expected, "{text}");
    }
}

#[test]
fn change_of_clocks_neither_skips_nor_repeats_a_daily_run() {
    assert_eq!(runs("30 2 * * *", "Europe/Berlin", "2026-03-28"), "03-28 01:30, 03-29 01:00, 03-30 00:30");
    assert_eq!(runs("30 2 * * *", "Europe/Berlin", "2026-10-24"), "10-24 00:30, 10-25 00:30, 10-26 01:30");
    assert_eq!(runs("30 * * * *", "Europe/Berlin", "2026-10-25"), "10-25 00:30, 10-25 01:30, 10-25 02:30");
}

#[test]
fn other_dialects_are_refused() {
    let texts = [
        "* * * * * *",
        "* * * * 7",
        "* * 0 * *",
        "* * L * *",
        "* * * * 1#2",
        "5-1 * * * *",
        "*/0 * * * *",
        ", * * * *",
        "@reboot",
        "@every 1d",
        "TZ=UTC * * * * *",
    ];
    expect![[r#"
        expected exactly 5 fields, found 6: minute hour day month weekday
        end of range (7) above maximum (6): 7
        beginning of range (0) below minimum (1): 0
        failed to parse int from L
        failed to parse int from 1#2
        beginning of range (5) beyond end of range (1): 5-1
        step of range should be a positive number: */0
        a field needs at least one value: ,
        unrecognized descriptor: @reboot
        failed to parse duration @every 1d: expected a value such as 1h30m
        cannot use TZ or CRON_TZ in schedule, use timeZone field instead"#]]
    .assert_eq(&texts.map(|text| CronSchedule::check_syntax(text).expect_err(text)).join("\n"));
}
