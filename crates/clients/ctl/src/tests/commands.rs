//! One file for each command. Messages about changed objects are the same as in kubectl.

mod api_resources;
mod api_versions;
mod apply;
mod apply_prune;
mod auth;
mod autoscale;
mod certificate;
mod cluster_info;
mod cordon;
mod create;
mod describe;
mod diff;
mod drain;
mod events;
mod expose;
mod get;
mod label;
mod patch;
mod replace;
mod rollout;
mod run;
mod scale;
mod set;
mod taint;
mod wait;
mod why;
