//! Parses windows: what follows `OVER`, and the `WINDOW` clause.

use sql_types::{SqlError, SqlResult, SqlState};

use crate::ast::{Expr, FrameClause, FrameEdge, FrameExclusion, FrameShape, FrameUnit, WindowSpec};
use crate::parser::Parser;

fn frame_unit(word: &str) -> Option<FrameUnit> {
    match word {
        "rows" => Some(FrameUnit::Rows),
        "range" => Some(FrameUnit::Range),
        "groups" => Some(FrameUnit::Groups),
        _ => None,
    }
}

impl Parser<'_> {
    pub(super) fn parse_over(&mut self) -> SqlResult<WindowSpec> {
        if self.peek() == "(" {
            return self.parse_window();
        }
        Ok(WindowSpec { base: Some(self.parse_name()?), is_reference: true, ..WindowSpec::default() })
    }

    pub(super) fn parse_named_windows(&mut self) -> SqlResult<Vec<(String, WindowSpec)>> {
        if !self.eat("window") {
            return Ok(Vec::new());
        }
        self.parse_list(|parser| {
            let name = parser.parse_name()?;
            parser.expect("as")?;
            Ok((name, parser.parse_window()?))
        })
    }

    fn parse_window(&mut self) -> SqlResult<WindowSpec> {
        self.expect("(")?;
        let has_base = self.is_name_at(0) && self.peek() != "partition" && frame_unit(self.peek()).is_none();
        let base = has_base.then(|| self.parse_name()).transpose()?;
        let partition_by =
            if self.eat_clause("partition", "by")? { self.parse_list(Self::parse_expr)? } else { Vec::new() };
        let order_by = self.parse_order_by()?;
        let frame = frame_unit(self.peek()).map(|unit| self.parse_frame(unit)).transpose()?;
        self.expect(")")?;
        Ok(WindowSpec { base, is_reference: false, partition_by, order_by, frame })
    }

    fn parse_frame(&mut self, unit: FrameUnit) -> SqlResult<Box<FrameClause>> {
        let position = self.position();
        self.skip(1);
        let has_end = self.eat("between");
        let (start, start_offset) = self.parse_edge()?;
        let (end, end_offset) = if has_end {
            self.expect("and").and_then(|()| self.parse_edge())?
        } else {
            (FrameEdge::CurrentRow, None)
        };
        if start > end || start == FrameEdge::UnboundedFollowing || end == FrameEdge::UnboundedPreceding {
            return Err(
                SqlError::new(SqlState::WINDOWING_ERROR, "a frame cannot start after its end").at(position)
            );
        }
        let exclusion = match () {
            () if !self.eat("exclude") || self.eat_clause("no", "others")? => None,
            () if self.eat_clause("current", "row")? => Some(FrameExclusion::CurrentRow),
            () if self.eat("group") => Some(FrameExclusion::Group),
            () => self.expect("ties").map(|()| Some(FrameExclusion::Ties))?,
        };
        Ok(Box::new(FrameClause {
            shape: FrameShape { unit, edges: [start, end], exclusion },
            offsets: [start_offset, end_offset],
        }))
    }

    fn parse_edge(&mut self) -> SqlResult<(FrameEdge, Option<Expr>)> {
        let fixed = [
            ("unbounded preceding", FrameEdge::UnboundedPreceding),
            ("current row", FrameEdge::CurrentRow),
            ("unbounded following", FrameEdge::UnboundedFollowing),
        ];
        if let Some((_, edge)) = fixed.into_iter().find(|(phrase, _)| self.eat_phrase(phrase)) {
            return Ok((edge, None));
        }
        let offset = Some(self.parse_expr()?);
        if self.eat("preceding") {
            Ok((FrameEdge::Preceding, offset))
        } else {
            self.expect("following").map(|()| (FrameEdge::Following, offset))
        }
    }
}
