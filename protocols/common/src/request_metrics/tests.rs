//! Tests the series that requests create.

use std::{future::pending, net::Ipv4Addr, pin::pin};

use futures_util::FutureExt;

use super::*;

const CLIENT: IpAddr = IpAddr::V4(Ipv4Addr::LOCALHOST);

fn series_of(protocol: &str) -> Vec<String> {
    let labels = format!("protocol=\"{protocol}\",op=\"get\"");
    render().lines().filter(|line| line.contains(&labels)).map(|line| line.replace(&labels, "")).collect()
}

#[test]
fn series_appear_with_their_first_request() {
    let operation = OperationMetrics::of("first", "get");
    assert!(series_of("first").is_empty());
    operation.begin(CLIENT).untimed_if(true).finish(Some(FailureKind::Internal));
    let mut timer = OperationMetrics::of("first", "get").begin(CLIENT);
    assert_eq!(timer.run(pin!(pending::<()>())).now_or_never(), None);
    let expected = [
        "holdfast_protocol_requests_total{} 2",
        "holdfast_protocol_errors_total{,kind=\"cancelled\"} 1",
        "holdfast_protocol_errors_total{,kind=\"internal\"} 1",
    ];
    assert_eq!(series_of("first"), expected);
}

#[test]
fn a_bucket_counts_the_durations_up_to_its_bound() {
    for duration_us in [100, 101, 61_000_000] {
        OperationMetrics::of("buckets", "get").counts().add_duration(Duration::from_micros(duration_us));
    }
    let series = series_of("buckets");
    for end in
        ["\"0.0001\"} 1", "\"0.00025\"} 2", "\"60\"} 2", "\"+Inf\"} 3", "_sum{} 61.000201", "_count{} 3"]
    {
        assert!(series.iter().any(|line| line.ends_with(end)), "{end} in {series:?}");
    }
}
