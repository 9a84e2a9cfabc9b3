//! Reads the little XML that S3 sends. Not every server uses the namespace on which `rusty_s3` insists.

use rusty_s3::actions::{ListObjectsV2, ListObjectsV2Response};

/// Reads a list in any namespace. Google's has one of its own.
pub(super) fn parse_list(xml: &str) -> Option<ListObjectsV2Response> {
    let (_attributes, content) = xml.split_once("<ListBucketResult")?.1.split_once('>')?;
    let xml = format!(r#"<ListBucketResult xmlns="http://s3.amazonaws.com/doc/2006-03-01/">{content}"#);
    ListObjectsV2::parse_response(&xml).ok()
}

/// The content of the first element with this name.
pub(super) fn element<'a>(xml: &'a str, name: &str) -> Option<&'a str> {
    elements(xml, name).into_iter().next()
}

/// The content of each element with this name.
pub(super) fn elements<'a>(xml: &'a str, name: &str) -> Vec<&'a str> {
    let end = format!("</{name}>");
    xml.split(&format!("<{name}>")).skip(1).filter_map(|rest| Some(rest.split_once(&end)?.0)).collect()
}

/// Whether a document lacks its end. HTTP does not show that if the server has announced no length.
pub(super) fn is_cut_off(text: &str) -> bool {
    let Some(declared) = text.trim_start().strip_prefix("<?xml") else { return false };
    let Some((root, content)) = declared.split_once('<').and_then(|(_, rest)| rest.split_once('>')) else {
        return true;
    };
    let name = root.split_whitespace().next().unwrap_or_default();
    let is_element = name.starts_with(char::is_alphabetic);
    is_element && !root.ends_with('/') && !content.contains(&format!("</{name}>"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_list_is_read_in_any_namespace() {
        for namespace in [" xmlns='http://doc.s3.amazonaws.com/2006-03-01'", ""] {
            let xml = format!(
                "<?xml version='1.0' encoding='UTF-8'?><ListBucketResult{namespace}><IsTruncated>false</IsTruncated>\
                 <Contents><Key>a&amp;b</Key><Generation>1</Generation></Contents></ListBucketResult>"
            );
            assert_eq!(parse_list(&xml).expect("a list").contents[0].key, "a&b");
        }
        assert!(parse_list("<html></html>").is_none());
    }

    #[test]
    fn every_cut_of_a_document_shows() {
        let xml = "<?xml version='1.0'?>\n<Result xmlns='a'><Key>k</Key></Result>";
        assert!(("<?xml".len()..xml.len()).all(|length| is_cut_off(&xml[..length])));
        for whole in [xml, "", "<html>", "<?xml version='1.0'?><Result xmlns='a'/>"] {
            assert!(!is_cut_off(whole), "{whole}");
        }
    }
}
