//! Decides whether an address that an allowed chart source names may be requested. It makes no request.

use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr};

use reqwest::Url;

/// The metadata services of clouds that are not link-local.
const METADATA_V4: [Ipv4Addr; 2] = [
    Ipv4Addr::new(100, 100, 100, 200),
    Ipv4Addr::new(168, 63, 129, 16),
];
const METADATA_V6: Ipv6Addr = Ipv6Addr::new(0xfd00, 0xec2, 0, 0, 0, 0, 0, 0x254);

/// How close to the operator an address is.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Reach {
    Public,
    Private,
    Loopback,
    LinkLocal,
}

/// Returns why `from` may not lead to `to`, which resolves to `addresses`. `source` are those of the allowed source.
pub(crate) fn objection(
    source: &[SocketAddr],
    from: &Url,
    to: &Url,
    addresses: &[SocketAddr],
) -> Option<&'static str> {
    let reach_of = |address: &SocketAddr| reach(address.ip());
    let allowed = source.iter().map(reach_of).min().unwrap_or(Reach::Public);
    match addresses.iter().map(reach_of).max() {
        _ if !matches!(
            (from.scheme(), to.scheme()),
            (_, "https") | ("http", "http")
        ) =>
        {
            Some("it does not use HTTPS")
        }
        None => Some("its name cannot be resolved"),
        Some(Reach::LinkLocal) => Some("its address is link-local"),
        Some(reach) => (reach > allowed).then_some("its address is private"),
    }
}

fn reach(address: IpAddr) -> Reach {
    match address.to_canonical() {
        address if address.is_loopback() || address.is_unspecified() => Reach::Loopback,
        IpAddr::V4(v4) if v4.is_link_local() || METADATA_V4.contains(&v4) => Reach::LinkLocal,
        // Clusters also use the shared, benchmarking and reserved ranges.
        IpAddr::V4(v4)
            if v4.is_private()
                || matches!(
                    v4.octets(),
                    [0 | 224..=255, ..] | [100, 64..=127, ..] | [192, 0, 0, _] | [198, 18 | 19, ..]
                ) =>
        {
            Reach::Private
        }
        IpAddr::V4(_) => Reach::Public,
        IpAddr::V6(v6) if v6.is_unicast_link_local() || v6 == METADATA_V6 => Reach::LinkLocal,
        IpAddr::V6(v6) => match v6.octets() {
            // NAT64 and 6to4 carry an IPv4 address.
            [0, 0x64, 0xff, 0x9b, .., a, b, c, d] | [0x20, 0x02, a, b, c, d, ..] => {
                reach([a, b, c, d].into())
            }
            [0x20..=0x3f, ..] => Reach::Public,
            _ => Reach::Private,
        },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_source_leads_no_closer_to_the_operator_and_keeps_tls() {
        let resolved = |list: &str| {
            Vec::from_iter(
                list.split_whitespace()
                    .map(|ip| SocketAddr::new(ip.parse().unwrap(), 443)),
            )
        };
        let [secure, plain] =
            ["https://a.example", "http://b.example"].map(|url| Url::parse(url).unwrap());
        for (source, named, is_followed) in [
            ("203.0.113.1", "203.0.113.2 2001:db8::1", true),
            ("203.0.113.1", "203.0.113.2 10.0.0.1", false),
            ("203.0.113.1", "::ffff:127.0.0.1", false),
            ("203.0.113.1", "64:ff9b::a00:1", false),
            ("203.0.113.1", "100.64.0.1", false),
            ("203.0.113.1", "", false),
            ("203.0.113.1 10.0.0.1", "10.0.0.2", false),
            ("10.0.0.1", "fd00::1", true),
            ("10.0.0.1", "0.0.0.0", false),
            ("127.0.0.1", "127.0.0.2", true),
            ("169.254.1.1", "169.254.1.2", false),
            ("127.0.0.1", "fe80::1", false),
        ] {
            let follows =
                |from, to| objection(&resolved(source), from, to, &resolved(named)).is_none();
            assert_eq!(
                [
                    follows(&secure, &secure),
                    follows(&plain, &plain),
                    follows(&secure, &plain)
                ],
                [is_followed, is_followed, false],
                "{source} to {named}"
            );
        }
    }
}
