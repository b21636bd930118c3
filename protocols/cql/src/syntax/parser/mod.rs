//! Implements a recursive descent parser for CQL, with one function for each grammar rule.
//!
//! This file contains the entry points, the rule that selects the kind of statement, and helpers that read tokens and
//! names. The submodules contain the rules for each part of the language.

mod access;
mod arithmetic;
mod ddl;
mod describe;
mod dml;
mod errors;
mod index;
mod select;
mod terms;

pub(super) use self::ddl::is_no_type_name;
use super::{
    ast::{IndexedColumn, Operator, Statement, TableName, TypeExpr},
    lexer::{self, Token, TokenKind},
};
use crate::cql_error::CqlError;

/// Maximum length of a statement, in bytes.
pub(crate) const MAX_TEXT_BYTES: usize = 4 << 20;
/// Maximum nesting depth of terms, selectors and relations.
pub(crate) const MAX_NESTING: usize = 64;
/// Maximum nesting depth of data types. It is higher, because a nested tuple has two levels: `frozen<tuple<...>>`.
pub(crate) const MAX_TYPE_NESTING: usize = 2 * MAX_NESTING;

/// Reserved words (Cassandra's `reserved_keywords.txt`), sorted for a binary search. A reserved word can be a name only
/// in double quotes.
const RESERVED: &[&str] = &[
    "add",
    "allow",
    "alter",
    "and",
    "apply",
    "asc",
    "authorize",
    "batch",
    "begin",
    "by",
    "columnfamily",
    "create",
    "delete",
    "desc",
    "describe",
    "drop",
    "entries",
    "execute",
    "from",
    "full",
    "grant",
    "if",
    "in",
    "index",
    "infinity",
    "insert",
    "into",
    "is",
    "keyspace",
    "limit",
    "materialized",
    "modify",
    "nan",
    "norecursive",
    "not",
    "null",
    "of",
    "on",
    "or",
    "order",
    "primary",
    "rename",
    "revoke",
    "schema",
    "select",
    "set",
    "table",
    "to",
    "token",
    "truncate",
    "unlogged",
    "update",
    "use",
    "using",
    "view",
    "where",
    "with",
];

/// Returns true if `name`, which must be in lower case, is a reserved word.
pub(super) fn is_reserved(name: &str) -> bool {
    RESERVED.binary_search(&name).is_ok()
}

/// A parsed statement and the number of its bind markers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Parsed {
    pub(crate) statement: Statement,
    pub(crate) marker_count: usize,
}

/// Parses one statement, with or without semicolons at its end.
///
/// # Errors
/// Returns `Syntax` if the text is not valid CQL. Returns `Invalid` if the text is too long or uses a feature that is
/// not supported yet.
pub(crate) fn parse(text: &str) -> Result<Parsed, CqlError> {
    if text.len() > MAX_TEXT_BYTES {
        return Err(CqlError::invalid(format!(
            "a statement may have at most {MAX_TEXT_BYTES} bytes; this one has {}",
            text.len()
        )));
    }
    let mut parser = Parser::new(text);
    let statement = parser.statement()?;
    while parser.accept(";") {}
    parser.expect_end()?;
    Ok(Parsed { statement, marker_count: parser.markers })
}

/// Parses a data type such as `map<text, int>`.
///
/// # Errors
/// Returns `Syntax` if the text is not a data type.
pub(crate) fn parse_type(text: &str) -> Result<TypeExpr, CqlError> {
    let mut parser = Parser::new(text.get(..MAX_TEXT_BYTES).unwrap_or(text));
    let ty = parser.type_expr()?;
    parser.expect_end()?;
    Ok(ty)
}

/// Parses the target of an index, such as `keys(phones)`.
///
/// # Errors
/// Returns `Syntax` if the text is not the target of an index.
pub(crate) fn parse_index_target(text: &str) -> Result<IndexedColumn, CqlError> {
    let mut parser = Parser::new(text);
    let target = parser.index_target()?;
    parser.expect_end()?;
    Ok(target)
}

/// Returns the error for a bind marker in place of a name. Bind markers can only stand for values, because names must
/// be known when the statement is prepared.
fn no_markers(what: &str) -> CqlError {
    CqlError::Syntax(format!("Bind variables cannot be used for {what} names"))
}

struct Parser<'a> {
    source: &'a str,
    tokens: Vec<Token>,
    at: usize,
    depth: usize,
    markers: usize,
    /// Number of expressions that are being parsed, one within the other.
    expressions: usize,
    /// Number of arithmetic operators that were parsed so far in the outermost of these expressions.
    operators: usize,
}

impl<'a> Parser<'a> {
    fn new(source: &'a str) -> Parser<'a> {
        let tokens = lexer::tokens(source);
        Parser { source, tokens, at: 0, depth: 0, markers: 0, expressions: 0, operators: 0 }
    }

    fn statement(&mut self) -> Result<Statement, CqlError> {
        let (first, second) = (self.at, self.at + 1);
        if let Some(write) = self.write()? {
            return Ok(write);
        } else if self.accept_keyword("select") {
            return self.select();
        } else if self.accept_keyword("begin") {
            return self.batch();
        } else if self.accept_keyword("use") {
            return Ok(Statement::Use(self.keyspace_name()?));
        } else if self.accept_keyword("truncate") {
            return self.truncate();
        } else if self.accept_keyword("describe") || self.accept_keyword("desc") {
            return self.describe();
        } else if let Some(access) = self.access()? {
            return Ok(Statement::Access(access));
        } else if self.is_keyword_at(first, "create") {
            if self.is_any_keyword_at(second, &["keyspace", "schema"]) {
                return self.create_keyspace();
            } else if self.is_any_keyword_at(second, &["table", "columnfamily"]) {
                return self.create_table();
            } else if self.is_keyword_at(second, "type") {
                return self.create_type();
            } else if self.is_any_keyword_at(second, &["index", "custom"]) {
                return self.create_index();
            }
        } else if self.is_keyword_at(first, "alter") {
            if self.is_any_keyword_at(second, &["keyspace", "schema"]) {
                return self.alter_keyspace();
            } else if self.is_any_keyword_at(second, &["table", "columnfamily"]) {
                return self.alter_table();
            } else if self.is_keyword_at(second, "type") {
                return self.alter_type();
            }
        } else if self.is_keyword_at(first, "drop") {
            if self.is_any_keyword_at(second, &["keyspace", "schema"]) {
                return self.drop_keyspace();
            } else if self.is_any_keyword_at(second, &["table", "columnfamily"]) {
                return self.drop_table();
            } else if self.is_keyword_at(second, "type") {
                return self.drop_type();
            } else if self.is_keyword_at(second, "index") {
                return self.drop_index();
            }
        }
        match self.unsupported_statement() {
            Some(what) => Err(CqlError::unsupported(what)),
            None if self.is_any_keyword_at(first, &["create", "alter", "drop"]) => {
                Err(self.no_viable_alternative_from(first, second))
            }
            None => Err(self.no_viable_alternative()),
        }
    }

    /// Returns the name of the current statement, if the statement is part of CQL but not supported by Holdfast yet.
    fn unsupported_statement(&mut self) -> Option<String> {
        // The first keyword of each unsupported statement, and the keywords that can come second. `*` means that any
        // text may follow.
        const STATEMENTS: [(&str, &[&str]); 8] = [
            ("alter", &["materialized"]),
            ("create", &["or", "function", "aggregate", "materialized", "trigger"]),
            ("drop", &["materialized", "function", "aggregate", "trigger", "identity"]),
            ("add", &["identity"]),
            ("copy", &["*"]),
            ("comment", &["on"]),
            ("security", &["label"]),
            ("explain", &["*"]),
        ];
        let (first, second) = (self.at, self.at + 1);
        for (word, nexts) in STATEMENTS {
            if !self.is_keyword_at(first, word) {
                continue;
            }
            if nexts.contains(&"*") {
                return Some(word.to_uppercase());
            }
            let next = nexts.iter().find(|next| self.is_keyword_at(second, next))?;
            let next = match *next {
                "materialized" => "materialized view",
                "or" => "or replace",
                next => next,
            };
            return Some(format!("{word} {next}").to_uppercase());
        }
        None
    }

    // Helpers that read tokens.

    fn token(&self, at: usize) -> Token {
        // Return the last token for every position after the end.
        self.tokens.get(at).or(self.tokens.last()).copied().expect("the lexer returns at least one token")
    }

    fn peek(&self) -> Token {
        self.token(self.at)
    }

    fn text(&self, token: Token) -> &'a str {
        token.text(self.source)
    }

    fn advance(&mut self) {
        self.at += 1;
    }

    fn is_symbol_at(&self, at: usize, symbol: &str) -> bool {
        let token = self.token(at);
        token.kind == TokenKind::Symbol && self.text(token) == symbol
    }

    fn is_keyword_at(&self, at: usize, word: &str) -> bool {
        let token = self.token(at);
        token.kind == TokenKind::Ident && self.text(token).eq_ignore_ascii_case(word)
    }

    fn is_any_keyword_at(&self, at: usize, words: &[&str]) -> bool {
        words.iter().any(|word| self.is_keyword_at(at, word))
    }

    fn is_symbol(&self, symbol: &str) -> bool {
        self.is_symbol_at(self.at, symbol)
    }

    fn is_keyword(&self, word: &str) -> bool {
        self.is_keyword_at(self.at, word)
    }

    fn accept(&mut self, symbol: &str) -> bool {
        let hit = self.is_symbol(symbol);
        if hit {
            self.advance();
        }
        hit
    }

    fn accept_keyword(&mut self, word: &str) -> bool {
        let hit = self.is_keyword(word);
        if hit {
            self.advance();
        }
        hit
    }

    /// If all keywords in `words` follow in this order, moves past them and returns true. Otherwise returns false and
    /// does not move.
    fn accept_keywords(&mut self, words: &[&str]) -> bool {
        let hit = words.iter().enumerate().all(|(i, word)| self.is_keyword_at(self.at + i, word));
        if hit {
            self.at += words.len();
        }
        hit
    }

    fn expect(&mut self, symbol: &str) -> Result<(), CqlError> {
        if self.accept(symbol) { Ok(()) } else { Err(self.mismatched(&format!("'{symbol}'"))) }
    }

    fn expect_keyword(&mut self, word: &str) -> Result<(), CqlError> {
        if self.accept_keyword(word) {
            Ok(())
        } else {
            Err(self.mismatched(&format!("K_{}", word.to_uppercase())))
        }
    }

    fn expect_end(&self) -> Result<(), CqlError> {
        if self.peek().kind == TokenKind::Eof { Ok(()) } else { Err(self.mismatched("EOF")) }
    }

    /// Applies a grammar rule one nesting level deeper. Fails if the nesting becomes too deep.
    fn nested<T>(&mut self, rule: impl FnOnce(&mut Self) -> Result<T, CqlError>) -> Result<T, CqlError> {
        self.nested_up_to(MAX_NESTING, rule)
    }

    /// Works like [`Parser::nested`], but with another limit.
    fn nested_up_to<T>(
        &mut self,
        limit: usize,
        rule: impl FnOnce(&mut Self) -> Result<T, CqlError>,
    ) -> Result<T, CqlError> {
        if self.depth >= limit {
            return Err(self.too_deep(limit));
        }
        self.depth += 1;
        let result = rule(self);
        self.depth -= 1;
        result
    }

    /// Parses a list: `item (, item)*`.
    fn list_of<T>(
        &mut self,
        mut item: impl FnMut(&mut Self) -> Result<T, CqlError>,
    ) -> Result<Vec<T>, CqlError> {
        let mut items = vec![item(self)?];
        while self.accept(",") {
            items.push(item(self)?);
        }
        Ok(items)
    }

    /// Returns the name at the token `at`, or `None` if this token is not a name. Unquoted names are converted to lower
    /// case.
    fn name_at(&self, at: usize) -> Option<String> {
        let token = self.token(at);
        let text = self.text(token);
        match token.kind {
            TokenKind::Ident => {
                let folded = text.to_ascii_lowercase();
                (!is_reserved(&folded)).then_some(folded)
            }
            TokenKind::Quoted if text != "\"\"" => Some(text[1..text.len() - 1].replace("\"\"", "\"")),
            _ => None,
        }
    }

    fn name(&mut self) -> Result<String, CqlError> {
        match self.name_at(self.at) {
            Some(name) => {
                self.advance();
                Ok(name)
            }
            None => Err(self.no_viable_alternative()),
        }
    }

    fn keyspace_name(&mut self) -> Result<String, CqlError> {
        if self.is_symbol("?") { Err(no_markers("keyspace")) } else { self.name() }
    }

    fn table_name(&mut self) -> Result<TableName, CqlError> {
        if self.is_symbol("?") {
            let first = if self.is_symbol_at(self.at + 1, ".") { "keyspace" } else { "table" };
            return Err(no_markers(first));
        }
        let name = self.name()?;
        if !self.accept(".") {
            return Ok(TableName { keyspace: None, name });
        }
        if self.is_symbol("?") {
            return Err(no_markers("table"));
        }
        Ok(TableName { keyspace: Some(name), name: self.name()? })
    }

    /// Parses a table name that is followed by a reserved word, a symbol or the end of the statement.
    fn last_table_name(&mut self) -> Result<TableName, CqlError> {
        let table = self.table_name()?;
        self.check_after_name(&table)?;
        Ok(table)
    }

    /// Returns an error if the current token cannot follow `name`, which has just been parsed. Only a reserved word, a
    /// symbol or the end of the statement can follow. Names with a keyspace are not checked: after such a name, the
    /// next grammar rule returns the same error as Cassandra.
    fn check_after_name(&self, name: &TableName) -> Result<(), CqlError> {
        let next = self.peek();
        let ends = matches!(next.kind, TokenKind::Eof | TokenKind::Symbol);
        if name.keyspace.is_none() && !ends && !is_reserved(&self.text(next).to_ascii_lowercase()) {
            return Err(self.no_viable_alternative_from(self.at - 1, self.at));
        }
        Ok(())
    }

    /// Parses an optional `IF NOT EXISTS`, and returns true if the statement has this clause.
    fn if_not_exists(&mut self) -> Result<bool, CqlError> {
        if !self.accept_keyword("if") {
            return Ok(false);
        }
        self.expect_keyword("not")?;
        self.expect_keyword("exists")?;
        Ok(true)
    }

    /// Parses a comparison operator. Returns `None` if the current token is not a comparison operator.
    fn comparison(&mut self) -> Option<Operator> {
        const SIGNS: [(&str, Operator); 6] = [
            ("=", Operator::Eq),
            ("!=", Operator::Ne),
            ("<", Operator::Lt),
            ("<=", Operator::Le),
            (">", Operator::Gt),
            (">=", Operator::Ge),
        ];
        let (_, operator) = SIGNS.into_iter().find(|(sign, _)| self.is_symbol(sign))?;
        self.advance();
        Some(operator)
    }
}
