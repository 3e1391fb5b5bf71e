//! Kafka's users, access control lists, quotas and delegation tokens while its log is replayed.
//!
//! Entries and quotas are converted at the end, so an unsupported one that Kafka has since deleted
//! does not cause an error.

use std::collections::BTreeMap;
use std::sync::Arc;

use engine::metadata::{
    AclEntry, AclRecord, DelegationToken, DelegationTokenRecord, EntityName, Quota, QuotaEntity,
    QuotaKey, QuotaRecord, Record, ResourcePattern, ScramCredential, ScramCredentialRecord,
};
use protocol::acl::{Operation, PatternType, Permission, ResourceType};
use protocol::kraft as kafka;
use protocol::sasl::scram::{Keys, ScramHash};
use uuid::Uuid;

/// The name of each part of a quota's entity, by type.
type Parts = BTreeMap<String, EntityName>;

#[derive(Default)]
pub(super) struct Security {
    credentials: BTreeMap<(Arc<str>, ScramHash), ScramCredential>,
    acls: BTreeMap<Uuid, kafka::AccessControlEntryRecord>,
    quotas: BTreeMap<(Parts, String), Quota>,
    tokens: BTreeMap<Arc<str>, DelegationToken>,
}

impl Security {
    pub(super) fn add_credential(
        &mut self,
        record: &kafka::UserScramCredentialRecord,
    ) -> Result<(), String> {
        let iterations = u32::try_from(record.iterations).ok().filter(|count| *count > 0);
        let invalid = || format!("invalid number of SCRAM iterations {}", record.iterations);
        let credential = ScramCredential {
            salt: record.salt.to_vec(),
            iterations: iterations.ok_or_else(invalid)?,
            keys: Keys { stored: record.stored_key.to_vec(), server: record.server_key.to_vec() },
        };
        self.credentials.insert((record.name.as_str().into(), hash(record.mechanism)?), credential);
        Ok(())
    }

    pub(super) fn remove_credential(
        &mut self,
        record: &kafka::RemoveUserScramCredentialRecord,
    ) -> Result<(), String> {
        self.credentials.remove(&(Arc::from(record.name.as_str()), hash(record.mechanism)?));
        Ok(())
    }

    pub(super) fn add_acl(&mut self, record: kafka::AccessControlEntryRecord) {
        self.acls.insert(record.id, record);
    }

    pub(super) fn remove_acl(&mut self, id: Uuid) {
        self.acls.remove(&id);
    }

    pub(super) fn set_quota(&mut self, record: &kafka::ClientQuotaRecord) {
        let parts = record.entity.iter().map(|part| {
            let name = part.entity_name.as_ref().map(|name| EntityName::Name(name.as_str().into()));
            (part.entity_type.as_str().to_owned(), name.unwrap_or(EntityName::Default))
        });
        let key: (Parts, String) = (parts.collect(), record.key.as_str().into());
        if record.remove {
            self.quotas.remove(&key)
        } else {
            self.quotas.insert(key, Quota::new(record.value.get()))
        };
    }

    pub(super) fn add_token(&mut self, record: &kafka::DelegationTokenRecord) {
        let token = DelegationToken {
            owner: record.owner.as_str().into(),
            requester: record.requester.as_str().into(),
            renewers: record.renewers.iter().map(|name| name.as_str().into()).collect(),
            issued: record.issue_timestamp,
            until: record.expiration_timestamp,
            latest: record.max_timestamp,
        };
        self.tokens.insert(record.token_id.as_str().into(), token);
    }

    pub(super) fn remove_token(&mut self, id: &str) {
        self.tokens.remove(id);
    }

    /// Appends the records of everything that was not removed.
    pub(super) fn list(self, records: &mut Vec<Record>) -> Result<(), String> {
        for ((user, hash), credential) in self.credentials {
            records.push(ScramCredentialRecord { user, hash, credential: Some(credential) }.into());
        }
        for entry in self.acls.values() {
            let principal = entry.principal.as_str();
            let name = entry.resource_name.as_str();
            let unknown = || {
                format!(
                    "the ACL of {principal} for {name:?} has an unknown type or operation. Remove it with kafka-acls.sh"
                )
            };
            records.push(acl(entry).ok_or_else(unknown)?.into());
        }
        for ((parts, key), limit) in self.quotas {
            let unsupported =
                |reason| format!("quota {key}: {reason}. Remove it with kafka-configs.sh");
            records.push(quota(&parts, &key, limit).map_err(unsupported)?.into());
        }
        for (id, token) in self.tokens {
            records.push(DelegationTokenRecord { id, token: Some(token) }.into());
        }
        Ok(())
    }
}

fn hash(mechanism: i8) -> Result<ScramHash, String> {
    ScramHash::from_code(mechanism).ok_or_else(|| format!("unknown SCRAM mechanism {mechanism}"))
}

fn acl(record: &kafka::AccessControlEntryRecord) -> Option<AclRecord> {
    let pattern = ResourcePattern {
        resource: ResourceType::from_code(record.resource_type)?,
        pattern: PatternType::from_code(record.pattern_type)?,
        name: record.resource_name.as_str().into(),
    };
    let entry = AclEntry {
        principal: record.principal.as_str().into(),
        host: record.host.as_str().into(),
        operation: Operation::from_code(record.operation)?,
        permission: Permission::from_code(record.permission_type)?,
    };
    Some(AclRecord { pattern, entry, is_present: true })
}

fn quota(parts: &Parts, key: &str, limit: Quota) -> Result<QuotaRecord, String> {
    let parts = parts.iter().map(|(kind, name)| (kind.as_str(), name.clone()));
    let entity = QuotaEntity::from_parts(parts)?;
    let key = QuotaKey::from_name(key).filter(|key| key.is_for(&entity));
    Ok(QuotaRecord { key: key.ok_or("its entity has no such quota")?, entity, quota: Some(limit) })
}
