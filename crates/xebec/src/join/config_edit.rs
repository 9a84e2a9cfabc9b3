//! Sets keys in the text of a TOML file, and keeps its comments and other keys. Pure.

/// Sets a top-level key on the line that has it, or else on the line that has it commented out.
pub(super) fn set_key(text: &str, key: &str, value: &toml::Value) -> String {
    let assignment = format!("{key} = {value}");
    let mut lines: Vec<&str> = text.lines().collect();
    let find = |name: &str| {
        let mut top_level = lines.iter().take_while(|line| !line.trim_start().starts_with('['));
        top_level.position(|line| line.split_once('=').is_some_and(|(left, _)| left.trim() == name))
    };
    match find(key).or_else(|| find(&format!("#{key}"))) {
        Some(index) => lines[index] = &assignment,
        None => lines.insert(0, &assignment),
    }
    lines.join("\n") + "\n"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_top_level_key_changes() {
        let set = |text| set_key(text, "name", &"b".into());
        assert_eq!(set("# Why.\r\n#name = 'a'\r\n"), "# Why.\nname = \"b\"\n");
        assert_eq!(set("#name = 'a'\n name='c'\n"), "#name = 'a'\nname = \"b\"\n");
        assert_eq!(set("[labels]\nname = 'a'"), "name = \"b\"\n[labels]\nname = 'a'\n");
    }
}
