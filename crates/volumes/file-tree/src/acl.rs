//! POSIX ACLs in their two forms: the extended attribute of Linux, and the text that tar archives have. Pure.

/// The names of the two ACLs of an entry.
pub struct AclKind {
    /// Its extended attribute.
    pub attribute: &'static str,
    /// The PAX record with its text.
    pub record: &'static str,
}

/// The ACL of the entry itself, and that which the new entries of a folder inherit.
pub const ACL_KINDS: [AclKind; 2] = [
    AclKind { attribute: "system.posix_acl_access", record: "SCHILY.acl.access" },
    AclKind { attribute: "system.posix_acl_default", record: "SCHILY.acl.default" },
];

const VERSION: [u8; 4] = 2_u32.to_le_bytes();
const NO_ID: u32 = u32::MAX;
const PERMISSIONS: [(u16, char); 3] = [(4, 'r'), (2, 'w'), (1, 'x')];
/// The kernel's number of each kind of rule, its word, and whether it has an ID.
const TAGS: [(u16, &str, bool); 6] = [
    (0x01, "user", false),
    (0x02, "user", true),
    (0x04, "group", false),
    (0x08, "group", true),
    (0x10, "mask", false),
    (0x20, "other", false),
];

/// Why the text of an ACL cannot be used.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum AclError {
    /// No tar writes such a rule.
    #[error("its ACL has the invalid rule {0:.100?}")]
    InvalidRule(String),
    /// Only the host that has written the archive knows the number of this user or group.
    #[error(
        "its ACL has only the name of {0:.100?}, and no number: create the archive with `tar --acls --xattrs`"
    )]
    UnknownName(String),
}

/// With users and groups by number. `None` unless `attribute` is an ACL.
pub(crate) fn to_text(attribute: &[u8]) -> Option<String> {
    let (rules, []) = attribute.strip_prefix(&VERSION)?.as_chunks::<8>() else { return None };
    let format_rule = |&[tag_low, tag_high, bits, _, id @ ..]: &[u8; 8]| {
        let (_, word, has_id) = TAGS.iter().find(|it| it.0 == u16::from_le_bytes([tag_low, tag_high]))?;
        let id = if *has_id { u32::from_le_bytes(id).to_string() } else { String::new() };
        let letters = PERMISSIONS.map(|(bit, letter)| if u16::from(bits) & bit == 0 { '-' } else { letter });
        Some(format!("{word}:{id}:{}\n", String::from_iter(letters)))
    };
    rules.iter().map(format_rule).collect()
}

/// The extended attribute for the text of GNU tar, bsdtar or star.
///
/// # Errors
/// If a rule is invalid, or has a name without a number.
pub fn parse_acl(text: &str) -> Result<Vec<u8>, AclError> {
    let lines = text.lines().map(|line| line.split_once('#').map_or(line, |(rules, _comment)| rules));
    let rules = lines.flat_map(|line| line.split(',')).map(str::trim).filter(|rule| !rule.is_empty());
    let mut rules = rules.map(parse_rule).collect::<Result<Vec<_>, _>>()?;
    // The kernel takes no other order.
    rules.sort_unstable();
    let mut attribute = VERSION.to_vec();
    for (tag, id, bits) in rules {
        attribute.extend([tag.to_le_bytes(), bits.to_le_bytes()].as_flattened());
        attribute.extend(id.to_le_bytes());
    }
    Ok(attribute)
}

/// Returns the tag, the ID and the permissions.
fn parse_rule(rule: &str) -> Result<(u16, u32, u16), AclError> {
    let invalid = || AclError::InvalidRule(rule.to_owned());
    let (word, name, letters) = match Vec::from_iter(rule.split(':'))[..] {
        [word, letters] => (word, "", letters),
        // bsdtar and star add the number to the name.
        [word, name, letters] | [word, _, letters, name] => (word, name, letters),
        _ => return Err(invalid()),
    };
    let is_tag = |it: &&(u16, &str, bool)| (word == it.1 || word == &it.1[..1]) && it.2 != name.is_empty();
    let (tag, ..) = TAGS.iter().find(is_tag).ok_or_else(invalid)?;
    let id = match name {
        "" => NO_ID,
        "root" => 0,
        name => name.parse().map_err(|_| AclError::UnknownName(name.to_owned()))?,
    };
    let mut bits = 0;
    for letter in letters.chars().filter(|letter| *letter != '-') {
        bits |= PERMISSIONS.iter().find(|it| it.1 == letter).ok_or_else(invalid)?.0;
    }
    Ok((*tag, id, bits))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_texts_of_all_tars_give_the_same_acl() {
        let plain = "user::rw-\nuser:7:rwx\nuser:70000:r--\ngroup::r--\ngroup:0:--x\nmask::r-x\nother::---\n";
        for text in [
            plain,
            "user::rw-\nuser:7:rwx\t#effective:r-x\nuser:70000:r--\ngroup::r--\ngroup:root:--x\nmask::r-x\nother::---",
            "user::rw-,group::r--,other::---,user:ann:r--:70000,user:lp:rwx:7,g:0:x,mask:r-x",
        ] {
            assert_eq!(to_text(&parse_acl(text).expect("valid")).as_deref(), Some(plain), "{text}");
        }
        assert_eq!(parse_acl("user:ann:r--"), Err(AclError::UnknownName("ann".to_owned())));
        for rule in ["user", "mask:7:r--", "owner::r--", "user::rwz"] {
            assert_eq!(parse_acl(rule), Err(AclError::InvalidRule(rule.to_owned())));
        }
    }
}
