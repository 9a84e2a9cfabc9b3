//! Decides which package goes to which host. A master and a node on one host share one installation.

use std::fmt;
use std::path::PathBuf;

use anyhow::{Context as _, Result, bail, ensure};
use semver::Version;
use xebec_package::PackageContents;
use xebec_rpc::v1::{DescribeHostResponse, PackageFormat};

use super::member::ClusterMember;

pub(super) struct PackageFile {
    pub(super) path: PathBuf,
    pub(super) contents: PackageContents,
}

pub(super) struct HostUpgrade<'a> {
    /// At least one.
    pub(super) members: Vec<ClusterMember>,
    /// What the first member runs.
    pub(super) release: DescribeHostResponse,
    pub(super) package: &'a PackageFile,
    pub(super) is_done: bool,
    /// It is not done, or an earlier run may have stopped at it.
    pub(super) needs_check: bool,
}

impl fmt::Display for HostUpgrade<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.members.iter().map(ClusterMember::to_string).collect::<Vec<_>>().join(" and "))
    }
}

/// Keeps the order of the members, but the masters that are done come first.
pub(super) fn plan_upgrade(
    members: impl Iterator<Item = (ClusterMember, DescribeHostResponse)>,
    packages: &[PackageFile],
) -> Result<Vec<HostUpgrade<'_>>> {
    if let Some([one, other]) =
        packages.windows(2).find(|pair| pair[0].contents.version != pair[1].contents.version)
    {
        bail!(
            "{} and {} are different releases: name the packages of one",
            one.path.display(),
            other.path.display()
        );
    }
    let mut hosts: Vec<HostUpgrade<'_>> = Vec::new();
    for (member, release) in members {
        let package = choose_package(&release, packages).with_context(|| member.to_string())?;
        let is_done = release.binary_sha256 == package.contents.binary_sha256 && release.failure.is_none();
        if let Some(host) = hosts.iter_mut().find(|host| host.release.boot_id == release.boot_id) {
            host.members.push(member);
            host.is_done &= is_done;
        } else {
            hosts.push(HostUpgrade { members: vec![member], release, package, is_done, needs_check: true });
        }
    }
    // An earlier run may have stopped at any master, since their order changes with the leader,
    // or at the last node that is done. These are checked before anything is installed.
    let has_master = |host: &HostUpgrade<'_>| host.members[0].node_name().is_none();
    hosts.sort_by_key(|host| !(host.is_done && has_master(host)));
    let done = hosts.iter().take_while(|host| host.is_done).count();
    for (number, host) in (1..).zip(&mut hosts) {
        host.needs_check = !host.is_done || number == done || has_master(host);
    }
    Ok(hosts)
}

fn choose_package<'a>(host: &DescribeHostResponse, packages: &'a [PackageFile]) -> Result<&'a PackageFile> {
    ensure!(!host.is_installing, "an installation is running there: wait for its end");
    let fits = |it: &&PackageFile| {
        it.contents.format == host.format() && it.contents.architecture == host.architecture
    };
    let ending = if host.format() == PackageFormat::Deb { ".deb" } else { ".tar.gz" };
    let package = packages
        .iter()
        .find(fits)
        .with_context(|| format!("it needs the {ending} for {}: name that too", host.architecture))?;

    let from = Version::parse(&host.version)?;
    let to = &package.contents.version;
    ensure!(
        from.cmp_precedence(to).is_le(),
        "it runs {from}, which is newer than {to}: to go back, install that package on the host itself"
    );
    let is_adjacent = if from.major == to.major {
        to.minor - from.minor <= 1
    } else {
        (to.major - from.major, to.minor) == (1, 0)
    };
    ensure!(is_adjacent, "it runs {from}, and {to} skips a release: install each in turn");
    Ok(package)
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    /// Each package is `VERSION/ARCHITECTURE`, which also stands for the hash of its binary.
    fn plan(packages: &str) -> String {
        let parts = |text: &str| {
            text.split_once('/')
                .map(|(a, b)| (a.to_owned(), b.to_owned(), text.to_owned()))
                .expect("two parts")
        };
        let package = |text: &str| {
            let (version, architecture, binary_sha256) = parts(text);
            let version = version.parse().expect("a version");
            PackageFile {
                path: text.into(),
                contents: PackageContents {
                    format: PackageFormat::Deb,
                    version,
                    architecture,
                    binary_sha256,
                },
            }
        };
        let master = |name: &str| ClusterMember::Master { name: name.into(), address: String::new() };
        let members = [
            (master("m1"), "b", "0.4.0/amd64"),
            (master("m2"), "a", "0.4.0/amd64"),
            (ClusterMember::Node("n2".into()), "d", "0.4.0/amd64"),
            (ClusterMember::Node("pi".into()), "c", "0.3.0/arm64"),
            (ClusterMember::Node("n1".into()), "b", "0.3.0/amd64"),
        ];
        let members = members.map(|(member, host, binary)| {
            let (version, architecture, binary_sha256) = parts(binary);
            let format = PackageFormat::Deb.into();
            let boot_id = host.into();
            (
                member,
                DescribeHostResponse {
                    version,
                    architecture,
                    binary_sha256,
                    format,
                    boot_id,
                    ..Default::default()
                },
            )
        });
        match plan_upgrade(members.into_iter(), &packages.split(' ').map(package).collect::<Vec<_>>()) {
            Ok(hosts) => hosts
                .iter()
                .map(|it| {
                    format!(
                        "{it}: {}, done: {}, checked: {}\n",
                        it.package.path.display(),
                        it.is_done,
                        it.needs_check
                    )
                })
                .collect(),
            Err(error) => format!("{error:#}\n"),
        }
    }

    #[test]
    fn each_host_gets_its_package_or_none_does() {
        let cases = [
            "0.4.0/arm64 0.4.0/amd64",
            "0.4.0/amd64",
            "0.4.0/amd64 0.4.1/arm64",
            "0.4.0-rc.1/amd64",
            "0.5.0/amd64 0.5.0/arm64",
        ];
        expect![[r"
            master m2: 0.4.0/amd64, done: true, checked: true
            master m1 and node n1: 0.4.0/amd64, done: false, checked: true
            node n2: 0.4.0/amd64, done: true, checked: false
            node pi: 0.4.0/arm64, done: false, checked: true
            node pi: it needs the .deb for arm64: name that too
            0.4.0/amd64 and 0.4.1/arm64 are different releases: name the packages of one
            master m1: it runs 0.4.0, which is newer than 0.4.0-rc.1: to go back, install that package on the host itself
            node pi: it runs 0.3.0, and 0.5.0 skips a release: install each in turn
        "]]
        .assert_eq(&cases.map(plan).concat());
    }
}
