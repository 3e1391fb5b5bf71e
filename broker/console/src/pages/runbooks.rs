//! The runbooks, to which the alerts link. The page is `docs/operating/runbooks.md`, so operators
//! need no other web site.

use std::sync::LazyLock;

use maud::{Html, html};
use pulldown_cmark::HeadingLevel::H3;
use pulldown_cmark::{Event, Parser, Tag, TagEnd, TextMergeStream};

use super::layout::layout;

const RUNBOOKS: &str = include_str!("../../../../docs/operating/runbooks.md");

pub(super) async fn page() -> Html {
    static ARTICLE: LazyLock<Html> = LazyLock::new(|| html! { article { (render(RUNBOOKS)) } });
    layout("Runbooks", "/runbooks", &ARTICLE)
}

fn render(markdown: &str) -> Html {
    let mut input = TextMergeStream::new(Parser::new(markdown)).peekable();
    let mut output = Vec::new();
    while let Some(event) = input.next() {
        match (event, input.peek()) {
            // An alert links to its name in lower case.
            (
                Event::Start(Tag::Heading { level: H3, classes, attrs, .. }),
                Some(Event::Text(alert)),
            ) => {
                let id = Some(alert.to_lowercase().into());
                output.push(Event::Start(Tag::Heading { level: H3, id, classes, attrs }));
            }
            // The broker does not serve the other pages of the documentation.
            (Event::Start(Tag::Link { dest_url, .. }), _) if !dest_url.starts_with('#') => {
                output.extend(input.by_ref().take_while(|next| *next != Event::End(TagEnd::Link)));
                let file = html! { " " small { "(" (path_in_repository(&dest_url)) ")" } };
                output.push(Event::InlineHtml(file.into_string().into()));
            }
            (Event::Html(text) | Event::InlineHtml(text), _) => output.push(Event::Text(text)),
            (event, _) => output.push(event),
        }
    }
    let mut page = String::new();
    pulldown_cmark::html::push_html(&mut page, output.into_iter());
    // Like the other pages, this one has no line break before a paragraph.
    Html::from_already_escaped(page.replace("\n<p>", "<p>"))
}

/// Resolves a link that is relative to the page of the runbooks.
fn path_in_repository(link: &str) -> String {
    match link.strip_prefix("../") {
        Some(path) => format!("docs/{path}"),
        None => format!("docs/operating/{link}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn alerts_get_anchors_and_other_pages_are_only_named() {
        assert_eq!(
            render("### Down\n\n[a](#b) [`c`](../d.md) <e>").into_string(),
            "<h3 id=\"down\">Down</h3><p><a href=\"#b\">a</a> \
             <code>c</code> <small>(docs/d.md)</small> &lt;e&gt;</p>\n"
        );
        assert_eq!(path_in_repository("disks.md#files"), "docs/operating/disks.md#files");
    }
}
