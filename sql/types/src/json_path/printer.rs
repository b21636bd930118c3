//! Prints a `jsonpath` as PostgreSQL does. Parsing that text gives the same tree.

use std::fmt::{Display, Formatter, Result};

use super::parser::OPERATORS;
use super::{Accessor, JsonPath, LAST_LEVEL, PathExpr};
use crate::json::Jsonb;

const COMPARISON: usize = 2;
const SIGN: usize = OPERATORS.len();

/// An expression that has parentheses unless it binds more strongly than the operator of this priority.
struct Operand<'a>(&'a PathExpr, usize);

fn priority(expr: &PathExpr) -> usize {
    match expr {
        PathExpr::Logical(symbol, _) | PathExpr::Arithmetic(symbol, _) | PathExpr::Compare(symbol, _) => {
            OPERATORS.iter().position(|symbols| symbols.contains(symbol)).unwrap_or(COMPARISON)
        }
        PathExpr::Sign(..) => SIGN,
        _ => SIGN + 1,
    }
}

fn quoted(text: &str) -> Jsonb {
    Jsonb::String(text.into())
}

impl Display for JsonPath {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        f.write_str(if self.is_strict { "strict " } else { "" })?;
        if matches!(self.expr, PathExpr::LikeRegex { .. }) {
            write!(f, "({})", self.expr)
        } else {
            Operand(&self.expr, SIGN).fmt(f)
        }
    }
}

impl Display for Operand<'_> {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        if priority(self.0) <= self.1 { write!(f, "({})", self.0) } else { self.0.fmt(f) }
    }
}

impl Display for PathExpr {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let operand = |expr| Operand(expr, priority(self));
        match self {
            PathExpr::Literal(value) => value.fmt(f),
            PathExpr::Variable(name) => write!(f, "${}", quoted(name)),
            PathExpr::Root => f.write_str("$"),
            PathExpr::Current => f.write_str("@"),
            PathExpr::Last => f.write_str("last"),
            PathExpr::Access(first, accessors) => {
                if first.is_predicate()
                    || priority(first) <= SIGN
                    || matches!(**first, PathExpr::Literal(Jsonb::Number(_)))
                {
                    write!(f, "({first})")?;
                } else {
                    first.fmt(f)?;
                }
                accessors.iter().try_for_each(|accessor| accessor.fmt(f))
            }
            PathExpr::Sign(sign, value) => write!(f, "{sign}{}", operand(value)),
            PathExpr::Logical(symbol, pair)
            | PathExpr::Arithmetic(symbol, pair)
            | PathExpr::Compare(symbol, pair) => {
                write!(f, "{} {symbol} {}", operand(&pair[0]), operand(&pair[1]))
            }
            PathExpr::Not(condition) => write!(f, "!({condition})"),
            PathExpr::Exists(value) => write!(f, "exists ({value})"),
            PathExpr::IsUnknown(condition) => write!(f, "({condition}) is unknown"),
            PathExpr::LikeRegex { operand: value, pattern, flags } => {
                write!(f, "{} like_regex {}", Operand(value, SIGN), quoted(pattern))?;
                if flags.is_empty() { Ok(()) } else { write!(f, " flag \"{flags}\"") }
            }
        }
    }
}

impl Display for Accessor {
    fn fmt(&self, f: &mut Formatter<'_>) -> Result {
        let level = |number: &u32| if *number == LAST_LEVEL { "last".to_owned() } else { number.to_string() };
        match self {
            Accessor::Member(name) => write!(f, ".{}", quoted(name)),
            Accessor::AllMembers => f.write_str(".*"),
            Accessor::AllElements => f.write_str("[*]"),
            Accessor::Elements(subscripts) => {
                for (index, (first, last)) in subscripts.iter().enumerate() {
                    write!(f, "{}{first}", if index == 0 { '[' } else { ',' })?;
                    last.iter().try_for_each(|last| write!(f, " to {last}"))?;
                }
                f.write_str("]")
            }
            Accessor::Descendants(0, LAST_LEVEL) => f.write_str(".**"),
            Accessor::Descendants(first, last) if first == last => write!(f, ".**{{{}}}", level(first)),
            Accessor::Descendants(first, last) => write!(f, ".**{{{} to {}}}", level(first), level(last)),
            Accessor::Filter(condition) => write!(f, "?({condition})"),
            Accessor::Method(name) => write!(f, ".{name}()"),
        }
    }
}
