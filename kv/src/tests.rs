//! Tests of transactions on a group of three replicas.
#![allow(clippy::unwrap_used)]

mod clocks;
mod cluster;
mod collection;
mod formats;
mod large_commits;
mod locks;
mod model;
mod outcomes;
mod queues;
mod ranges;
mod split_points;
mod transactions;
