//! A session: the loop that waits for keys, reports and the clock at once, so that none of them
//! holds up another.

use std::io;
use std::time::Duration;

use futures::FutureExt;
use rustix::io::Errno;
use tokio::sync::{mpsc, watch};
use tokio::time::{Instant, MissedTickBehavior};

use super::draw;
use super::poll::{Poller, Source, past_traffic};
use super::screen::{Event, Screen};
use super::state::{App, POINTS_MAX};
use crate::brokers::BrokerArgs;
use crate::failure::{Exit, Failure};

const INTERVAL_MIN: Duration = Duration::from_millis(100);
const INTERVAL_MAX: Duration = Duration::from_secs(3_600);

/// The longest time between two frames, so that the age of old figures counts up.
const TICK_MAX: Duration = Duration::from_secs(1);

/// Shows the screen until the user quits. Fails if the first request does; later failures appear on
/// the screen.
pub(super) async fn run(brokers: &BrokerArgs, interval: Duration) -> Result<(), Failure> {
    let interval = interval.clamp(INTERVAL_MIN, INTERVAL_MAX);
    let mut app = App::new(brokers.bootstrap()?, interval, Instant::now());
    let (interest, watched) = watch::channel(app.interest());
    let (sender, mut reports) = mpsc::channel(Source::COUNT);
    let options = brokers.cluster()?.options().clone();
    // Once it has completed, a fused future stays pending.
    let mut past = Box::pin(past_traffic::ask(options.clone(), interval, POINTS_MAX).fuse());
    let poller = Poller::new(options, interval, watched, sender);
    let mut polling = Box::pin(poller.run());
    let mut ticks = tokio::time::interval(interval.min(TICK_MAX));
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);

    let mut screen = Screen::open().map_err(|error| terminal_failure(&error))?;
    while !app.has_quit {
        screen
            .draw(|frame| draw::draw(frame, &mut app))
            .map_err(|error| terminal_failure(&error))?;
        interest.send_replace(app.interest());
        tokio::select! {
            biased;
            event = screen.next() => handle(&event, &mut app, &mut screen).map_err(|error| terminal_failure(&error))?,
            Some(report) = reports.recv() => app.handle_report(report, Instant::now()),
            Some(past) = &mut past => app.handle_past_traffic(past, Instant::now()),
            error = &mut polling => return Err(error.into()),
            _ = ticks.tick() => app.handle_tick(Instant::now()),
        }
    }
    // An `Ok` would flush standard output, which fails if the window has been closed.
    Err(Failure::silent(Exit::Done))
}

fn handle(event: &Event, app: &mut App, screen: &mut Screen) -> io::Result<()> {
    match event {
        Event::Key(key) => app.handle_key(*key),
        Event::Resize => {}
        Event::Repaint => screen.repaint()?,
        Event::Suspend => screen.suspend()?,
        Event::Quit => app.has_quit = true,
    }
    Ok(())
}

/// Converts an error of the terminal. A closed window does not count as a failure.
fn terminal_failure(error: &io::Error) -> Failure {
    match Errno::from_io_error(error) {
        Some(Errno::IO) => Failure::silent(Exit::Done),
        _ => Failure::other("use the terminal", error).advise("--once prints plain tables"),
    }
}
