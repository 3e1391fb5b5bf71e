//! The log events of the demo's web shop, in the Elastic Common Schema.
//!
//! The events of a second depend only on that second and on the host, so the history and the live
//! events fit together. The traffic rises and falls, and about every ten minutes the database runs
//! out of connections, which affects all services.
//!
//! The JSON is formatted as text, because serde_json would take seconds for the history in a build
//! without optimization.

use std::f64::consts::TAU;

use jiff::Timestamp;

/// The hosts. Together they log about seven events per second.
pub(super) static HOSTS: [Host; 5] = [
    Host { name: "web-1", service: "storefront", rate: 2.2, event: request },
    Host { name: "web-2", service: "storefront", rate: 1.8, event: request },
    Host { name: "api-1", service: "checkout", rate: 1.2, event: order },
    Host { name: "api-2", service: "payments", rate: 1.0, event: payment },
    Host { name: "db-1", service: "postgres", rate: 0.8, event: query },
];

pub(super) const CUSTOMERS: [&str; 7] =
    ["ada", "grace", "edsger", "barbara", "alan", "margaret", "donald"];
pub(super) const PRODUCTS: [&str; 5] =
    ["oak-plank", "walnut-board", "chisel-set", "linseed-oil", "hand-saw"];

/// Each period of this many seconds has one incident.
const INCIDENT_PERIOD: i64 = 600;

/// A machine of the shop.
pub(super) struct Host {
    pub(super) name: &'static str,
    service: &'static str,
    /// The average number of events per second.
    rate: f64,
    event: fn(Level, &mut RandomGenerator) -> Event,
}

impl Host {
    /// Returns the events of this second since 1970, in order, each with its time.
    pub(super) fn events(&self, second: i64) -> Vec<(Timestamp, String)> {
        let seed = self
            .name
            .bytes()
            .fold(second as u64, |seed, byte| RandomGenerator(seed ^ u64::from(byte)).next_u64());
        let mut random = RandomGenerator(seed);
        let has_incident = has_incident(second);
        let retry_factor = if has_incident { 1.6 } else { 1.0 };
        let count =
            (self.rate * traffic(second) * retry_factor + random.below(100) as f64 / 100.0) as u64;
        let event = |index: u64| {
            let millisecond = (index * 1_000 + random.below(1_000)) / count;
            let time = Timestamp::from_millisecond(second * 1_000 + millisecond as i64).ok()?;
            let level = Level::choose(has_incident, &mut random);
            Some((time, self.json(time, level, &mut random)))
        };
        (0..count).filter_map(event).collect()
    }

    fn json(&self, time: Timestamp, level: Level, random: &mut RandomGenerator) -> String {
        let Self { name, service, event, .. } = self;
        let Event { message, fields } = event(level, random);
        let level = level.name();
        let trace = format!("{:016x}{:016x}", random.next_u64(), random.next_u64());
        format!(
            r#"{{"@timestamp":"{time:.3}","log":{{"level":"{level}"}},"message":"{message}","host":{{"name":"{name}"}},"service":{{"name":"{service}"}},{fields},"trace":{{"id":"{trace}"}},"ecs":{{"version":"8.11.0"}}}}"#
        )
    }
}

/// Returns the traffic in this second, as a factor between 0.4 and 1.6.
fn traffic(second: i64) -> f64 {
    let wave = |period: i64| (TAU * (second % period) as f64 / period as f64).sin();
    1.0 + 0.4 * wave(2_700) + 0.2 * wave(170)
}

/// Returns whether the database is out of connections in this second.
fn has_incident(second: i64) -> bool {
    let mut random = RandomGenerator((second / INCIDENT_PERIOD) as u64);
    let start = random.below(500);
    let length = 30 + random.below(60);
    (start..start + length).contains(&((second % INCIDENT_PERIOD) as u64))
}

#[derive(Clone, Copy)]
enum Level {
    Info,
    Warn,
    Error,
}

impl Level {
    fn choose(has_incident: bool, random: &mut RandomGenerator) -> Self {
        match (has_incident, random.below(100)) {
            (false, 0..2) | (true, 0..45) => Self::Error,
            (false, 2..9) | (true, 45..65) => Self::Warn,
            _ => Self::Info,
        }
    }

    fn name(self) -> &'static str {
        match self {
            Self::Info => "info",
            Self::Warn => "warn",
            Self::Error => "error",
        }
    }
}

/// The part of an event that depends on its service.
struct Event {
    /// Text that needs no escaping.
    message: String,
    /// Members of a JSON object.
    fields: String,
}

fn request(level: Level, random: &mut RandomGenerator) -> Event {
    let item = random.pick(&PRODUCTS);
    let (method, path, status, millis) = match (level, random.below(4)) {
        (Level::Error, _) => ("POST", "/checkout".into(), 504, 5_000 + random.below(20)),
        (Level::Warn, _) => ("GET", format!("/images/{item}.webp"), 404, 1 + random.below(4)),
        (Level::Info, 0) => ("POST", "/cart".into(), 201, 20 + random.below(60)),
        (Level::Info, 1) => ("GET", "/search".into(), 200, 30 + random.below(150)),
        (Level::Info, _) => ("GET", format!("/products/{item}"), 200, 4 + random.below(40)),
    };
    let client = random.below(250) + 1;
    Event {
        message: format!("{method} {path} {status} in {millis} ms"),
        fields: format!(
            r#""http":{{"request":{{"method":"{method}"}},"response":{{"status_code":{status}}}}},"url":{{"path":"{path}"}},"client":{{"ip":"203.0.113.{client}"}},{}"#,
            duration(millis)
        ),
    }
}

fn order(level: Level, random: &mut RandomGenerator) -> Event {
    let order = 40_000 + random.below(10_000);
    let message = match level {
        Level::Info => format!("Order {order} placed with {} items", 2 + random.below(5)),
        Level::Warn => format!("Retrying the payment of order {order}, attempt 2 of 3"),
        Level::Error => format!("Order {order} failed: payments timed out after 5000 ms"),
    };
    Event { message, fields: user(random) }
}

fn payment(level: Level, random: &mut RandomGenerator) -> Event {
    let amount = format!("{}.{:02} EUR", 5 + random.below(300), random.below(100));
    let message = match level {
        Level::Info => {
            format!("Charged {amount} by {}", random.pick(&["card", "invoice", "wallet"]))
        }
        Level::Warn => format!("Payment of {amount} declined: insufficient funds"),
        Level::Error => {
            format!("Cannot record a payment of {amount}: connection to db-1 timed out")
        }
    };
    Event { message, fields: user(random) }
}

fn query(level: Level, random: &mut RandomGenerator) -> Event {
    let table = random.pick(&["orders", "payments", "products", "carts"]);
    let (message, millis) = match level {
        Level::Info => {
            (format!("Committed {} rows to {table}", 2 + random.below(40)), random.below(9))
        }
        Level::Warn => (format!("Slow query: SELECT * FROM {table}"), 800 + random.below(3_000)),
        Level::Error => ("FATAL: sorry, too many clients already".into(), 0),
    };
    Event { message, fields: duration(millis) }
}

fn user(random: &mut RandomGenerator) -> String {
    let name = random.pick(&CUSTOMERS);
    format!(r#""user":{{"name":"{name}"}}"#)
}

fn duration(millis: u64) -> String {
    format!(r#""event":{{"duration":{}}}"#, millis * 1_000_000)
}

/// Numbers that look random, but follow from a seed (SplitMix64).
pub(super) struct RandomGenerator(pub(super) u64);

impl RandomGenerator {
    fn next_u64(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ (mixed >> 31)
    }

    pub(super) fn below(&mut self, limit: u64) -> u64 {
        self.next_u64() % limit
    }

    pub(super) fn pick(&mut self, choices: &[&'static str]) -> &'static str {
        choices[self.below(choices.len() as u64) as usize]
    }
}
