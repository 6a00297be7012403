//! Parses and validates the query parameters of get, list and watch.

use std::time::Duration;

use url::form_urlencoded;

use crate::paging::Continue;
use crate::selector::{FieldSelector, LabelSelector, parse_labels};
use crate::status::{Cause, Status};

/// The parsed and validated query of a get, list or watch.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ListOptions {
    /// The label selector.
    pub labels: LabelSelector,
    /// The field selector.
    pub fields: FieldSelector,
    /// The resource version constraint.
    pub freshness: Freshness,
    /// Whether a stream of changes is asked for.
    pub watch: bool,
    /// Whether a watch begins with the existing objects, if the query says.
    pub initial_events: Option<bool>,
    /// Whether a watch may send bookmarks.
    pub bookmarks: bool,
    /// The timeout of a watch.
    pub timeout: Option<Duration>,
    /// The maximum number of objects per page.
    pub limit: Option<usize>,
    /// The continue token.
    pub after: Option<Continue>,
    /// How much of each object a table row carries.
    pub include_object: IncludeObject,
    /// Whether the answer is indented for people.
    pub pretty: bool,
}

/// The resource version constraint of a read.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Freshness {
    /// The latest version.
    #[default]
    Any,
    /// Not older than this version.
    NotOlderThan(u64),
    /// Exactly this version.
    Exact(u64),
}

/// How much of each object a table row carries.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum IncludeObject {
    /// Nothing.
    None,
    /// The metadata.
    #[default]
    Metadata,
    /// The whole object.
    Object,
}

impl ListOptions {
    /// Parses a query string.
    pub fn parse(query: &str) -> Result<Self, Status> {
        let pairs: Vec<(String, String)> = form_urlencoded::parse(query.as_bytes())
            .into_owned()
            .collect();
        let get = |name: &str| {
            pairs
                .iter()
                .find(|(key, _)| key == name)
                .map(|(_, value)| value.as_str())
                .unwrap_or("")
        };
        let present = |name: &str| pairs.iter().any(|(key, _)| key == name);
        for number in ["limit", "timeoutSeconds"] {
            if !get(number).is_empty() && get(number).parse::<i64>().is_err() {
                return Err(Status::bad_request(format!(
                    "the query parameter {number} has the value {:?}, which is not an integer",
                    get(number)
                )));
            }
        }
        let watch = truth(present("watch"), get("watch"));
        if watch {
            check_watch_rules(&get, &present)?;
        } else {
            check_rules(&get, &present)?;
        }
        let after = match get("continue") {
            token if watch || token.is_empty() => None,
            _ if !["", "0"].contains(&get("resourceVersion")) => {
                return Err(Status::bad_request(
                    "resourceVersion cannot be used with continue",
                ));
            }
            token => Some(Continue::decode(token)?),
        };
        let positive = |name: &str| get(name).parse::<u64>().ok().filter(|number| *number > 0);
        let flag = |name: &str| truth(present(name), get(name));
        Ok(Self {
            labels: parse_labels(get("labelSelector"))
                .map_err(|error| Status::bad_request(error.to_string()))?,
            fields: FieldSelector::parse(get("fieldSelector"))
                .map_err(|error| Status::bad_request(error.to_string()))?,
            freshness: freshness(get("resourceVersion"), get("resourceVersionMatch"))?,
            watch,
            initial_events: present("sendInitialEvents").then(|| flag("sendInitialEvents")),
            bookmarks: flag("allowWatchBookmarks"),
            timeout: positive("timeoutSeconds").map(Duration::from_secs),
            limit: positive("limit").and_then(|limit| usize::try_from(limit).ok()),
            after,
            include_object: include_object(get("includeObject"))?,
            pretty: truth(present("pretty"), get("pretty")),
        })
    }
}

/// A parameter without a value counts as set, and anything but `false` and `0` as true.
fn truth(present: bool, value: &str) -> bool {
    present && !(value.eq_ignore_ascii_case("false") || value == "0")
}

fn include_object(text: &str) -> Result<IncludeObject, Status> {
    match text {
        "" | "Metadata" => Ok(IncludeObject::Metadata),
        "None" => Ok(IncludeObject::None),
        "Object" => Ok(IncludeObject::Object),
        other => Err(Status::bad_request(format!(
            "unrecognized includeObject value: {other:?}"
        ))),
    }
}

fn freshness(version: &str, matching: &str) -> Result<Freshness, Status> {
    if version.is_empty() || version == "0" {
        return Ok(Freshness::Any);
    }
    let number = version.parse::<u64>().map_err(|_| {
        Status::bad_request(format!(
            "invalid resource version {version:?}: not an integer"
        ))
    })?;
    Ok(if matching == "Exact" {
        Freshness::Exact(number)
    } else {
        Freshness::NotOlderThan(number)
    })
}

fn check_watch_rules<'a>(
    get: &impl Fn(&str) -> &'a str,
    present: &impl Fn(&str) -> bool,
) -> Result<(), Status> {
    let problem = match (present("sendInitialEvents"), get("resourceVersionMatch")) {
        (true, "NotOlderThan") | (false, "") => return Ok(()),
        (true, _) => "sendInitialEvents needs resourceVersionMatch NotOlderThan",
        (false, _) => "a watch can use resourceVersionMatch only with sendInitialEvents",
    };
    let cause = Cause::new("FieldValueForbidden", "resourceVersionMatch", problem);
    Err(Status::invalid_list_options(vec![cause]))
}

fn check_rules<'a>(
    get: &impl Fn(&str) -> &'a str,
    present: &impl Fn(&str) -> bool,
) -> Result<(), Status> {
    let (matching, version) = (get("resourceVersionMatch"), get("resourceVersion"));
    let mut causes = Vec::new();
    if !matching.is_empty() {
        let mut refuse = |reason: &'static str, why: &str| {
            causes.push(Cause::new(reason, "resourceVersionMatch", why));
        };
        if version.is_empty() {
            refuse(
                "FieldValueForbidden",
                "resourceVersionMatch needs resourceVersion",
            );
        }
        if !get("continue").is_empty() {
            refuse(
                "FieldValueForbidden",
                "resourceVersionMatch cannot be used with continue",
            );
        }
        if !["Exact", "NotOlderThan"].contains(&matching) {
            refuse(
                "FieldValueNotSupported",
                "supported values: \"Exact\", \"NotOlderThan\"",
            );
        }
        if matching == "Exact" && version == "0" {
            refuse(
                "FieldValueForbidden",
                "resourceVersionMatch Exact needs a version above 0",
            );
        }
    }
    if present("sendInitialEvents") {
        causes.push(Cause::new(
            "FieldValueForbidden",
            "sendInitialEvents",
            "sendInitialEvents cannot be used with a list",
        ));
    }
    if causes.is_empty() {
        Ok(())
    } else {
        Err(Status::invalid_list_options(causes))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queries_of_real_clients_are_read() {
        let options = ListOptions::parse("limit=500").unwrap();
        assert_eq!(options.limit, Some(500));
        assert_eq!(ListOptions::parse("limit=0"), Ok(ListOptions::default()));
        let options = ListOptions::parse(
            "fieldSelector=metadata.name%3Dx&limit=500&resourceVersion=0&includeObject=Object",
        )
        .unwrap();
        assert_eq!(options.fields.required("metadata.name"), Some("x"));
        assert_eq!(options.freshness, Freshness::Any);
        assert_eq!(options.include_object, IncludeObject::Object);
        assert!(
            ListOptions::parse("watch=true&resourceVersion=12")
                .unwrap()
                .watch
        );
        assert!(!ListOptions::parse("watch=0").unwrap().watch);
        let exact = ListOptions::parse("resourceVersion=7&resourceVersionMatch=Exact").unwrap();
        assert_eq!(exact.freshness, Freshness::Exact(7));
    }

    #[test]
    fn bad_queries_are_refused_with_the_right_code() {
        for (query, code) in [
            ("limit=many", 400),
            ("timeoutSeconds=x", 400),
            ("labelSelector=a%20b", 400),
            ("fieldSelector=name", 400),
            ("resourceVersion=abc", 400),
            ("continue=eyJ9", 400),
            ("includeObject=Bogus", 400),
            ("resourceVersionMatch=Exact", 422),
            ("resourceVersion=0&resourceVersionMatch=Exact", 422),
            ("resourceVersion=1&resourceVersionMatch=Roughly", 422),
            (
                "resourceVersion=1&resourceVersionMatch=Exact&continue=x",
                422,
            ),
            ("sendInitialEvents=true", 422),
            ("watch=true&sendInitialEvents=true", 422),
            ("watch=true&resourceVersionMatch=NotOlderThan", 422),
        ] {
            assert_eq!(
                ListOptions::parse(query).unwrap_err().code(),
                code,
                "{query}"
            );
        }
    }
}
