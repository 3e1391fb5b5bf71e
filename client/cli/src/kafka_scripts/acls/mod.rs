//! `kafka-acls`: adds, removes and lists access control entries.

mod entries;
mod options;

use std::io;
use std::process::ExitCode;

use client::admin::{Acl, AclFilter, PatternFilter};

use super::lazy_admin::{LazyAdmin, command_config};
use super::{JavaException, Output, Parsed, Script, Stop};
use entries::{Entry, format_resource, principals, targets, targets_with_entries};
use options::{
    ADD, BOOTSTRAP_CONTROLLER, BOOTSTRAP_SERVER, COMMAND_CONFIG, FORCE, PARSER, PRINCIPAL, REMOVE,
};

/// `kafka-acls.sh`.
pub(super) const SCRIPT: Script = Script {
    name: "kafka-acls",
    classes: &["org.apache.kafka.tools.AclCommand", "kafka.admin.AclCommand"],
    run,
};

fn run(args: Vec<String>) -> ExitCode {
    super::start(async move |output| match acls(&args, output).await {
        Ok(()) => 0,
        Err(stop) => stop.handle_common(&PARSER, output).unwrap_or_else(|exception| {
            output.line(format!("Error while executing ACL command: {}", exception.message()));
            1
        }),
    })
}

async fn acls(args: &[String], output: &mut Output) -> Result<(), Stop> {
    let parsed = options::parse(args)?;
    let config = command_config(parsed.value(COMMAND_CONFIG)?.as_deref())?;
    let servers = parsed.value(BOOTSTRAP_SERVER)?;
    let controllers = parsed.value(BOOTSTRAP_CONTROLLER)?;
    let client = LazyAdmin::either(servers.as_deref(), controllers.as_deref(), &config)?;
    if parsed.has(ADD) {
        add(&parsed, &client, output).await
    } else if parsed.has(REMOVE) {
        remove(&parsed, &client, output).await
    } else {
        list(&parsed, &client, output).await
    }
}

async fn add(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let pattern = match options::pattern(parsed)? {
        PatternFilter::Of(pattern) => pattern,
        other => {
            let name = entries::pattern_name(other);
            return Err(Stop::Usage(format!(
                "A '--resource-pattern-type' value of '{name}' is not valid when adding acls."
            )));
        }
    };
    let wanted = targets_with_entries(parsed)?;
    if wanted.iter().any(|(_, entries)| entries.is_empty()) {
        return Err(Stop::Usage(
            "You must specify one of: --allow-principal, --deny-principal when trying to add ACLs."
                .into(),
        ));
    }
    for (target, entries) in wanted {
        let existing = find(client, &target, output).await?;
        let mut new = Vec::new();
        for entry in entries {
            let Some(acl) = entry.of(&target, pattern) else { continue };
            if existing.contains(&acl) {
                let pattern = format_resource(&target);
                output.line(format!("Acl (pattern={pattern}, entry={entry}) already exists."));
            } else {
                new.push((acl, entry))
            }
        }
        if new.is_empty() {
            continue;
        }
        let (acls, entries): (Vec<Acl>, Vec<Entry>) = new.into_iter().unzip();
        let target = format_resource(&target);
        let entries = entries::lines(&entries);
        output.line(format!("Adding ACLs for resource `{target}`: \n {entries}\n"));
        let created = client.admin.create_acls(&acls).await.map_err(JavaException::wrapped)?;
        created.into_iter().collect::<Result<(), _>>().map_err(JavaException::wrapped)?;
    }
    Ok(())
}

async fn remove(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    for (target, entries) in targets_with_entries(parsed)? {
        let resource = format_resource(&target);
        let question = if entries.is_empty() {
            format!(
                "Are you sure you want to delete all ACLs for resource filter `{resource}`? (y/n)"
            )
        } else {
            format!(
                "Are you sure you want to remove ACLs: \n {}\n from resource filter `{resource}`? (y/n)",
                entries::lines(&entries)
            )
        };
        if !parsed.has(FORCE) && !confirmed(&question, output) {
            continue;
        }
        client.reach_wrapped("deleteAcls", output).await?;
        let filters = if entries.is_empty() {
            vec![target]
        } else {
            entries.iter().map(|entry| entry.filter(&target)).collect()
        };
        client.admin.delete_acls(&filters).await.map_err(JavaException::wrapped)?;
    }
    Ok(())
}

/// Asks a question. Anything other than `y` means no.
fn confirmed(question: &str, output: &mut Output) -> bool {
    output.line(question);
    output.flush();
    let mut answer = String::new();
    io::stdin().read_line(&mut answer).is_ok() && answer.trim_end().eq_ignore_ascii_case("y")
}

async fn list(parsed: &Parsed, client: &LazyAdmin, output: &mut Output) -> Result<(), Stop> {
    let mut targets = targets(parsed)?;
    let principals = principals(parsed, PRINCIPAL)?;
    if targets.is_empty() {
        targets.push(AclFilter::default());
    }
    let mut found = Vec::new();
    for target in &targets {
        found.extend(find(client, target, output).await?);
    }
    found.sort_unstable();
    found.dedup();
    if principals.is_empty() {
        print(&found, output);
    }
    for principal in &principals {
        output.line(format!("ACLs for principal `{principal}`"));
        let matching = found.iter().filter(|acl| acl.principal == *principal);
        print(&matching.cloned().collect::<Vec<_>>(), output);
    }
    Ok(())
}

/// Prints ACLs, with one paragraph per resource. `acls` must be sorted by resource.
fn print(acls: &[Acl], output: &mut Output) {
    let same =
        |a: &Acl, b: &Acl| (a.resource, &a.name, a.pattern) == (b.resource, &b.name, b.pattern);
    for matching in acls.chunk_by(same) {
        let entries: Vec<Entry> = matching.iter().map(Entry::from).collect();
        let target = AclFilter {
            resource: Some(matching[0].resource),
            name: Some(matching[0].name.clone()),
            pattern: PatternFilter::Of(matching[0].pattern),
            ..AclFilter::default()
        };
        let target = format_resource(&target);
        let entries = entries::lines(&entries);
        output.line(format!("Current ACLs for resource `{target}`:\n{entries}\n"));
    }
}

async fn find(
    client: &LazyAdmin,
    filter: &AclFilter,
    output: &mut Output,
) -> Result<Vec<Acl>, JavaException> {
    client.reach_wrapped("describeAcls", output).await?;
    client.admin.describe_acls(filter).await.map_err(JavaException::wrapped)
}
