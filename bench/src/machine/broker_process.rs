//! The broker's process, if it runs on this machine and we have permission to inspect it.
//!
//! A listening socket has an inode in `/proc/net/tcp`, and the process that owns the socket has a
//! descriptor with that inode. Only root can read the descriptors of other users' processes. If the
//! process is not found, the result omits the broker's resource usage.

use std::fs;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs};

use super::Usage;

/// The state of a listening socket.
const LISTEN: &str = "0A";

/// A broker on this machine.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct BrokerProcess {
    /// The process ID.
    pub pid: u32,
    /// The program's name.
    pub name: String,
}

impl BrokerProcess {
    /// Returns the process that listens at this address, if the address belongs to this machine.
    pub fn at(host: &str, port: u16) -> Option<Self> {
        let wanted: Vec<IpAddr> =
            (host, port).to_socket_addrs().ok()?.map(|address| address.ip()).collect();
        let inode = ["/proc/net/tcp", "/proc/net/tcp6"].into_iter().find_map(|file| {
            let table = fs::read_to_string(file).ok()?;
            listeners(&table).find_map(|(at, inode)| {
                let serves = at.ip().is_unspecified() || wanted.contains(&at.ip().to_canonical());
                (at.port() == port && serves).then_some(inode)
            })
        })?;
        // A wildcard socket matches any address above, so check that the address belongs to this
        // machine.
        let is_local = wanted.iter().any(|ip| std::net::UdpSocket::bind((*ip, 0)).is_ok());
        let pid = is_local.then(|| socket_owner(inode)).flatten()?;
        let name = fs::read_to_string(format!("/proc/{pid}/comm")).unwrap_or_default();
        Some(Self { pid, name: name.trim().to_owned() })
    }

    /// Returns the resources used since the process began, or `None` if it has ended.
    pub fn usage(&self) -> Option<Usage> {
        Usage::of(&self.pid.to_string())
    }
}

/// Returns the listening sockets in a table such as `/proc/net/tcp`, with their inodes.
fn listeners(table: &str) -> impl Iterator<Item = (SocketAddr, u64)> + '_ {
    table.lines().skip(1).filter_map(|line| {
        let fields: Vec<&str> = line.split_ascii_whitespace().collect();
        let [_, local, _, LISTEN, _, _, _, _, _, inode, ..] = fields.as_slice() else {
            return None;
        };
        Some((address(local)?, inode.parse().ok()?))
    })
}

/// Parses a hexadecimal address and port such as `0100007F:2384`. The address consists of 32-bit
/// words in the machine's byte order.
fn address(text: &str) -> Option<SocketAddr> {
    let (ip, port) = text.split_once(':')?;
    let port = u16::from_str_radix(port, 16).ok()?;
    let words: Option<Vec<[u8; 4]>> = (0..ip.len())
        .step_by(8)
        .map(|at| Some(u32::from_str_radix(ip.get(at..at + 8)?, 16).ok()?.to_ne_bytes()))
        .collect();
    let bytes = words?.concat();
    let ip = match (<[u8; 4]>::try_from(bytes.as_slice()), <[u8; 16]>::try_from(bytes.as_slice())) {
        (Ok(four), _) => IpAddr::from(Ipv4Addr::from(four)),
        (_, Ok(sixteen)) => IpAddr::from(Ipv6Addr::from(sixteen)),
        _ => return None,
    };
    Some(SocketAddr::new(ip.to_canonical(), port))
}

/// Returns the process that owns the socket with this inode.
fn socket_owner(inode: u64) -> Option<u32> {
    let wanted = format!("socket:[{inode}]");
    let holds = |pid: &u32| {
        let Ok(descriptors) = fs::read_dir(format!("/proc/{pid}/fd")) else { return false };
        let mut targets = descriptors.flatten().filter_map(|fd| fs::read_link(fd.path()).ok());
        targets.any(|target| target.as_os_str() == wanted.as_str())
    };
    let processes = fs::read_dir("/proc").ok()?.flatten();
    let mut pids = processes.filter_map(|entry| entry.file_name().to_str()?.parse().ok());
    pids.find(holds)
}

#[cfg(test)]
mod tests {
    use std::net::TcpListener;

    use super::*;

    #[test]
    fn tables_of_ipv4_and_ipv6_are_read() {
        let table = "  sl  local_address rem_address   st tx_queue rx_queue tr tm->when retrnsmt   uid  timeout inode\n\
             0: 0100007F:2384 00000000:0000 0A 00000000:00000000 00:00000000 00000000  1000        0 4711 1 0 100 0 0 10 0\n\
             1: 0100007F:2385 0100007F:2384 01 00000000:00000000 00:00000000 00000000  1000        0 4712 1 0 100 0 0 10 0\n\
             2: 0000000000000000FFFF00000100007F:0050 0:0 0A 0:0 0:0 0 0 0 4713 1 0\n";
        let all: Vec<_> = listeners(table).map(|(at, inode)| (at.to_string(), inode)).collect();
        assert_eq!(all, [("127.0.0.1:9092".into(), 4711), ("127.0.0.1:80".into(), 4713)]);
    }

    #[test]
    fn the_listening_process_is_found() {
        let listener = TcpListener::bind("127.0.0.1:0").expect("a free port");
        let port = listener.local_addr().expect("a bound listener").port();
        let found = BrokerProcess::at("127.0.0.1", port).expect("this process listens");
        assert_eq!(found.pid, std::process::id());
        assert!(found.usage().is_some());
        drop(listener);
        assert_eq!(BrokerProcess::at("127.0.0.1", port), None);
    }
}
