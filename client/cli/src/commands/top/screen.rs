//! The screen: the terminal in raw mode, with its keys and signals. It is restored however the
//! command ends.

use std::io::{self, IsTerminal, Stdout};
use std::mem::ManuallyDrop;

use ratatui::backend::CrosstermBackend;
use ratatui::crossterm::cursor::Show;
use ratatui::crossterm::event::{self, KeyCode, KeyEvent, KeyModifiers};
use ratatui::crossterm::terminal::{self, EnterAlternateScreen, LeaveAlternateScreen};
use ratatui::crossterm::{execute, style};
use ratatui::style::Color;
use ratatui::{Frame, Terminal};
use rustix::process::{self, kill_current_process_group};
use tokio::signal::unix::{Signal, SignalKind, signal};
use tokio::sync::mpsc;

use crate::signals::Signals;
use crate::terminal::is_output_colored;

/// The exit code of a Rust program that has panicked.
const PANICKED: i32 = 101;

/// The terminal, from [`Screen::open`] until this is dropped.
pub(super) struct Screen {
    /// Its own `drop` would panic if the window has been closed. [`restore_terminal`] does the same
    /// work.
    terminal: ManuallyDrop<Terminal<CrosstermBackend<Stdout>>>,
    events: mpsc::Receiver<event::Event>,
    stop: Signals,
    hangup: Signal,
    quit: Signal,
    resume: Signal,
}

/// An event of the terminal or the process.
pub(super) enum Event {
    /// The user has pressed a key without Ctrl or Alt.
    Key(KeyCode),
    /// The window has another size.
    Resize,
    /// Another program may have used the terminal.
    Repaint,
    /// The user has pressed Ctrl-Z.
    Suspend,
    /// The command must end.
    Quit,
}

/// Returns whether there is a terminal that can show a screen and send keys.
pub(super) fn is_available() -> bool {
    io::stdout().is_terminal()
        && io::stdin().is_terminal()
        && std::env::var_os("TERM").is_none_or(|name| name != "dumb")
}

impl Screen {
    /// Takes over the terminal. The signal handlers come first, so that no signal can leave it in
    /// raw mode.
    pub(super) fn open() -> io::Result<Self> {
        let (sender, events) = mpsc::channel(64);
        let mut screen = Self {
            terminal: ManuallyDrop::new(Terminal::new(CrosstermBackend::new(io::stdout()))?),
            events,
            stop: Signals::new(),
            hangup: signal(SignalKind::hangup())?,
            quit: signal(SignalKind::quit())?,
            resume: signal(SignalKind::from_raw(process::Signal::CONT.as_raw()))?,
        };
        restore_on_panic();
        // `draw` decides about colours, because `--color` overrides NO_COLOR.
        style::force_color_output(true);
        screen.enter()?;
        // This installs the handler for changes of the size, before the first frame reads the size.
        event::poll(std::time::Duration::ZERO)?;
        tokio::task::spawn_blocking(move || {
            while event::read().is_ok_and(|event| sender.blocking_send(event).is_ok()) {}
        });
        Ok(screen)
    }

    /// Draws a frame, without its colours if the user wants none.
    pub(super) fn draw(&mut self, render: impl FnOnce(&mut Frame<'_>)) -> io::Result<()> {
        self.terminal.draw(|frame| {
            render(frame);
            if !is_output_colored() {
                for cell in &mut frame.buffer_mut().content {
                    cell.set_fg(Color::Reset).set_bg(Color::Reset);
                }
            }
        })?;
        Ok(())
    }

    /// Waits for the next event.
    pub(super) async fn next(&mut self) -> Event {
        tokio::select! {
            _ = self.stop.next() => Event::Quit,
            _ = self.hangup.recv() => Event::Quit,
            _ = self.quit.recv() => Event::Quit,
            _ = self.resume.recv() => Event::Repaint,
            event = next_terminal_event(&mut self.events) => event,
        }
    }

    /// Returns the terminal to the shell, and stops the job until the shell continues it. Without
    /// job control, it does not stop.
    pub(super) fn suspend(&mut self) -> io::Result<()> {
        restore_terminal();
        kill_current_process_group(process::Signal::TSTP)?;
        self.enter()
    }

    /// Sets the terminal's modes again, and lets the next frame draw every cell.
    pub(super) fn repaint(&mut self) -> io::Result<()> {
        restore_terminal();
        self.enter()
    }

    fn enter(&mut self) -> io::Result<()> {
        terminal::enable_raw_mode()?;
        execute!(io::stdout(), EnterAlternateScreen)?;
        // Unlike `clear`, this does not wait for the terminal to report its cursor.
        let size = self.terminal.size()?;
        self.terminal.resize(size.into())
    }
}

impl Drop for Screen {
    fn drop(&mut self) {
        restore_terminal();
    }
}

/// Restores the terminal, unless it is gone or has been restored already.
fn restore_terminal() {
    if terminal::is_raw_mode_enabled().unwrap_or(true) {
        let _ = execute!(io::stdout(), LeaveAlternateScreen, Show);
        let _ = terminal::disable_raw_mode();
    }
}

/// Lets a panic on any thread restore the terminal, print its message where it stays visible, and
/// end the process.
fn restore_on_panic() {
    let print = std::panic::take_hook();
    std::panic::set_hook(Box::new(move |panic| {
        restore_terminal();
        print(panic);
        std::process::exit(PANICKED);
    }));
}

/// Waits for an event of the terminal that the screen handles.
async fn next_terminal_event(events: &mut mpsc::Receiver<event::Event>) -> Event {
    loop {
        let relevant = match events.recv().await {
            None => Some(Event::Quit),
            Some(event::Event::Resize(..)) => Some(Event::Resize),
            Some(event::Event::Key(key)) => event_of_key(key),
            Some(_) => None,
        };
        if let Some(event) = relevant {
            return event;
        }
    }
}

fn event_of_key(key: KeyEvent) -> Option<Event> {
    match (key.modifiers.contains(KeyModifiers::CONTROL), key.code) {
        // A terminal sends Ctrl-\ as Ctrl-4.
        (true, KeyCode::Char('c' | '4' | '\\')) => Some(Event::Quit),
        (true, KeyCode::Char('z')) => Some(Event::Suspend),
        (true, KeyCode::Char('l')) => Some(Event::Repaint),
        (true, KeyCode::Char('h')) => Some(Event::Key(KeyCode::Backspace)),
        (true, _) => None,
        (false, code) => (!key.modifiers.contains(KeyModifiers::ALT)).then_some(Event::Key(code)),
    }
}
