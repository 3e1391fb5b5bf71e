//! The cost of the hostile tenant, for a broker that runs in this process so that its heap can be
//! counted.
//!
//! Allocations, which the tests' names and messages call steps, measure the work. If a request with
//! twice the items makes more than three times the allocations, its work is not linear. A loop that
//! allocates nothing goes uncounted, so a large CPU time must be linear too.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use std::time::Duration;
use std::{fs, process};

use broker::process::Running;
use bytes::Bytes;
use config::{Sources, load};
use protocol::frame::SIZE_LEN;
use sapwood_tests::fixtures::acls;
use sapwood_tests::hostile::{Attack, LIMITS, PASSWORD, Ports, Tenant, USER, authorization};
use sapwood_tests::metrics::Samples;
use sapwood_tests::process::{Properties, binary, cpu_seconds, http, wait};
use tempfile::TempDir;
use tokio::runtime::Runtime;

use super::{PROCESS, heap};

/// The value of `client.memory.max.bytes`.
const BUDGET: isize = 64 << 20;
/// The memory that the broker may use beyond the budget: one request may overcommit its memory
/// pool, and the allocator also counts buffers of connections and the offsets that groups have
/// committed.
const BUDGET_MARGIN: isize = 64 << 20;
/// The memory that the broker's periodic work and the growth of its buffers may add to the cost of
/// a request.
const BYTES_NOISE: usize = 8 << 20;
/// The allocations that the broker's periodic work may add to a measurement.
const ALLOCATIONS_NOISE: usize = 20_000;
/// The allocations that an idle broker may make in 300 ms.
const ALLOCATIONS_IDLE: usize = 5000;
/// The bytes of requests that an idle broker may hold. An idle connection keeps its buffer for a
/// while.
const REQUEST_BYTES_IDLE: f64 = 500_000.0;
/// The processor time, in seconds, above which a request must show that its items explain it.
/// Comparing two full lists pairwise takes many times as long.
const CPU_SECONDS_UNCHECKED: f64 = 2.0;
/// The limit for any request, in seconds. The costliest ones take a fifth of it on slow machines.
const CPU_SECONDS_MAX: f64 = 10.0;
/// The factors by which four times the items may raise the time of such a request. It is 1 for a
/// constant cost, 4 for a linear one and 16 for a quadratic one, on any machine.
const LINEAR_GROWTH: RangeInclusive<f64> = 2.0..=8.0;
/// The time for which a connection pushes requests, and for which its fetch waits.
const FLOOD_DURATION: Duration = Duration::from_millis(1500);
/// The time limit for the memory pools to empty. Abandoned members and sessions expire after at
/// most two minutes.
const RELEASE_LIMIT: Duration = Duration::from_secs(180);
/// The requests whose unread responses the short sweep tries. The sweep of all limits tries all.
const SAMPLES: [&str; 7] = [
    "Metadata ",
    "Fetch ",
    "ShareFetch ",
    "DescribeBacklogs ",
    "GET /topics/{topic}/download",
    "GET /topics/{topic}/search",
    "GET /topics/{topic}/tail",
];

/// Sends every attack, but with short lists. The longer ones just exceed the thousand items that a
/// network thread handles itself.
#[test]
#[ignore = "soak tier: measures the processor time of an optimized broker"]
fn every_attack_costs_linear_work_and_releases_its_memory() {
    let mut samples = SAMPLES.to_vec();
    sweep(|sweep, attacks| {
        for attack in attacks {
            sweep.check_linear(attack, 600);
        }
        if let Some(long) = attacks.iter().find_map(Attack::with_long_names) {
            sweep.check_reservation(&long, 500);
        }
        let name = attacks[0].to_string();
        if let Some(at) = samples.iter().position(|sample| name.starts_with(sample)) {
            samples.remove(at);
            sweep.never_read(&attacks[0], 120_000);
        }
    });
    assert!(samples.is_empty(), "no attack is called {samples:?}");
}

#[test]
#[ignore = "slow: sends every list and every pair of lists with 20,000 items"]
fn no_list_or_pair_of_lists_exceeds_the_budget_or_takes_quadratic_work() {
    sweep(|sweep, attacks| {
        for attack in attacks {
            sweep.check_linear(attack, 10_000);
        }
    });
}

#[test]
#[ignore = "slow: sends 6 MB and 60 MB of names in every list and every pair of lists"]
fn no_request_with_long_names_takes_more_than_its_charge_or_the_budget() {
    sweep(|sweep, attacks| {
        for long in attacks.iter().filter_map(Attack::with_long_names) {
            sweep.check_reservation(&long, 1500);
            sweep.call(&long, 15_000);
        }
    });
}

#[test]
#[ignore = "slow: sends every request thirty times"]
fn abandoned_state_stays_within_the_budget() {
    sweep(|sweep, attacks| sweep.abandon(&attacks[0]));
}

#[test]
#[ignore = "slow: an hour; sends every list and every pair of lists at every limit"]
fn no_request_at_its_limit_exceeds_the_budget() {
    sweep(|sweep, attacks| {
        for limit in LIMITS {
            for attack in attacks {
                sweep.call(attack, limit);
            }
            sweep.never_read(&attacks[0], limit);
        }
    });
}

/// Passes the attacks of each API and route to `act`, and then fails with a table of all
/// violations.
fn sweep(mut act: impl FnMut(&mut Sweep, &[Attack])) {
    let _alone = PROCESS.write();
    heap::ignore_this_thread();
    // This also raises the limit on open files.
    binary().expect("the command line");
    let dir = TempDir::new().expect("a directory");
    let mut properties = Properties::alone(dir.path());
    let ports = Ports::configure(&mut properties);
    properties.set("client.memory.max.bytes", &BUDGET.to_string());
    let runtime = Runtime::new().expect("a runtime");
    let running = runtime.block_on(Box::pin(Running::start(settings(&properties))));
    let running = running.expect("the broker starts");
    ports.add_user(USER, PASSWORD);
    // Topics are outside the budget, and only a quota limits them (docs/internals/stored-state.md).
    // Without one, the topology of a streams group creates 10,000 partitions, which take 55 MiB.
    let quota = ["quota", "set", "--topic", "t*", "--partitions", "500"];
    acls::operator(&ports.open.to_string(), &quota);

    let tenant = Tenant::set_up(ports);
    let mut all = tenant.attacks();
    let baseline = memory_usage(ports).expect("the metrics");
    let mut sweep = Sweep { tenant, ports, idle: heap::held(), violations: Vec::new() };
    let wanted = std::env::var("SAPWOOD_ATTACKS").unwrap_or_default();
    let is_wanted =
        |attack: &Attack| wanted.split(',').any(|part| attack.to_string().contains(part));
    all.retain(|attacks| attacks.iter().any(is_wanted));
    assert!(!all.is_empty(), "no attack has {wanted:?} in its name");
    for attacks in &all {
        act(&mut sweep, attacks);
    }
    let Sweep { tenant, mut violations, .. } = sweep;
    drop(tenant);
    violations.extend(unreleased(ports, &baseline));
    runtime.block_on(Box::pin(running.stop()));
    assert!(violations.is_empty(), "\n| attack | variant | violation |\n{}", violations.join("\n"));
}

struct Sweep {
    tenant: Tenant,
    ports: Ports,
    /// The broker's memory before the first attack.
    idle: isize,
    /// The rows of the table.
    violations: Vec<String>,
}

/// The broker's work for one request.
struct Cost {
    allocations: usize,
    cpu_seconds: f64,
}

impl Sweep {
    /// Checks that twice the items need about twice the allocations. It tries again before it
    /// fails, since the first request may load state.
    fn check_linear(&mut self, attack: &Attack, half: usize) {
        let mut allocations = [0; 2];
        for _ in 0..3 {
            allocations = [half, 2 * half].map(|limit| self.call(attack, limit));
            if allocations[1] <= 3 * allocations[0] + ALLOCATIONS_NOISE {
                return;
            }
            await_idle(self.ports);
        }
        self.record_violation(
            attack,
            "twice the items",
            &format!("{} steps after {}", allocations[1], allocations[0]),
        );
    }

    /// Sends a request and checks its processor time. Returns the number of the broker's
    /// allocations.
    fn call(&mut self, attack: &Attack, limit: usize) -> usize {
        let cost = self.measure(attack, limit);
        if cost.cpu_seconds > CPU_SECONDS_UNCHECKED {
            self.check_linear_time(attack, limit);
        }
        cost.allocations
    }

    /// Checks that a slow request is slow only because of the number of its items. It tries again
    /// before it fails, because the speed of a shared machine varies.
    fn check_linear_time(&mut self, attack: &Attack, limit: usize) {
        let mut violation = String::new();
        for _ in 0..3 {
            await_idle(self.ports);
            let quarter = self.measure(attack, limit / 4).cpu_seconds;
            let whole = self.measure(attack, limit).cpu_seconds;
            let is_linear = LINEAR_GROWTH.contains(&(whole / quarter));
            if whole <= CPU_SECONDS_UNCHECKED || (is_linear && whole <= CPU_SECONDS_MAX) {
                return;
            }
            violation = format!("{whole:.1} s of processor time, and {quarter:.1} s for a quarter");
        }
        self.record_violation(attack, &format!("{limit} items"), &violation);
    }

    /// Sends a request, reads its response, and checks the broker's memory meanwhile.
    fn measure(&mut self, attack: &Attack, limit: usize) -> Cost {
        let request = self.tenant.encode(attack, limit);
        let variant = format!("{limit} items");
        let allocations = heap::allocations();
        let cpu_before = cpu_seconds(process::id());
        let mut status = None;
        self.check_memory(attack, &variant, |tenant| status = tenant.call(attack, &request));
        if let Some(status @ (400 | 403 | 405 | 413 | 414)) = status {
            self.record_violation(
                attack,
                &variant,
                &format!("status {status}: correct the attack's parameters"),
            );
        }
        Cost {
            allocations: heap::allocations() - allocations,
            cpu_seconds: cpu_seconds(process::id()) - cpu_before,
        }
    }

    /// Checks that a request takes no more memory than its tenant is charged for it and for the
    /// buffer that receives it.
    fn check_reservation(&mut self, attack: &Attack, limit: usize) {
        let request = self.tenant.encode(attack, limit);
        let frame = Bytes::copy_from_slice(&request[SIZE_LEN..]);
        let charged = request.len() + server::request_cost(&frame);
        heap::take_peak();
        let before = heap::held();
        self.tenant.call(attack, &request);
        let used = heap::take_peak() - before;
        if used > (charged + BYTES_NOISE).cast_signed() {
            let violation = format!("{} MiB, for a charge of {} MiB", used >> 20, charged >> 20);
            self.record_violation(attack, &format!("{limit} items"), &violation);
        }
    }

    /// Sends many requests, each for a group, member, session or transaction that the tenant never
    /// uses again.
    fn abandon(&mut self, attack: &Attack) {
        self.check_memory(attack, "abandoned", |tenant| {
            for _ in 0..30 {
                let request = tenant.encode(attack, 1000);
                tenant.call(attack, &request);
            }
        });
    }

    /// Pushes requests on eight connections that never read, first directly and then behind a fetch
    /// that waits.
    fn never_read(&mut self, attack: &Attack, limit: usize) {
        let request = self.tenant.encode(attack, limit);
        for (variant, fetch) in [("unread", Duration::ZERO), ("behind a fetch", 2 * FLOOD_DURATION)]
        {
            self.check_memory(attack, &format!("{limit} items, {variant}"), |tenant| {
                let mut write_only_connections: Vec<_> = (0..8)
                    .map(|_| tenant.write_only_connection(attack, request.clone(), fetch))
                    .collect();
                let began = wait::now();
                while began.elapsed() < FLOOD_DURATION {
                    for write_only_connection in write_only_connections.iter_mut() {
                        write_only_connection.push();
                    }
                    wait::pause(Duration::from_millis(5));
                }
            });
        }
        await_idle(self.ports);
    }

    /// Checks the broker's memory during `act`. After a violation, leftover memory does not count
    /// against the later attacks.
    fn check_memory(&mut self, attack: &Attack, variant: &str, act: impl FnOnce(&mut Tenant)) {
        heap::take_peak();
        let before = heap::held() - self.idle;
        act(&mut self.tenant);
        let peak = heap::take_peak() - self.idle;
        if peak > BUDGET + BUDGET_MARGIN {
            let violation = format!("{} MiB, from {} MiB before it", peak >> 20, before >> 20);
            self.record_violation(attack, variant, &violation);
            await_idle(self.ports);
            self.idle = self.idle.max(heap::held() - BUDGET);
        }
    }

    fn record_violation(&mut self, attack: &Attack, variant: &str, violation: &str) {
        let row = format!("| {attack} | {variant} | {violation} |");
        // A later panic must not hide it.
        println!("{row}");
        self.violations.push(row);
    }
}

/// Waits until the broker has processed the requests of closed connections, so that they do not
/// count against the next attack. Those that wait for headroom allocate nothing yet.
fn await_idle(ports: Ports) {
    let _timeout_is_ignored = wait::until("an idle broker", Duration::from_secs(30), || {
        let requests = memory_usage(ports)?[r#"sapwood_memory_pool_bytes{category="requests"}"#];
        let before = heap::allocations();
        wait::pause(Duration::from_millis(300));
        (requests <= REQUEST_BYTES_IDLE && heap::allocations() - before < ALLOCATIONS_IDLE)
            .then_some(())
    });
}

/// Waits until the memory pools hold no more than they do on a quiet broker. Returns a row for each
/// category that stays higher.
fn unreleased(ports: Ports, baseline: &BTreeMap<String, f64>) -> Vec<String> {
    let mut rows = vec!["| all | gone | the tenant has no headroom for the metrics |".to_owned()];
    let _timeout_is_ignored = wait::until_slowly("empty memory pools", RELEASE_LIMIT, || {
        let mut held = memory_usage(ports)?;
        // The client list remembers a client that has gone, and its groups, transactional ids and
        // producers are stored.
        held.retain(|name, bytes| {
            let is_stored =
                ["activity", "coordinators", "producers"].iter().any(|it| name.contains(it));
            !is_stored && *bytes > baseline.get(name).copied().unwrap_or(0.0)
        });
        rows =
            held.iter().map(|(name, bytes)| format!("| all | gone | {name} {bytes} |")).collect();
        rows.is_empty().then_some(())
    });
    rows
}

/// Returns the reserved bytes of each category. On a quiet broker, they are zero except for this
/// request itself. The tenant asks for them, so there are none while it lacks headroom.
fn memory_usage(ports: Ports) -> Option<BTreeMap<String, f64>> {
    let page =
        http::request_with(ports.http, "GET", "/metrics", &format!("{}\r\n", authorization()));
    let page = Some(page.expect("a response")).filter(|page| page.status == 200)?;
    let samples = Samples::parse(&page.body).expect("samples");
    let held = samples.of_metric("sapwood_memory_pool_bytes");
    let held: BTreeMap<_, _> = held.map(|(name, bytes)| (name.to_owned(), bytes)).collect();
    assert!(!held.is_empty(), "the page has no memory pools");
    Some(held)
}

pub(super) fn settings(properties: &Properties) -> config::Settings {
    let file = fs::read_to_string(properties.write().expect("a file")).expect("the properties");
    let sources = Sources {
        file: None,
        environment: Vec::new(),
        overrides: file.lines().map(str::to_owned).collect(),
        lenient: false,
        data_directory: properties.log_dir(),
    };
    load(&sources).into_settings().expect("the settings are valid").0
}
