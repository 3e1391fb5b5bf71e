//! A report: a result as a human-readable page.
//!
//! Each metric has its own [`Chart`], which this module draws as SVG. A report loads no external
//! scripts, fonts or images, so it can be mailed, archived and printed, and will look the same in
//! ten years. The numbers of each chart are in a table below it.

mod chart;
mod html;
mod markdown;
mod metric;
mod page;
mod scale;
mod svg;

pub use chart::{Chart, Line};
pub use html::html;
pub use markdown::markdown;
pub use page::Page;
pub use svg::svg;
