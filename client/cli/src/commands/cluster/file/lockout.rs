//! Protects the access of the user who applies a file.
//!
//! The protocol has no request that returns a client's principal, so it is derived from the
//! client's settings. That is not possible for a certificate or a token, and then any principal in
//! the ACLs may be the client's.

use std::collections::BTreeSet;

use client::admin::{Acl, Admin, Resource};
use client::cluster::TopicSelection;
use client::error::{Error, Kind};
use client::sasl::Login;
use client::sasl::scram::ScramHash;
use protocol::acl::{ANY, ANY_USER, Operation, Permission, ResourceType};

use super::step::{Step, describe_acl};
use crate::failure::Failure;

/// The user who runs the command, and the brokers' settings that a plan must respect.
#[derive(Debug)]
pub(super) struct Caller {
    /// The principal, if it is known.
    principal: Option<String>,
    /// The credential that the caller logged in with, if it is known.
    mechanism: Option<ScramHash>,
    /// `super.users`, which is empty if the brokers do not reveal it.
    super_users: Vec<String>,
    /// False if the brokers are known to log in to each other without a password.
    brokers_may_have_password: bool,
    /// `allow.everyone.if.no.acl.found`.
    is_open_without_acls: bool,
    /// `audit.log.topic`, which is empty if there is none, and `None` if the brokers do not reveal
    /// it.
    audit_topic: Option<String>,
}

impl Caller {
    /// Identifies the user of this client.
    pub(super) async fn of(admin: &Admin, has_certificate: bool) -> Result<Self, Error> {
        let (name, mechanism) = match &admin.cluster().options().connection.login {
            Some(Login::Plain(user)) => (Some(user.name.as_str()), None),
            Some(Login::Scram(hash, user)) if !user.is_token => {
                (Some(user.name.as_str()), Some(*hash))
            }
            None if !has_certificate => (Some("ANONYMOUS"), None),
            _ => (None, None),
        };
        let view = admin.cluster().refresh(TopicSelection::Brokers).await?;
        let mut entries = Vec::new();
        for id in view.brokers.keys() {
            match admin.describe_configs_with_synonyms(&Resource::Broker(Some(*id))).await {
                Err(error) if error.kind() == Kind::Unreachable => continue,
                Err(error) if error.kind() == Kind::Denied => {}
                described => entries = described?,
            }
            break;
        }
        let value = |key: &str| {
            let entry = entries.iter().find(|entry| entry.name == key);
            entry.and_then(|entry| entry.value.as_deref()).unwrap_or_default()
        };
        let is_hidden = |key: &str| {
            entries.is_empty() || entries.iter().any(|entry| entry.name == key && entry.sensitive)
        };
        let super_users = value("super.users").split(';').map(str::trim);
        let between_brokers = value("sasl.mechanism.inter.broker.protocol");
        Ok(Self {
            principal: name.map(|name| format!("User:{name}")),
            mechanism,
            brokers_may_have_password: !["GSSAPI", "OAUTHBEARER"].contains(&between_brokers),
            super_users: super_users.filter(|one| !one.is_empty()).map(str::to_owned).collect(),
            is_open_without_acls: value("allow.everyone.if.no.acl.found")
                .eq_ignore_ascii_case("true"),
            audit_topic: (!is_hidden("audit.log.topic"))
                .then(|| value("audit.log.topic").to_owned()),
        })
    }

    /// Returns whether the brokers write their audit log to this topic.
    pub(super) fn is_audit_topic(&self, topic: &str) -> bool {
        self.audit_topic.as_deref() == Some(topic)
    }

    /// Returns whether the plan could recognize the topic of the audit log.
    pub(super) fn knows_audit_topic(&self) -> bool {
        self.audit_topic.is_some()
    }

    /// Returns whether this user runs the command.
    pub(super) fn is(&self, user: &str) -> bool {
        self.principal.as_ref().and_then(|one| one.strip_prefix("User:")) == Some(user)
    }

    /// Returns whether the caller's login may depend on this credential.
    pub(super) fn logs_in_with(&self, user: &str, hash: ScramHash) -> bool {
        self.is(user) && self.mechanism.is_none_or(|own| own == hash)
    }

    /// Returns whether this is a super user. The brokers may log in to each other as one.
    pub(super) fn is_super_user(&self, user: &str) -> bool {
        self.super_users.iter().any(|one| one.strip_prefix("User:") == Some(user))
    }

    /// Fails if the steps delete credentials, and those of the brokers may be among them.
    pub(super) fn check_users(&self, steps: &[Step]) -> Result<(), Failure> {
        let deletes = steps.iter().any(|step| matches!(step, Step::DeleteCredentials { .. }));
        if deletes && self.brokers_may_have_password && self.super_users.is_empty() {
            return Err(Failure::usage("pruning could delete the user that the brokers log in as")
                .because("super.users is hidden or empty, so that user is unknown")
                .advise("check that the plan keeps it, and use --allow-lockout"));
        }
        Ok(())
    }

    /// Fails if the steps may take away the brokers' permission to replicate, or the permission
    /// that the caller needs to undo them.
    pub(super) fn check_acls(
        &self,
        current: &BTreeSet<Acl>,
        steps: &[Step],
    ) -> Result<(), Failure> {
        let is_on_cluster = |acl: &&Acl| acl.resource == ResourceType::Cluster;
        let before: BTreeSet<&Acl> = current.iter().filter(is_on_cluster).collect();
        let mut after = before.clone();
        for step in steps {
            match step {
                Step::CreateAcls(acls) => after.extend(acls.iter().filter(is_on_cluster)),
                Step::DeleteAcls(acls) => after.retain(|acl| !acls.contains(acl)),
                _ => {}
            }
        }
        if let Some(acl) = self.broker_lockout(&before, &after) {
            let reason =
                format!("the plan changes \"{}\" for {}", describe_acl(acl), acl.principal);
            return Err(Failure::usage("the brokers could lose the permission to replicate")
                .because(reason)
                .advise("use --allow-lockout if no broker depends on this ACL"));
        }
        if self.principal.as_ref().is_some_and(|principal| self.super_users.contains(principal)) {
            return Ok(());
        }
        let Some(reason) = self.caller_lockout(&before, &after) else { return Ok(()) };
        let caller = self.principal.as_deref().unwrap_or("the user who runs this command");
        Err(Failure::usage(format!("{caller} could lose the permission to change ACLs")).because(reason).advise(
            "allow this user to Alter the cluster in the file, or use --allow-lockout if that is not needed",
        ))
    }

    /// Returns a changed ACL that takes ClusterAction away from a principal that is not a super
    /// user.
    fn broker_lockout<'a>(
        &self,
        before: &BTreeSet<&'a Acl>,
        after: &BTreeSet<&'a Acl>,
    ) -> Option<&'a Acl> {
        let applies = |acl: &Acl, permission: Permission| {
            acl.permission == permission
                && matches!(acl.operation, Operation::All | Operation::ClusterAction)
                && !self.super_users.contains(&acl.principal)
        };
        let is_replaced = |old: &Acl| {
            let is_same = |new: &Acl| new.principal == old.principal && new.host == old.host;
            after.iter().any(|new| applies(new, Permission::Allow) && is_same(new))
        };
        let denied = after.difference(before).find(|acl| applies(acl, Permission::Deny));
        let mut deleted = before.difference(after);
        let lost = deleted.find(|acl| applies(acl, Permission::Allow) && !is_replaced(acl));
        denied.or(lost).copied()
    }

    /// Returns the change of the cluster's ACLs that endangers the caller, if there is one.
    fn caller_lockout(&self, before: &BTreeSet<&Acl>, after: &BTreeSet<&Acl>) -> Option<String> {
        let applies = |acl: &Acl, permission: Permission, operations: &[Operation]| {
            let is_own = self.principal.as_ref().is_none_or(|own| *own == acl.principal);
            (is_own || acl.principal == ANY_USER)
                && acl.permission == permission
                && (acl.operation == Operation::All || operations.contains(&acl.operation))
        };
        let grants = |acl: &Acl| applies(acl, Permission::Allow, &[Operation::Alter]);
        let denies =
            |acl: &Acl| applies(acl, Permission::Deny, &[Operation::Alter, Operation::Describe]);
        let replaces = |new: &Acl, old: &Acl| {
            let is_same_user = self.principal.is_some()
                || [old.principal.as_str(), ANY_USER].contains(&new.principal.as_str());
            grants(new) && is_same_user && [old.host.as_str(), ANY].contains(&new.host.as_str())
        };
        let is_lost = |old: &Acl| grants(old) && !after.iter().any(|new| replaces(new, old));
        if let Some(acl) = after.difference(before).find(|acl| denies(acl)) {
            return Some(format!("the file adds \"{}\" for {}", describe_acl(acl), acl.principal));
        }
        if let Some(acl) = before.difference(after).find(|acl| is_lost(acl)) {
            return Some(format!(
                "pruning deletes \"{}\" for {}",
                describe_acl(acl),
                acl.principal
            ));
        }
        let is_closed = self.is_open_without_acls && before.is_empty() && !after.is_empty();
        (is_closed && !after.iter().any(|acl| grants(acl))).then(|| {
            "allow.everyone.if.no.acl.found stops applying once the cluster has an ACL".into()
        })
    }
}
