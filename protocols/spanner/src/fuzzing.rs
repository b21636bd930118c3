//! Defines the fuzz targets for what this crate decodes itself: mutations, sets of keys, values, and requests in JSON.

use bytes::Bytes;
use runtime::fuzz_inputs::FuzzTarget;
use serde_json::Value;
use sql::{Mutations, PENDING_COMMIT_TIMESTAMP, RowChange, fuzzing::within_steps};
use sql_types::{Environment, SqlResult, SqlType};

use crate::{
    methods::Method,
    mutations::{CommitMutations, MUTATIONS},
    rest::routes::ROUTES,
    values::{ELEMENTS, WireValue, encode},
    wire::put_bytes,
};

pub const TARGETS: [FuzzTarget; 2] = [
    FuzzTarget { name: "spanner_mutations", samples: commits, read: commit },
    FuzzTarget { name: "spanner_json", samples: json_requests, read: json_request },
];

/// Lists types, each with a value.
const VALUES: [(SqlType, WireValue<'static>); 10] = [
    (SqlType::BOOL, WireValue::Bool(true)),
    (SqlType::INT8, WireValue::Text("-12")),
    (SqlType::FLOAT4, WireValue::Number(1.5)),
    (SqlType::NUMERIC, WireValue::Text("1.25e3")),
    (SqlType::BYTEA, WireValue::Text("AAE=")),
    (SqlType::DATE, WireValue::Text("2020-02-29")),
    (SqlType::TIMESTAMPTZ, WireValue::Text("2020-02-29T01:02:03.123456789Z")),
    (SqlType::INTERVAL, WireValue::Text("P1Y2M3DT4H5M6.5S")),
    (SqlType::JSON, WireValue::Text(r#"{"a": [1.0, null]}"#)),
    (SqlType::UUID, WireValue::Text("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11")),
];

fn message(fields: &[(u32, &[u8])]) -> Vec<u8> {
    let mut out = Vec::new();
    fields.iter().for_each(|(number, bytes)| put_bytes(*number, bytes, &mut out));
    out
}

/// Returns the samples. Each has a byte for the dialect, a byte for the type of the columns, and an encoded commit.
fn commits() -> Vec<Vec<u8>> {
    let commit = |number: usize| {
        let value = VALUES[number].1.encode();
        let array =
            WireValue::List(&message(&[(ELEMENTS, &value), (ELEMENTS, &WireValue::Null.encode())])).encode();
        let row = message(&[(ELEMENTS, &value), (ELEMENTS, &array)]);
        let insert = message(&[(1, &message(&[(1, b"t"), (2, b"a"), (2, b"b"), (3, &row)]))]);
        let keys = message(&[(1, &row), (2, &message(&[(1, &row), (4, b"")]))]);
        let delete = message(&[(5, &message(&[(1, b"t"), (2, &keys)]))]);
        [vec![number as u8 % 2, number as u8], message(&[(MUTATIONS, &insert), (MUTATIONS, &delete)])]
            .concat()
    };
    (0..VALUES.len()).map(commit).collect()
}

fn commit(bytes: &[u8]) -> bool {
    let [dialect, number, request @ ..] = bytes else { return false };
    let (sql_type, _) = VALUES[usize::from(*number) % VALUES.len()];
    let mutations = CommitMutations(Bytes::copy_from_slice(request), MUTATIONS);
    within_steps(dialect % 2 == 1, |environment| {
        decode(&mutations, &[sql_type, sql_type.array()], environment).ok()
    })
    .is_some()
}

/// Decodes all mutations. A written value that can be sent to a client must be accepted again, as the same value.
fn decode(mutations: &CommitMutations, types: &[SqlType], environment: &dyn Environment) -> SqlResult<()> {
    mutations.count(0)?;
    for mutation in mutations.decode() {
        match mutation?.change {
            RowChange::Delete(keys) => keys.decode(types, environment).try_for_each(|span| span.map(drop))?,
            RowChange::Write(_, _, rows) => {
                for row in rows.decode(types, environment) {
                    for (value, sql_type) in
                        row?.iter().zip(types).filter(|(value, _)| **value != PENDING_COMMIT_TIMESTAMP)
                    {
                        let sent = encode(value, *sql_type, environment)?;
                        assert_eq!(
                            WireValue::parse(&sent)?.decode(*sql_type, environment).as_ref(),
                            Ok(value)
                        );
                    }
                }
            }
        }
    }
    Ok(())
}

/// Returns the samples. Each has a byte for the route, and the body.
fn json_requests() -> Vec<Vec<u8>> {
    let samples = [
        (
            Method::UpdateInstance,
            r#"{"instance":{"labels":{"a":"b"},"nodeCount":2,"edition":"STANDARD"},"fieldMask":"nodeCount"}"#,
        ),
        (
            Method::Read,
            r#"{"transaction":{"singleUse":{"readOnly":{"maxStaleness":"1.5s"}}},"keySet":{"keys":[["1",null]]}}"#,
        ),
        (Method::BeginTransaction, r#"{"options":{"readOnly":{"readTimestamp":"2020-02-29T01:02:03.5Z"}}}"#),
        (
            Method::ExecuteSql,
            r#"{"params":{"a":[1e3,true,{"b":""}]},"paramTypes":{"a":{"code":8}},"resumeToken":"AAE="}"#,
        ),
    ];
    let row = |method| ROUTES.iter().take_while(|route| route.method != method).count() as u8;
    samples.map(|(method, body)| [&[row(method)], body.as_bytes()].concat()).into()
}

/// Translates a request. Its JSON must translate to a message with the same JSON.
fn json_request(bytes: &[u8]) -> bool {
    let [row, body @ ..] = bytes else { return false };
    let message_type = ROUTES[usize::from(*row) % ROUTES.len()].request;
    let Ok(message) = message_type.from_json(body) else { return false };
    assert!(message.len() <= 6 * body.len());
    if let Ok(json) = message_type.to_json(&message)
        && let Ok(again) = message_type.from_json(json.as_bytes())
    {
        assert_eq!(
            message_type.to_json(&again).map(|json| json.parse::<Value>().ok()).ok(),
            Some(json.parse().ok())
        );
    }
    true
}

#[cfg(test)]
mod tests {
    #[test]
    fn damaged_requests_cause_no_panic() {
        for target in super::TARGETS {
            target.run(9, 20_000);
        }
    }
}
