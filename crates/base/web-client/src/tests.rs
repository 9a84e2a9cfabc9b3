//! Buckets on servers that fail, on loopback.

mod certificates;
mod downloads;
mod refusals;
mod scripted_server;
mod uploads;
