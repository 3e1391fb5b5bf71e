//! Links from Apache Kafka, operated with `sapwood link`.

mod clients;
mod commands;
mod copying;
mod load;
mod migration;
mod mistakes;
mod old_formats;
mod releases;
mod secured;
mod services;
