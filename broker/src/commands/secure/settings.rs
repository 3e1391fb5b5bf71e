//! Generates the configuration files for brokers and clients.

use std::fmt::Write;
use std::path::{Path, PathBuf};

use client::address::Address;
use client::properties::Properties;

/// The parameters of the configuration.
pub(super) struct ClusterSettings<'a> {
    /// The directory of the generated files.
    pub(super) dir: &'a Path,
    /// The directory in which each broker finds its files.
    pub(super) broker_dir: PathBuf,
    /// The initial hosts of the cluster. They are its controllers, with node ids from 1.
    pub(super) hosts: Vec<String>,
    pub(super) port: u16,
    pub(super) http_port: u16,
    /// The administrator's password.
    pub(super) admin: String,
    /// The user that brokers use among themselves, and its password.
    pub(super) broker: (String, String),
    /// The key that encrypts the secrets of links. All brokers must have the same.
    pub(super) encoder_secret: String,
}

/// The default port of the console, the metrics and the health checks.
pub(super) const HTTP_PORT: u16 = 9644;

const MODULE: &str = "org.apache.kafka.common.security.plain.PlainLoginModule required";
const JAAS: &str = "listener.name.sasl_ssl.plain.sasl.jaas.config";
const ENCODER_SECRET: &str = "password.encoder.secret";

impl<'a> ClusterSettings<'a> {
    /// Recovers the parameters from the administrator's settings and those of the brokers.
    pub(super) fn parse(dir: &'a Path, admin: &Properties, brokers: &[Properties]) -> Option<Self> {
        let addresses = Address::parse_list(admin.get("bootstrap.servers")?).ok()?;
        let broker = brokers.iter().find(|file| file.get(JAAS).is_some())?;
        let option = |name: &str| {
            let (_, rest) = broker.get(JAAS)?.split_once(&format!(" {name}=\""))?;
            rest.split('"').next().map(str::to_owned)
        };
        // An operator may have removed the HTTP listener.
        let http_port = || broker.get("http.listener")?.rsplit(':').next()?.parse().ok();
        Some(Self {
            dir,
            broker_dir: Path::new(broker.get("ssl.truststore.location")?).parent()?.into(),
            http_port: http_port().unwrap_or(HTTP_PORT),
            port: addresses.first()?.port,
            hosts: addresses.into_iter().map(|address| address.host).collect(),
            admin: option("user_admin")?,
            broker: (option("username")?, option("password")?),
            encoder_secret: brokers.iter().find_map(|file| file.get(ENCODER_SECRET))?.into(),
        })
    }

    /// Returns `server.properties` for the node on this host.
    pub(super) fn broker(&self, host: &str, node: usize) -> String {
        let Self { broker_dir, hosts, port, http_port, admin, broker: (user, password), .. } = self;
        let dir = broker_dir.display();
        let network = self.network(host, node);
        let all = if host.contains(':') { "[::]" } else { "0.0.0.0" };
        // Controllers authenticate the other nodes by their certificates.
        let nodes: String = hosts.iter().map(|host| format!(";User:CN={host}")).collect();
        let secret = self.encoder_secret.replace('\\', "\\\\");
        format!(
            "# A broker that requires TLS and a password, and enforces access control lists. Clients connect to port {port}.\n\
             node.id={node}\n\
             {network}\
             listener.security.protocol.map=SASL_SSL:SASL_SSL,CONTROLLER:SSL\n\
             inter.broker.listener.name=SASL_SSL\n\
             controller.listener.names=CONTROLLER\n\
             \n\
             # The console and the metrics require a user with Describe permission on the cluster.\n\
             http.listener=https://{all}:{http_port}\n\
             \n\
             ssl.keystore.location={dir}/{host}.pem\n\
             ssl.truststore.location={dir}/ca.pem\n\
             listener.name.controller.ssl.client.auth=required\n\
             \n\
             sasl.enabled.mechanisms=PLAIN,SCRAM-SHA-256,SCRAM-SHA-512\n\
             sasl.plain.stored.users.enable=true\n\
             sasl.mechanism.inter.broker.protocol=PLAIN\n\
             {JAAS}={MODULE} username=\"{user}\" password=\"{password}\" user_{user}=\"{password}\" user_admin=\"{admin}\";\n\
             \n\
             authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer\n\
             super.users=User:admin;User:{user}{nodes}\n\
             \n\
             # This key encrypts the passwords of links. It must be the same on all brokers.\n\
             {ENCODER_SECRET}={secret}\n"
        )
    }

    /// Returns the lines with the roles and addresses of a node. Nodes that were added later are
    /// only brokers.
    fn network(&self, host: &str, node: usize) -> String {
        let port = self.port;
        let controllers = self.port + 1;
        let is_controller = node <= self.hosts.len();
        let listeners = |host: &str| {
            if is_controller {
                format!("SASL_SSL://{host}:{port},CONTROLLER://{host}:{controllers}")
            } else {
                format!("SASL_SSL://{host}:{port}")
            }
        };
        // Without a host, the broker listens on all IPv4 interfaces.
        let all = if host.contains(':') { "[::]" } else { "" };
        let roles = if is_controller { "broker,controller" } else { "broker" };
        let mut lines = format!(
            "process.roles={roles}\nlisteners={}\nadvertised.listeners={}\n",
            listeners(all),
            listeners(&in_url(host))
        );
        // Omit the list of voters for a single controller, so that it does not have to resolve its
        // own host name.
        if self.hosts.len() > 1 || !is_controller {
            let voter =
                |(id, host): (usize, &String)| format!("{id}@{}:{controllers}", in_url(host));
            let voters: Vec<String> = (1..).zip(&self.hosts).map(voter).collect();
            lines += &format!("controller.quorum.voters={}\n", voters.join(","));
        }
        lines
    }

    /// Returns the address of a host's console and metrics.
    pub(super) fn http_address(&self, host: &str) -> String {
        format!("{}:{}", in_url(host), self.http_port)
    }

    fn bootstrap(&self) -> String {
        let at = |host: &String| format!("{}:{}", in_url(host), self.port);
        self.hosts.iter().map(at).collect::<Vec<_>>().join(",")
    }

    /// Returns the administrator's settings, for `sapwood`, Kafka's scripts, Java and Logstash.
    pub(super) fn client(&self) -> String {
        let bootstrap = self.bootstrap();
        let dir = self.dir.display();
        let admin = &self.admin;
        format!(
            "bootstrap.servers={bootstrap}\n\
             security.protocol=SASL_SSL\n\
             ssl.truststore.type=PEM\n\
             ssl.truststore.location={dir}/ca.pem\n\
             sasl.mechanism=PLAIN\n\
             sasl.jaas.config={MODULE} username=\"admin\" password=\"{admin}\";\n"
        )
    }

    /// Returns example settings for clients in various languages. They use a sample user, which the
    /// administrator must create.
    pub(super) fn clients(&self) -> String {
        let at = self.bootstrap();
        let mut text = String::from(
            "# Clients\n\nEach needs `ca.pem` and a user: `sapwood --command-config admin.properties user create ada`. Grant permissions with `sapwood acl create`.\n",
        );
        let examples = [
            (
                "Java, Logstash, Kafka Connect",
                "properties",
                format!(
                    "bootstrap.servers={at}\nsecurity.protocol=SASL_SSL\nssl.truststore.type=PEM\nssl.truststore.location=ca.pem\n\
                 sasl.mechanism=SCRAM-SHA-512\nsasl.jaas.config=org.apache.kafka.common.security.scram.ScramLoginModule required username=\"ada\" password=\"…\";"
                ),
            ),
            (
                "Python (confluent-kafka), C, .NET, PHP and others that use librdkafka",
                "python",
                format!(
                    "Producer({{\n    \"bootstrap.servers\": \"{at}\",\n    \"security.protocol\": \"SASL_SSL\",\n    \"ssl.ca.location\": \"ca.pem\",\n    \
                 \"sasl.mechanism\": \"SCRAM-SHA-512\",\n    \"sasl.username\": \"ada\",\n    \"sasl.password\": \"…\",\n}})"
                ),
            ),
            (
                "Go (franz-go)",
                "go",
                format!(
                    "kgo.NewClient(\n\tkgo.SeedBrokers(strings.Split(\"{at}\", \",\")...),\n\tkgo.DialTLSConfig(&tls.Config{{RootCAs: authorities}}), // x509.NewCertPool() with ca.pem\n\t\
                 kgo.SASL(scram.Auth{{User: \"ada\", Pass: \"…\"}}.AsSha512Mechanism()),\n)"
                ),
            ),
            (
                "Node.js (KafkaJS)",
                "js",
                format!(
                    "new Kafka({{\n  brokers: \"{at}\".split(\",\"),\n  ssl: {{ ca: [fs.readFileSync(\"ca.pem\")] }},\n  \
                 sasl: {{ mechanism: \"scram-sha-512\", username: \"ada\", password: \"…\" }},\n}})"
                ),
            ),
            (
                "Rust (rdkafka)",
                "rust",
                format!(
                    "ClientConfig::new()\n    .set(\"bootstrap.servers\", \"{at}\")\n    .set(\"security.protocol\", \"SASL_SSL\")\n    .set(\"ssl.ca.location\", \"ca.pem\")\n    \
                 .set(\"sasl.mechanism\", \"SCRAM-SHA-512\")\n    .set(\"sasl.username\", \"ada\")\n    .set(\"sasl.password\", \"…\")"
                ),
            ),
        ];
        for (name, language, lines) in examples {
            write!(text, "\n## {name}\n\n```{language}\n{lines}\n```\n")
                .expect("writing to a string cannot fail");
        }
        text
    }
}

/// Formats a host for use in `host:port`. An IPv6 address needs brackets, because it contains
/// colons.
fn in_url(host: &str) -> String {
    if host.contains(':') { format!("[{host}]") } else { host.to_owned() }
}
