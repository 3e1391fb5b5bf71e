//! The controls of forms. Each takes its value from the fields of the request, so that a form keeps
//! its input after a search or a failure.

use maud::{Html, html};
use protocol::acl::{CLUSTER_NAME, Operation, ResourceType};

use super::context::PageContext;
use super::times;
use crate::auth::Mode;

/// The permission that a change needs: an operation on a resource with a name.
pub(super) type Permission<'a> = (Operation, ResourceType, &'a str);

/// Returns the permission for an operation on the cluster.
pub(super) fn on_cluster(operation: Operation) -> Permission<'static> {
    (operation, ResourceType::Cluster, CLUSTER_NAME)
}

impl PageContext {
    /// Renders a form that makes a change, or else the reason why the user cannot make it.
    pub(super) fn form(
        &self,
        action: &str,
        needs: Option<Permission<'_>>,
        controls: &Html,
    ) -> Html {
        let lacking =
            needs.filter(|(operation, resource, name)| !self.may(*operation, *resource, name));
        html! {
            @if let Mode::ReadOnly(reason) = self.mode {
                p.quiet { (reason) }
            } @else if let Some((operation, resource, name)) = lacking {
                p.quiet { (self.user.principal) " needs the permission " (operation) " on " (resource) " " code { (name) } " for this." }
            } @else {
                form.fields method="post" action=(action) {
                    input type="hidden" name="token" value=(self.console.submissions.token(&self.user.principal));
                    (controls)
                }
            }
        }
    }

    /// Renders a form that deletes a resource once the user has typed its name.
    pub(super) fn deletion(&self, action: &str, needs: Permission<'_>, warning: &str) -> Html {
        let (_, resource, name) = needs;
        let title = format!("Delete this {}", resource.name().to_lowercase());
        let controls = html! {
            p.whole { (warning) }
            label { span { "Type " code { (name) } " to confirm" } input name="confirm" required autocomplete="off"; }
            button.danger { (title) }
        };
        self.disclosure(&title, "confirm", &self.form(action, Some(needs), &controls))
    }

    /// Renders a section that opens on request, or if its form has failed. `field` is a field that
    /// only this form has.
    pub(super) fn disclosure(&self, title: &str, field: &str, content: &Html) -> Html {
        let is_open = self.has_failed && self.fields.get(field).is_some();
        html! { details.panel open[is_open] { summary { (title) } (content) } }
    }

    /// Renders a text field. `hint` is shown while it is empty.
    pub(super) fn input(&self, label: &str, name: &str, hint: &str) -> Html {
        html! { label { span { (label) } input name=(name) value=(self.fields.text(name)) placeholder=(hint) autocomplete="off"; } }
    }

    /// Renders a field for a whole number of at least `min`.
    pub(super) fn number(&self, label: &str, name: &str, min: i64, hint: &str) -> Html {
        html! { label.short { span { (label) } input type="number" name=(name) min=(min) value=(self.fields.text(name)) placeholder=(hint); } }
    }

    /// Renders a field for a time, with the browser's picker.
    pub(super) fn time(&self, label: &str, name: &str) -> Html {
        times::input(label, name, "datetime-local", self.fields.text(name), "")
    }

    /// Renders a field for a time that may also be relative, such as `-2h`.
    pub(super) fn time_or_age(&self, label: &str, name: &str, hint: &str) -> Html {
        times::input(label, name, "text", self.fields.text(name), hint)
    }

    /// Renders a field for several lines.
    pub(super) fn lines(&self, label: &str, name: &str, rows: u8, hint: &str) -> Html {
        // Browsers drop a line break that directly follows the opening tag.
        let text = Some(self.fields.text(name)).filter(|text| !text.is_empty());
        html! {
            label.whole {
                span { (label) }
                textarea name=(name) rows=(rows) placeholder=(hint) spellcheck="false" { @if let Some(text) = text { "\n" (text) } }
            }
        }
    }

    /// Renders a choice between values, each with its label. The first one is the default.
    pub(super) fn select(
        &self,
        label: &str,
        name: &str,
        choices: &[(impl AsRef<str>, impl AsRef<str>)],
    ) -> Html {
        html! {
            label.short {
                span { (label) }
                select name=(name) {
                    @for (value, label) in choices {
                        option value=(value.as_ref()) selected[value.as_ref() == self.fields.text(name)] { (label.as_ref()) }
                    }
                }
            }
        }
    }
}

/// Renders links to the parts of a page, each with its address and label. `here` is the label of
/// the current one.
pub(super) fn tabs(tabs: &[(String, String)], here: &str) -> Html {
    html! {
        div.tabs role="navigation" aria-label="Sections" {
            @for (address, label) in tabs {
                a href=(address) aria-current=[(label == here).then_some("page")] { (label) }
            }
        }
    }
}

/// Renders the state of a group. A group with a bad trend shows that instead, because
/// "Stable" only describes its membership.
pub(super) fn group_badge(state: &str, trend: &str) -> Html {
    badge(if matches!(trend, "" | "caught up" | "reading") { state } else { trend })
}

/// Renders a state as a badge: green if it is the normal one, red if it needs attention.
pub(super) fn badge(state: &str) -> Html {
    let is_good = matches!(state, "Stable" | "ALLOW" | "caught up");
    let is_bad =
        matches!(state, "hanging" | "DENY" | "stuck" | "stopped" | "rebalancing" | "throttled");
    html! { span.state.good[is_good].poor[is_bad] { (state) } }
}
