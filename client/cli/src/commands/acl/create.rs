//! `sapwood acl create`: allows or denies operations on resources.

use std::io::Write;

use clap::Args;
use client::admin::Acl;
use protocol::acl::{ANY, Operation, PatternType, Permission, ResourceType};

use super::resources::ResourceArgs;
use super::{operation, principal, table};
use crate::brokers::BrokerArgs;
use crate::commands::queue::DEAD_LETTER_PREFIX;
use crate::failure::{Failure, Outcome};
use crate::output::OutputArgs;

/// The arguments of `sapwood acl create`.
#[derive(Debug, Args)]
pub struct Create {
    /// User to allow; User:* for all users
    #[arg(long, visible_alias = "allow-principal", value_name = "USER", value_parser = principal)]
    allow: Vec<String>,
    /// User to deny, even if another entry allows the operation
    #[arg(long, visible_alias = "deny-principal", value_name = "USER", value_parser = principal)]
    deny: Vec<String>,
    /// Operations, such as read or alter-configs
    #[arg(long, value_name = "OPERATION,…", value_delimiter = ',', value_parser = operation)]
    operation: Vec<Operation>,
    /// All operations that are needed to write to the topics
    #[arg(long, conflicts_with = "operation")]
    producer: bool,
    /// All operations that are needed to consume the topics as a member of the groups
    #[arg(long, conflicts_with = "operation")]
    consumer: bool,
    /// All operations on the topics, schemas, groups and transactional ids whose names begin with
    /// this prefix, and on their dead-letter topics
    #[arg(
        long,
        value_name = "PREFIX",
        value_parser = prefix,
        conflicts_with_all = ["operation", "producer", "consumer", "ResourceArgs"]
    )]
    owner: Vec<String>,
    #[command(flatten)]
    resources: ResourceArgs,
    /// Address of the client, or a range such as 10.0.0.0/8
    #[arg(long, value_name = "ADDRESS", default_value = ANY)]
    host: String,
    #[command(flatten)]
    output: OutputArgs,
    #[command(flatten)]
    brokers: BrokerArgs,
}

impl Create {
    pub(super) async fn run(self, out: &mut (dyn Write + Send)) -> Result<(), Failure> {
        let acls = self.entries();
        if acls.is_empty() {
            let reason = "an entry needs a user (--allow, --deny), a resource (--topic, --group, --cluster) and an operation (--operation, --producer, --consumer)";
            return Err(Failure::usage("the entry is incomplete")
                .because(reason)
                .advise("sapwood acl create --allow ada --topic logs --operation read"));
        }
        let mut outcome = Outcome::default();
        let mut succeeded = Vec::new();
        for (acl, created) in acls.iter().zip(self.brokers.admin()?.create_acls(&acls).await?) {
            match created {
                Ok(()) => succeeded.push(acl.clone()),
                Err(error) => outcome.failed(error.into()),
            }
        }
        if !succeeded.is_empty() {
            self.output.print(out, &table(&succeeded).unabridged())?;
        }
        outcome.done()
    }

    fn entries(&self) -> Vec<Acl> {
        let allowed = self.allow.iter().map(|user| (user, Permission::Allow));
        let grantees = allowed.chain(self.deny.iter().map(|user| (user, Permission::Deny)));
        let mut acls = Vec::new();
        for (principal, permission) in grantees {
            for prefix in &self.owner {
                // The subjects of the schema registry follow the ACLs of their topics.
                for (resource, name) in [
                    (ResourceType::Topic, prefix.clone()),
                    (ResourceType::Topic, format!("{DEAD_LETTER_PREFIX}{prefix}")),
                    (ResourceType::Group, prefix.clone()),
                    (ResourceType::TransactionalId, prefix.clone()),
                ] {
                    acls.push(Acl {
                        resource,
                        name,
                        pattern: PatternType::Prefixed,
                        principal: principal.clone(),
                        host: self.host.clone(),
                        operation: Operation::All,
                        permission,
                    });
                }
            }
            for (resource, name) in self.resources.named() {
                acls.extend(self.operations(resource).into_iter().map(|operation| Acl {
                    resource,
                    name: name.clone(),
                    pattern: self.resources.pattern(resource),
                    principal: principal.clone(),
                    host: self.host.clone(),
                    operation,
                    permission,
                }));
            }
        }
        acls
    }

    /// Returns the operations to allow or deny on a kind of resource. Write and Read imply
    /// Describe.
    fn operations(&self, resource: ResourceType) -> Vec<Operation> {
        let mut operations = self.operation.clone();
        match resource {
            ResourceType::Topic if self.producer => {
                operations.extend([Operation::Write, Operation::Create]);
            }
            ResourceType::TransactionalId if self.producer => operations.push(Operation::Write),
            _ => {}
        }
        if self.consumer && matches!(resource, ResourceType::Topic | ResourceType::Group) {
            operations.push(Operation::Read);
        }
        operations
    }
}

/// Parses the value of `--owner`. ACLs have no wildcards, so a star would match nothing.
fn prefix(text: &str) -> Result<String, &'static str> {
    if text.is_empty() || text.contains('*') {
        return Err("give the beginning of the names without a star, such as team-a.");
    }
    Ok(text.to_owned())
}
