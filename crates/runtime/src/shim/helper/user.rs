//! Resolves the user of a container with /etc/passwd and /etc/group of the image, never of the
//! host.

use std::fs::File;
use std::io::Read;
use std::path::Path;

use crate::ContainerSecurity;
use crate::image::RootedDir;

/// The maximum size of a passwd or group file.
const MAX_FILE_BYTES: u64 = 4 << 20;

/// A resolved user.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct ContainerUser {
    pub(super) uid: u32,
    pub(super) gid: u32,
    /// Supplementary groups, sorted.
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
) -> Result<ContainerUser, String> {
    let passwd = read(root, "etc/passwd");
    let group = read(root, "etc/group");
    let user = resolve_in(&passwd, &group, image_user, security)?;
    if security.run_as_non_root && user.uid == 0 {
        return Err("container has runAsNonRoot and image will run as root: set runAsUser".into());
    }
    Ok(user)
}

/// Reads a file of the image. Empty if it is missing or unreadable.
fn read(root: &RootedDir, path: &str) -> String {
    let mut text = Vec::new();
    let opened: std::io::Result<File> = root.open_file(Path::new(path));
    if let Ok(file) = opened {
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
) -> Result<ContainerUser, String> {
    let (user, image_group) = match image_user.split_once(':') {
        Some((user, group)) => (user, Some(group)),
        None => (image_user, None),
    };
    let wanted = security.run_as_user.map_or_else(|| UserOrGroup::parse(user), UserOrGroup::Number);
    let line = find(passwd, 7, &wanted);
    let uid = match (&wanted, &line) {
        (UserOrGroup::Number(uid), _) => *uid,
        (UserOrGroup::Text(_), Some(line)) => number(line, 2)?,
        (UserOrGroup::Text(name), None) => {
            return Err(format!("the image has no user {name:?} in /etc/passwd"));
        }
    };
    let image_group = image_group.filter(|name| !name.is_empty() && security.run_as_user.is_none());
    let gid = match (security.run_as_group, image_group, &line) {
        (Some(gid), _, _) => gid,
        (None, Some(name), _) => find_group(group, name)?,
        (None, None, Some(line)) => number(line, 3)?,
        (None, None, None) => 0,
    };
    let mut groups = security.supplemental_groups.clone();
    if let Some(line) = line.as_ref().filter(|_| !security.only_given_groups) {
        groups.extend(memberships(group, line[0]));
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
    fn parse(text: &str) -> UserOrGroup<'_> {
        match text.parse() {
            Ok(number) => UserOrGroup::Number(number),
            Err(_) if text.is_empty() => UserOrGroup::Number(0),
            Err(_) => UserOrGroup::Text(text),
        }
    }
}

/// The first line with this number or name.
fn find<'a>(text: &'a str, fields: usize, wanted: &UserOrGroup<'_>) -> Option<Vec<&'a str>> {
    let lines = text.lines().map(|line| line.split(':').collect::<Vec<_>>());
    lines.filter(|line| line.len() >= fields).find(|line| match wanted {
        UserOrGroup::Number(wanted) => line[2].parse() == Ok(*wanted),
        UserOrGroup::Text(wanted) => line[0] == *wanted,
    })
}

fn find_group(group: &str, name: &str) -> Result<u32, String> {
    match UserOrGroup::parse(name) {
        UserOrGroup::Number(gid) => Ok(gid),
        wanted => match find(group, 4, &wanted) {
            Some(line) => number(&line, 2),
            None => Err(format!("the image has no group {name:?} in /etc/group")),
        },
    }
}

fn memberships(group: &str, user: &str) -> Vec<u32> {
    let lines = group.lines().map(|line| line.split(':').collect::<Vec<_>>());
    let member = |line: &Vec<&str>| line.len() >= 4 && line[3].split(',').any(|name| name.trim() == user);
    lines.filter(member).filter_map(|line| line[2].parse().ok()).collect()
}

fn number(line: &[&str], field: usize) -> Result<u32, String> {
    line[field].parse().map_err(|_| format!("{:?} is not a number in the image's user files", line[field]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use expect_test::expect;

    #[test]
    fn users_are_resolved_from_the_image() {
        let passwd = "root:x:0:0:root:/root:/bin/sh\nweb:x:33:34::/var/www:\nbroken\nodd:x:no:1::/:\n";
        let group = "root:x:0:\nweb:x:34:\nadm:x:4:web,root\nlog:x:5:web\n";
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
            "": 0:0 [4] /root
            "web": 33:34 [4, 5] /var/www
            "33:adm": 33:4 [4, 5] /var/www
            "1000": 1000:0 [] /
            "1000:1001": 1000:1001 [] /
            "nobody": the image has no user "nobody" in /etc/passwd
            "web:none": the image has no group "none" in /etc/group
            "odd": "no" is not a number in the image's user files
            "0:4": 33:34 [4, 5] /var/www
            "web": 1000:7 [8, 9] /
            "web": 33:34 [9] /var/www
        "#]]
        .assert_eq(&cases.iter().map(show).collect::<String>());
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
        let web = |gid| (1000, gid, vec![4], "/var/www".to_owned());
        assert_eq!(resolved, [web(34), web(34), web(1000)]);
        let alone = resolve_in("1000:x:0:0::/:/bin/sh\n", group, "", &as_user).expect("a user");
        assert_eq!((alone.uid, alone.gid, alone.home), (1000, 0, "/".to_owned()));
    }
}
