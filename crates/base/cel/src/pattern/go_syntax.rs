//! Rewrites a regular expression from Go's syntax to that of the `regex` crate.
//!
//! In Go, `\d`, `\w`, `\s` and `\b` are ASCII, a brace that starts no repetition is a literal, group
//! names may repeat, and classes neither nest nor have set operators.

/// The same expression for `regex`. Mistakes are left for `regex` to report.
pub(super) fn translate(mut rest: &str) -> String {
    let mut output = String::new();
    while let Some(next) = take_char(&mut rest) {
        match next {
            '\\' => translate_escape(&mut rest, &mut output),
            '[' => translate_class(&mut rest, &mut output),
            '{' if !starts_with_counts(rest) => output.push_str(r"\{"),
            '(' => {
                rest = skip_group_name(rest).unwrap_or(rest);
                output.push('(');
            }
            _ => output.push(next),
        }
    }
    output
}

fn take_char(rest: &mut &str) -> Option<char> {
    let next = rest.chars().next()?;
    *rest = &rest[next.len_utf8()..];
    Some(next)
}

fn take_until<'s>(rest: &mut &'s str, end: &str) -> &'s str {
    let (taken, after) = rest.split_once(end).unwrap_or((rest, ""));
    *rest = after;
    taken
}

fn skip_group_name(text: &str) -> Option<&str> {
    let name = text.strip_prefix("?P<").or_else(|| text.strip_prefix("?<"))?;
    name.trim_start_matches(|c: char| c.is_ascii_alphanumeric() || c == '_').strip_prefix('>')
}

/// Whether the text starts like `2}`, `2,}` or `2,3}`.
fn starts_with_counts(text: &str) -> bool {
    let is_digit = |c: char| c.is_ascii_digit();
    let rest = text.trim_start_matches(is_digit);
    rest.len() < text.len()
        && rest.strip_prefix(',').unwrap_or(rest).trim_start_matches(is_digit).starts_with('}')
}

fn translate_escape(rest: &mut &str, output: &mut String) {
    let Some(letter) = take_char(rest) else { return output.push('\\') };
    match letter {
        'd' => output.push_str("[0-9]"),
        'D' => output.push_str("[^0-9]"),
        'w' => output.push_str("[0-9A-Za-z_]"),
        'W' => output.push_str("[^0-9A-Za-z_]"),
        's' => output.push_str(r"[\t\n\f\r ]"),
        'S' => output.push_str(r"[^\t\n\f\r ]"),
        'b' | 'B' => output.push_str(&format!(r"(?-u:\{letter})")),
        '<' | '>' => output.push(letter),
        'Q' => output.push_str(&regex::escape(take_until(rest, r"\E"))),
        'p' if rest.starts_with("{^") => output.push_str(&format!(r"\P{{{}}}", &take_until(rest, "}")[2..])),
        'p' | 'P' | 'x' if rest.starts_with('{') => {
            output.push_str(&format!(r"\{letter}{}}}", take_until(rest, "}")))
        }
        'p' | 'P' => output.extend(['\\', letter].into_iter().chain(take_char(rest))),
        'x' => output.extend(['\\', letter].into_iter().chain(take_char(rest)).chain(take_char(rest))),
        _ => output.extend(['\\', letter]),
    }
}

fn translate_class(rest: &mut &str, output: &mut String) {
    output.push('[');
    if rest.starts_with('^') {
        output.extend(take_char(rest));
    }
    while !rest.is_empty() {
        if translate_member(rest, output) && rest.starts_with('-') && !rest.starts_with("-]") {
            output.extend(take_char(rest));
            translate_member(rest, output);
        }
        if rest.starts_with(']') {
            return output.extend(take_char(rest));
        }
    }
}

/// Returns whether the member is one character, which can start a range.
fn translate_member(rest: &mut &str, output: &mut String) -> bool {
    let is_name = |c: char| c.is_ascii_lowercase() || c == '^';
    if rest.strip_prefix("[:").is_some_and(|name| name.trim_start_matches(is_name).starts_with(":]")) {
        output.extend([take_until(rest, "]"), "]"]);
        return false;
    }
    let next = take_char(rest);
    let is_class = next == Some('\\') && rest.starts_with(['d', 'D', 'w', 'W', 's', 'S', 'p', 'P']);
    match next {
        Some('\\') => translate_escape(rest, output),
        Some(special @ ('[' | ']' | '&' | '~' | '-' | '^')) => output.extend(['\\', special]),
        _ => output.extend(next),
    }
    !is_class
}

#[cfg(test)]
mod tests {
    use crate::{CostBudget, REQUEST_BUDGET};

    #[test]
    fn patterns_mean_what_they_mean_in_go() {
        for (pattern, matching, other) in [
            (r"^\d\w\s\b", "1a b", "١a b"),
            (r"^[\w-.]+$", "a-.", "é"),
            (r"^{{.*}}a{2}b{,1}$", "{{x}}aab{,1}", "{{x}}aab"),
            (r"^[][a&&~~]+$", "][a&~", "b"),
            (r"^[+--a-c-e]+$", ",-be", "d"),
            (r"^\<\Q.*\E\>\/\_$", "<.*>/_", "<a>/_"),
            (r"^[[:alpha:]\x30-\x{32}-]\p{^L}\pL$", "11é", "31é"),
            (r"^(?P<a>x)|(?P<a>y)$", "y", "z"),
            (r"^[\p{L}\p{N}]{1,256}$", "é1", "-"),
        ] {
            let mut budget = CostBudget::new(REQUEST_BUDGET);
            assert_eq!(budget.is_match(pattern, matching), Ok(true), "{pattern}");
            assert_eq!(budget.is_match(pattern, other), Ok(false), "{pattern}");
        }
    }
}
