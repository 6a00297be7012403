//! The query parameters of a request, as the API server reads them with Go's `net/url`. Pure.

use std::collections::BTreeMap;

/// Go ignores a whole query with more pairs than this, empty ones included.
const MAX_PAIRS: usize = 10_000;

/// The first value of each parameter.
#[derive(Default)]
pub(crate) struct Parameters {
    values: BTreeMap<String, String>,
    /// The query has too many pairs and is ignored. An API server that was built with an older Go has read it.
    pub(crate) exceeds_limit: bool,
}

impl Parameters {
    /// Reads the query of a request URI. A pair with a semicolon or an invalid escape is dropped.
    pub(crate) fn of(uri: &str) -> Self {
        let (_, query) = uri.split_once('?').unwrap_or_default();
        let mut parameters = Self {
            exceeds_limit: query.split('&').nth(MAX_PAIRS).is_some(),
            ..Self::default()
        };
        if !parameters.exceeds_limit {
            let pairs = query.split('&').filter(|pair| is_valid(pair));
            for (key, value) in pairs.flat_map(|pair| url::form_urlencoded::parse(pair.as_bytes()))
            {
                let entry = parameters.values.entry(key.into_owned());
                entry.or_insert_with(|| value.into_owned());
            }
        }
        parameters
    }

    pub(crate) fn get(&self, name: &str) -> Option<&str> {
        self.values.get(name).map(String::as_str)
    }
}

fn is_valid(pair: &str) -> bool {
    let starts_with_hex = |rest: &str| {
        let digits = rest.as_bytes().get(..2);
        digits.is_some_and(|digits| digits.iter().all(u8::is_ascii_hexdigit))
    };
    !pair.contains(';') && pair.split('%').skip(1).all(starts_with_hex)
}
