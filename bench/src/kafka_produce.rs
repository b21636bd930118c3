//! The suite `kafka`: produces records with Kafka's own tool `ProducerPerformance`, to Holdfast and to Kafka.
//!
//! The producer is idempotent, uses `acks=all`, and waits up to 5 ms for batches of 64 KiB. Each load has a topic of its
//! own, and runs twice. Only the second run is measured.

use serde_json::{Value, json};

use crate::{
    BenchResult, holdfast,
    measured_server::{Server, ServerKind},
    paths,
    peers::kafka::run_tool,
    process,
};

/// A stream of records to one topic.
#[derive(Clone, Copy)]
struct ProducerLoad {
    record_bytes: u64,
    records: u64,
    partitions: u32,
    /// `true` if each record goes to the next partition, which gives small batches. Otherwise each batch does.
    is_round_robin: bool,
}

const ONE_PARTITION: ProducerLoad =
    ProducerLoad { record_bytes: 1024, records: 400_000, partitions: 1, is_round_robin: false };
const COMPARED: [ProducerLoad; 3] = [
    ONE_PARTITION,
    ProducerLoad { record_bytes: 100, records: 2_000_000, ..ONE_PARTITION },
    ProducerLoad { partitions: 100, is_round_robin: true, ..ONE_PARTITION },
];
/// Loads that only Holdfast gets, because Kafka needs several files for each partition.
const MANY_PARTITIONS: [ProducerLoad; 2] =
    [ProducerLoad { partitions: 20, ..ONE_PARTITION }, ProducerLoad { partitions: 5000, ..ONE_PARTITION }];

/// Measures each of `kinds`. A quick run sends a twentieth of the records.
pub async fn run(kinds: &[ServerKind], is_quick: bool) -> BenchResult<Value> {
    let (mut runs, mut restart) = (Vec::new(), Value::Null);
    for &kind in kinds {
        let mut server = kind.start().await?;
        let further: &[ProducerLoad] = if kind == ServerKind::Holdfast { &MANY_PARTITIONS } else { &[] };
        for (number, load) in COMPARED.iter().chain(further).enumerate() {
            eprintln!("kafka: {}, {} B, {} partitions", kind.name(), load.record_bytes, load.partitions);
            let records = if is_quick { load.records / 20 } else { load.records };
            runs.push(measure(&server, &format!("load{number}"), ProducerLoad { records, ..*load })?);
        }
        if kind == ServerKind::Holdfast {
            server.keep_data();
            server.kill()?;
            server = holdfast::start_on(paths::data(kind.name()), &[]).await?;
            let resident_bytes = process::size(server.pid())?.resident_bytes;
            restart = json!({ "ready_after_ms": server.ready_after_ms, "resident_bytes": resident_bytes });
        }
        server.kill()?;
    }
    Ok(json!({ "runs": runs, "restart": restart }))
}

fn measure(server: &Server, topic: &str, load: ProducerLoad) -> BenchResult<Value> {
    let ProducerLoad { record_bytes, records, partitions, is_round_robin } = load;
    let address = server.addresses.kafka.ok_or("the server has no listener for Kafka")?;
    run_tool("TopicCommand", address, &format!("--create --topic {topic} --partitions {partitions}"))?;
    let partitioner = "partitioner.class=org.apache.kafka.clients.producer.RoundRobinPartitioner";
    let arguments = format!(
        "--topic {topic} --num-records {records} --record-size {record_bytes} --throughput -1 \
         --command-property acks=all linger.ms=5 batch.size=65536 {}",
        if is_round_robin { partitioner } else { "" }
    );
    run_tool("ProducerPerformance", address, &arguments)?;
    let before_us = steady_cpu_us(server)?;
    let output = run_tool("ProducerPerformance", address, &arguments)?;
    let rate = parse_rate(&output, records).ok_or_else(|| format!("not all records were sent: {output}"))?;
    Ok(json!({
        "server": server.kind.name(),
        "record_bytes": record_bytes,
        "records": records,
        "partitions": partitions,
        "round_robin": is_round_robin,
        "records_per_second": rate,
        "server_cpu_us": steady_cpu_us(server)? - before_us,
        "resident_bytes": process::size(server.pid())?.resident_bytes, }))
}

/// Returns the processor time of a server, without that of the compilers of a JVM.
fn steady_cpu_us(server: &Server) -> BenchResult<u64> {
    let used = server.used()?;
    Ok(used.cpu.total_us().saturating_sub(process::compilers_us(&used.threads_us)))
}

/// Returns the records per second in the tool's summary, if it has sent `records`.
fn parse_rate(output: &str, records: u64) -> Option<f64> {
    let summary = output.lines().rfind(|line| line.contains("99.9th"))?;
    summary.strip_prefix(&format!("{records} records sent, "))?.split(' ').next()?.parse().ok()
}

/// Formats the result of [`run`] as a table.
pub fn table(result: &Value) -> String {
    let number = |row: &Value, name: &str| row[name].as_f64().unwrap_or(f64::NAN);
    let mut text = String::from(
        "| record, B | partitions | server | records/s | server CPU, s per GB | resident MB |\n|--:|--:|---|--:|--:|--:|\n",
    );
    for row in result["runs"].as_array().into_iter().flatten() {
        text.push_str(&format!(
            "| {} | {}{} | {} | {:.0} | {:.1} | {:.0} |\n",
            row["record_bytes"],
            row["partitions"],
            if row["round_robin"] == true { ", round robin" } else { "" },
            row["server"].as_str().unwrap_or_default(),
            number(row, "records_per_second"),
            number(row, "server_cpu_us") * 1e3 / (number(row, "records") * number(row, "record_bytes")),
            number(row, "resident_bytes") / 1e6,
        ));
    }
    let restart = &result["restart"];
    if !restart.is_null() {
        text.push_str(&format!(
            "\nAfter `kill -9`, Holdfast is ready with all these partitions in {:.0} ms, and has {:.0} MB.\n",
            number(restart, "ready_after_ms"),
            number(restart, "resident_bytes") / 1e6,
        ));
    }
    text
}
