//! The operator's link commands, and what their success guarantees.

use client::admin::{LinkAction, LinkChange, LinkSpec};
use protocol::link::LinkState;
use rand::RngExt;

use super::{LINK, LOCAL, Run, Side, TOPICS};
use crate::sim::world::PORT;

impl Run {
    /// Runs the next command of the migration guide.
    pub(super) async fn next_command(&mut self) {
        let action = match self.state() {
            None => return self.define().await,
            Some(LinkState::Copying) => LinkAction::Switch,
            Some(LinkState::Switched) => LinkAction::Finish,
        };
        Box::pin(self.change(action, false)).await;
    }

    /// Runs any command, with or without `--force`.
    pub(super) async fn any_command(&mut self) {
        let action = if self.rng.random() { LinkAction::Switch } else { LinkAction::Finish };
        let force = self.rng.random();
        Box::pin(self.change(action, force)).await;
    }

    /// Creates the link, or repeats its definition.
    pub(super) async fn define(&mut self) {
        self.source.grant_something().await;
        let spec = LinkSpec {
            name: LINK.into(),
            bootstrap: format!("{}-1:{PORT}", self.source.world.name),
            exclude_topics: vec![LOCAL.into()],
            exclude_groups: Vec::from_iter(self.rng.random_bool(0.7).then(|| LOCAL.into())),
            ..LinkSpec::default()
        };
        let admin = self.target.admin();
        let exists = self.state().is_some();
        let outcome =
            if exists { admin.update_link(spec).await } else { admin.create_link(spec).await };
        self.log_event(format!("define the link: {outcome:?}"));
    }

    pub(super) async fn change(&mut self, action: LinkAction, force: bool) {
        let before = self.state();
        let change = LinkChange { link: LINK.into(), action, force, ..LinkChange::default() };
        let admin = client::admin::Admin::new(self.target.world.cluster(0));
        let outcome = Box::pin(admin.change_link(change)).await;
        let shown = outcome.as_ref().map(|checks| {
            Vec::from_iter(checks.iter().map(|check| &check.text).filter(|it| !it.is_empty()))
        });
        self.log_event(format!(
            "{action}, force={force}, from {before:?} to {:?}: {shown:?}",
            self.state()
        ));
        let Some(checks) = outcome.ok().filter(|checks| checks.iter().all(|check| check.passed))
        else {
            if self.state() != before {
                self.target
                    .world
                    .record_violation(format!("{action} has failed, but has changed the link"));
            }
            return self.count("refusal");
        };
        self.count(match action {
            LinkAction::Finish if checks.iter().any(|check| check.is_forced) => "forced finish",
            LinkAction::Finish => "finish",
            LinkAction::Switch => "switch",
        });
        match action {
            LinkAction::Switch => self.model.move_here(),
            LinkAction::Finish => {
                self.model.accept_losses(&checks);
                self.model.has_hanging |=
                    checks.iter().any(|check| check.text.contains("open transactions will hang"));
                self.model.move_here();
                return Box::pin(self.after_finish()).await;
            }
        }
        Box::pin(self.verify(Side::Source)).await;
        Box::pin(self.verify(Side::Here)).await;
        Box::pin(self.verify_access(TOPICS.into_iter())).await;
        Box::pin(self.verify_settings()).await;
    }

    /// Lets new producers write to the former copies, and makes this cluster the source of the next
    /// link.
    async fn after_finish(&mut self) {
        for topic in TOPICS {
            Box::pin(self.write(Side::Here, topic, true)).await;
        }
        Box::pin(self.verify(Side::Here)).await;
        Box::pin(self.replace(Side::Source)).await;
        self.count("chain");
    }

    /// Gives up the cluster here without ending its link, and tries again with a new one.
    pub(super) async fn abandon(&mut self) {
        if self.coordinator() == Side::Source && !self.unused.is_empty() {
            Box::pin(self.replace(Side::Here)).await;
            self.count("second attempt");
        }
    }

    /// Loses the source permanently. Only a forced command can end the link then.
    pub(super) async fn lose_source(&mut self) {
        if self.state().is_none() {
            return;
        }
        self.source.kill();
        self.count("lost source");
        Box::pin(self.next_command()).await;
        Box::pin(self.change(LinkAction::Finish, true)).await;
        if !self.source.runs() && !self.is_over {
            self.target.world.record_violation("a link without a source cannot be finished");
            self.is_over = true;
        }
    }
}
