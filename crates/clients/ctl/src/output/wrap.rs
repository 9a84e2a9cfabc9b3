//! Wraps text at words to the width of the terminal. Commands in backticks are not wrapped, so that they can
//! be copied.

use textwrap::{Options, WordSeparator, WordSplitter, WrapAlgorithm};

/// Narrower text is not wrapped.
const MIN_TEXT_COLUMNS: usize = 20;
/// Replaces spaces where no line may break.
const NON_BREAKING_SPACE: char = '\u{a0}';

/// Wraps text to this width. Without a width, returns it unchanged.
pub(crate) fn wrap_text(text: &str, columns: Option<usize>) -> String {
    wrap_indented(text, 0, columns)
}

/// Wraps text and indents all lines except the first.
pub(crate) fn wrap_indented(text: &str, indent: usize, columns: Option<usize>) -> String {
    let Some(columns) = columns.filter(|columns| *columns >= indent + MIN_TEXT_COLUMNS) else {
        return text.to_owned();
    };
    let indent = " ".repeat(indent);
    let options = Options::new(columns)
        .subsequent_indent(&indent)
        .break_words(false)
        .word_separator(WordSeparator::AsciiSpace)
        .word_splitter(WordSplitter::NoHyphenation)
        .wrap_algorithm(WrapAlgorithm::FirstFit);
    textwrap::fill(&protect_commands(text), options).replace(NON_BREAKING_SPACE, " ")
}

fn protect_commands(text: &str) -> String {
    let spans = text.split('`').enumerate();
    let spans = spans.map(|(index, span)| match index % 2 {
        0 => span.to_owned(),
        _ => span.replace(' ', &NON_BREAKING_SPACE.to_string()),
    });
    spans.collect::<Vec<_>>().join("`")
}

#[cfg(test)]
mod tests {
    use expect_test::expect;

    use super::*;

    #[test]
    fn wraps_between_words_but_not_inside_commands() {
        let text =
            "Pod web-66f7d84b7d-2vsl8 is not ready; see what it waits for by `xctl logs web -c web -n shop`.";
        expect![[r"
            Pod web-66f7d84b7d-2vsl8 is not
            ready; see what it waits for by
            `xctl logs web -c web -n shop`."]]
        .assert_eq(&wrap_text(text, Some(32)));
        assert_eq!(wrap_text(text, None), text);
        assert_eq!(wrap_text(text, Some(3)), text, "too narrow to wrap");
    }

    #[test]
    fn indents_continuation_lines() {
        let line = wrap_indented("  get   Show objects of any kind", 8, Some(28));
        assert_eq!(line, "  get   Show objects of any\n        kind");
    }
}
