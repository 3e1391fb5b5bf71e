//! The app: everything that the screen shows, and the meaning of each key.

use std::time::Duration;

use ratatui::crossterm::event::KeyCode;
use tokio::time::Instant;

use super::Item;
use super::facts::Facts;
use super::history::History;
use super::page::Page;
use crate::commands::top::poll::past_traffic::PastTraffic;
use crate::commands::top::poll::{Interest, Report, Source};

/// The number of pages to which Esc can return.
const BACK_STACK_MAX: usize = 16;
/// The length of a filter, in bytes.
const FILTER_MAX: usize = 256;

/// The state of the screen.
#[derive(Debug)]
pub(crate) struct App {
    pub(crate) bootstrap: String,
    pub(crate) interval: Duration,
    pub(crate) facts: Facts,
    pub(crate) history: History,
    pub(crate) page: Page,
    /// The pages from which the user came, the cluster's first.
    back_stack: Vec<Page>,
    pub(crate) mode: Mode,
    pub(crate) is_paused: bool,
    pub(crate) has_quit: bool,
    pub(crate) shows_internal: bool,
    started_at: Instant,
    /// The time of the last update. It does not advance during a pause.
    pub(crate) now: Instant,
}

/// The part of the screen that gets the keys.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Mode {
    Browsing,
    Filtering,
    /// A text covers the page. It is scrolled by this many lines.
    Reading(Overlay, usize),
}

/// A text that covers the page.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Overlay {
    Help,
    Findings,
}

impl App {
    pub(crate) fn new(bootstrap: String, interval: Duration, now: Instant) -> Self {
        Self {
            bootstrap,
            interval,
            facts: Facts::default(),
            history: History::default(),
            page: Page::new(Item::Cluster),
            back_stack: Vec::new(),
            mode: Mode::Browsing,
            is_paused: false,
            has_quit: false,
            shows_internal: false,
            started_at: now,
            now,
        }
    }

    /// Returns the figures that the screen needs.
    pub(crate) fn interest(&self) -> Interest {
        let kinds = self.page.subject.kind().into_iter().chain([self.page.list().kind]);
        Interest {
            is_paused: self.is_paused,
            sources: kinds
                .map(|kind| kind.source())
                .chain([Source::Clients, Source::HealthReport])
                .collect(),
            open_group: self.page.subject.group(),
            groups: self.page.list().visible().filter_map(|row| row.item.group()).collect(),
        }
    }

    pub(crate) fn handle_report(&mut self, report: Report, now: Instant) {
        if !self.is_paused {
            self.facts.apply(report, now);
            self.fill();
            self.handle_tick(now);
        }
    }

    /// Begins the charts with the traffic that the brokers remember.
    pub(crate) fn handle_past_traffic(&mut self, past: PastTraffic, now: Instant) {
        // The ages of the figures count from the newest interval.
        self.handle_tick(now);
        for (topic, figures) in past {
            let item = if topic.is_empty() { Item::Cluster } else { Item::Topic(topic) };
            self.history.backfill(item, &figures);
        }
    }

    pub(crate) fn handle_tick(&mut self, now: Instant) {
        if self.is_paused {
            return;
        }
        self.now = now;
        let interval = (now - self.started_at).div_duration_f64(self.interval) as usize;
        let mut shown = vec![Item::Cluster, self.page.subject.clone()];
        shown.extend(self.page.list().visible().map(|row| row.item.clone()));
        self.history
            .record(interval, &shown, self.facts.active(), |item| self.facts.point(item, now));
    }

    pub(crate) fn handle_key(&mut self, key: KeyCode) {
        match (self.mode, key) {
            (Mode::Filtering, _) => self.edit_filter(key),
            (_, KeyCode::Char('q')) => self.has_quit = true,
            (_, KeyCode::Char('p' | ' ')) => self.is_paused = !self.is_paused,
            (_, KeyCode::Char('?') | KeyCode::F(1)) => self.toggle(Overlay::Help),
            (_, KeyCode::Char('v')) => self.toggle(Overlay::Findings),
            (Mode::Reading(..), KeyCode::Esc | KeyCode::Enter) => self.mode = Mode::Browsing,
            (Mode::Reading(overlay, scroll), _) => {
                let lines = self.distance(key).unwrap_or(0);
                self.mode = Mode::Reading(overlay, scroll.saturating_add_signed(lines));
            }
            (Mode::Browsing, _) => self.browse(key),
        }
    }

    fn browse(&mut self, key: KeyCode) {
        if let Some(rows) = self.distance(key) {
            self.page.list_mut().select(rows);
            return;
        }
        let tabs = self.page.lists.len();
        let list = self.page.list_mut();
        match key {
            KeyCode::Char('s' | '>') => list.sort_by_neighbor(1),
            KeyCode::Char('S' | '<') => list.sort_by_neighbor(-1),
            KeyCode::Char('r') => list.is_descending = !list.is_descending,
            KeyCode::Esc if !list.filter.is_empty() => list.filter.clear(),
            KeyCode::Esc | KeyCode::Backspace => self.go_back(),
            KeyCode::Enter => self.open_selected(),
            KeyCode::Char('/') => self.mode = Mode::Filtering,
            KeyCode::Char('i') => self.shows_internal = !self.shows_internal,
            KeyCode::Char(digit @ '1'..='9') => self.page.show(digit as usize - '1' as usize),
            KeyCode::Tab | KeyCode::Right | KeyCode::Char('l') => {
                self.page.show((self.page.tab + 1) % tabs);
            }
            KeyCode::BackTab | KeyCode::Left | KeyCode::Char('h') => {
                self.page.show((self.page.tab + tabs - 1) % tabs);
            }
            _ => return,
        }
        self.fill();
    }

    fn edit_filter(&mut self, key: KeyCode) {
        let filter = &mut self.page.list_mut().filter;
        match key {
            KeyCode::Char(typed) if filter.len() < FILTER_MAX => filter.push(typed),
            KeyCode::Backspace => _ = filter.pop(),
            KeyCode::Enter => self.mode = Mode::Browsing,
            KeyCode::Esc => {
                filter.clear();
                self.mode = Mode::Browsing;
            }
            KeyCode::Up | KeyCode::Down => self.browse(key),
            _ => return,
        }
        self.fill();
    }

    /// Returns the number of rows by which a key moves down.
    fn distance(&self, key: KeyCode) -> Option<isize> {
        let screenful = self.page.list().height.max(1) as isize;
        match key {
            KeyCode::Down | KeyCode::Char('j') => Some(1),
            KeyCode::Up | KeyCode::Char('k') => Some(-1),
            KeyCode::PageDown => Some(screenful),
            KeyCode::PageUp => Some(-screenful),
            KeyCode::End | KeyCode::Char('G') => Some(isize::MAX),
            KeyCode::Home | KeyCode::Char('g') => Some(isize::MIN),
            _ => None,
        }
    }

    fn toggle(&mut self, overlay: Overlay) {
        self.mode = match self.mode {
            Mode::Reading(open, _) if open == overlay => Mode::Browsing,
            _ => Mode::Reading(overlay, 0),
        };
    }

    fn open_selected(&mut self) {
        let Some(item) = self.page.list_mut().select(0).cloned() else { return };
        self.page.list_mut().rows = Vec::new();
        self.back_stack.push(std::mem::replace(&mut self.page, Page::new(item)));
        if self.back_stack.len() > BACK_STACK_MAX {
            self.back_stack.remove(1);
        }
    }

    fn go_back(&mut self) {
        if let Some(page) = self.back_stack.pop() {
            self.page = page;
        }
    }

    fn fill(&mut self) {
        self.page.fill(&self.facts, self.shows_internal);
    }
}
