//! Checks that each relative link in a Markdown file leads to a file and a heading that exist, and that the
//! manual's index lists every page.

use std::collections::BTreeSet;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use cargo_metadata::Metadata;
use pulldown_cmark::{Event, Options, Parser, Tag, TagEnd};
use walkdir::{DirEntry, WalkDir};

use super::fail_if_any;

/// Checks every Markdown file of the checkout.
///
/// # Errors
/// Lists each broken link and each page that the index lacks.
pub(super) fn check(metadata: &Metadata) -> Result<()> {
    fail_if_any(find_violations(metadata.workspace_root.as_std_path())?)
}

fn find_violations(root: &Path) -> Result<Vec<String>> {
    let manual = root.join("docs");
    let mut violations = Vec::new();
    let index = manual.join("README.md");
    let listed: BTreeSet<PathBuf> = read_page(&index)?.links.iter().map(|link| manual.join(link)).collect();
    let is_source = |entry: &DirEntry| entry.file_name() != "target" && entry.file_name() != ".git";
    for entry in WalkDir::new(root).sort_by_file_name().into_iter().filter_entry(is_source) {
        let path = entry?.into_path();
        if path.extension().is_none_or(|extension| extension != "md") {
            continue;
        }
        let name = path.strip_prefix(root)?.display();
        if path.starts_with(&manual) && path != index && !listed.contains(&path) {
            violations.push(format!("{name}: add this page to docs/README.md"));
        }
        for link in read_page(&path)?.links {
            if !leads_somewhere(&path, &link)? {
                violations.push(format!("{name}: the link to {link} leads nowhere"));
            }
        }
    }
    Ok(violations)
}

fn leads_somewhere(page: &Path, link: &str) -> Result<bool> {
    let (file, anchor) = link.split_once('#').unwrap_or((link, ""));
    let target = if file.is_empty() { page.to_owned() } else { page.with_file_name(file) };
    Ok(target.exists() && (anchor.is_empty() || read_page(&target)?.anchors.contains(anchor)))
}

#[derive(Default)]
struct MarkdownPage {
    /// The targets of its relative links.
    links: Vec<String>,
    anchors: BTreeSet<String>,
}

fn read_page(path: &Path) -> Result<MarkdownPage> {
    let text = fs::read_to_string(path).with_context(|| format!("cannot read {}", path.display()))?;
    let mut page = MarkdownPage::default();
    let mut heading = String::new();
    for event in Parser::new_ext(&text, Options::ENABLE_TABLES) {
        match event {
            Event::Start(Tag::Link { dest_url, .. }) if !dest_url.contains(':') => {
                page.links.push(dest_url.into_string());
            }
            Event::Start(Tag::Heading { .. }) => heading.clear(),
            Event::Text(text) | Event::Code(text) => heading.push_str(&text),
            Event::End(TagEnd::Heading(_)) => page.anchors.extend([anchor_of(&heading)]),
            _ => {}
        }
    }
    Ok(page)
}

/// The anchor that the common renderers give a heading.
fn anchor_of(heading: &str) -> String {
    let mut anchor = heading.to_lowercase().replace(' ', "-");
    anchor.retain(|c| c.is_alphanumeric() || c == '-' || c == '_');
    anchor
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn broken_links_and_unlisted_pages_are_reported() {
        let root = tempfile::tempdir().expect("a folder");
        fs::create_dir(root.path().join("docs")).expect("it is created");
        for (name, text) in [
            ("README", "[a](a.md) [web](https://example.com/x.md) `[code](gone.md)`"),
            ("a", "## The host's `x.y`\n\n[1](#the-hosts-xy) [2](#gone) [3](../docs) [4](gone.md)"),
            ("b", "| x |\n|---|\n| [1](a.md#the-hosts-xy) [2](a.md#x) |"),
        ] {
            fs::write(root.path().join(format!("docs/{name}.md")), text).expect("it is written");
        }
        assert_eq!(
            find_violations(root.path()).expect("the files are readable"),
            [
                "docs/a.md: the link to #gone leads nowhere",
                "docs/a.md: the link to gone.md leads nowhere",
                "docs/b.md: add this page to docs/README.md",
                "docs/b.md: the link to a.md#x leads nowhere",
            ]
        );
    }
}
