//! The PAX records of an entry: what its header has no room for, under the keys of GNU tar. Pure.

use xebec_node_rpc::v1::ExtendedAttribute;

use crate::acl::{self, ACL_KINDS};

#[derive(Default)]
pub(super) struct PaxRecords(pub(super) Vec<u8>);

impl PaxRecords {
    pub(super) fn add(&mut self, key: &[u8], value: &[u8]) {
        // The length counts its own digits, a space, `=` and a line feed.
        let rest_bytes = key.len() + value.len() + 3;
        let with_digits = |length: usize| rest_bytes + length.to_string().len();
        let length = with_digits(with_digits(rest_bytes));
        self.0.extend([length.to_string().as_bytes(), b" ", key, b"=", value, b"\n"].concat());
    }

    /// An ACL is added as text too, which is the form that `tar --acls` reads.
    pub(super) fn add_attribute(&mut self, ExtendedAttribute { name, value }: &ExtendedAttribute) {
        let mut key = b"SCHILY.xattr.".to_vec();
        for byte in name {
            match byte {
                b'%' => key.extend(b"%25"),
                b'=' => key.extend(b"%3D"),
                _ => key.push(*byte),
            }
        }
        self.add(&key, value);
        if let Some(kind) = ACL_KINDS.iter().find(|kind| kind.attribute.as_bytes() == &name[..])
            && let Some(text) = acl::to_text(value)
        {
            self.add(kind.record.as_bytes(), text.as_bytes());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_record_begins_with_its_whole_length() {
        for value_bytes in 0..1100 {
            let mut records = PaxRecords::default();
            records.add(b"k", &vec![b'v'; value_bytes]);
            assert!(records.0.starts_with(format!("{} k=", records.0.len()).as_bytes()), "{value_bytes}");
        }
    }
}
