//! Shows findings: in full on the overview, and as a banner on all other pages.

use std::time::Duration;

use axum::extract::{Request, State};
use axum::http::{Method, StatusCode};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use client::health::quorum_advice;
use maud::{Html, html};

use super::diagnosis::{Finding, Severity, diagnose};
use super::layout::{BANNER, layout, starting};
use super::pipelines::Pipelines;
use super::times;
use super::viewer::Viewer;
use super::words::{agree, count, list};
use crate::startup::MissingQuorum;
use crate::state::Console;

/// The time that a page waits for its banner. After that it uses the previous snapshot.
const BANNER_WAIT: Duration = Duration::from_millis(500);

/// Gives the page its banner. While the broker starts, it responds instead of the page.
pub(super) async fn with_banner(
    State(console): State<Console>,
    viewer: Viewer,
    request: Request,
    next: Next,
) -> Response {
    let Some(broker) = console.broker() else {
        return console.missing_quorum().await.map_or_else(starting, |quorum| waiting(&quorum));
    };
    if request.method() != Method::GET || request.uri().path() == "/" {
        return next.run(request).await;
    }
    let (snapshot, facts) =
        tokio::join!(console.snapshot(BANNER_WAIT), console.pipelines(BANNER_WAIT));
    let findings = snapshot.map(|snapshot| {
        snapshot.work(broker, || diagnose(&snapshot, &|topic| viewer.may_name_topic(topic)))
    });
    let pipelines = Pipelines::evaluate(broker, &facts, &viewer);
    BANNER
        .scope(banner(&pipelines.merged_with(findings.unwrap_or_default())), next.run(request))
        .await
}

fn banner(findings: &[Finding]) -> Html {
    let problems = findings.iter().filter(|finding| finding.severity != Severity::Notice).count();
    html! {
        @if let Some(worst) = findings.first().filter(|_| problems > 0) {
            p class={ "banner " (class(worst.severity)) } role="status" {
                strong { (times::sentence(&worst.cause)) } " "
                a href="/" { @if problems == 1 { "Show the diagnosis" } @else { "Show all " (problems) " problems" } }
            }
        }
    }
}

/// Renders a finding in full, above the form that acts on it.
pub(super) fn card(finding: &Finding, form: Option<Html>) -> Html {
    html! {
        section class={ "finding " (class(finding.severity)) } {
            h2 { (times::sentence(&finding.cause)) }
            @if !finding.effects.is_empty() { ul { @for effect in &finding.effects { li { (effect) } } } }
            p {
                (with_code(&finding.advice))
                @if !finding.details.is_empty() { " " a href=(finding.details) { "Details" } }
            }
            @if let Some(form) = form { (form) }
        }
    }
}

/// Renders text in which backticks enclose commands.
pub(super) fn with_code(text: &str) -> Html {
    html! {
        @for (at, part) in text.split('`').enumerate() {
            @if at % 2 == 1 { code { (part) } } @else { (part) }
        }
    }
}

const fn class(severity: Severity) -> &'static str {
    match severity {
        Severity::Critical => "critical",
        Severity::Degraded => "degraded",
        Severity::Notice => "planned",
    }
}

/// Returns the page of a broker that cannot start without other controllers. It names no addresses,
/// because no user can log in yet.
fn waiting(MissingQuorum(voters): &MissingQuorum) -> Response {
    let down: Vec<_> = voters.iter().filter(|(_, is_up)| !is_up).map(|(id, _)| *id).collect();
    let majority = voters.len() / 2 + 1;
    let mut effects = vec!["It serves no clients until a controller is active.".to_owned()];
    let mut advice = "Start the other controllers that its configuration names.".to_owned();
    if !voters.is_empty() {
        effects.push(format!(
            "An election needs {majority} of {}.",
            count(voters.len(), "controller")
        ));
        let ids: Vec<_> = voters.iter().map(|(id, _)| *id).collect();
        advice = quorum_advice("node", &ids, &down);
    }
    if !down.is_empty() {
        let noun = agree(down.len(), "Node", "Nodes");
        let verb = agree(down.len(), "does", "do");
        effects.push(format!("{noun} {} {verb} not accept connections.", list(&down, "and")));
    }
    let cause = "This broker is waiting for a majority of the controllers.".to_owned();
    let finding = Finding {
        severity: Severity::Critical,
        cause,
        effects,
        advice,
        details: String::new(),
        dismissible: Vec::new(),
    };
    let content = html! { h1 { "The broker is starting" } (card(&finding, None)) };
    (StatusCode::SERVICE_UNAVAILABLE, layout("Starting", "/", &content)).into_response()
}
