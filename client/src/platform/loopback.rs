//! The names and addresses of this machine.

use std::net::IpAddr;

/// Returns whether a host name or an IP address always refers to this machine (RFC 6761).
pub fn is_loopback(host: &str) -> bool {
    host.rsplit('.').next().is_some_and(|last| last.eq_ignore_ascii_case("localhost"))
        || host.parse().is_ok_and(|ip: IpAddr| ip.is_loopback())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_names_of_this_machine_are_loopback() {
        for host in ["localhost", "LocalHost", "a.localhost", "127.0.0.1", "127.8.8.8", "::1"] {
            assert!(is_loopback(host), "{host}");
        }
        for host in ["", "evil.example", "10.0.0.1", "localhost.evil.example", "notlocalhost"] {
            assert!(!is_loopback(host), "{host}");
        }
    }
}
