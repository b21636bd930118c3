//! Parses terms, which are expressions for values, and data types.

use super::{MAX_TYPE_NESTING, Parser};
use crate::{
    cql_error::CqlError,
    syntax::{
        ast::{Literal, LiteralKind, Marker, NEGATION, Term, TypeExpr},
        lexer::TokenKind,
    },
};

impl Parser<'_> {
    /// Parses a term, and checks that the next token can follow a term.
    pub(super) fn term(&mut self) -> Result<Term, CqlError> {
        let term = self.expression()?;
        if self.ends_a_term() { Ok(term) } else { Err(self.no_viable_alternative()) }
    }

    /// Returns true if the current token can follow a term.
    fn ends_a_term(&self) -> bool {
        const WORDS: [&str; 14] = [
            "and", "if", "where", "allow", "limit", "per", "order", "group", "using", "as", "from", "apply",
            "insert", "update",
        ];
        const SIGNS: [&str; 7] = [")", "]", "}", ",", ":", ";", ".."];
        let token = self.peek();
        matches!(token.kind, TokenKind::Eof | TokenKind::BadCharacter | TokenKind::Unterminated)
            || SIGNS.iter().any(|sign| self.is_symbol(sign))
            || self.is_any_keyword_at(self.at, &WORDS)
            || self.is_keyword("delete")
    }

    /// Parses an integer or a bind marker. LIMIT, TTL and TIMESTAMP accept no other values.
    pub(super) fn whole_number(&mut self) -> Result<Term, CqlError> {
        let number = self.at + usize::from(self.is_symbol("-"));
        if self.is_marker() || self.token(number).kind == TokenKind::Integer {
            self.primary()
        } else {
            Err(self.no_viable_alternative())
        }
    }

    /// Returns true if the token `at`, which must be a name, begins a function call.
    pub(super) fn begins_call(&self, at: usize) -> bool {
        self.is_symbol_at(at + 1, "(") || (self.is_symbol_at(at + 1, ".") && self.is_symbol_at(at + 3, "("))
    }

    /// Returns true if the token `at` is a keyword that is also a constant, such as `true` or `null`.
    pub(super) fn is_constant_word(&self, at: usize) -> bool {
        self.is_any_keyword_at(at, &["true", "false", "nan", "infinity", "null"])
    }

    /// Parses a single term, with or without a minus sign before it.
    pub(super) fn signed(&mut self) -> Result<Term, CqlError> {
        match self.literal() {
            Some(literal) => Ok(Term::Literal(literal)),
            None if self.accept("-") => {
                Ok(Term::Call { name: NEGATION.to_owned(), args: vec![self.primary()?] })
            }
            None => self.primary(),
        }
    }

    /// Parses a single term without arithmetic. Unlike `term`, this method does not count as a nesting level.
    pub(super) fn primary(&mut self) -> Result<Term, CqlError> {
        if let Some(literal) = self.literal() {
            return Ok(Term::Literal(literal));
        }
        if self.is_symbol("?") || self.is_symbol(":") {
            return Ok(Term::Marker(self.marker()?));
        }
        if self.accept_keyword("null") {
            return Ok(Term::Null);
        }
        if self.accept("[") {
            let items = if self.is_symbol("]") { Vec::new() } else { self.list_of(Self::term)? };
            self.expect("]")?;
            return Ok(Term::List(items));
        }
        if self.accept("{") {
            return self.braced();
        }
        if self.is_symbol("(") {
            return self.parenthesised();
        }
        self.call()
    }

    /// Parses a literal. Returns `None` if the current token does not begin a literal.
    fn literal(&mut self) -> Option<Literal> {
        let minus = self.is_symbol("-");
        let at = self.at + usize::from(minus);
        let token = self.token(at);
        let text = self.text(token);
        let named = |word: &str| token.kind == TokenKind::Ident && text.eq_ignore_ascii_case(word);
        let (kind, text) = match token.kind {
            TokenKind::Integer => (LiteralKind::Integer, text.to_owned()),
            TokenKind::Float => (LiteralKind::Float, text.to_owned()),
            TokenKind::Duration => (LiteralKind::Duration, text.to_owned()),
            // A minus sign before `NaN` is ignored.
            TokenKind::Ident if named("nan") => (LiteralKind::Float, "NaN".to_owned()),
            TokenKind::Ident if named("infinity") => (LiteralKind::Float, "Infinity".to_owned()),
            _ if minus => return None,
            TokenKind::Uuid => (LiteralKind::Uuid, text.to_owned()),
            TokenKind::Hex => (LiteralKind::Hex, text.to_owned()),
            TokenKind::Str => (LiteralKind::String, unquoted(text)),
            TokenKind::Ident if named("true") || named("false") => (LiteralKind::Boolean, text.to_owned()),
            _ => return None,
        };
        self.at = at + 1;
        Some(Literal { kind, text: if minus && text != "NaN" { format!("-{text}") } else { text } })
    }

    /// Parses a string literal, and returns its content.
    pub(super) fn string(&mut self) -> Result<String, CqlError> {
        let token = self.peek();
        if token.kind != TokenKind::Str {
            return Err(self.mismatched("STRING_LITERAL"));
        }
        self.advance();
        Ok(unquoted(self.text(token)))
    }

    /// Parses a bind marker: `?` or `:name`.
    pub(super) fn marker(&mut self) -> Result<Marker, CqlError> {
        let name = if self.accept("?") {
            None
        } else {
            self.expect(":")?;
            Some(self.name()?)
        };
        let index = self.markers;
        self.markers += 1;
        Ok(Marker { index, name })
    }

    /// Returns true if the current token begins a bind marker.
    pub(super) fn is_marker(&self) -> bool {
        self.is_symbol("?") || self.is_symbol(":")
    }

    /// Parses the rest of a term that begins with `{`: a set, a map or a value of a user-defined type.
    fn braced(&mut self) -> Result<Term, CqlError> {
        if self.accept("}") {
            return Ok(Term::Set(Vec::new()));
        }
        let begins_field = self.name_at(self.at).is_some() && self.is_symbol_at(self.at + 1, ":");
        if begins_field && !self.is_any_keyword_at(self.at, &["true", "false"]) {
            let fields = self.list_of(|parser| {
                let name = parser.name()?;
                parser.expect(":")?;
                Ok((name, parser.term()?))
            })?;
            self.expect("}")?;
            return Ok(Term::Udt(fields));
        }
        let first = self.term()?;
        if !self.is_symbol(":") {
            let mut items = vec![first];
            while self.accept(",") {
                items.push(self.term()?);
            }
            self.expect("}")?;
            return Ok(Term::Set(items));
        }
        self.expect(":")?;
        let mut entries = vec![(first, self.term()?)];
        while self.accept(",") {
            let key = self.term()?;
            self.expect(":")?;
            entries.push((key, self.term()?));
        }
        self.expect("}")?;
        Ok(Term::Map(entries))
    }

    /// Parses a term that begins with a parenthesis: a term with a type hint, `(type) term`, or a tuple.
    fn parenthesised(&mut self) -> Result<Term, CqlError> {
        let begins_type = self.begins_type(self.at + 1)
            && !self.is_any_keyword_at(self.at + 1, &["true", "false"])
            && ["<", ")", "."].iter().any(|symbol| self.is_symbol_at(self.at + 2, symbol));
        self.expect("(")?;
        if begins_type && !(self.is_symbol_at(self.at + 1, ".") && self.is_symbol_at(self.at + 3, "(")) {
            let ty = self.type_expr()?;
            self.expect(")")?;
            return Ok(Term::TypeHint { ty, term: Box::new(self.nested(Self::primary)?) });
        }
        let items = self.list_of(Self::term)?;
        self.expect(")")?;
        Ok(Term::Tuple(items))
    }

    /// Parses a function call: `function(term, ...)` or `CAST(term AS type)`.
    fn call(&mut self) -> Result<Term, CqlError> {
        if self.begins_cast() {
            self.at += 2;
            let term = self.nested(Self::primary)?;
            let name = format!("cast_as_{}", self.cast_type()?);
            return Ok(Term::Call { name, args: vec![term] });
        }
        let name = self.function_name()?;
        self.expect("(")?;
        let args = if self.is_symbol(")") { Vec::new() } else { self.list_of(Self::term)? };
        self.expect(")")?;
        Ok(Term::Call { name, args })
    }

    /// Returns true if the current token begins `CAST(...)`.
    pub(super) fn begins_cast(&self) -> bool {
        self.is_keyword("cast") && self.is_symbol_at(self.at + 1, "(")
    }

    /// Parses the end of a cast: `AS type)`.
    pub(super) fn cast_type(&mut self) -> Result<TypeExpr, CqlError> {
        self.expect_keyword("as")?;
        let at = self.at;
        let ty = self.type_expr()?;
        if !matches!(ty, TypeExpr::Named { keyspace: None, quoted: false, .. }) {
            return Err(self.no_viable_alternative_from(at, at));
        }
        self.expect(")")?;
        Ok(ty)
    }

    /// Parses the name of a function, with or without its keyspace. Only functions of the keyspace `system` exist yet.
    pub(super) fn function_name(&mut self) -> Result<String, CqlError> {
        if self.is_keyword("token") && self.is_symbol_at(self.at + 1, "(") {
            self.advance();
            return Ok("token".to_owned());
        }
        let Some(mut name) = self.name_at(self.at) else {
            return Err(self.no_viable_alternative());
        };
        let mut after = self.at + 1;
        let mut keyspace = None;
        if self.is_symbol_at(after, ".")
            && let Some(function) = self.name_at(after + 1)
        {
            keyspace = Some(std::mem::replace(&mut name, function));
            after += 2;
        }
        if !self.is_symbol_at(after, "(") {
            return Err(self.no_viable_alternative_from(self.at, after));
        }
        self.at = after;
        match keyspace.as_deref() {
            None | Some("system") => Ok(name),
            Some(keyspace) => Err(CqlError::invalid(format!("Unknown function '{keyspace}.{name}'"))),
        }
    }

    /// Returns true if the token `at` can begin a data type. `set` is a reserved word, but also the name of a type.
    pub(super) fn begins_type(&self, at: usize) -> bool {
        self.name_at(at).is_some() || self.is_keyword_at(at, "set")
    }

    pub(super) fn type_expr(&mut self) -> Result<TypeExpr, CqlError> {
        self.nested_up_to(MAX_TYPE_NESTING, Self::type_here)
    }

    fn type_here(&mut self) -> Result<TypeExpr, CqlError> {
        let token = self.peek();
        if token.kind == TokenKind::Str {
            return Ok(TypeExpr::Custom(self.string()?));
        }
        let name = if self.accept_keyword("set") { "set".to_owned() } else { self.name()? };
        let quoted = token.kind == TokenKind::Quoted;
        if self.accept(".") {
            let quoted = self.peek().kind == TokenKind::Quoted;
            return Ok(TypeExpr::Named { keyspace: Some(name), name: self.name()?, quoted });
        }
        if quoted || !self.accept("<") {
            return Ok(TypeExpr::Named { keyspace: None, name, quoted });
        }
        if !matches!(name.as_str(), "vector" | "list" | "set" | "map" | "tuple" | "frozen") {
            // Only these types have parameters.
            return Err(self.no_viable_alternative_from(self.at - 2, self.at - 1));
        }
        if name == "vector" {
            let element = Box::new(self.type_expr()?);
            self.expect(",")?;
            let token = self.peek();
            let len = self.text(token).parse().ok().filter(|_| token.kind == TokenKind::Integer);
            let len = len.ok_or_else(|| self.no_viable_alternative())?;
            self.advance();
            self.expect(">")?;
            return Ok(TypeExpr::Vector { element, len });
        }
        let args = if name == "map" {
            let key = self.type_expr()?;
            self.expect(",")?;
            vec![key, self.type_expr()?]
        } else if name == "tuple" {
            self.list_of(Self::type_expr)?
        } else {
            vec![self.type_expr()?]
        };
        self.expect(">")?;
        Ok(TypeExpr::Generic { name, args })
    }
}

/// Returns the content of a string token, without the quotes or `$$` around it.
pub(super) fn unquoted(text: &str) -> String {
    match text.strip_prefix("$$") {
        Some(rest) => rest[..rest.len() - 2].to_owned(),
        None => text[1..text.len() - 1].replace("''", "'"),
    }
}
