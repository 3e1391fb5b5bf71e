//! The fleet: all nodes of a run, and their supervisor.

use futures::future::{join_all, select_all};
use protocol::ids::NodeId;
use tokio::time::{Instant, sleep, sleep_until};

use super::process::{Crash, Process, RESTART_DELAY};
use super::shape::Role;
use super::world::World;

/// All nodes of a run.
#[derive(Debug)]
pub(super) struct Fleet {
    pub(super) processes: Vec<Process>,
    /// The node that stays down while all others are started.
    pub(super) absent: Option<NodeId>,
    /// True once a controller has lost its disk. The metadata survives that only once per run.
    pub(super) has_lost_a_controller: bool,
}

impl Fleet {
    /// Creates nodes with these settings on the machines of the world. None runs yet.
    pub(super) fn new(world: &World, settings: &[String]) -> Self {
        let nodes = (1..).map(NodeId).zip(&world.shape.roles);
        let process =
            |(id, role): (_, &Role)| Process::new(world.clone(), id, *role, settings.to_vec());
        let processes = nodes.map(process).collect();
        Self { processes, absent: None, has_lost_a_controller: false }
    }

    /// Starts all stopped nodes at the same time, since a cluster needs a majority to start.
    /// Returns whether all of them are serving.
    pub(super) async fn start(&mut self) -> bool {
        let absent = self.absent;
        let is_wanted = |process: &&mut Process| !process.runs() && Some(process.id) != absent;
        let stopped = self.processes.iter_mut().filter(is_wanted);
        join_all(stopped.map(Process::start)).await.into_iter().all(|serves| serves)
    }

    /// Lets the nodes run until the deadline. Restarts those that exit, as a supervisor would.
    pub(super) async fn supervise(&mut self, until: Instant) {
        loop {
            let exits = self.processes.iter().map(|process| Box::pin(process.exited()));
            let number = tokio::select! {
                biased;
                () = sleep_until(until) => return,
                ((), number, _) = select_all(exits) => number,
            };
            self.processes[number].die(Crash::Killed);
            sleep(RESTART_DELAY).await;
            self.start().await;
        }
    }

    /// Shuts the nodes down, one after the other.
    pub(super) async fn stop(&mut self) {
        for process in &mut self.processes {
            process.stop().await;
        }
    }

    /// Waits until earlier processes have ended and freed their memory.
    pub(super) async fn reap(&mut self) {
        for process in &mut self.processes {
            process.reap().await;
        }
    }
}
