//! The functions that the binder adds where the trailing spaces of a `char` must not get lost.

use sql_types::{SqlType, count_bytes, keep_padding, pad};

use crate::call::{FunctionBody, ResolvedFunction, ScalarBody};

/// Returns the function that takes a `char` with its modifier, and gives a `text` with the trailing spaces.
pub fn show_padding_function() -> ResolvedFunction {
    function("bpcharout", SqlType::BPCHAR, SqlType::TEXT, |call| {
        let modifier = call.int(1)? as i32;
        count_bytes(modifier.max(0) as usize)?;
        Ok(pad(call.value(0).clone(), modifier))
    })
}

/// Returns the function that takes a `char(n)` or an array of them with its modifier, and gives a value that needs no modifier.
pub fn keep_padding_function(of: SqlType) -> ResolvedFunction {
    assert_eq!(of.base, SqlType::BPCHAR.base);
    function("bpchar", of, of, |call| keep_padding(call.value(0).clone(), call.int(1)? as i32))
}

fn function(name: &'static str, from: SqlType, result: SqlType, body: ScalarBody) -> ResolvedFunction {
    ResolvedFunction {
        name,
        arguments: vec![from, SqlType::INT4],
        result,
        is_strict: true,
        is_volatile: false,
        is_immutable: true,
        is_cheap: true,
        spreads_last: false,
        collation: Default::default(),
        columns: Vec::new(),
        body: FunctionBody::Scalar(body),
    }
}
