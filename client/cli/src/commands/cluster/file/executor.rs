//! Validates and executes the steps of a plan.

use std::collections::BTreeMap;
use std::io;

use client::admin::{
    Acl, AclFilter, Admin, ConfigChange, CredentialChange, ItemResults, PatternFilter, Resource,
};
use client::cluster::TopicSelection;
use client::error::Error;
use protocol::ErrorCode;
use protocol::acl::ResourceType;
use protocol::ids::TopicName;

use super::state::Password;
use super::step::{Edit, Step};
use crate::commands::configs::Change;
use crate::commands::topic::{add_partitions, delete, replicas};
use crate::commands::user::password;
use crate::failure::{Failure, Outcome};
use crate::permissions;

/// Executes steps on a cluster.
pub(super) struct Executor<'a> {
    admin: &'a Admin,
    /// The passwords by user, which are read during validation.
    passwords: BTreeMap<String, String>,
}

impl<'a> Executor<'a> {
    /// Checks all steps without changing anything, and reports every failure.
    pub(super) async fn validate(admin: &'a Admin, steps: &[Step]) -> Result<Self, Failure> {
        let mut executor = Self { admin, passwords: BTreeMap::new() };
        let mut outcome = Outcome::default();
        for step in steps {
            let checked = executor.validate_step(step, &mut outcome).await;
            outcome.record(checked);
        }
        outcome.record(executor.validate_permissions(steps).await);
        outcome.done().map(|()| executor)
    }

    async fn validate_step(&mut self, step: &Step, outcome: &mut Outcome) -> Result<(), Failure> {
        let admin = self.admin;
        match step {
            Step::Partitions { topic, from, to } => {
                add_partitions::check_growth(topic, *from, *to).map_err(|failure| {
                    failure.advise(format!("set partitions to {from} in the file"))
                })?;
                admin.validate_partitions(topic, *to).await?;
            }
            Step::Replicas { topic, to, .. } => {
                self.set_replication_factor(topic, *to, true).await?
            }
            Step::Configure(resource, edits) => {
                admin.alter_configs(resource, &changes(edits), true).await?
            }
            Step::CreateTopics(topics) => {
                for (_, checked) in admin.create_topics(topics, true).await? {
                    outcome.record(checked);
                }
            }
            Step::AlterQuotas(entity, edits) => {
                admin.validate_quotas(entity, &limits(edits)).await?
            }
            Step::SetPassword { user, password, .. } => {
                let read = read_password(password.as_ref());
                let read = read.map_err(|reason| {
                    reason.context(format!("cannot set the password of user {user:?}"))
                });
                self.passwords.insert(user.clone(), read?);
            }
            Step::DeleteTopics(topics) => {
                permissions::deletable_topics(admin, topics, outcome).await?;
                delete::check_unprotected(admin, topics).await?;
            }
            // The protocol cannot validate these steps.
            Step::CreateAcls(_) | Step::DeleteAcls(_) | Step::DeleteCredentials { .. } => {}
        }
        Ok(())
    }

    /// Checks that the caller may change ACLs and users, if any step does. Both need Alter on the
    /// cluster, as does deleting ACLs with a filter that cannot match.
    async fn validate_permissions(&self, steps: &[Step]) -> Result<(), Failure> {
        let is_acl = |step: &Step| matches!(step, Step::CreateAcls(_) | Step::DeleteAcls(_));
        let is_user =
            |step: &Step| matches!(step, Step::SetPassword { .. } | Step::DeleteCredentials { .. });
        let has_acls = steps.iter().any(is_acl);
        if !has_acls && !steps.iter().any(is_user) {
            return Ok(());
        }
        let name = Some("no-such-cluster".into());
        let unmatched_filter =
            AclFilter { resource: Some(ResourceType::Cluster), name, ..AclFilter::default() };
        let Err(error) = self.admin.delete_acls(&[unmatched_filter]).await else { return Ok(()) };
        match error.code() {
            Some(ErrorCode::SecurityDisabled) if !has_acls => Ok(()),
            Some(ErrorCode::SecurityDisabled) => Err(Failure::failed("cannot create ACLs")
                .because("the cluster has no authorizer")
                .advise(
                    "set authorizer.class.name on every node, or remove the ACLs from the file",
                )),
            Some(code @ ErrorCode::ClusterAuthorizationFailed) => {
                Err(Error::refused("change users or ACLs", code, None).into())
            }
            _ => Err(error.into()),
        }
    }

    /// Executes a step that has been validated.
    pub(super) async fn execute(&self, step: &Step) -> Result<(), Failure> {
        let admin = self.admin;
        match step {
            Step::Partitions { topic, to, .. } => self.grow(topic, *to).await?,
            Step::Replicas { topic, to, .. } => {
                self.set_replication_factor(topic, *to, false).await?
            }
            Step::Configure(resource, edits) => {
                self.await_in_sync(resource, edits).await?;
                admin.alter_configs(resource, &changes(edits), false).await?;
            }
            Step::CreateTopics(topics) => all(admin.create_topics(topics, false).await?)?,
            Step::AlterQuotas(entity, edits) => admin.alter_quotas(entity, &limits(edits)).await?,
            Step::CreateAcls(acls) => {
                admin.create_acls(acls).await?.into_iter().collect::<Result<(), _>>()?
            }
            Step::SetPassword { user, hashes, .. } => {
                let set =
                    hashes.iter().map(|hash| password::credential(*hash, &self.passwords[user]));
                admin.alter_user(user, &set.collect::<Vec<_>>()).await?;
            }
            Step::DeleteTopics(topics) => all(admin.delete_topics(topics).await?)?,
            Step::DeleteCredentials { user, hashes, .. } => {
                let deleted: Vec<_> =
                    hashes.iter().copied().map(CredentialChange::Delete).collect();
                admin.alter_user(user, &deleted).await?;
            }
            Step::DeleteAcls(acls) => {
                admin.delete_acls(&acls.iter().map(exactly).collect::<Vec<_>>()).await?;
            }
        }
        Ok(())
    }

    /// Adds partitions, and waits until the metadata has them, so that a change of the replication
    /// factor includes them.
    async fn grow(&self, topic: &TopicName, to: i32) -> Result<(), Error> {
        self.admin.create_partitions(topic, to).await?;
        let cluster = self.admin.cluster();
        let check = || async {
            let view = cluster.require(std::slice::from_ref(topic)).await?;
            let count = view.topics.get(topic).map_or(0, |topic| topic.partitions.len());
            if i32::try_from(count).is_ok_and(|count| count >= to) {
                return Ok(());
            }
            let operation = format!("find the new partitions of topic \"{topic}\"");
            Err(Error::refused(operation, ErrorCode::LeaderNotAvailable, None))
        };
        cluster.retrying(check).await
    }

    async fn set_replication_factor(
        &self,
        topic: &TopicName,
        to: i16,
        dry_run: bool,
    ) -> Result<(), Failure> {
        replicas::replicate(
            self.admin,
            std::slice::from_ref(topic),
            to.unsigned_abs().into(),
            dry_run,
            &mut io::sink(),
        )
        .await
    }

    /// Waits until new replicas have caught up if `min.insync.replicas` is about to need them.
    /// Otherwise, writes would fail meanwhile.
    async fn await_in_sync(&self, resource: &Resource, edits: &[Edit]) -> Result<(), Failure> {
        let edit = edits.iter().find(|edit| edit.key == "min.insync.replicas");
        let Some(required) =
            edit.and_then(|edit| edit.after.as_ref()?.trim().parse::<usize>().ok())
        else {
            return Ok(());
        };
        let cluster = self.admin.cluster();
        let check = || async {
            let moving = match self.admin.reassignments().await {
                Err(error) if error.code() == Some(ErrorCode::ClusterAuthorizationFailed) => {
                    return Ok(());
                }
                moving => moving?,
            };
            let view = cluster.refresh(TopicSelection::All).await?;
            let mut waiting = moving.iter().filter(|(id, to)| {
                let applies =
                    !matches!(resource, Resource::Topic(name) if name != id.topic.as_str());
                let is_under_min_isr =
                    view.partition(id).is_some_and(|now| now.in_sync.len() < required);
                applies && is_under_min_isr && to.adding.len() > to.removing.len()
            });
            let Some((id, _)) = waiting.next() else { return Ok(()) };
            let operation = format!("set min.insync.replicas={required} on {resource} yet");
            let reason = format!("the new replicas of {id} are still catching up");
            Err(Error::refused(operation, ErrorCode::NotEnoughReplicas, Some(&reason)))
        };
        let advice = "run the command again later, or with a longer --timeout";
        cluster.retrying(check).await.map_err(|error| Failure::from(error).advise(advice))
    }
}

fn read_password(source: Option<&Password>) -> Result<String, Failure> {
    let (password, origin) = match source {
        Some(Password::File(path)) => {
            (password::first_line(path)?, format!("the first line of {}", path.display()))
        }
        Some(Password::Variable(name)) => {
            (std::env::var(name).unwrap_or_default(), format!("the environment variable {name}"))
        }
        None => {
            let advice =
                "add password_file or password_env to the user; passwords are never exported";
            return Err(Failure::usage("the file does not say where it is").advise(advice));
        }
    };
    if password.is_empty() {
        Err(Failure::usage(format!("{origin} is empty or missing")))
    } else {
        Ok(password)
    }
}

fn all<T>(each: ItemResults<String, T>) -> Result<(), Error> {
    each.into_iter().try_for_each(|(_, done)| done.map(drop))
}

fn changes(edits: &[Edit]) -> Vec<Change> {
    let change = |edit: &Edit| edit.after.clone().map_or(ConfigChange::Delete, ConfigChange::Set);
    edits.iter().map(|edit| (edit.key.clone(), change(edit))).collect()
}

fn limits(edits: &[Edit]) -> Vec<(String, Option<f64>)> {
    let number = |text: &String| text.parse().expect("limits were checked when the file was read");
    edits.iter().map(|edit| (edit.key.clone(), edit.after.as_ref().map(number))).collect()
}

/// Returns the filter that matches only this ACL.
fn exactly(acl: &Acl) -> AclFilter {
    AclFilter {
        resource: Some(acl.resource),
        name: Some(acl.name.clone()),
        pattern: PatternFilter::Of(acl.pattern),
        principal: Some(acl.principal.clone()),
        host: Some(acl.host.clone()),
        operation: Some(acl.operation),
        permission: Some(acl.permission),
    }
}
