//! Divides endpoints among zones for `topology-mode: Auto`. A zone's part of the CPUs stands for its part of the
//! clients. An endpoint serves another zone than its own only if that zone's endpoints would be overloaded.

use std::collections::BTreeMap;

/// What an endpoint may get, if an even share is 100. As in Kubernetes.
const MAX_LOAD_PERCENT: u128 = 120;

/// Why all zones use all endpoints.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum NoZoneShares {
    #[error("node {0} lacks CPUs or a zone: give it the label topology.kubernetes.io/zone")]
    UnplacedNode(String),
    #[error("the ready nodes are in fewer than two zones")]
    OneZone,
    #[error("too few pods are ready to give each zone its share: run about three for each zone")]
    TooFewEndpoints,
}

/// Takes the zone of each endpoint, and returns the zone that each serves. Every zone has some CPU.
pub(super) fn assign_zones(
    millicores: &BTreeMap<String, u128>,
    mut zones: Vec<String>,
) -> Result<Vec<String>, NoZoneShares> {
    if millicores.len() < 2 {
        return Err(NoZoneShares::OneZone);
    }
    let (largest, _) = millicores.iter().max_by_key(|(_, own)| **own).ok_or(NoZoneShares::OneZone)?;
    let count = zones.len() as u128;
    let total = millicores.values().sum::<u128>();
    let minimum = |own: u128| (count * own * 100).div_ceil(total * MAX_LOAD_PERCENT);
    let mut missing: BTreeMap<&str, u128> =
        millicores.iter().map(|(zone, own)| (zone.as_str(), minimum(*own))).collect();
    if missing.values().sum::<u128>() > count {
        return Err(NoZoneShares::TooFewEndpoints);
    }
    let mut spare = Vec::new();
    for zone in &mut zones {
        match missing.get_mut(zone.as_str()) {
            Some(missing) if *missing > 0 => *missing -= 1,
            Some(_) => spare.push(zone),
            // Its node is gone or not ready.
            None => {
                zone.clone_from(largest);
                spare.push(zone);
            }
        }
    }
    let vacancies = missing.into_iter().flat_map(|(zone, missing)| (0..missing).map(move |_| zone));
    spare.into_iter().zip(vacancies).for_each(|(zone, vacancy)| vacancy.clone_into(zone));
    Ok(zones)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn endpoints_leave_their_zone_only_to_prevent_an_overload() {
        for (cpus, homes, expected) in [
            (&[1, 1][..], "ab", Ok("ab")),
            (&[1, 1], "aa", Ok("ab")),
            (&[1, 1], "aaaabbb", Ok("aaaabbb")),
            (&[1, 3], "aabb", Ok("abbb")),
            (&[1, 1, 1], "xaaacc", Ok("baabcc")),
            (&[1, 1], "", Ok("")),
            (&[1, 1], "aaabbbx", Ok("aaabbbb")),
            (&[1, 1], "aab", Err(NoZoneShares::TooFewEndpoints)),
            (&[1, 1, 1], "ab", Err(NoZoneShares::TooFewEndpoints)),
            (&[1], "aa", Err(NoZoneShares::OneZone)),
        ] {
            let millicores = ('a'..).map(String::from).zip(cpus.iter().copied()).collect();
            let assigned = assign_zones(&millicores, homes.chars().map(String::from).collect());
            assert_eq!(assigned.map(|zones| zones.concat()), expected.map(String::from), "{cpus:?} {homes}");
        }
    }
}
