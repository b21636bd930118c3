//! Divides a match among the groups of its pattern, by the rules of PostgreSQL.
//!
//! From left to right, each piece takes the longest or the shortest text after which the rest of the pattern still matches.
//! The order of a program's paths cannot express this rule: `(a|ab)(c|bc)` must give `ab` to its first group.

use std::ops::Range;

use sql_types::{SqlError, SqlResult};

use crate::regex::program::compiler::{Piece, Shape};
use crate::regex::program::{Address, Program};

/// Returns the text of each group, given the bytes that the whole pattern matches.
pub(crate) fn find_groups<'a>(
    program: &mut Program,
    whole: &Piece,
    text: &'a str,
    bytes: Range<usize>,
) -> SqlResult<Vec<Option<&'a str>>> {
    let mut division = Division { groups: vec![None; program.pattern.groups], program, text };
    division.divide(whole, bytes)?;
    Ok(division.groups)
}

struct Division<'a, 'b> {
    program: &'b mut Program,
    text: &'a str,
    groups: Vec<Option<&'a str>>,
}

impl Division<'_, '_> {
    /// Sets the groups in a piece that matches exactly these bytes.
    fn divide(&mut self, piece: &Piece, bytes: Range<usize>) -> SqlResult<()> {
        let end = piece.addresses.end;
        match &piece.shape {
            Shape::Plain => Ok(()),
            Shape::Group(number, inner) => {
                self.groups[*number] = Some(&self.text[bytes.clone()]);
                self.divide(inner, bytes)
            }
            Shape::Sequence(pieces) => self.divide_sequence(pieces, end, bytes),
            Shape::Choice(pieces) => self.divide_first_match(pieces, bytes),
            Shape::Loop(body) if bytes.is_empty() => self.divide_empty_repetition(body, bytes),
            Shape::Loop(body) => {
                let fits = self.program.find_starts(piece.addresses.clone(), self.text, bytes.clone())?;
                let mut last = bytes.start..bytes.start;
                while last.end < bytes.end {
                    last = self.take(body, last.end..bytes.end, |end| {
                        end > last.end && fits.get(bytes.end - end) == Some(&true)
                    })?;
                }
                self.divide(body, last)
            }
            Shape::Copies(copies) if bytes.is_empty() => self.divide_empty_repetition(&copies[0], bytes),
            Shape::Copies(copies) => self.divide_copies(copies, end, bytes),
        }
    }

    fn divide_sequence(&mut self, pieces: &[Piece], end: Address, mut bytes: Range<usize>) -> SqlResult<()> {
        let count = pieces.iter().rposition(Piece::has_groups).map_or(0, |last| last + 1);
        for piece in &pieces[..count] {
            let taken = self.take_before_rest(piece, end, bytes.clone(), 0)?;
            bytes.start = taken.end;
            self.divide(piece, taken)?;
        }
        Ok(())
    }

    fn divide_copies(&mut self, copies: &[Piece], end: Address, mut bytes: Range<usize>) -> SqlResult<()> {
        for copy in copies {
            let taken = self.take_before_rest(copy, end, bytes.clone(), 1)?;
            if taken.end == bytes.end {
                return self.divide(copy, taken);
            }
            bytes.start = taken.end;
        }
        Ok(())
    }

    fn divide_first_match(&mut self, pieces: &[Piece], bytes: Range<usize>) -> SqlResult<()> {
        for piece in pieces {
            if self.program.find_end(piece, self.text, bytes.clone(), |end| end == bytes.end)?.is_some() {
                return self.divide(piece, bytes);
            }
        }
        Ok(())
    }

    /// Lets a greedy body match an empty text once, and a lazy one not at all.
    fn divide_empty_repetition(&mut self, body: &Piece, bytes: Range<usize>) -> SqlResult<()> {
        if body.prefers_shortest() {
            Ok(())
        } else {
            self.divide_first_match(std::slice::from_ref(body), bytes)
        }
    }

    /// Returns the first bytes, which a piece takes so that the instructions after it, up to `end`, match the others.
    fn take_before_rest(
        &mut self,
        piece: &Piece,
        end: Address,
        bytes: Range<usize>,
        least_bytes: usize,
    ) -> SqlResult<Range<usize>> {
        if piece.addresses.end == end {
            return Ok(bytes);
        }
        let fits = self.program.find_starts(piece.addresses.end..end, self.text, bytes.clone())?;
        self.take(piece, bytes.clone(), |end| {
            end >= bytes.start + least_bytes && fits.get(bytes.end - end) == Some(&true)
        })
    }

    fn take(
        &mut self,
        piece: &Piece,
        bytes: Range<usize>,
        fits: impl Fn(usize) -> bool,
    ) -> SqlResult<Range<usize>> {
        let end = self.program.find_end(piece, self.text, bytes.clone(), fits)?;
        Ok(bytes.start
            ..end.ok_or_else(|| SqlError::internal("a match cannot be divided among its groups"))?)
    }
}
