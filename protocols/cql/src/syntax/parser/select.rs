//! Parses SELECT statements.

use super::{MAX_NESTING, Parser};
use crate::{
    cql_error::CqlError,
    syntax::{
        ast::{NEGATION, Select, Selector, Statement, Term},
        lexer::TokenKind,
    },
};

impl Parser<'_> {
    pub(super) fn select(&mut self) -> Result<Statement, CqlError> {
        let json = self.accept_modifier("json");
        let distinct = self.accept_modifier("distinct");
        let selectors = if self.accept("*") { None } else { Some(self.list_of(Self::aliased)?) };
        let after_a_name = self.name_at(self.at.saturating_sub(1)).is_some() && selectors.is_some();
        if after_a_name && !self.is_keyword("from") && self.peek().kind != TokenKind::Eof {
            return Err(self.no_viable_alternative_from(self.at - 1, self.at));
        }
        self.expect_keyword("from")?;
        let table = self.table_name()?;
        let relations = if self.is_keyword("where") { self.where_clause()? } else { Vec::new() };
        let group_by =
            if self.accept_keywords(&["group", "by"]) { self.list_of(Self::selector)? } else { Vec::new() };
        let mut nearest = None;
        let order_by = self.order_by(&mut nearest)?;
        let mut per_partition_limit = None;
        if self.accept_keyword("per") {
            self.expect_keyword("partition")?;
            self.expect_keyword("limit")?;
            per_partition_limit = Some(self.whole_number()?);
        }
        let limit = if self.accept_keyword("limit") { Some(self.whole_number()?) } else { None };
        let allow_filtering = self.accept_keyword("allow");
        if allow_filtering {
            self.expect_keyword("filtering")?;
        }
        Ok(Statement::Select(Box::new(Select {
            table,
            json,
            distinct,
            selectors,
            relations,
            group_by,
            order_by,
            nearest,
            per_partition_limit,
            limit,
            allow_filtering,
        })))
    }

    /// Moves past the keyword `word` if a selector follows, as in `SELECT DISTINCT a`. Returns false if the current
    /// token is a different word, or the name of a column as in `SELECT distinct FROM t`.
    fn accept_modifier(&mut self, word: &str) -> bool {
        let next = self.at + 1;
        let selector_follows = match self.token(next).kind {
            TokenKind::Ident => !self.is_any_keyword_at(next, &["from", "as"]),
            TokenKind::Symbol => {
                ["*", "(", "[", "{", "-", "?", ":"].iter().any(|sign| self.is_symbol_at(next, sign))
            }
            TokenKind::Eof | TokenKind::BadCharacter | TokenKind::Unterminated => false,
            _ => true,
        };
        selector_follows && self.accept_keyword(word)
    }

    fn aliased(&mut self) -> Result<(Selector, Option<String>), CqlError> {
        let selector = self.selector()?;
        let alias = if self.accept_keyword("as") { Some(self.name()?) } else { None };
        Ok((selector, alias))
    }

    fn selector(&mut self) -> Result<Selector, CqlError> {
        self.expression()
    }

    /// Parses a selector without arithmetic.
    pub(super) fn selector_operand(&mut self) -> Result<Selector, CqlError> {
        if self.is_symbol("-") && !self.begins_negative(self.at) {
            self.advance();
            let args = vec![self.nested(Self::selector_operand)?];
            return Ok(Selector::Call { name: NEGATION.to_owned(), args });
        }
        let selector = self.selector_here()?;
        self.parts(selector)
    }

    /// Parses a selector without arithmetic and without the parts that are selected from it.
    fn selector_here(&mut self) -> Result<Selector, CqlError> {
        let called =
            |parser: &Self, word: &str| parser.is_keyword(word) && parser.is_symbol_at(parser.at + 1, "(");
        if self.begins_cast() {
            self.at += 2;
            let value = Box::new(self.selector()?);
            return Ok(Selector::Cast(value, self.cast_type()?));
        }
        if called(self, "count") && self.is_count_of_rows() {
            self.at += 3;
            self.expect(")")?;
            return Ok(Selector::CountRows);
        }
        type Constructor = fn(Box<Selector>) -> Selector;
        let of_cells: [(&str, Constructor); 3] = [
            ("writetime", Selector::Writetime),
            ("maxwritetime", Selector::MaxWritetime),
            ("ttl", Selector::Ttl),
        ];
        if let Some((_, make)) = of_cells.iter().find(|(word, _)| called(self, word)) {
            self.at += 2;
            let column = Selector::Column(self.name()?);
            let argument = Box::new(self.parts(column)?);
            return if self.accept(")") { Ok(make(argument)) } else { Err(self.no_viable_alternative()) };
        }
        if called(self, "token") || (self.name_at(self.at).is_some() && self.begins_call(self.at)) {
            let name = self.function_name()?;
            self.expect("(")?;
            let none = self.is_symbol(")") || self.is_keyword("from");
            let args = if none { Vec::new() } else { self.list_of(Self::selector)? };
            self.expect(")")?;
            return Ok(Selector::Call { name, args });
        }
        if let Some(name) = self.name_at(self.at).filter(|_| !self.is_boolean()) {
            self.advance();
            return Ok(Selector::Column(name));
        }
        if self.is_symbol("(") && self.begins_type_hint() {
            self.advance();
            let ty = self.type_expr()?;
            self.expect(")")?;
            return Ok(Selector::TypeHint { ty, selector: Box::new(self.nested(Self::selector_here)?) });
        }
        if self.accept("(") {
            let items = self.list_of(Self::selector)?;
            self.expect(")")?;
            return Ok(Selector::Tuple(items));
        }
        if self.accept("[") {
            let items = if self.is_symbol("]") { Vec::new() } else { self.list_of(Self::selector)? };
            self.expect("]")?;
            return Ok(Selector::List(items));
        }
        if self.accept("{") {
            let selector = self.set_or_map()?;
            self.expect("}")?;
            return Ok(selector);
        }
        Ok(Selector::Literal(self.primary()?))
    }

    /// Parses the part of a set, a map or a value of a user-defined type between its braces.
    fn set_or_map(&mut self) -> Result<Selector, CqlError> {
        if self.is_symbol("}") {
            return Ok(Selector::Set(Vec::new()));
        }
        let first = self.selector()?;
        if !self.accept(":") {
            let mut items = vec![first];
            while self.accept(",") {
                items.push(self.selector()?);
            }
            return Ok(Selector::Set(items));
        }
        let mut entries = vec![(first, self.selector()?)];
        while self.accept(",") {
            let key = self.selector()?;
            self.expect(":")?;
            entries.push((key, self.selector()?));
        }
        Ok(Selector::Map(entries))
    }

    /// Returns true if the current parenthesis begins a type hint, as in `(int) 5`, and not a selector in parentheses.
    /// Only a type hint is followed by another operand.
    fn begins_type_hint(&self) -> bool {
        let has_name = self.begins_type(self.at + 1);
        let end = if self.is_symbol_at(self.at + 2, ".") { self.at + 4 } else { self.at + 2 };
        let next = self.token(end + 1);
        let is_operand = match next.kind {
            TokenKind::Ident => {
                (self.name_at(end + 1).is_some() && !self.is_keyword_at(end + 1, "as"))
                    || self.is_constant_word(end + 1)
                    || self.is_keyword_at(end + 1, "token")
            }
            TokenKind::Symbol => {
                let signs = ["(", "[", "{", "?", ":"];
                signs.iter().any(|sign| self.is_symbol_at(end + 1, sign)) || self.begins_negative(end + 1)
            }
            TokenKind::Eof | TokenKind::BadCharacter | TokenKind::Unterminated => false,
            _ => true,
        };
        has_name && (self.is_symbol_at(end, "<") || (self.is_symbol_at(end, ")") && is_operand))
    }

    /// Parses the parts that are selected from the value of `selector`: `.field`, `[element]` and `[from..to]`. Each
    /// part is selected from the part before it.
    fn parts(&mut self, mut selector: Selector) -> Result<Selector, CqlError> {
        for _ in 0..MAX_NESTING {
            selector = if self.accept(".") {
                Selector::Field(Box::new(selector), self.name()?)
            } else if self.accept("[") {
                self.elements(Box::new(selector))?
            } else {
                return Ok(selector);
            };
        }
        Err(self.too_deep(MAX_NESTING))
    }

    /// Parses the rest of `[element]` or `[from..to]`, after the opening bracket.
    fn elements(&mut self, collection: Box<Selector>) -> Result<Selector, CqlError> {
        let first = if self.is_symbol("..") { None } else { Some(self.term()?) };
        let is_slice = self.accept("..");
        let selector = match first {
            Some(element) if !is_slice => Selector::Element(collection, element),
            first => {
                let is_open = first.is_some() && self.is_symbol("]");
                let last = if is_open { None } else { Some(self.term()?) };
                Selector::Slice(collection, first, last)
            }
        };
        self.expect("]")?;
        Ok(selector)
    }

    /// Returns true if the current token `count` begins `count(*)` or `count(1)`, which count rows.
    fn is_count_of_rows(&self) -> bool {
        let one = self.token(self.at + 2);
        let of_one = one.kind == TokenKind::Integer && self.text(one) == "1";
        self.is_symbol_at(self.at + 2, "*") || (of_one && self.is_symbol_at(self.at + 3, ")"))
    }

    fn is_boolean(&self) -> bool {
        self.is_any_keyword_at(self.at, &["true", "false"])
    }

    /// Parses ORDER BY. With ANN OF, it sets `nearest` and returns no columns.
    fn order_by(&mut self, nearest: &mut Option<(String, Term)>) -> Result<Vec<(String, bool)>, CqlError> {
        if !self.accept_keyword("order") {
            return Ok(Vec::new());
        }
        self.expect_keyword("by")?;
        let columns = self.list_of(|parser| {
            let name = parser.name()?;
            if parser.accept_keywords(&["ann", "of"])
                && nearest.replace((name.clone(), parser.expression()?)).is_some()
            {
                return Err(CqlError::invalid("Cannot specify more than one ANN ordering"));
            }
            let stated = parser.is_keyword("asc") || parser.is_keyword("desc");
            let descending = if stated { parser.direction()? } else { false };
            Ok((name, descending))
        })?;
        match columns[..] {
            _ if nearest.is_none() => Ok(columns),
            [(_, false)] => Ok(Vec::new()),
            [_] => Err(CqlError::invalid("Descending ANN ordering is not supported")),
            _ => Err(CqlError::invalid("ANN ordering does not support any other ordering")),
        }
    }
}
