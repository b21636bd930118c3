//! Holds the parser's place in the tokens and the height of its tree, and reads names, lists and constants.

use std::fmt::Display;
use std::mem;

use sql_types::{MAX_NAME_BYTES, SqlError, SqlResult, SqlState, WordClass};

use crate::ast::{QualifiedName, TOPIC_NAMESPACE};
use crate::lexer::{Token, TokenKind, Tokens, tokenize};
use crate::quoting::error_near;
pub(crate) use crate::quoting::invalid;
use crate::{Dialect, googlesql_lexer};

/// Limits the height of a tree, so that code which recurses over the tree cannot overflow its stack.
///
/// An expression or a join counts 1, a set operation 2, and a query or subquery 4.
pub const MAX_DEPTH: usize = 100;

/// A query or a statement that changes rows counts this much towards [`MAX_DEPTH`].
pub(crate) const QUERY_LEVELS: usize = 4;
/// A chain of set operations counts this much towards [`MAX_DEPTH`].
pub(crate) const SET_OPERATION_LEVELS: usize = 2;

pub(crate) struct Parser<'a> {
    pub(crate) dialect: Dialect,
    /// The names of the parameters of GoogleSQL so far.
    pub(crate) parameters: Vec<String>,
    text: &'a str,
    /// The only database that a name may begin with.
    database: &'a str,
    tokens: Tokens<'a>,
    next: usize,
    /// Counts the levels from the root to the node that is being parsed.
    depth: usize,
    /// Counts the levels from the root to the deepest leaf of the innermost `nest`.
    deepest: usize,
}

/// Sets an option that a statement may mention only once.
pub(crate) fn set_once<T>(option: &mut Option<T>, value: T, position: usize) -> SqlResult<()> {
    match option.replace(value) {
        None => Ok(()),
        Some(_) => Err(invalid("conflicting or redundant options", position)),
    }
}

impl<'a> Parser<'a> {
    pub(crate) fn new(dialect: Dialect, text: &'a str, folded: &'a str, database: &'a str) -> Self {
        Self {
            dialect,
            parameters: Vec::new(),
            text,
            database,
            tokens: if dialect == Dialect::GoogleSql {
                googlesql_lexer::tokenize(text, folded)
            } else {
                tokenize(text, folded)
            },
            next: 0,
            depth: 0,
            deepest: 0,
        }
    }

    /// Looks `ahead` tokens past the next token. Returns the `End` token beyond the end of the text.
    pub(crate) fn token(&self, ahead: usize) -> &Token<'a> {
        let list = &self.tokens.list;
        &list[(self.next + ahead).min(list.len() - 1)]
    }

    pub(crate) fn kind(&self) -> TokenKind {
        self.token(0).kind
    }

    /// Returns the next token's text in lower case.
    pub(crate) fn peek(&self) -> &'a str {
        self.token(0).text
    }

    pub(crate) fn peek_at(&self, ahead: usize) -> &'a str {
        self.token(ahead).text
    }

    pub(crate) fn position(&self) -> usize {
        self.token(0).start
    }

    /// Returns the index that a hint just before the next token forces.
    pub(crate) fn forced_index(&self) -> Option<&'a str> {
        let hints = &self.tokens.forced_indexes;
        hints.binary_search_by_key(&self.next, |(before, _)| *before).ok().map(|found| hints[found].1)
    }

    /// Consumes the next token and returns its text in lower case.
    pub(crate) fn advance(&mut self) -> &'a str {
        let text = self.peek();
        self.skip(1);
        text
    }

    pub(crate) fn skip(&mut self, count: usize) {
        self.next = (self.next + count).min(self.tokens.list.len() - 1);
    }

    /// Returns the original text from `start` to the end of the last consumed token.
    pub(crate) fn text_since(&self, start: usize) -> String {
        let end = self.tokens.list[..self.next].last().map_or(0, |last| last.start + last.text.len());
        self.text.get(start..end).unwrap_or_default().to_owned()
    }

    /// Consumes the next token if it is this keyword or symbol.
    #[inline]
    pub(crate) fn eat(&mut self, text: &str) -> bool {
        let is_next = self.peek() == text;
        self.next += usize::from(is_next);
        is_next
    }

    /// Returns true if the next tokens are the words of the phrase.
    pub(crate) fn is_at(&self, phrase: &str) -> bool {
        phrase.starts_with(self.peek())
            && phrase.split(' ').enumerate().all(|(ahead, word)| self.peek_at(ahead) == word)
    }

    /// Consumes all words of the phrase, or none.
    pub(crate) fn eat_phrase(&mut self, phrase: &str) -> bool {
        let is_next = self.is_at(phrase);
        if is_next {
            self.skip(phrase.split(' ').count());
        }
        is_next
    }

    /// Consumes the word `first` if it is next, and then requires the phrase `rest`.
    pub(crate) fn eat_clause(&mut self, first: &str, rest: &str) -> SqlResult<bool> {
        if !self.eat(first) {
            return Ok(false);
        }
        self.expect_phrase(rest)?;
        Ok(true)
    }

    #[inline]
    pub(crate) fn expect(&mut self, text: &str) -> SqlResult<()> {
        if self.eat(text) { Ok(()) } else { Err(self.syntax_error()) }
    }

    pub(crate) fn expect_phrase(&mut self, phrase: &str) -> SqlResult<()> {
        phrase.split(' ').try_for_each(|word| self.expect(word))
    }

    pub(crate) fn is_at_statement_end(&self) -> bool {
        matches!(self.peek(), ";" | "")
    }

    pub(crate) fn expect_end(&self) -> SqlResult<()> {
        let is_complete = self.kind() == TokenKind::End && self.tokens.error.is_none();
        if is_complete { Ok(()) } else { Err(self.syntax_error()) }
    }

    /// Reports that the next token cannot stand here.
    #[cold]
    pub(crate) fn syntax_error(&self) -> SqlError {
        let token = self.token(0);
        match &self.tokens.error {
            Some(error) if token.kind == TokenKind::End => error.clone(),
            _ => error_near("syntax error", self.text, token.start, token.start + token.text.len()),
        }
    }

    /// Returns the lexer's error instead of `error` if the parser has arrived where the lexer stopped.
    pub(crate) fn prefer_lexer_error(&self, error: SqlError) -> SqlError {
        self.tokens.error.clone().filter(|_| self.kind() == TokenKind::End).unwrap_or(error)
    }

    /// Reports a missing feature at the next token.
    #[cold]
    pub(crate) fn unsupported(&self, feature: impl Display) -> SqlError {
        SqlError::unsupported(feature).at(self.position())
    }

    /// Reports a missing feature if the phrase is next.
    pub(crate) fn refuse(&self, phrase: &str, feature: &str) -> SqlResult<()> {
        if self.is_at(phrase) { Err(self.unsupported(feature)) } else { Ok(()) }
    }

    /// Reports a missing feature if one of the phrases is next. Its name is the prefix with the phrase.
    pub(crate) fn refuse_any(&self, prefix: &str, phrases: &[&str]) -> SqlResult<()> {
        match phrases.iter().find(|phrase| self.is_at(phrase)) {
            Some(phrase) => Err(self.unsupported(format_args!("{prefix}{}", phrase.to_ascii_uppercase()))),
            None => Ok(()),
        }
    }

    /// Parses a subtree whose root is `levels` below the current node. All recursion passes through here.
    pub(crate) fn nest<T>(
        &mut self,
        levels: usize,
        rule: impl FnOnce(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<T> {
        let outer = mem::replace(&mut self.deepest, self.depth);
        self.push_down(levels)?;
        self.depth += levels;
        let result = rule(self);
        self.depth -= levels;
        self.deepest = self.deepest.max(outer);
        result
    }

    /// Adds levels above the subtree of the innermost `nest`, which gets a new parent, as in `a + b + c`.
    pub(crate) fn push_down(&mut self, levels: usize) -> SqlResult<()> {
        self.deepest += levels;
        if self.deepest <= MAX_DEPTH {
            return Ok(());
        }
        let error = SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "statement is nested too deeply");
        Err(error.with_detail(format!("The limit is {MAX_DEPTH} levels.")).at(self.position()))
    }

    /// Takes back the level of something that adds no node to the tree, such as a pair of parentheses.
    pub(crate) fn pull_up(&mut self) {
        self.deepest -= 1;
    }

    /// Parses one or more items with commas between them.
    pub(crate) fn parse_list<T>(
        &mut self,
        mut rule: impl FnMut(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<Vec<T>> {
        let mut items = Vec::with_capacity(1);
        loop {
            items.push(rule(self)?);
            if !self.eat(",") {
                return Ok(items);
            }
        }
    }

    /// Parses one or more items with commas between them and parentheses around them.
    pub(crate) fn parse_enclosed_list<T>(
        &mut self,
        rule: impl FnMut(&mut Self) -> SqlResult<T>,
    ) -> SqlResult<Vec<T>> {
        self.expect("(")?;
        let items = self.parse_list(rule)?;
        self.expect(")")?;
        Ok(items)
    }

    /// Parses `(a, b)` if a parenthesis is next.
    pub(crate) fn parse_optional_names(&mut self) -> SqlResult<Vec<String>> {
        if self.peek() == "(" { self.parse_enclosed_list(Self::parse_name) } else { Ok(Vec::new()) }
    }

    /// Returns true if the token can name a column or a table.
    pub(crate) fn is_name_at(&self, ahead: usize) -> bool {
        let kind = self.token(ahead).kind;
        matches!(kind, TokenKind::Quoted(_) | TokenKind::Word(WordClass::Plain | WordClass::ColumnName))
    }

    pub(crate) fn is_string_at(&self, ahead: usize) -> bool {
        matches!(self.token(ahead).kind, TokenKind::String(_))
    }

    /// Parses the name of a column, a table or the like.
    pub(crate) fn parse_name(&mut self) -> SqlResult<String> {
        if self.is_name_at(0) { self.parse_label() } else { Err(self.syntax_error()) }
    }

    /// Parses a name where even reserved words are allowed, as after a dot.
    pub(crate) fn parse_label(&mut self) -> SqlResult<String> {
        let name = self.label_of(self.token(0)).ok_or_else(|| self.syntax_error())?;
        let kept = if self.dialect == Dialect::GoogleSql {
            name.len()
        } else {
            name.floor_char_boundary(MAX_NAME_BYTES)
        };
        let name = name[..kept].to_owned();
        self.skip(1);
        Ok(name)
    }

    /// Returns the whole name in a token.
    fn label_of(&self, token: &Token<'a>) -> Option<&str> {
        match token.kind {
            TokenKind::Word(_) if self.dialect == Dialect::GoogleSql => {
                Some(&self.text[token.start..][..token.text.len()])
            }
            TokenKind::Word(_) => Some(token.text),
            TokenKind::Quoted(index) => Some(&self.tokens.values[index as usize]),
            _ => None,
        }
    }

    /// Parses any further parts of a dotted name.
    pub(crate) fn parse_dotted_after(&mut self, first: String) -> SqlResult<Vec<String>> {
        let mut parts = vec![first];
        while self.eat(".") {
            parts.push(self.parse_label()?);
        }
        Ok(parts)
    }

    pub(crate) fn parse_object_name(&mut self) -> SqlResult<QualifiedName> {
        let position = self.position();
        let first = self.parse_name()?;
        self.parse_object_name_after(first, position)
    }

    /// Parses the name of a table that gets rows. It may stand for a topic, whose name can be longer than that of a table.
    pub(crate) fn parse_table_or_topic(&mut self) -> SqlResult<QualifiedName> {
        let mut name = self.parse_object_name()?;
        if name.schema.as_deref() == Some(TOPIC_NAMESPACE)
            && let Some(whole) = self.label_of(&self.tokens.list[self.next - 1])
        {
            whole.clone_into(&mut name.name);
        }
        Ok(name)
    }

    pub(crate) fn parse_object_name_after(
        &mut self,
        first: String,
        position: usize,
    ) -> SqlResult<QualifiedName> {
        if self.peek() != "." {
            return Ok(QualifiedName::new(None, first, position));
        }
        let parts = self.parse_dotted_after(first)?;
        self.build_object_name(parts, position)
    }

    /// Builds a name from its dotted parts.
    pub(crate) fn build_object_name(&self, parts: Vec<String>, position: usize) -> SqlResult<QualifiedName> {
        let mut parts = self.without_database(parts, 2, position)?;
        Ok(QualifiedName {
            name: parts.pop().unwrap_or_default(),
            schema: parts.pop(),
            position,
            is_only: false,
        })
    }

    /// Removes the database from a dotted name, which has at most `most` parts without it.
    pub(crate) fn without_database(
        &self,
        mut parts: Vec<String>,
        most: usize,
        position: usize,
    ) -> SqlResult<Vec<String>> {
        if parts.len() > most + 1 {
            return Err(invalid(
                format!("improper qualified name (too many dotted names): {}", parts.join(".")),
                position,
            ));
        }
        if parts.len() > most && parts.remove(0) != self.database {
            return Err(SqlError::unsupported("a reference to another database").at(position));
        }
        Ok(parts)
    }

    /// Parses a table's name, with an optional `ONLY` or `*`.
    pub(crate) fn parse_table_name(&mut self) -> SqlResult<QualifiedName> {
        let is_only = self.eat("only");
        let is_enclosed = is_only && self.eat("(");
        let name = self.parse_object_name()?;
        if is_enclosed {
            self.expect(")")?;
        } else if !is_only {
            self.eat("*");
        }
        Ok(QualifiedName { is_only, ..name })
    }

    pub(crate) fn parse_string(&mut self) -> SqlResult<String> {
        if self.is_string_at(0) { self.parse_value() } else { Err(self.syntax_error()) }
    }

    /// Returns the content of a string or of bytes.
    pub(crate) fn parse_value(&mut self) -> SqlResult<String> {
        let (TokenKind::String(index) | TokenKind::Bytes(index)) = self.kind() else {
            return Err(self.syntax_error());
        };
        self.skip(1);
        Ok(mem::take(&mut self.tokens.values[index as usize]))
    }

    /// Parses an integer without a sign that fits 32 bits, such as a length.
    pub(crate) fn parse_small_integer(&mut self) -> SqlResult<i64> {
        let value = self.peek().parse::<i32>().map_err(|_| self.syntax_error())?;
        self.skip(1);
        Ok(value.into())
    }

    /// Parses a number with an optional sign, and returns its text.
    pub(crate) fn parse_signed_number(&mut self) -> SqlResult<String> {
        let sign = if !self.eat("+") && self.eat("-") { "-" } else { "" };
        match self.kind() {
            TokenKind::Integer | TokenKind::Decimal => Ok([sign, self.advance()].concat()),
            _ => Err(self.syntax_error()),
        }
    }

    /// Parses the value of a setting or an option: a word, a string or a number.
    pub(crate) fn parse_option_value(&mut self) -> SqlResult<String> {
        match self.kind() {
            TokenKind::String(_) => self.parse_string(),
            TokenKind::Word(WordClass::Reserved) if !matches!(self.peek(), "true" | "false" | "on") => {
                Err(self.syntax_error())
            }
            TokenKind::Word(_) | TokenKind::Quoted(_) => self.parse_label(),
            _ => self.parse_signed_number(),
        }
    }
}
