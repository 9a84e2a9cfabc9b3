//! Resolves the user of a container with /etc/passwd and /etc/group of the image, never of the
//! host. No id above 2147483647 passes, from whichever source: to the kernel, 4294967295 means "unchanged", which
//! here is root.

use std::io::Read;
use std::path::Path;

use xebec_messages::container_start::{IMAGE_USER, RUNS_AS_ROOT};

use crate::image::RootedDir;
use crate::{ContainerSecurity, MAX_ID};

/// The maximum size of a passwd or group file.
const MAX_FILE_BYTES: u64 = 4 << 20;

const PASSWD_FILE: &str = "the image's /etc/passwd";
const GROUP_FILE: &str = "the image's /etc/group";

/// Why a container has no user.
#[derive(Debug, thiserror::Error)]
pub(super) enum UserError {
    #[error("{RUNS_AS_ROOT}: set runAsUser")]
    Root,
    #[error("the image has no user {0:?} in /etc/passwd")]
    UnknownUser(String),
    #[error("the image has no group {0:?} in /etc/group")]
    UnknownGroup(String),
    #[error("the id {id:?} in {place} must be a number between 0 and {MAX_ID}")]
    InvalidId { id: String, place: &'static str },
}

/// A resolved user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ContainerUser {
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// Supplementary groups, sorted. They include `gid`, so that a setgid program cannot shed that group.
    pub(super) groups: Vec<u32>,
    /// The home directory.
    pub(super) home: String,
}

/// Resolves the user of the pod, or else of the image (`user`, `uid`, `user:group`, `uid:gid`;
/// empty is root).
pub(super) fn resolve(
    root: &RootedDir,
    image_user: &str,
    security: &ContainerSecurity,
) -> Result<ContainerUser, UserError> {
    let passwd = read(root, "etc/passwd");
    let group = read(root, "etc/group");
    let user = resolve_in(&passwd, &group, image_user, security)?;
    if security.run_as_non_root && user.uid == 0 {
        return Err(UserError::Root);
    }
    Ok(user)
}

/// Reads a file of the image. Empty if it is missing or unreadable.
fn read(root: &RootedDir, path: &str) -> String {
    let mut text = Vec::new();
    if let Ok(file) = root.open_file(Path::new(path)) {
        // After an error, the users that were read are still valid.
        let _ = file.take(MAX_FILE_BYTES).read_to_end(&mut text);
    }
    String::from_utf8_lossy(&text).into_owned()
}

fn resolve_in(
    passwd: &str,
    group: &str,
    image_user: &str,
    security: &ContainerSecurity,
) -> Result<ContainerUser, UserError> {
    let (user, image_group) = match image_user.split_once(':') {
        Some((user, group)) => (user, Some(group)),
        None => (image_user, None),
    };
    let given =
        security.run_as_user.iter().chain(&security.run_as_group).chain(&security.supplemental_groups);
    for id in given {
        parse_id(&id.to_string(), "the securityContext")?;
    }
    let wanted = match security.run_as_user {
        Some(uid) => UserOrGroup::Number(uid),
        None => UserOrGroup::parse(user)?,
    };
    let line = find(passwd, &wanted);
    let uid = match (&wanted, &line) {
        (UserOrGroup::Number(uid), _) => *uid,
        (UserOrGroup::Text(_), Some(line)) => parse_id(line[2], PASSWD_FILE)?,
        (UserOrGroup::Text(name), None) => return Err(UserError::UnknownUser((*name).to_owned())),
    };
    let image_group = image_group.filter(|name| !name.is_empty() && security.run_as_user.is_none());
    let gid = match (security.run_as_group, image_group, &line) {
        (Some(gid), _, _) => gid,
        (None, Some(name), _) => find_group(group, name)?,
        (None, None, Some(line)) => parse_id(line[3], PASSWD_FILE)?,
        (None, None, None) => 0,
    };
    let mut groups = [&security.supplemental_groups[..], &[gid]].concat();
    if !security.only_given_groups
        && let Some(line) = line.as_ref()
    {
        groups.extend(memberships(group, line[0])?);
    }
    groups.sort_unstable();
    groups.dedup();
    let home = line.map(|line| line[5]).filter(|home| !home.is_empty()).unwrap_or("/").to_owned();
    Ok(ContainerUser { uid, gid, groups, home })
}

/// A user or group by number or name. A number is never looked up as a name. Otherwise, an image
/// that gives root the name `1000` could bypass `runAsUser: 1000`.
enum UserOrGroup<'a> {
    Number(u32),
    Text(&'a str),
}

impl UserOrGroup<'_> {
    /// An empty string is root.
    fn parse(text: &str) -> Result<UserOrGroup<'_>, UserError> {
        match text {
            "" => Ok(UserOrGroup::Number(0)),
            _ if is_number(text) => parse_id(text, IMAGE_USER).map(UserOrGroup::Number),
            _ => Ok(UserOrGroup::Text(text)),
        }
    }
}

/// The fields of a line of either file. Those that it lacks are empty.
type LineFields<'a> = [&'a str; 7];

fn parse_lines(text: &str) -> impl Iterator<Item = LineFields<'_>> {
    text.lines().map(str::trim).filter(|line| !line.starts_with('#')).map(|line| {
        let mut fields = line.split(':');
        std::array::from_fn(|_| fields.next().unwrap_or_default())
    })
}

/// The first line with this number or name.
fn find<'a>(text: &'a str, wanted: &UserOrGroup<'_>) -> Option<LineFields<'a>> {
    parse_lines(text).find(|line| match wanted {
        UserOrGroup::Number(wanted) => line[2].parse() == Ok(*wanted),
        UserOrGroup::Text(wanted) => line[0] == *wanted,
    })
}

fn find_group(group: &str, name: &str) -> Result<u32, UserError> {
    match UserOrGroup::parse(name)? {
        UserOrGroup::Number(gid) => Ok(gid),
        wanted => match find(group, &wanted) {
            Some(line) => parse_id(line[2], GROUP_FILE),
            None => Err(UserError::UnknownGroup(name.to_owned())),
        },
    }
}

/// As in containerd, the group with the user's own name does not count: `runAsGroup` replaces it.
fn memberships(group: &str, user: &str) -> Result<Vec<u32>, UserError> {
    let is_member =
        |line: &LineFields<'_>| line[0] != user && line[3].split(',').any(|name| name.trim() == user);
    let lines =
        parse_lines(group).filter(|line| !line[3].is_empty() && is_number(line[2]) && is_member(line));
    lines.map(|line| parse_id(line[2], GROUP_FILE)).collect()
}

/// Whether a text is an integer of any size.
fn is_number(text: &str) -> bool {
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    !digits.is_empty() && digits.bytes().all(|byte| byte.is_ascii_digit())
}

fn parse_id(text: &str, place: &'static str) -> Result<u32, UserError> {
    let id = text.parse().ok().filter(|id| *id <= MAX_ID);
    id.ok_or_else(|| UserError::InvalidId { id: text.to_owned(), place })
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn users_are_resolved_from_the_image() {
        let passwd =
            "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/var/www:\nbroken\nodd:x:no:1::/:\n short:x:40:41\n";
        let group = "root:x:0:\nweb:x:34:web\n#old:x:6:web\nadm:x:4:web,root\nlog:x:5:web\n";
        let plain = ContainerSecurity::default();
        let as_user = ContainerSecurity { run_as_user: Some(33), ..ContainerSecurity::default() };
        let as_group = ContainerSecurity {
            run_as_user: Some(1000),
            run_as_group: Some(7),
            supplemental_groups: vec![9, 8, 9],
            ..ContainerSecurity::default()
        };
        let strict = ContainerSecurity {
            supplemental_groups: vec![9],
            only_given_groups: true,
            ..ContainerSecurity::default()
        };
        let cases = [
            ("", &plain),
            ("web", &plain),
            ("33:adm", &plain),
            ("1000", &plain),
            ("1000:1001", &plain),
            ("nobody", &plain),
            ("web:none", &plain),
            ("odd", &plain),
            ("short", &plain),
            ("0:4", &as_user),
            ("web", &as_group),
            ("web", &strict),
        ];
        let show =
            |(user, security): &(&str, &ContainerSecurity)| match resolve_in(passwd, group, user, security) {
                Ok(found) => {
                    format!("{user:?}: {}:{} {:?} {}\n", found.uid, found.gid, found.groups, found.home)
                }
                Err(message) => format!("{user:?}: {message}\n"),
            };
        expect![[r#"
            "": 0:0 [0, 4] /root
            "web": 33:34 [4, 5, 34] /var/www
            "33:adm": 33:4 [4, 5] /var/www
            "1000": 1000:0 [0] /
            "1000:1001": 1000:1001 [1001] /
            "nobody": the image has no user "nobody" in /etc/passwd
            "web:none": the image has no group "none" in /etc/group
            "odd": the id "no" in the image's /etc/passwd must be a number between 0 and 2147483647
            "short": 40:41 [41] /
            "0:4": 33:34 [4, 5, 34] /var/www
            "web": 1000:7 [7, 8, 9] /
            "web": 33:34 [9, 34] /var/www
        "#]]
        .assert_eq(&cases.iter().map(show).collect::<String>());
    }

    #[test]
    fn ids_out_of_range_are_refused_from_every_source() {
        let passwd = "uid:x:4294967295:1::/:\ngid:x:1:4294967295::/:\nmember:x:2:2::/:\n-1:x:0:0::/:\n";
        let group = "big:x:2147483648:member\n";
        let place = |user: &str, security: &ContainerSecurity| match resolve_in(passwd, group, user, security)
        {
            Err(UserError::InvalidId { place, .. }) => Some(place),
            _ => None,
        };
        let plain = ContainerSecurity::default();
        for user in
            ["4294967295", "2147483648", "4294967296", "-1", "5:4294967295", "99999999999999999999999"]
        {
            assert_eq!(place(user, &plain), Some(IMAGE_USER), "{user}");
        }
        let named = ["uid", "gid", "1", "member", "5:big"].map(|user| place(user, &plain));
        assert_eq!(named, [PASSWD_FILE, PASSWD_FILE, PASSWD_FILE, GROUP_FILE, GROUP_FILE].map(Some));
        for security in [
            ContainerSecurity { run_as_user: Some(u32::MAX), ..plain.clone() },
            ContainerSecurity { run_as_group: Some(u32::MAX), ..plain.clone() },
            ContainerSecurity { supplemental_groups: vec![1, MAX_ID + 1], ..plain.clone() },
        ] {
            assert_eq!(place("", &security), Some("the securityContext"));
        }
        let highest = resolve_in(passwd, group, "2147483647:2147483647", &plain).expect("a user");
        assert_eq!((highest.uid, highest.gid), (MAX_ID, MAX_ID));
    }

    #[test]
    fn a_number_is_never_a_name() {
        let passwd = "1000:x:0:0::/:/bin/sh\nroot:x:0:0::/root:/bin/sh\nweb:x:1000:34::/var/www:\n";
        let group = "1000:x:0:\nweb:x:34:\nadm:x:4:web\n";
        let as_user = ContainerSecurity { run_as_user: Some(1000), ..ContainerSecurity::default() };
        let cases = [
            ("", &as_user),
            ("1000", &ContainerSecurity::default()),
            ("1000:1000", &ContainerSecurity::default()),
        ];
        let resolved = cases.map(|(user, security)| {
            let found = resolve_in(passwd, group, user, security).expect("a user");
            (found.uid, found.gid, found.groups, found.home)
        });
        let web = |gid| (1000, gid, vec![4, gid], "/var/www".to_owned());
        assert_eq!(resolved, [web(34), web(34), web(1000)]);
        let alone = resolve_in("1000:x:0:0::/:/bin/sh\n", group, "", &as_user).expect("a user");
        assert_eq!((alone.uid, alone.gid, alone.home), (1000, 0, "/".to_owned()));
    }
}
