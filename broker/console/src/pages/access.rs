//! `/access` and `/topics/{topic}/acls`: the users, ACLs and quotas of the cluster, and the ACLs of
//! a topic.

use axum::extract::Path;
use client::Error;
use client::admin::{
    Acl, AclFilter, Credentials, ItemResults, PatternFilter, QuotaEntity, QuotaValues,
};
use client::untrusted::shell_word;
use futures::future::join3;
use maud::{Html, html};
use protocol::acl::{PatternType, ResourceType};

use super::context::{PageContext, PageError};
use super::controls::badge;
use super::layout::{layout, percent_encode, scrolling_table};
use super::numbers;
use super::topic::heading;
use crate::query::sentence;

/// The maximum number of rows in a table.
const ROWS_MAX: usize = 1000;

pub(super) async fn page(context: PageContext) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    let admin = &cluster_query.admin;
    let any = AclFilter::default();
    let substring = context.fields.text("q").trim();
    let (all_users, all_acls, all_quotas) = Box::pin(join3(
        cluster_query.call(admin.describe_users(&[])),
        cluster_query.call(admin.describe_acls(&any)),
        cluster_query.call(admin.describe_quotas(&[])),
    ))
    .await;
    let config = context.broker.config();
    let super_users: Vec<&str> = config.authorization.super_users().collect();
    let has_authorizer = context.broker.authorizer().is_some();
    let content = html! {
        h1 { "Users, ACLs and quotas" }
        @if has_authorizer {
            p { "You are logged in as " code { (context.user.principal) } @if super_users.contains(&&*context.user.principal) { ", a super user" } "." }
        }
        form.filter method="get" action="/access" role="search" {
            input type="search" name="q" value=(substring) placeholder="Part of a user or resource" aria-label="Part of a user or resource";
            button { "Filter" }
        }
        h2 { "Users" }
        (section(all_users.map(|all| users(all, substring))))
        h2 { "Access control lists" }
        (acl_section(&context, all_acls, substring))
        h2 { "Quotas" }
        (section(all_quotas.map(|all| quotas(all, substring))))
        p { "The " a href="/clients" { "Clients page" } " shows how much of each quota is used." }
        h2 { "On the command line" }
        pre.command { "sapwood user create NAME\nsapwood acl create --allow NAME --operation read --topic TOPIC\nsapwood quota --help" }
    };
    Ok(layout("Users, ACLs and quotas", "/access", &content))
}

/// Renders the ACLs that apply to a topic: by its name, by a prefix, or by the wildcard.
pub(super) async fn of_topic(
    Path(name): Path<String>,
    context: PageContext,
) -> Result<Html, PageError> {
    let cluster_query = context.begin_query().await?;
    cluster_query.topic(&name).await?;
    let filter = AclFilter {
        resource: Some(ResourceType::Topic),
        name: Some(name.clone()),
        pattern: PatternFilter::Match,
        ..AclFilter::default()
    };
    let matching = cluster_query.call(cluster_query.admin.describe_acls(&filter)).await;
    let content = html! {
        (heading(&name, "ACLs"))
        (acl_section(&context, matching, ""))
        h2 { "On the command line" }
        pre.command { "sapwood acl create --allow NAME --producer --topic=" (shell_word(&name)) }
    };
    Ok(layout(&name, "/topics", &content))
}

fn acl_section(context: &PageContext, all: Result<Vec<Acl>, Error>, substring: &str) -> Html {
    if context.broker.authorizer().is_some() {
        return section(all.map(|all| acls(all, substring)));
    }
    html! { p.quiet { "Every client may do everything, because " code { "authorizer.class.name" } " is not set." } }
}

fn section(content: Result<Html, Error>) -> Html {
    content.unwrap_or_else(|error| html! { p.quiet { (sentence(&error)) } })
}

fn table(label: &str, columns: &[&str], rows: &[Html]) -> Html {
    let head = html! { @for column in columns { th scope="col" { (column) } } };
    html! {
        @if rows.is_empty() {
            p.quiet { "None." }
        } @else {
            (scrolling_table(label, &head, &html! { @for row in rows.iter().take(ROWS_MAX) { tr { (row) } } }))
        }
        @if rows.len() > ROWS_MAX { p.quiet { "The first " (ROWS_MAX) " of " (rows.len()) ". Use the filter to see the others." } }
    }
}

fn users(mut users: ItemResults<String, Credentials>, substring: &str) -> Html {
    users.retain(|(name, _)| name.contains(substring.trim_start_matches("User:")));
    let row = |(name, credentials): &(String, Result<Credentials, Error>)| {
        html! {
            td.name { a href={ "/access?q=" (percent_encode(name)) } { (name) } }
            td { @for (hash, _) in credentials.iter().flatten() { span.state { (hash.mechanism()) } " " } }
        }
    };
    html! {
        (table("Users", &["Name", "Mechanisms"], &users.iter().map(row).collect::<Vec<_>>()))
        p.quiet { "Only users with a SCRAM password are stored in the cluster. Others come from certificates, tokens or configuration files." }
    }
}

fn acls(mut acls: Vec<Acl>, substring: &str) -> Html {
    acls.retain(|acl| acl.principal.contains(substring) || acl.name.contains(substring));
    acls.sort_by(|a, b| a.principal.cmp(&b.principal).then_with(|| a.cmp(b)));
    let row = |acl: &Acl| {
        html! {
            td { (acl.principal) }
            td { (badge(acl.permission.name())) }
            td { (acl.operation) }
            td { (acl.resource) }
            td { code { (acl.name) } @if acl.pattern == PatternType::Prefixed { " " span.state { "prefix" } } }
            td.host { (acl.host) }
        }
    };
    let columns = ["Principal", "Permission", "Operation", "Resource", "Name", "Host"];
    table("Access control lists", &columns, &acls.iter().map(row).collect::<Vec<_>>())
}

fn quotas(quotas: Vec<(QuotaEntity, QuotaValues)>, substring: &str) -> Html {
    let mut rows = Vec::new();
    for (entity, values) in quotas {
        let names = entity
            .iter()
            .map(|(kind, name)| format!("{kind} {}", name.as_deref().unwrap_or("(default)")));
        let entity = names.collect::<Vec<_>>().join(", ");
        for (key, value) in values.iter().filter(|_| entity.contains(substring)) {
            let limit = if key.ends_with("byte_rate") {
                numbers::bytes_per_second(*value as f32)
            } else {
                value.to_string()
            };
            rows.push(html! { td.name { (entity) } td { code { (key) } } td { (limit) } });
        }
    }
    table("Quotas", &["Applies to", "Quota", "Limit"], &rows)
}
