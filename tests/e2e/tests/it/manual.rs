//! Pages of the manual, and the examples in them.

pub(crate) const INSTALL: &str = include_str!("../../../../docs/install.md");
pub(crate) const TUTORIAL: &str = include_str!("../../../../docs/tutorial.md");

/// Returns the code blocks of one language.
pub(crate) fn blocks<'a>(text: &'a str, language: &str) -> Vec<&'a str> {
    let blocks = text.split("```").skip(1).step_by(2);
    let code = |block: &'a str| block.strip_prefix(language)?.strip_prefix('\n');
    blocks.filter_map(code).collect()
}

/// Returns the first code block of a page that contains some words.
pub(crate) fn example<'a>(page: &'a str, words: &str) -> &'a str {
    let mut blocks = page.split("```").skip(1).step_by(2);
    let block = blocks.find(|block| block.contains(words));
    let block = block.unwrap_or_else(|| panic!("no example contains {words:?}"));
    block.split_once('\n').unwrap().1
}
