//! Builds the syntax tree of a `jsonpath`.

use super::lexer::{Token, invalid, next_token};
use super::{Accessor, JsonPath, LAST_LEVEL, PathExpr};
use crate::error::{SqlError, SqlResult};
use crate::json::Jsonb;
use crate::sql_state::SqlState;
use crate::supervision::count_steps;

/// Limits the height of a tree, because the code that walks it is recursive.
const MAX_HEIGHT: usize = 100;
const MAX_PATH_BYTES: usize = 1 << 20;
const METHODS: [&str; 8] = ["abs", "ceiling", "datetime", "double", "floor", "keyvalue", "size", "type"];
/// The binary operators, from those that bind most weakly.
pub(super) const OPERATORS: [&[&str]; 5] = [
    &["||"],
    &["&&"],
    &["==", "!=", "<>", "<", "<=", ">", ">=", "starts", "like_regex"],
    &["+", "-"],
    &["*", "/", "%"],
];

/// An expression with the height of its tree.
type Parsed = (PathExpr, usize);

#[derive(Default)]
struct Parser<'a> {
    next: Token,
    rest: &'a str,
    /// The numbers of the operands, the filters and the subscripts around the next token.
    operands: usize,
    filters: usize,
    subscripts: usize,
}

impl JsonPath {
    pub fn parse(text: &str) -> SqlResult<JsonPath> {
        if text.len() > MAX_PATH_BYTES {
            return Err(SqlError::new(
                SqlState::PROGRAM_LIMIT_EXCEEDED,
                format!("a jsonpath can have at most {MAX_PATH_BYTES} bytes"),
            ));
        }
        let mut parser = Parser { rest: text, ..Parser::default() };
        parser.advance()?;
        if matches!(parser.next, Token::End) {
            return Err(SqlError::invalid_text("jsonpath", text));
        }
        let is_strict = !parser.eat("lax")? && parser.eat("strict")?;
        let (expr, _) = parser.parse_binary(0)?;
        if matches!(parser.next, Token::End) { Ok(JsonPath { is_strict, expr }) } else { Err(syntax_error()) }
    }
}

fn syntax_error() -> SqlError {
    invalid("syntax error")
}

/// Returns the height of a node above a tree of this height.
fn above(height: usize) -> SqlResult<usize> {
    if height < MAX_HEIGHT {
        Ok(height + 1)
    } else {
        Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "the jsonpath is nested too deeply"))
    }
}

/// Fails unless an operand is a predicate, or unless it is none.
fn require(parsed: Parsed, is_predicate: bool) -> SqlResult<Parsed> {
    if parsed.0.is_predicate() == is_predicate { Ok(parsed) } else { Err(syntax_error()) }
}

impl Parser<'_> {
    fn advance(&mut self) -> SqlResult<Token> {
        count_steps(8)?;
        Ok(std::mem::replace(&mut self.next, next_token(&mut self.rest)?))
    }

    fn is_at(&self, text: &str) -> bool {
        matches!(&self.next, Token::Symbol(own) if *own == text)
            || matches!(&self.next, Token::Word(own) if own.eq_ignore_ascii_case(text))
    }

    fn eat(&mut self, text: &str) -> SqlResult<bool> {
        if self.is_at(text) { self.advance().map(|_| true) } else { Ok(false) }
    }

    fn expect(&mut self, text: &str) -> SqlResult<()> {
        if self.eat(text)? { Ok(()) } else { Err(syntax_error()) }
    }

    fn parse_string(&mut self) -> SqlResult<String> {
        if let Token::Quoted(text) = self.advance()? { Ok(text) } else { Err(syntax_error()) }
    }

    /// Parses operands with the operators between them that are at `lowest` or later in [`OPERATORS`].
    fn parse_binary(&mut self, lowest: usize) -> SqlResult<Parsed> {
        let mut left = self.parse_operand()?;
        let all = || {
            OPERATORS
                .iter()
                .enumerate()
                .skip(lowest)
                .flat_map(|(level, symbols)| symbols.iter().map(move |own| (level, *own)))
        };
        while let Some((level, symbol)) = all().find(|(_, symbol)| self.is_at(symbol)) {
            self.advance()?;
            let (first, height) = require(left, level < 2)?;
            if symbol == "like_regex" {
                left = (self.parse_like_regex(first)?, above(height)?);
                continue;
            }
            let (second, other_height) = match symbol {
                "starts" => (self.parse_prefix()?, 0),
                _ => require(self.parse_binary(level + 1)?, level < 2)?,
            };
            let pair = Box::new([first, second]);
            let expr = match (level, symbol) {
                (..2, _) => PathExpr::Logical(symbol, pair),
                (_, "<>") => PathExpr::Compare("!=", pair),
                (_, "starts") => PathExpr::Compare("starts with", pair),
                (2, _) => PathExpr::Compare(symbol, pair),
                _ => PathExpr::Arithmetic(symbol, pair),
            };
            left = (expr, above(height.max(other_height))?);
        }
        Ok(left)
    }

    /// Parses what follows `starts`.
    fn parse_prefix(&mut self) -> SqlResult<PathExpr> {
        self.expect("with")?;
        match self.advance()? {
            Token::Quoted(text) => Ok(PathExpr::Literal(Jsonb::String(text.into()))),
            Token::Variable(name) => Ok(PathExpr::Variable(name)),
            _ => Err(syntax_error()),
        }
    }

    fn parse_like_regex(&mut self, operand: PathExpr) -> SqlResult<PathExpr> {
        const FLAGS: &str = "ismxq";
        let (pattern, given) =
            (self.parse_string()?, if self.eat("flag")? { self.parse_string()? } else { String::new() });
        if !given.chars().all(|flag| FLAGS.contains(flag)) {
            return Err(invalid("unrecognized flag of like_regex"));
        } else if given.contains('x') && !given.contains('q') {
            return Err(SqlError::unsupported("the flag x of like_regex"));
        }
        Ok(PathExpr::LikeRegex {
            operand: Box::new(operand),
            pattern,
            flags: FLAGS.chars().filter(|flag| given.contains(*flag)).collect(),
        })
    }

    /// Parses an operand of a binary operator. All recursion passes through here.
    fn parse_operand(&mut self) -> SqlResult<Parsed> {
        self.operands = above(self.operands)?;
        let sign = ["+", "-"].into_iter().find(|sign| self.is_at(sign));
        let (expr, height) = if let Some(sign) = sign {
            self.advance()?;
            match require(self.parse_operand()?, false)? {
                (PathExpr::Literal(Jsonb::Number(number)), _) => {
                    (PathExpr::Literal(Jsonb::Number(if sign == "-" { number.negate() } else { number })), 0)
                }
                (operand, height) => (PathExpr::Sign(sign, Box::new(operand)), height),
            }
        } else if self.eat("!")? {
            let (operand, height) = require(self.parse_operand()?, true)?;
            (PathExpr::Not(Box::new(operand)), height)
        } else if self.eat("exists")? {
            let (operand, height) = require(self.parse_enclosed()?, false)?;
            (PathExpr::Exists(Box::new(operand)), height)
        } else {
            self.parse_access()?
        };
        self.operands -= 1;
        Ok((expr, above(height)?))
    }

    fn parse_enclosed(&mut self) -> SqlResult<Parsed> {
        self.expect("(")?;
        let inner = self.parse_binary(0)?;
        self.expect(")").map(|()| inner)
    }

    /// Parses a value with its accessors.
    fn parse_access(&mut self) -> SqlResult<Parsed> {
        let (first, mut height) =
            if self.is_at("(") { self.parse_enclosed()? } else { (self.parse_primary()?, 0) };
        if first.is_predicate() && self.eat("is")? {
            return self.expect("unknown").map(|()| (PathExpr::IsUnknown(Box::new(first)), height));
        }
        let (first, mut accessors) = match first {
            PathExpr::Access(first, accessors) => (*first, accessors),
            other => (other, Vec::new()),
        };
        loop {
            let accessor = if self.eat(".")? {
                self.parse_after_dot()?
            } else if self.eat("[")? {
                self.parse_subscripts(&mut height)?
            } else if self.eat("?")? {
                self.filters += 1;
                let (condition, own_height) = require(self.parse_enclosed()?, true)?;
                (self.filters, height) = (self.filters - 1, height.max(own_height));
                Accessor::Filter(condition)
            } else {
                return Ok((
                    if accessors.is_empty() { first } else { PathExpr::Access(Box::new(first), accessors) },
                    height,
                ));
            };
            accessors.push(accessor);
        }
    }

    fn parse_primary(&mut self) -> SqlResult<PathExpr> {
        Ok(match self.advance()? {
            Token::Symbol("$") => PathExpr::Root,
            Token::Symbol("@") if self.filters > 0 => PathExpr::Current,
            Token::Symbol("@") => return Err(invalid("@ outside of a filter")),
            Token::Variable(name) => PathExpr::Variable(name),
            Token::Number(number) => PathExpr::Literal(Jsonb::Number(number)),
            Token::Quoted(text) => PathExpr::Literal(Jsonb::String(text.into())),
            Token::Word(word) if word == "null" => PathExpr::Literal(Jsonb::Null),
            Token::Word(word) if word == "true" || word == "false" => {
                PathExpr::Literal(Jsonb::Bool(word == "true"))
            }
            Token::Word(word) if word.eq_ignore_ascii_case("last") && self.subscripts > 0 => PathExpr::Last,
            _ => return Err(syntax_error()),
        })
    }

    fn parse_after_dot(&mut self) -> SqlResult<Accessor> {
        Ok(match self.advance()? {
            Token::Symbol("*") => Accessor::AllMembers,
            Token::Symbol("**") if self.eat("{")? => {
                let first = self.parse_level()?;
                let last = if self.eat("to")? { self.parse_level()? } else { first };
                self.expect("}").map(|()| Accessor::Descendants(first, last))?
            }
            Token::Symbol("**") => Accessor::Descendants(0, LAST_LEVEL),
            Token::Word(word) if self.eat("(")? => {
                let method = METHODS
                    .into_iter()
                    .find(|name| word.eq_ignore_ascii_case(name))
                    .ok_or_else(syntax_error)?;
                if method == "datetime" && matches!(self.next, Token::Quoted(_)) {
                    return Err(SqlError::unsupported("the method datetime with a template"));
                }
                self.expect(")").map(|()| Accessor::Method(method))?
            }
            Token::Word(name) | Token::Quoted(name) => Accessor::Member(name),
            _ => return Err(syntax_error()),
        })
    }

    fn parse_level(&mut self) -> SqlResult<u32> {
        match self.advance()? {
            Token::Word(word) if word.eq_ignore_ascii_case("last") => Ok(LAST_LEVEL),
            Token::Number(number) if number.scale() == 0 => {
                number.to_i64().and_then(|level| level.try_into().ok()).ok_or_else(syntax_error)
            }
            _ => Err(syntax_error()),
        }
    }

    /// Parses what follows `[`, and raises `height` to that of each subscript.
    fn parse_subscripts(&mut self, height: &mut usize) -> SqlResult<Accessor> {
        if self.eat("*")? {
            return self.expect("]").map(|()| Accessor::AllElements);
        }
        let mut subscript = |parser: &mut Self| {
            let (expr, own_height) = require(parser.parse_binary(0)?, false)?;
            *height = own_height.max(*height);
            SqlResult::Ok(expr)
        };
        let mut subscripts = Vec::new();
        self.subscripts += 1;
        while subscripts.is_empty() || self.eat(",")? {
            subscripts.push((subscript(self)?, self.eat("to")?.then(|| subscript(self)).transpose()?));
        }
        self.subscripts -= 1;
        self.expect("]").map(|()| Accessor::Elements(subscripts))
    }
}
