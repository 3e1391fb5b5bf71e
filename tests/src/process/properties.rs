//! A `server.properties` file, for Apache Kafka as well as for our broker.

use super::free_port;
use std::collections::BTreeMap;
use std::net::{Ipv4Addr, SocketAddr};
use std::path::{Path, PathBuf};
use std::{fs, io};

/// The settings of a single broker in combined mode.
#[derive(Debug, Clone)]
pub struct Properties {
    values: BTreeMap<String, String>,
    address: SocketAddr,
    dir: PathBuf,
}

impl Properties {
    /// A broker on free loopback ports, with its log directory at `dir/data`. Topics have three
    /// partitions by default, and new groups do not wait for more members, which would only slow
    /// tests down.
    pub fn alone(dir: &Path) -> Self {
        Self::at((Ipv4Addr::LOCALHOST, free_port()).into(), free_port(), dir)
    }

    /// Like [`Properties::alone`], with the broker listening at `address`, and its controller on
    /// another port.
    pub fn at(address: SocketAddr, controller: u16, dir: &Path) -> Self {
        let mut properties = Self { values: BTreeMap::new(), address, dir: dir.to_owned() };
        let controller = SocketAddr::new(address.ip(), controller);
        properties
            .set("process.roles", "broker,controller")
            .set("node.id", "1")
            .set("listeners", &format!("PLAINTEXT://{address},CONTROLLER://{controller}"))
            .set("advertised.listeners", &format!("PLAINTEXT://{address}"))
            .set("controller.listener.names", "CONTROLLER")
            .set("controller.quorum.bootstrap.servers", &controller.to_string())
            .set("listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT")
            .set("inter.broker.listener.name", "PLAINTEXT")
            .set("http.listener", "")
            .set("log.dirs", &dir.join("data").display().to_string())
            // The free space of this machine must not decide what a broker keeps.
            .set("log.dir.usage.max.percent", "100")
            .set("num.partitions", "3")
            .set("offsets.topic.num.partitions", "4")
            .set("offsets.topic.replication.factor", "1")
            .set("transaction.state.log.num.partitions", "4")
            .set("transaction.state.log.replication.factor", "1")
            .set("transaction.state.log.min.isr", "1")
            .set("share.coordinator.state.topic.num.partitions", "4")
            .set("group.initial.rebalance.delay.ms", "0");
        properties
    }

    /// The settings that `sapwood server secure FOLDER --port PORT` wrote for a host, which must be
    /// a loopback address. The node has no HTTP port, and listens only on that address. It also has
    /// a plaintext listener, on which tests see that it serves.
    ///
    /// # Panics
    /// If the file cannot be read, or the node's directory cannot be created next to `config_dir`.
    pub fn secured(config_dir: &Path, host: &str, port: u16) -> Self {
        let open = std::iter::repeat_with(free_port).find(|open| *open != port + 1);
        let address = SocketAddr::new(host.parse().expect("an address"), open.expect("a port"));
        let home = config_dir.with_file_name(host);
        fs::create_dir(&home).expect("a directory");
        let mut properties = Self::at(address, 0, &home);
        let lines = fs::read_to_string(config_dir.join(format!("{host}.properties")));
        let lines = lines.expect("the new file").replace("://:", &format!("://{host}:"));
        for (key, value) in lines.lines().filter_map(|line| line.split_once('=')) {
            let open = match key {
                "listeners" | "advertised.listeners" => format!("PLAINTEXT://{address},"),
                "listener.security.protocol.map" => "PLAINTEXT:PLAINTEXT,".into(),
                _ => String::new(),
            };
            properties.set(key, &(open + value));
        }
        properties.set("controller.quorum.bootstrap.servers", "").set("http.listener", "");
        properties
    }

    /// Enables ACLs, and gives a broker a second listener, for SCRAM-SHA-256. Clients of the
    /// plaintext listener are super users.
    pub fn enable_scram_and_acls(&mut self) {
        self.set(
            "authorizer.class.name",
            "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
        )
        .set("super.users", "User:ANONYMOUS")
        .set("password.encoder.secret", "the key for the passwords of links");
        if !self.get("process.roles").contains("broker") {
            return;
        }
        let sasl = format!("SASL://{}", SocketAddr::new(self.address.ip(), free_port()));
        let listeners = format!("{},{sasl}", self.get("listeners"));
        let advertised = format!("{},{sasl}", self.get("advertised.listeners"));
        let protocols =
            format!("{},SASL:SASL_PLAINTEXT", self.get("listener.security.protocol.map"));
        self.set("listeners", &listeners)
            .set("advertised.listeners", &advertised)
            .set("listener.security.protocol.map", &protocols)
            .set("sasl.enabled.mechanisms", "SCRAM-SHA-256")
            .set(
                "listener.name.sasl.scram-sha-256.sasl.jaas.config",
                "org.apache.kafka.common.security.scram.ScramLoginModule required;",
            );
    }

    /// The address of the listener that [`Properties::enable_scram_and_acls`] has added.
    pub fn scram_address(&self) -> &str {
        self.get("advertised.listeners").split_once("SASL://").expect("a listener for SCRAM").1
    }

    /// Puts the log directory on a disk that the test owns. Its usage has the default limit.
    pub fn use_disk(&mut self, mount_point: &Path) -> &mut Self {
        let log_dir = mount_point.join("data");
        self.set("log.dirs", &log_dir.display().to_string()).remove("log.dir.usage.max.percent")
    }

    /// Leaves only the keys that say who and where a node of a cluster is.
    pub fn keep_only_addresses_and_directories(&mut self) {
        const KEPT: [&str; 8] = [
            "process.roles",
            "node.id",
            "listeners",
            "controller.listener.names",
            "controller.quorum.voters",
            "http.listener",
            "log.dirs",
            // It is set only for a directory on this machine's own disk, which may be nearly full.
            "log.dir.usage.max.percent",
        ];
        self.values.retain(|key, _| KEPT.contains(&key.as_str()));
    }

    /// Sets a key.
    pub fn set(&mut self, key: &str, value: &str) -> &mut Self {
        self.values.insert(key.to_owned(), value.to_owned());
        self
    }

    /// Removes a key.
    pub fn remove(&mut self, key: &str) -> &mut Self {
        self.values.remove(key);
        self
    }

    /// The value of a key, which must be set.
    pub fn get(&self, key: &str) -> &str {
        &self.values[key]
    }

    /// The address for clients.
    pub fn address(&self) -> SocketAddr {
        self.address
    }

    /// The log directory, which holds the partitions.
    pub fn log_dir(&self) -> PathBuf {
        PathBuf::from(&self.values["log.dirs"])
    }

    /// The directory that holds the file, the log directory and the broker's output.
    pub fn dir(&self) -> &Path {
        &self.dir
    }

    /// Writes the file and returns its path.
    pub fn write(&self) -> io::Result<PathBuf> {
        let path = self.dir.join("server.properties");
        let text: String =
            self.values.iter().map(|(key, value)| format!("{key}={value}\n")).collect();
        fs::write(&path, text)?;
        Ok(path)
    }
}
