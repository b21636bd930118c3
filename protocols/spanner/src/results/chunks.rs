//! Splits a large value into pieces that a client merges again.
//!
//! A client joins strings. It also joins lists, and if the first one ends with a string or a list, joins that with the next element.

use sql_types::SqlResult;

use crate::{
    values::{ELEMENTS, WireValue},
    wire::{self, put_bytes},
};

/// Returns the pieces of an encoded value. None is much larger than twice `piece_bytes`, which must be at least 4.
pub(super) fn split_value(value: Vec<u8>, piece_bytes: usize) -> SqlResult<Vec<Vec<u8>>> {
    if value.len() <= piece_bytes {
        return Ok(vec![value]);
    }
    match WireValue::parse(&value)? {
        WireValue::Text(text) => {
            Ok(split_text(text, piece_bytes).map(|piece| WireValue::Text(piece).encode()).collect())
        }
        WireValue::List(list) => split_list(list, piece_bytes),
        _ => Ok(vec![value]),
    }
}

/// Splits a text between characters. An empty text gives one empty piece.
fn split_text(text: &str, piece_bytes: usize) -> impl Iterator<Item = &str> {
    let mut rest = Some(text);
    std::iter::from_fn(move || {
        let (piece, later) = rest?.split_at(rest?.floor_char_boundary(piece_bytes));
        rest = Some(later).filter(|later| !later.is_empty());
        Some(piece)
    })
}

fn split_list(list: &[u8], piece_bytes: usize) -> SqlResult<Vec<Vec<u8>>> {
    // `seam` is the empty value that keeps a client from joining the last element with the next one.
    let (mut pieces, mut current, mut seam) = (Vec::new(), Vec::new(), None);
    let mut end_piece =
        |current: &mut Vec<u8>| pieces.push(WireValue::List(&std::mem::take(current)).encode());
    for element in wire::repeated(list, ELEMENTS) {
        let element = element?;
        if current.len() >= piece_bytes {
            end_piece(&mut current);
            seam.iter().for_each(|empty: &WireValue<'_>| put_bytes(ELEMENTS, &empty.encode(), &mut current));
        }
        for (number, piece) in split_value(element.to_vec(), piece_bytes)?.iter().enumerate() {
            if number > 0 {
                end_piece(&mut current);
            }
            put_bytes(ELEMENTS, piece, &mut current);
        }
        seam = match WireValue::parse(element)? {
            WireValue::Text(_) => Some(WireValue::Text("")),
            WireValue::List(_) => Some(WireValue::List(&[])),
            _ => None,
        };
    }
    end_piece(&mut current);
    Ok(pieces)
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Merges the pieces of a list by the rules in Google's `result_set.proto`.
    fn merge(pieces: &[Vec<u8>]) -> Vec<Vec<u8>> {
        let mut merged: Vec<Vec<u8>> = Vec::new();
        for piece in pieces {
            let WireValue::List(list) = WireValue::parse(piece).unwrap() else { panic!("no list") };
            let mut elements = wire::repeated(list, ELEMENTS).map(Result::unwrap);
            if let Some(last) = merged.last_mut()
                && let WireValue::Text(start) = WireValue::parse(&last.clone()).unwrap()
            {
                let WireValue::Text(end) = WireValue::parse(elements.next().unwrap()).unwrap() else {
                    panic!("no string")
                };
                *last = WireValue::Text(&[start, end].concat()).encode();
            }
            merged.extend(elements.map(<[u8]>::to_vec));
        }
        merged
    }

    #[test]
    fn the_pieces_of_a_list_merge_to_that_list_at_every_size() {
        use WireValue::{Bool, List, Null, Number, Text};
        let elements = [
            Text("a"),
            Text(""),
            Null,
            Text("größer als 🙂 und länger"),
            Text("b"),
            Number(1.0),
            Text("NaN"),
            Number(2.0),
            Bool(true),
            Text(""),
        ]
        .map(WireValue::encode);
        let mut list = Vec::new();
        elements.iter().for_each(|element| put_bytes(ELEMENTS, element, &mut list));
        for piece_bytes in 4..list.len() {
            let pieces = split_value(List(&list).encode(), piece_bytes).unwrap();
            assert_eq!(merge(&pieces), elements, "{piece_bytes}");
            assert!(pieces.iter().all(|piece| piece.len() <= 2 * piece_bytes + 16));
        }
    }
}
