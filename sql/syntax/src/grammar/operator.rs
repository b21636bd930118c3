//! Parses operators by their precedence.

use sql_types::SqlResult;

use super::build::{build_binary, build_call, build_cast};
use crate::ast::{ChainLink, Expr, ExprKind, IsTest, Literal, Quantifier};
use crate::lexer::TokenKind;
use crate::parser::Parser;

/// Lists the classes of operators from the weakest to the strongest.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Precedence {
    Lowest,
    Or,
    And,
    Not,
    Is,
    Comparison,
    /// `BETWEEN`, `IN`, `LIKE`, `ILIKE` and `SIMILAR TO`.
    Pattern,
    Other,
    Sum,
    Product,
    Power,
    TimeZone,
    Collate,
    Sign,
    Cast,
}

/// Says which words count as operators.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Place {
    Anywhere,
    /// A word that ends the item is its label, as in `SELECT 1 and`.
    SelectItem,
    /// Only `IS DISTINCT FROM` counts, because a keyword may follow, as in `DEFAULT 0 NOT NULL`.
    BeforeKeyword,
}

impl Place {
    fn of_operands(self) -> Self {
        if self == Self::SelectItem { Self::Anywhere } else { self }
    }
}

fn classify_symbol(symbol: &str) -> Precedence {
    match symbol {
        "=" | "<" | ">" | "<=" | ">=" | "<>" | "!=" => Precedence::Comparison,
        "+" | "-" => Precedence::Sum,
        "*" | "/" | "%" => Precedence::Product,
        "^" => Precedence::Power,
        _ => Precedence::Other,
    }
}

/// Minimum number of consecutive operators that the parser flattens into an [`ExprKind::Chain`].
const MIN_CHAIN_LINKS: usize = 16;

/// Returns whether an operator that was parsed with this precedence can be part of a chain.
fn is_link(expr: &Expr, precedence: Precedence) -> bool {
    precedence >= Precedence::Other
        && matches!(&expr.kind, ExprKind::Operator { symbol, .. } if classify_symbol(symbol) == precedence)
}

/// Turns the last `count` operators of an expression into links. A single one joins the chain on its left.
fn into_chain(mut rest: Expr, count: usize) -> Expr {
    let (position, mut last) = (rest.position, Vec::new());
    while last.len() < count
        && let ExprKind::Operator { symbol, left: Some(left), right } = rest.kind
    {
        last.push(ChainLink { symbol, right: *right, position: rest.position });
        rest = *left;
    }
    let (first, mut links) = match rest.kind {
        ExprKind::Chain { first, links } if count == 1 => (first, links),
        _ => (Box::new(rest), Vec::new()),
    };
    links.extend(last.into_iter().rev());
    Expr { kind: ExprKind::Chain { first, links }, position }
}

impl Parser<'_> {
    pub(crate) fn parse_expr(&mut self) -> SqlResult<Expr> {
        self.parse_above(Precedence::Lowest, Place::Anywhere)
    }

    pub(super) fn parse_select_item_expr(&mut self) -> SqlResult<Expr> {
        self.parse_above(Precedence::Lowest, Place::SelectItem)
    }

    /// Parses an expression that ends before words such as `AND`, `IN` and `NOT`.
    pub(super) fn parse_expr_before_keyword(&mut self) -> SqlResult<Expr> {
        self.parse_above(Precedence::Lowest, Place::BeforeKeyword)
    }

    /// Parses an expression if the keyword is next.
    pub(super) fn parse_expr_after(&mut self, keyword: &str) -> SqlResult<Option<Expr>> {
        if self.eat(keyword) { self.parse_expr().map(Some) } else { Ok(None) }
    }

    /// Parses an expression whose operators are all stronger than `floor`.
    fn parse_above(&mut self, floor: Precedence, place: Place) -> SqlResult<Expr> {
        self.nest(1, |parser| {
            let mut left = parser.parse_prefixed(place.of_operands())?;
            let mut links = 0;
            while let Some(precedence) = parser.peek_operator(place).filter(|next| *next > floor) {
                // A link of a chain adds no level.
                let is_chain = links >= MIN_CHAIN_LINKS;
                if is_chain {
                    parser.pull_up();
                }
                left = parser.parse_infix(left, precedence, place.of_operands())?;
                links = if is_link(&left, precedence) { links + 1 } else { 0 };
                if links >= MIN_CHAIN_LINKS {
                    left = into_chain(left, if is_chain { 1 } else { links });
                } else if is_chain {
                    parser.push_down(1)?;
                }
            }
            Ok(left)
        })
    }

    /// Parses the last operand of an operator. Some classes do not chain: `a < b < c` is an error.
    fn parse_right(&mut self, precedence: Precedence, place: Place) -> SqlResult<Expr> {
        let right = self.parse_above(precedence, place)?;
        let can_chain = !matches!(precedence, Precedence::Is | Precedence::Comparison | Precedence::Pattern);
        if can_chain || self.peek_operator(place) != Some(precedence) {
            return Ok(right);
        }
        Err(self.syntax_error())
    }

    /// Returns the class of the next token if it is an operator that follows an operand.
    fn peek_operator(&self, place: Place) -> Option<Precedence> {
        match self.kind() {
            TokenKind::Operator => return Some(classify_symbol(self.peek())),
            TokenKind::Word(_) => {}
            _ => return (self.peek() == "::").then_some(Precedence::Cast),
        }
        let precedence = match (self.peek(), self.peek_at(1)) {
            ("operator", _) => Precedence::Other,
            ("is", _) => Precedence::Is,
            _ if place == Place::BeforeKeyword => return None,
            ("isnull" | "notnull", _) => return Some(Precedence::Is),
            ("or", _) => Precedence::Or,
            ("and", _) => Precedence::And,
            ("between" | "in" | "like" | "ilike", _)
            | ("similar", "to")
            | ("not", "between" | "in" | "like" | "ilike" | "similar") => Precedence::Pattern,
            ("at", _) => Precedence::TimeZone,
            ("collate", _) => Precedence::Collate,
            _ => return None,
        };
        (place != Place::SelectItem || !self.is_select_item_end_at(1)).then_some(precedence)
    }

    fn parse_prefixed(&mut self, place: Place) -> SqlResult<Expr> {
        let precedence = match (self.kind(), self.peek()) {
            (TokenKind::Operator, "+" | "-") => Precedence::Sign,
            (TokenKind::Operator, symbol) if classify_symbol(symbol) == Precedence::Other => {
                Precedence::Other
            }
            (_, "operator") if self.peek_at(1) == "(" => Precedence::Other,
            (_, "not") if place != Place::BeforeKeyword => Precedence::Not,
            (_, "default") if place == Place::BeforeKeyword => return Err(self.syntax_error()),
            _ => return self.parse_operand(),
        };
        self.parse_prefix_operator(precedence, place)
    }

    fn parse_prefix_operator(&mut self, precedence: Precedence, place: Place) -> SqlResult<Expr> {
        let position = self.position();
        if self.eat("not") {
            return Ok(Expr {
                kind: ExprKind::Not(Box::new(self.parse_above(precedence, place)?)),
                position,
            });
        }
        let symbol = self.parse_symbol()?;
        let mut right = self.parse_above(precedence, place)?;
        if let ExprKind::Literal(Literal::Integer(digits) | Literal::Decimal(digits)) = &mut right.kind
            && symbol == "-"
        {
            *digits = digits.strip_prefix('-').map_or_else(|| ["-", digits].concat(), str::to_owned);
            return Ok(Expr { kind: right.kind, position });
        }
        Ok(Expr { kind: ExprKind::Operator { symbol, left: None, right: Box::new(right) }, position })
    }

    /// Parses an operator's symbol, alone or as `OPERATOR(schema.symbol)`, and returns it without the schema.
    pub(super) fn parse_symbol(&mut self) -> SqlResult<String> {
        let is_enclosed = self.eat_clause("operator", "(")?;
        if is_enclosed && self.is_name_at(0) {
            self.parse_name()?;
            self.expect(".")?;
        }
        if self.kind() != TokenKind::Operator {
            return Err(self.syntax_error());
        }
        let symbol = self.advance();
        if is_enclosed {
            self.expect(")")?;
        }
        Ok(if symbol == "!=" { "<>" } else { symbol }.to_owned())
    }

    fn parse_infix(&mut self, left: Expr, precedence: Precedence, place: Place) -> SqlResult<Expr> {
        match precedence {
            Precedence::Or | Precedence::And => return self.parse_junction(left, precedence),
            _ => self.push_down(1)?,
        }
        let position = self.position();
        let kind = match precedence {
            Precedence::Is => self.parse_is(left, place),
            Precedence::Collate => {
                self.parse_collation().map(|name| ExprKind::Collate { operand: Box::new(left), name })
            }
            Precedence::Pattern => self.parse_pattern(left),
            Precedence::TimeZone | Precedence::Cast => self.parse_conversion(left),
            _ => self.parse_binary(left, precedence, place),
        };
        kind.map(|kind| Expr { kind, position })
    }

    /// Parses `AND` or `OR` with one more operand. A chain stays flat, so its length has no limit.
    fn parse_junction(&mut self, left: Expr, precedence: Precedence) -> SqlResult<Expr> {
        let (mut operands, position) = match (left.kind, precedence) {
            (ExprKind::And(operands), Precedence::And) | (ExprKind::Or(operands), Precedence::Or) => {
                (operands, left.position)
            }
            (kind, _) => {
                self.push_down(1)?;
                (vec![Expr { kind, position: left.position }], self.position())
            }
        };
        self.skip(1);
        operands.push(self.parse_above(precedence, Place::Anywhere)?);
        let kind =
            if precedence == Precedence::And { ExprKind::And(operands) } else { ExprKind::Or(operands) };
        Ok(Expr { kind, position })
    }

    /// Parses `COLLATE name`. A namespace other than `pg_catalog` stays a part of the name.
    pub(crate) fn parse_collation(&mut self) -> SqlResult<String> {
        self.expect("collate")?;
        let name = self.parse_object_name()?;
        Ok(match name.schema.filter(|schema| schema != "pg_catalog") {
            Some(schema) => format!("{schema}.{}", name.name),
            None => name.name,
        })
    }

    /// Parses `::type` or `AT TIME ZONE zone`.
    fn parse_conversion(&mut self, left: Expr) -> SqlResult<ExprKind> {
        let position = self.position();
        if self.eat("::") {
            return Ok(build_cast(left, self.parse_type()?, position).kind);
        }
        self.expect_phrase("at time zone")?;
        let zone = self.parse_above(Precedence::TimeZone, Place::Anywhere)?;
        Ok(build_call("timezone", vec![zone, left], position).kind)
    }

    fn parse_binary(&mut self, left: Expr, precedence: Precedence, place: Place) -> SqlResult<ExprKind> {
        let (position, is_built_in) =
            (self.position(), self.peek() == "operator" && self.peek_at(2) == "pg_catalog");
        let symbol = self.parse_symbol()?;
        let kind = if place != Place::BeforeKeyword && self.is_at_quantifier() {
            self.parse_quantified(left, symbol)?
        } else {
            build_binary(symbol, left, self.parse_right(precedence, place)?)
        };
        if !is_built_in {
            return Ok(kind);
        }
        self.push_down(1).map(|()| ExprKind::BuiltIn(Box::new(Expr { kind, position })))
    }

    fn is_at_quantifier(&self) -> bool {
        matches!(self.peek(), "any" | "some" | "all")
    }

    fn parse_quantified(&mut self, left: Expr, symbol: String) -> SqlResult<ExprKind> {
        let quantifier = if self.advance() == "all" { Quantifier::All } else { Quantifier::Any };
        let left = Box::new(left);
        if self.is_at_enclosed_query() {
            let query = self.parse_enclosed_query()?;
            return Ok(ExprKind::QuantifiedQuery { left, symbol, quantifier, query });
        }
        self.expect("(")?;
        let array = Box::new(self.parse_expr()?);
        self.expect(")")?;
        Ok(ExprKind::QuantifiedArray { left, symbol, quantifier, array })
    }

    fn parse_is(&mut self, left: Expr, place: Place) -> SqlResult<ExprKind> {
        let operand = Box::new(left);
        let word = self.advance();
        if word != "is" {
            return Ok(ExprKind::Is { operand, test: IsTest::Null, is_negated: word == "notnull" });
        }
        let is_negated = self.eat("not");
        if self.eat_clause("distinct", "from")? {
            let right = Box::new(self.parse_right(Precedence::Is, place)?);
            return Ok(ExprKind::IsDistinct { left: operand, right, is_negated });
        }
        let test = match self.peek() {
            "document" => return Err(self.unsupported("IS DOCUMENT")),
            _ if place == Place::BeforeKeyword => return Err(self.syntax_error()),
            "null" => IsTest::Null,
            "true" => IsTest::True,
            "false" => IsTest::False,
            "unknown" => IsTest::Unknown,
            "normalized" | "nfc" | "nfd" | "nfkc" | "nfkd" => return Err(self.unsupported("IS NORMALIZED")),
            _ => return Err(self.syntax_error()),
        };
        self.skip(1);
        Ok(ExprKind::Is { operand, test, is_negated })
    }

    fn parse_pattern(&mut self, left: Expr) -> SqlResult<ExprKind> {
        let position = self.position();
        let is_negated = self.eat("not");
        match self.advance() {
            "between" => self.parse_between(left, is_negated),
            "in" => self.parse_in(left, is_negated, position),
            word => self.parse_like(left, word, is_negated, position),
        }
    }

    fn parse_between(&mut self, left: Expr, is_negated: bool) -> SqlResult<ExprKind> {
        let is_symmetric = !self.eat("asymmetric") && self.eat("symmetric");
        let low = Box::new(self.parse_expr_before_keyword()?);
        self.expect("and")?;
        let high = Box::new(self.parse_right(Precedence::Pattern, Place::Anywhere)?);
        Ok(ExprKind::Between { operand: Box::new(left), low, high, is_negated, is_symmetric })
    }

    fn parse_in(&mut self, left: Expr, is_negated: bool, position: usize) -> SqlResult<ExprKind> {
        let left = Box::new(left);
        if !self.is_at_enclosed_query() {
            let list = self.parse_enclosed_list(Self::parse_expr)?;
            return Ok(ExprKind::InList { operand: left, list, is_negated });
        }
        let query = self.parse_enclosed_query()?;
        let kind =
            ExprKind::QuantifiedQuery { left, symbol: "=".to_owned(), quantifier: Quantifier::Any, query };
        if !is_negated {
            return Ok(kind);
        }
        self.push_down(1)?;
        Ok(ExprKind::Not(Box::new(Expr { kind, position })))
    }

    /// Parses what follows the word `LIKE`, `ILIKE` or `SIMILAR`.
    fn parse_like(
        &mut self,
        left: Expr,
        word: &str,
        is_negated: bool,
        position: usize,
    ) -> SqlResult<ExprKind> {
        let (symbol, function) = match word {
            "like" => ("~~", "like_escape"),
            "ilike" => ("~~*", "like_escape"),
            _ => ("~", "similar_to_escape"),
        };
        let symbol = [if is_negated { "!" } else { "" }, symbol].concat();
        let is_similar = word == "similar";
        if is_similar {
            self.expect("to")?;
        } else if self.is_at_quantifier() {
            return self.parse_quantified(left, symbol);
        }
        let pattern = self.parse_right(Precedence::Pattern, Place::Anywhere)?;
        if !is_similar && self.peek() != "escape" {
            return Ok(build_binary(symbol, left, pattern));
        }
        let mut arguments = vec![pattern];
        if self.eat("escape") {
            arguments.push(self.parse_right(Precedence::Pattern, Place::Anywhere)?);
        }
        self.push_down(1)?;
        Ok(build_binary(symbol, left, build_call(function, arguments, position)))
    }
}
