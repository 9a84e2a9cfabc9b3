//! A time in a zone, as croner needs it. Croner's own adapter is for another major version of jiff, and
//! searches thousands of years for a February 30.

use std::cmp::Ordering;

use croner::{CivilDate, CivilDateTime, CivilTime, CronDateTime, CronError, Resolution, Weekday};
use jiff::civil::DateTime;
use jiff::tz::{AmbiguousOffset, Offset, TimeZone};
use jiff::{SignedDuration, Timestamp, ZonedDateTime};

/// The longest time between two leap days.
const MAX_SEARCH_YEARS: u32 = 8;

/// A whole second in a time zone.
#[derive(Clone)]
pub(super) struct LocalTime(ZonedDateTime);

impl LocalTime {
    pub(super) fn new(time: Timestamp, zone: &TimeZone) -> Option<Self> {
        Some(Self(Timestamp::from_second(time.as_second()).ok()?.to_zoned_datetime(zone.clone())))
    }

    pub(super) fn timestamp(&self) -> Timestamp {
        self.0.timestamp()
    }
}

impl CronDateTime for LocalTime {
    fn to_civil(&self) -> CivilDateTime {
        let time = &self.0;
        let [month, day, hour, minute, second] =
            [time.month(), time.day(), time.hour(), time.minute(), time.second()]
                .map(|part| u32::from(part.unsigned_abs()));
        CivilDateTime::new(
            CivilDate::from_parts_unchecked(time.year().into(), month, day),
            CivilTime::from_parts_unchecked(hour, minute, second),
        )
    }

    fn civil_weekday(&self) -> Weekday {
        Weekday::from_days_from_sunday(self.0.weekday().to_sunday_zero_offset().unsigned_abs().into())
    }

    fn resolve_civil(&self, civil: CivilDateTime) -> Result<Resolution<Self>, CronError> {
        if civil.year().abs_diff(self.0.year().into()) > MAX_SEARCH_YEARS {
            return Err(CronError::TimeSearchLimitExceeded);
        }
        let zone = self.0.time_zone();
        let civil = to_date_time(civil).ok_or(CronError::InvalidDate)?;
        let with_offset = |offset: Offset| {
            offset
                .to_timestamp(civil)
                .ok()
                .and_then(|time| Self::new(time, zone))
                .ok_or(CronError::InvalidTime)
        };
        Ok(match zone.to_ambiguous_timestamp(civil).offset() {
            AmbiguousOffset::Unambiguous { offset } => Resolution::Single(with_offset(offset)?),
            AmbiguousOffset::Fold { before, after } => {
                Resolution::Ambiguous(with_offset(before)?, with_offset(after)?)
            }
            AmbiguousOffset::Gap { .. } => Resolution::Gap,
        })
    }

    fn checked_add_seconds(&self, seconds: i64) -> Option<Self> {
        self.0.checked_add(SignedDuration::from_secs(seconds)).ok().map(Self)
    }

    fn cmp_instant(&self, other: &Self) -> Ordering {
        self.0.cmp(&other.0)
    }
}

fn to_date_time(civil: CivilDateTime) -> Option<DateTime> {
    let [month, day, hour, minute, second] =
        [civil.month(), civil.day(), civil.hour(), civil.minute(), civil.second()]
            .map(|part| i8::try_from(part).ok());
    DateTime::new(civil.year().try_into().ok()?, month?, day?, hour?, minute?, second?, 0).ok()
}
