//! A queue hands out work as its guide says, in runs where only workers fail
//! (docs/guides/queues.md).
//!
//! [Workers](worker) do [jobs], and an [operator] makes planned changes. The [model] checks these
//! rules, except for the third ([reload]):
//!
//! 1. A worker never gets more records than it has asked for.
//! 2. No record waits while a worker is idle.
//! 3. A load costs in proportion to the unfinished records.
//! 4. A key has one worker at a time, and a job runs again only after its worker has failed.
//! 5. A dead letter has the content of its record.
//! 6. The backoff applies to every failure.

mod jobs;
mod membership;
mod model;
mod operator;
mod plan;
mod reload;
mod session;
mod worker;

use std::cell::{Cell, RefCell, RefMut};
use std::time::Duration;

use anyhow::{Result, ensure};
use client::admin::Admin;
use client::consumer::{Consumer, ConsumerOptions};
use client::offsets::OffsetAt;
use futures::StreamExt;
use futures::stream::FuturesUnordered;
use rand::SeedableRng;
use rand::rngs::SmallRng;
use tokio::sync::Notify;
use tokio::time::{Instant, sleep};

use self::model::Model;
use self::plan::{DEAD_LETTERS, GROUP, Plan};
use super::harness::Harness;
use crate::sim::shape::Role::Both;
use crate::sim::topics::partitions_of;
use crate::sim::world::World;

pub(super) const CASES: usize = 6;

const SETTINGS: &[&str] =
    &["group.share.min.record.lock.duration.ms=1000", "auto.leader.rebalance.enable=false"];

/// The time limit for the jobs that are left after the last one was written.
const BACKLOG_TIMEOUT: Duration = Duration::from_secs(300);

/// The state that the clients of a run share.
struct Queue {
    world: World,
    plan: Plan,
    admin: Admin,
    model: RefCell<Model>,
    /// True once the workers no longer end by themselves.
    is_quiescent: Cell<bool>,
    /// Makes all workers restart.
    restart: Notify,
}

pub(super) async fn run(harness: &mut Harness, case: usize) -> Result<()> {
    let plan = Plan::draw(&mut harness.rng, case);
    harness.start(plan, (&vec![Both; plan.brokers], 1), SETTINGS).await?;
    let queue = Queue {
        world: harness.world.clone(),
        plan,
        admin: harness.admin(),
        model: RefCell::new(Model::new(harness.world.clone(), plan)),
        is_quiescent: Cell::new(false),
        restart: Notify::new(),
    };
    plan.create(&queue.admin).await?;
    let workers = (0..plan.workers).map(|number| worker::work(&queue, number));
    let mut workers: FuturesUnordered<_> = workers.collect();
    tokio::select! {
        biased;
        failed = Box::pin(queue.watch()) => failed?,
        failed = Box::pin(queue.read_dead_letters()) => failed?,
        ended = Box::pin(run_script(harness, &queue)) => ended?,
        _ = workers.next() => unreachable!("the workers work until they are dropped"),
    }
    harness.fault_counts.extend(queue.model().counts());
    Ok(())
}

async fn run_script(harness: &mut Harness, queue: &Queue) -> Result<()> {
    tokio::try_join!(
        biased;
        Box::pin(jobs::write_all(queue)),
        Box::pin(operator::move_leaders(harness, queue)),
        Box::pin(operator::unset_dead_letter_topic(queue)),
    )?;
    queue.is_quiescent.set(true);
    queue.drain().await?;
    if queue.plan.has_delays {
        Box::pin(reload::check(harness, queue)).await?;
    }
    sleep(Duration::from_secs(1)).await;
    queue.model().check_outcomes();
    Ok(())
}

impl Queue {
    fn model(&self) -> RefMut<'_, Model> {
        self.model.borrow_mut()
    }

    fn rng(&self, client: u32) -> SmallRng {
        SmallRng::seed_from_u64(self.world.seed_of(u64::from(client) + 9_000))
    }

    /// Looks for records that wait, until any rule is broken.
    async fn watch(&self) -> Result<()> {
        loop {
            sleep(Duration::from_millis(200)).await;
            self.model().check_waiting();
            ensure!(!self.world.history.has_violation(), "the run ends early");
        }
    }

    async fn read_dead_letters(&self) -> Result<()> {
        let options = ConsumerOptions { reset: Some(OffsetAt::Start), ..Default::default() };
        let mut consumer = Consumer::new(self.world.cluster(1), options);
        consumer.assign(partitions_of(DEAD_LETTERS, 1));
        loop {
            for dead_letter in consumer.poll(Duration::from_secs(5)).await? {
                self.model().read_dead_letter(&dead_letter);
            }
        }
    }

    /// Waits until only the job that is due tomorrow is unfinished.
    async fn drain(&self) -> Result<()> {
        let limit = Instant::now() + BACKLOG_TIMEOUT;
        loop {
            sleep(Duration::from_secs(1)).await;
            let offsets = self.admin.share_offsets(GROUP).await?;
            let lag: Option<i64> = offsets.values().map(|offset| offset.lag).sum();
            if lag == Some(self.plan.has_delays.into()) {
                return Ok(());
            }
            ensure!(Instant::now() < limit, "the jobs are never finished: {offsets:?}");
        }
    }
}
