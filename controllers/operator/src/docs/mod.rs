//! Reference pages generated from the binary, so that they cannot drift from it.

mod flags;
mod metrics;

pub use flags::flags;
pub use metrics::metrics;

/// Escapes what would end a cell of a table.
fn cell(text: &str) -> String {
    text.replace('|', "\\|").replace('\n', " ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::flags::command;

    #[test]
    fn flags_page_lists_every_flag_and_its_default() {
        let page = flags();
        for argument in command()
            .get_arguments()
            .filter(|argument| argument.get_help_heading().is_some())
        {
            let name = argument.get_long().expect("every flag has a long name");
            assert!(page.contains(&format!("| `--{name}=")), "{name}");
            assert!(argument.get_help().is_some(), "{name} is not described");
        }
        assert!(page.contains("`8Mi`") && page.contains("REDIS_PASSWORD"));
        assert!(page.contains("| `--redis-addr=HOST:PORT` | none |"));
    }

    #[test]
    fn metrics_page_lists_type_and_labels() {
        let page = metrics().unwrap();
        assert!(
            page.contains("| `gitopsreverser_build_info` | gauge | `version`, `commit` |"),
            "{page}"
        );
    }
}
