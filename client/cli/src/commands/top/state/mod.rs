//! The state of the screen. It changes only with keys, reports and the time, all of which are
//! arguments.

mod app;
mod facts;
mod history;
mod item;
mod kind;
mod list;
mod page;
mod rows;
mod value;

pub(super) use self::app::{App, Mode, Overlay};
pub(super) use self::history::{POINTS_MAX, Point};
pub(super) use self::item::Item;
pub(super) use self::kind::{Column, Format, Kind};
pub(super) use self::list::List;
pub(super) use self::rows::Row;
pub(super) use self::value::{Tone, Value};
