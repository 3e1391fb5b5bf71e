//! Colours that pass through [`Escaping`](super::Escaping), and that a name cannot forge.
//!
//! Each colour code follows a nonce, which is random for each process. `Escaping` removes the
//! nonce, and lets only the code behind it through. The nonce is a control string that terminals
//! ignore, so painted text also looks right if it is written to a terminal directly.

use std::sync::LazyLock;

use crate::terminal::is_output_colored;

static NONCE: LazyLock<String> =
    LazyLock::new(|| format!("\x1b_{:016x}\x1b\\", rand::random::<u64>()));

/// The colour of commands and keys in the palette of 256. The plain blue of xterm is unreadable on
/// black.
pub(crate) const AZURE: u8 = 32;

/// The meaning of a colour. Each is readable on light and on dark backgrounds.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Tone {
    /// It works.
    Good,
    /// It needs attention, or is changing.
    Warning,
    /// It is broken.
    Bad,
    /// It matters less than the text around it.
    Dim,
    /// It matters more than the text around it.
    Bold,
    /// It is a command to run.
    Command,
}

impl Tone {
    /// Returns the parameters of the codes that begin and end the tone.
    fn codes(self) -> (&'static str, &'static str) {
        match self {
            Self::Good => ("32", "39"),
            // Amber, because most palettes have a yellow that is unreadable on white.
            Self::Warning => ("38;5;172", "39"),
            Self::Bad => ("31", "39"),
            Self::Dim => ("2", "22"),
            Self::Bold => ("1", "22"),
            // Bold, in `AZURE`.
            Self::Command => ("1;38;5;32", "22;39"),
        }
    }
}

/// Returns the text in a tone, or unchanged if standard output has no colours.
///
/// Pad or shorten the text first, because the result has invisible characters.
/// [`wrap`](super::wrap) and [`text_width`](super::text_width) know them.
pub fn paint(tone: Tone, text: &str) -> String {
    if is_output_colored() && !text.is_empty() { painted(tone, text) } else { text.to_owned() }
}

/// Returns the text in a tone, whether or not standard output has colours.
pub(super) fn painted(tone: Tone, text: &str) -> String {
    let (begin, end) = tone.codes();
    format!("{nonce}\x1b[{begin}m{text}{nonce}\x1b[{end}m", nonce = *NONCE)
}

/// Splits text into spans. Each has a colour code, which may be empty, and the text behind it.
pub(super) fn spans(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text.split(NONCE.as_str()).enumerate().map(|(at, span)| {
        let code_end = if at == 0 { 0 } else { span.find('m').map_or(0, |last| last + 1) };
        span.split_at(code_end)
    })
}

/// Returns a colour code from [`spans`] with its nonce.
pub(super) fn with_nonce(code: &str) -> String {
    if code.is_empty() { String::new() } else { format!("{}{code}", *NONCE) }
}
