//! Keeps the inline passwords beside a changed value out of its diff.

/// Drops all unchanged lines of a file's diff.
pub(super) fn without_context(diff: &str) -> String {
    let mut lines = diff.split_inclusive('\n');
    let mut text = String::from_iter(lines.by_ref().take(2));
    let (mut old, mut new) = (0_usize, 0_usize);
    let is_change = |line: &str| line.starts_with(['-', '+', '\\']);
    for run in Vec::from_iter(lines).chunk_by(|a, b| is_change(a) && is_change(b)) {
        let [removed, added] =
            ['-', '+'].map(|sign| run.iter().filter(|it| it.starts_with(sign)).count());
        match run[0].chars().next() {
            Some('@') => {
                let start = |sign| {
                    run[0]
                        .split(sign)
                        .nth(1)?
                        .split([',', ' '])
                        .next()?
                        .parse()
                        .ok()
                };
                (old, new) = (start('-').unwrap_or(1), start('+').unwrap_or(1));
            }
            Some(' ') => (old, new) = (old + 1, new + 1),
            Some('-' | '+') => {
                // An empty range names the line before it.
                let range = |start: usize, count| {
                    format!("{},{count}", start.saturating_sub(usize::from(count == 0)))
                };
                text += &format!(
                    "@@ -{} +{} @@\n{}",
                    range(old, removed),
                    range(new, added),
                    run.concat()
                );
                (old, new) = (old + removed, new + added);
            }
            Some('\\') => {}
            _ => text += run[0],
        }
    }
    text
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_password_beside_a_change_is_not_shown() {
        let diff = "--- a/v\n+++ b/v\n@@ -4,2 +4,3 @@\n-a: 1\n+a: 2\n dbPassword: heron\n+b: 3\n";
        assert_eq!(
            super::without_context(diff),
            "--- a/v\n+++ b/v\n@@ -4,1 +4,1 @@\n-a: 1\n+a: 2\n@@ -5,0 +6,1 @@\n+b: 3\n"
        );
    }
}
