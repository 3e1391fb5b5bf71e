//! `sapwood cluster drain`, `balance` and `forget`: moving partitions between brokers, and removing
//! brokers.

use std::collections::BTreeMap;
use std::io::Write;
use std::path::Path;
use std::time::Duration;

use clap::Args;
use client::admin::{Admin, Election, RaftVoter};
use client::cluster::{ClusterView, TopicSelection};
use protocol::acl::Operation;
use protocol::cordon::ALL;
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep};

use super::cordon;
use super::move_plan::Plan;
use super::move_progress::{Estimator, Moving, summary};
use super::move_settings::{MoveSettings, Throttle};
use crate::brokers::BrokerArgs;
use crate::commands::placement;
use crate::commands::topic::deleted::warn_of_trash;
use crate::confirm::ConfirmArgs;
use crate::failure::Failure;
use crate::output::counted;
use crate::permissions;
use crate::progress::Status;
use crate::terminal;

/// The interval at which `--wait` checks the progress.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// The maximum number of checks in a row that may fail.
const ATTEMPTS_MAX: usize = 20;

/// The arguments of `drain`.
#[derive(Debug, Args)]
pub struct Drain {
    /// Brokers to move all partitions from
    #[arg(value_name = "BROKER", required = true)]
    broker_ids: Vec<i32>,
    /// Only empty this log directory, into the broker's other ones; may be repeated
    #[arg(long = "log-dir", value_name = "PATH")]
    log_dirs: Vec<String>,
    #[command(flatten)]
    moving: MoveArgs,
}

/// The arguments of `balance`.
#[derive(Debug, Args)]
pub struct Balance {
    #[command(flatten)]
    moving: MoveArgs,
}

/// Arguments of both commands.
#[derive(Debug, Args)]
struct MoveArgs {
    /// Wait until all new replicas are in sync and the old ones are removed, and show the progress
    #[arg(long)]
    wait: bool,
    /// Bytes per second that each broker may copy, such as 50MB; or off; or default. Also applies
    /// to later moves
    #[arg(long, value_name = "RATE")]
    throttle: Option<Throttle>,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

/// The arguments of `forget`.
#[derive(Debug, Args)]
pub struct Forget {
    /// Node to remove
    #[arg(value_name = "NODE")]
    node: i32,
    #[command(flatten)]
    confirm: ConfirmArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Drain {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.moving.brokers.admin()?;
        let mut leaving = BTreeMap::new();
        for id in self.broker_ids.iter().copied().map(NodeId) {
            leaving.insert(id, registered(&admin, id).await?);
        }
        let ids = leaving.keys().map(NodeId::to_string).collect::<Vec<_>>();
        let (named, has) = match ids.as_slice() {
            [id] => (format!("broker {id}"), "has"),
            _ => (format!("brokers {}", ids.join(", ")), "have"),
        };
        let inventory = placement::inventory(&admin).await?;
        let mut plan = Plan::new(&inventory);
        if !self.log_dirs.is_empty() {
            return self.drain_log_dirs(&admin, plan, out).await;
        }
        // One plan covers all brokers, so a refusal comes before the first cordon.
        leaving.keys().try_for_each(|id| plan.planner.drain(*id)).map_err(|unplaced| {
            Failure::usage(format!("{named} cannot be drained"))
                .because(format!("no other live broker can take a replica of {unplaced}"))
                .advise(format!(
                    "start or uncordon another broker, free disk space, or run `sapwood topic alter {} --replicas N`",
                    unplaced.topic
                ))
        })?;
        for (id, _) in leaving.iter().filter(|(_, is_up)| **is_up) {
            warn_of_trash(&admin, *id, out).await?;
        }
        let no_moves_message = format!("{named} {has} no partitions");
        if !self.moving.approve(&admin, &plan, &no_moves_message, Some(named.clone()), out).await? {
            return Ok(());
        }
        for (id, is_up) in &leaving {
            cordon_broker(&admin, *id, *is_up, out).await?;
        }
        let is_drained = |view: &ClusterView| leaving.keys().all(|id| replicas_on(view, *id) == 0);
        if !self.moving.execute(&admin, &plan, is_drained, out).await? {
            return Err(Failure::failed(format!("{named} still {has} replicas"))
                .because("moves were cancelled, or partitions were created after the plan was made")
                .advise(format!("sapwood cluster drain {}", ids.join(" "))));
        }
        Ok(())
    }

    async fn drain_log_dirs(
        &self,
        admin: &Admin,
        mut plan: Plan<'_>,
        out: &mut (dyn Write + Send),
    ) -> Result<(), Failure> {
        let [id] = self.broker_ids[..] else {
            return Err(Failure::usage("--log-dir applies to one broker")
                .advise("drain one broker at a time"));
        };
        let id = NodeId(id);
        let what = format!("{} on broker {id}", self.log_dirs.join(", "));
        let refused = || Failure::usage(format!("{what} cannot be drained"));
        let Some(broker) = plan.inventory.brokers.get(&id) else {
            return Err(refused().because("the broker is down").advise("start it first"));
        };
        let cordoned = cordon::changed_list(admin, id, &self.log_dirs, true).await?;
        let is_online = |named: &&String| {
            broker.dirs.iter().any(|dir| Path::new(&dir.path) == Path::new(named))
        };
        if let Some(failed) = self.log_dirs.iter().find(|named| !is_online(named)) {
            return Err(refused()
                .because(format!("{failed} has failed, so its replicas cannot be read"))
                .advise(
                    "replace the disk; the broker then copies its replicas from other brokers",
                ));
        }
        let is_draining =
            |path: &str| self.log_dirs.iter().any(|named| Path::new(named) == Path::new(path));
        plan.drain_disks(id, is_draining).map_err(|unplaced| {
            refused().because(format!("no other uncordoned log directory of the broker has space for {unplaced}")).advise(format!(
                "add or uncordon a log directory, free disk space, or empty the whole broker with `sapwood cluster drain {id}`"
            ))
        })?;
        let no_moves_message = format!("there are no replicas in {what}");
        if !self.moving.approve(admin, &plan, &no_moves_message, Some(what.clone()), out).await? {
            return Ok(());
        }
        cordon::set(admin, id, &cordoned, true).await?;
        let flags = self.log_dirs.join(" --log-dir ");
        writeln!(
            out,
            "cordoned {what}; `sapwood cluster uncordon {id} --log-dir {flags}` undoes that"
        )?;
        self.moving.execute(admin, &plan, |_| true, out).await?;
        if self.moving.wait {
            for (_, dir) in
                admin.log_dirs_on(id).await?.into_iter().filter(|(path, _)| is_draining(path))
            {
                if !dir?.partitions.is_empty() {
                    return Err(Failure::failed(format!("there are still replicas in {what}"))
                        .because("moves were cancelled or have failed, or replicas arrived after the plan was made")
                        .advise(format!("sapwood cluster drain {id} --log-dir {flags}")));
                }
            }
        }
        Ok(())
    }
}

/// Cordons a broker that is being drained.
async fn cordon_broker(
    admin: &Admin,
    id: NodeId,
    is_up: bool,
    out: &mut (dyn Write + Send),
) -> Result<(), Failure> {
    match cordon::set(admin, id, ALL, is_up).await {
        Ok(()) => {
            writeln!(out, "cordoned broker {id}; `sapwood cluster uncordon {id}` undoes that")?
        }
        // Older Kafka brokers have no cordons, and the user may lack the permission to change
        // settings.
        Err(error) if error.code().is_some() => {
            terminal::print_note(format!(
                "warning: broker {id} may still get new replicas: {error}"
            ));
        }
        Err(error) => return Err(error.into()),
    }
    Ok(())
}

impl Balance {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.moving.brokers.admin()?;
        let inventory = placement::inventory(&admin).await?;
        let mut plan = Plan::new(&inventory);
        plan.balance();
        if inventory.traffic().is_none() {
            terminal::print_note(
                "note: the plan ignores traffic, because a leader has just changed or a broker does not report it",
            );
        }
        if !self.moving.approve(&admin, &plan, "the brokers are balanced", None, out).await? {
            return Ok(());
        }
        let moves = plan.planner.moves();
        let is_applied = |view: &ClusterView| {
            moves.iter().all(|one| {
                view.partition(&one.partition.id).is_none_or(|now| now.replicas == one.replicas)
            })
        };
        if !self.moving.execute(&admin, &plan, is_applied, out).await? {
            return Err(Failure::failed("the cluster is not balanced")
                .because("some moves were cancelled, or have failed")
                .advise("sapwood cluster balance"));
        }
        Ok(())
    }
}

impl MoveArgs {
    /// Shows a plan, and asks for confirmation if it moves anything or cordons something. Returns
    /// false for a dry run.
    async fn approve(
        &self,
        admin: &Admin,
        plan: &Plan<'_>,
        no_moves_message: &str,
        cordoned: Option<String>,
        out: &mut (dyn Write + Send),
    ) -> Result<bool, Failure> {
        if self.confirm.dry_run {
            if plan.action().is_some() {
                permissions::require_on_cluster(admin, Operation::Alter, "move replicas").await?;
            }
            if cordoned.is_some() || self.throttle.is_some() {
                let action = "change the settings of brokers";
                permissions::require_on_cluster(admin, Operation::AlterConfigs, action).await?;
            }
        }
        let cordon = cordoned.map(|what| format!("cordon {what}"));
        let Some(action) = plan.action() else {
            match Moving::from_inventory(plan.inventory).len() {
                0 => writeln!(out, "{no_moves_message}; there is nothing to move")?,
                count => writeln!(
                    out,
                    "{} still in progress; no further moves are needed",
                    counted(count, "move")
                )?,
            }
            match cordon {
                Some(cordon) if self.confirm.dry_run => writeln!(out, "would {cordon}")?,
                Some(cordon) => self.confirm.ask(&self.brokers, &format!("{cordon}?"))?,
                None => {}
            }
            return Ok(!self.confirm.dry_run);
        };
        plan.print(out)?;
        let settings = MoveSettings::read(admin).await?;
        if settings.is_paused {
            terminal::print_note("warning: moves are paused until `sapwood cluster moves resume`");
        }
        let rate = self.throttle.map_or(settings.rate, Throttle::rate);
        let action =
            format!("{action}{}", rate.map(|rate| plan.duration(rate)).unwrap_or_default());
        let action = cordon.into_iter().chain([action]).collect::<Vec<_>>().join(", ");
        if self.confirm.dry_run {
            writeln!(out, "would {action}")?
        } else {
            writeln!(out, "the plan is to {action}")?;
            self.confirm.ask(&self.brokers, "carry out this plan?")?;
        }
        Ok(!self.confirm.dry_run)
    }

    /// Starts the moves. With `--wait`, waits for them and for earlier ones, which the plan has
    /// assumed to be complete. Returns false if they have ended without the result that `is_done`
    /// expects.
    async fn execute(
        &self,
        admin: &Admin,
        plan: &Plan<'_>,
        is_done: impl Fn(&ClusterView) -> bool,
        out: &mut (dyn Write + Send),
    ) -> Result<bool, Failure> {
        if let Some(throttle) = self.throttle {
            throttle.apply(admin).await?;
            writeln!(out, "{throttle}")?;
        }
        if plan.action().is_some() {
            plan.start(admin).await?;
            writeln!(out, "started the moves; `sapwood cluster moves` shows and controls them")?;
        }
        out.flush()?;
        if self.wait && !(wait_until(admin, is_done).await? && plan.are_disks_done(admin).await?) {
            return Ok(false);
        }
        // Without `--wait`, the controller's periodic check elects the leaders of partitions that
        // are still moving.
        let elections = admin.elect_leaders(Election::Preferred, None).await?;
        if elections.iter().any(|(_, elected)| elected.as_ref().is_err_and(Election::is_pending)) {
            terminal::print_note(
                "note: some leaders change when share groups have finished the records that they hold",
            );
        }
        if self.wait
            && (plan.action().is_some() || !Moving::from_inventory(plan.inventory).is_empty())
        {
            writeln!(out, "all moves have finished")?;
        }
        Ok(true)
    }
}

/// Waits until no moves are in progress, and shows their progress. Moves can take hours, so it
/// keeps waiting through the restart of a broker.
async fn wait(admin: &Admin) -> Result<(), Failure> {
    let mut estimator = Estimator::default();
    let mut status = Status::default();
    let mut failures = 0;
    loop {
        match Moving::all(admin).await {
            Ok(moves) if moves.is_empty() => return Ok(()),
            Ok(moves) => {
                let settings = MoveSettings::read(admin).await.unwrap_or_default();
                status.show(summary(&moves, estimator.update(Instant::now(), &moves, settings)));
                failures = 0;
            }
            Err(error) if error.is_retriable() && failures < ATTEMPTS_MAX => failures += 1,
            Err(error) => return Err(error.into()),
        }
        sleep(CHECK_INTERVAL).await;
    }
}

/// Waits for all moves, and returns whether the metadata then meets a condition. It tries again,
/// since a broker's metadata may lag.
async fn wait_until(admin: &Admin, is_met: impl Fn(&ClusterView) -> bool) -> Result<bool, Failure> {
    for _ in 0..ATTEMPTS_MAX {
        wait(admin).await?;
        if is_met(&*admin.cluster().refresh(TopicSelection::All).await?) {
            return Ok(true);
        }
        sleep(CHECK_INTERVAL / 10).await;
    }
    Ok(false)
}

/// Returns the number of replicas on a broker.
fn replicas_on(view: &ClusterView, id: NodeId) -> usize {
    let partitions = view.topics.values().flat_map(|topic| &topic.partitions);
    partitions.filter(|partition| partition.replicas.contains(&id)).count()
}

/// Returns whether a broker is up, or an error if it is not registered.
pub(in crate::commands) async fn registered(admin: &Admin, id: NodeId) -> Result<bool, Failure> {
    let brokers = admin.describe_cluster().await?.brokers;
    match brokers.iter().find(|broker| broker.id == id) {
        Some(broker) => Ok(!broker.fenced),
        None => {
            let ids = brokers.iter().map(|broker| broker.id.to_string()).collect::<Vec<_>>();
            Err(Failure::missing(format!("broker {id} does not exist"))
                .because(format!("registered brokers: {}", ids.join(", "))))
        }
    }
}

impl Forget {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let admin = self.brokers.admin()?;
        let node = NodeId(self.node);
        let quorum = admin.quorum().await?;
        let voter = quorum.voters.iter().find(|voter| voter.node == node);
        let is_up = match registered(&admin, node).await {
            // The node was only a controller.
            Err(_) if voter.is_some() => false,
            known => known?,
        };
        let refused = || Failure::usage(format!("cannot forget node {node}"));
        if is_up {
            return Err(refused().because("it is running").advise("stop it first"));
        }
        let view = admin.cluster().refresh(TopicSelection::All).await?;
        let replica_count = replicas_on(&view, node);
        if replica_count > 0 {
            let reason = format!("it has replicas of {}", counted(replica_count, "partition"));
            return Err(refused().because(reason).advise(format!("sapwood cluster drain {node}")));
        }
        if self.confirm.dry_run {
            permissions::require_on_cluster(
                &admin,
                Operation::Alter,
                &format!("forget node {node}"),
            )
            .await?;
            return Ok(writeln!(out, "would forget node {node}")?);
        }
        self.confirm.ask(&self.brokers, &format!("permanently forget node {node}?"))?;
        if let Some(voter) = voter {
            admin.remove_voter(&RaftVoter { node, directory: voter.directory }).await?;
            writeln!(out, "removed node {node} from the controller quorum")?;
        }
        if registered(&admin, node).await.is_ok() {
            admin.unregister_broker(node).await?;
        }
        Ok(writeln!(out, "forgot node {node}")?)
    }
}
