//! Readable descriptions of I/O errors.

use std::io;

use crate::tls;

/// Returns the operating system's message without the number that `io::Error` adds.
pub(super) fn describe(error: &io::Error) -> String {
    if let Some(reason) = tls::explain_error(error) {
        return reason;
    }
    match error.kind() {
        io::ErrorKind::UnexpectedEof => "the broker closed the connection".into(),
        io::ErrorKind::ConnectionRefused => "connection refused".into(),
        io::ErrorKind::HostUnreachable => "no route to the host".into(),
        io::ErrorKind::NetworkUnreachable => "the network is unreachable".into(),
        io::ErrorKind::TimedOut => "no response".into(),
        io::ErrorKind::ConnectionReset | io::ErrorKind::BrokenPipe => {
            "the broker reset the connection".into()
        }
        _ => {
            let message = error.to_string();
            let resolver = "failed to lookup address information: ";
            match message.strip_prefix(resolver) {
                Some(cause) => format!("the name does not resolve ({cause})"),
                None => message.split(" (os error").next().unwrap_or_default().to_owned(),
            }
        }
    }
}
