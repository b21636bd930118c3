//! Finds the items of a `jsonpath`, and passes each to a callback.

use std::cell::Cell;
use std::cmp::Ordering;
use std::ops::ControlFlow::{self, Break, Continue};

use sql_types::json_path::{Accessor, LAST_LEVEL, PathExpr};
use sql_types::{
    Environment, Jsonb, JsonbObject, Numeric, SqlError, SqlResult, SqlState, check_value_size, count_steps,
};

use super::items::{Item, apply_method, compare};
use crate::regex::is_match;

/// Limits the expressions and accessors that are being evaluated at one time, because each takes a part of the stack.
const MAX_DEPTH: usize = 200;

type Outcome = SqlResult<ControlFlow<()>>;
pub(super) type Sink<'s> = &'s mut dyn FnMut(Item) -> Outcome;

/// Holds what stays the same while a path is applied to one document.
pub(super) struct Evaluation<'a> {
    pub(super) root: &'a Jsonb,
    /// `None` for an operator, in whose path each variable is `null`.
    pub(super) variables: Option<&'a JsonbObject>,
    pub(super) is_strict: bool,
    pub(super) uses_zone: bool,
    /// Counts the objects that `keyvalue` has taken apart.
    pub(super) objects: Cell<i64>,
    pub(super) environment: &'a dyn Environment,
}

/// Describes the place of an expression within its path.
#[derive(Clone, Copy)]
struct Place<'a> {
    /// The item of the innermost filter.
    current: &'a Item,
    /// The last subscript of the innermost array.
    last: i64,
    /// `true` if a missing member or element is no error.
    is_tolerant: bool,
    depth: usize,
}

impl Place<'_> {
    fn deeper(self) -> SqlResult<Self> {
        count_steps(8)?;
        if self.depth == MAX_DEPTH {
            return Err(SqlError::new(SqlState::STATEMENT_TOO_COMPLEX, "the jsonpath has too many steps"));
        }
        Ok(Place { depth: self.depth + 1, ..self })
    }

    fn missing(self, code: SqlState, message: &str) -> Outcome {
        if self.is_tolerant { Ok(Continue(())) } else { Err(SqlError::new(code, message)) }
    }
}

/// Returns whether an error makes a predicate unknown, and a silent call empty.
pub(super) fn is_about_data(error: &SqlError) -> bool {
    error.code.0.starts_with(b"22")
}

fn or_unknown<T>(result: SqlResult<T>) -> SqlResult<Option<T>> {
    result.map(Some).or_else(|error| if is_about_data(&error) { Ok(None) } else { Err(error) })
}

fn for_each<'t>(trees: impl IntoIterator<Item = &'t Jsonb>, sink: Sink<'_>) -> Outcome {
    for tree in trees {
        count_steps(1)?;
        if sink(Item::Json(tree.clone()))?.is_break() {
            return Ok(Break(()));
        }
    }
    Ok(Continue(()))
}

/// Passes on the values within a document that lie on the wanted levels, each before its own values.
fn descend(tree: &Jsonb, (first, last): (u32, u32), sink: Sink<'_>) -> Outcome {
    let mut pending = vec![(tree, 0)];
    while let Some((tree, level)) = pending.pop() {
        count_steps(1)?;
        let is_leaf = level > 0 && !matches!(tree, Jsonb::Array(_) | Jsonb::Object(_));
        if (level >= first || (first == LAST_LEVEL && last == LAST_LEVEL && is_leaf))
            && sink(Item::Json(tree.clone()))?.is_break()
        {
            return Ok(Break(()));
        }
        match tree {
            Jsonb::Array(elements) if level < last => {
                pending.extend(elements.iter().rev().map(|value| (value, level + 1)))
            }
            Jsonb::Object(members) if level < last => {
                pending.extend(members.iter().rev().map(|(_, value)| (value, level + 1)))
            }
            _ => {}
        }
    }
    Ok(Continue(()))
}

impl Evaluation<'_> {
    pub(super) fn run(&self, expr: &PathExpr, sink: Sink<'_>) -> Outcome {
        self.items(expr, self.start(&Item::Json(Jsonb::Null)), sink)
    }

    pub(super) fn finds_item(&self, expr: &PathExpr) -> SqlResult<bool> {
        self.exists(expr, self.start(&Item::Json(Jsonb::Null)))
    }

    fn start<'i>(&self, current: &'i Item) -> Place<'i> {
        Place { current, last: 0, is_tolerant: !self.is_strict, depth: 0 }
    }

    /// Returns whether an expression has an item. Only the strict mode looks for errors in the other items.
    fn exists(&self, expr: &PathExpr, place: Place<'_>) -> SqlResult<bool> {
        match expr {
            _ if self.is_strict => {
                let mut is_found = false;
                let mut note = |_| {
                    is_found = true;
                    Ok(Continue(()))
                };
                self.items(expr, place, &mut note).map(|_| is_found)
            }
            PathExpr::Sign(_, operand) => {
                let items = self.collect(operand, place.deeper()?, true)?;
                Ok(items.iter().any(|item| matches!(item, Item::Json(Jsonb::Number(_)))))
            }
            _ => self.items(expr, place, &mut |_| Ok(Break(()))).map(|flow| flow.is_break()),
        }
    }

    fn items(&self, expr: &PathExpr, place: Place<'_>, sink: Sink<'_>) -> Outcome {
        let place = place.deeper()?;
        let tree = match expr {
            PathExpr::Literal(value) => value.clone(),
            PathExpr::Root => self.root.clone(),
            PathExpr::Current => return sink(place.current.clone()),
            PathExpr::Last => Jsonb::Number(place.last.into()),
            PathExpr::Variable(name) => self.variable(name)?,
            PathExpr::Access(first, accessors) => {
                let items = self.collect(first, place, false)?;
                return items.into_iter().try_fold(Continue(()), |flow, item| match flow {
                    Continue(()) => self.access(item, accessors, place, sink),
                    stop => Ok(stop),
                });
            }
            PathExpr::Sign(sign, operand) => return self.signed(sign, operand, place, sink),
            PathExpr::Arithmetic(symbol, pair) => Jsonb::Number(self.calculate(symbol, pair, place)?),
            predicate => self.truth(predicate, place)?.map_or(Jsonb::Null, Jsonb::Bool),
        };
        sink(Item::Json(tree))
    }

    fn variable(&self, name: &str) -> SqlResult<Jsonb> {
        let missing = || {
            SqlError::new(SqlState::UNDEFINED_OBJECT, format!("could not find jsonpath variable \"{name}\""))
        };
        self.variables.map_or(Ok(Jsonb::Null), |members| members.value(name).cloned().ok_or_else(missing))
    }

    /// Returns all items of an expression. With `unwraps`, the lax mode replaces each array with its elements.
    fn collect(&self, expr: &PathExpr, place: Place<'_>, unwraps: bool) -> SqlResult<Vec<Item>> {
        let mut items = Vec::new();
        let mut add = |item| {
            items.push(item);
            check_value_size(items.len() * size_of::<Item>()).map(Continue)
        };
        let _ = self.items(expr, place, &mut |item| match &item {
            Item::Json(Jsonb::Array(elements)) if unwraps && !self.is_strict => {
                for_each(elements.iter(), &mut add)
            }
            _ => add(item),
        })?;
        Ok(items)
    }

    fn signed(&self, sign: &str, operand: &PathExpr, place: Place<'_>, sink: Sink<'_>) -> Outcome {
        let apply = |item| match item {
            Item::Json(Jsonb::Number(number)) => {
                Ok(Jsonb::Number(if sign == "-" { number.negate() } else { number }))
            }
            _ => Err(SqlError::new(
                SqlState::SQL_JSON_NUMBER_NOT_FOUND,
                format!("operand of unary jsonpath operator {sign} is not a numeric value"),
            )),
        };
        for item in self.collect(operand, place, true)? {
            if sink(Item::Json(apply(item)?))?.is_break() {
                return Ok(Break(()));
            }
        }
        Ok(Continue(()))
    }

    fn calculate(&self, symbol: &str, [left, right]: &[PathExpr; 2], place: Place<'_>) -> SqlResult<Numeric> {
        let (left, right) = (self.collect(left, place, true)?, self.collect(right, place, true)?);
        let ([Item::Json(Jsonb::Number(left))], [Item::Json(Jsonb::Number(right))]) = (&left[..], &right[..])
        else {
            let message = format!("an operand of jsonpath operator {symbol} is not a single numeric value");
            return Err(SqlError::new(SqlState::SINGLETON_SQL_JSON_ITEM_REQUIRED, message));
        };
        match symbol {
            "+" => left.add(right),
            "-" => left.subtract(right),
            "*" => left.multiply(right),
            "/" => left.divide(right),
            _ => left.remainder(right),
        }
    }

    /// Applies the accessors in turn. In the lax mode, most of them take the elements of an array instead of the array.
    fn access(&self, item: Item, accessors: &[Accessor], place: Place<'_>, sink: Sink<'_>) -> Outcome {
        let Some((first, rest)) = accessors.split_first() else { return sink(item) };
        let (place, is_descent) = (place.deeper()?, matches!(first, Accessor::Descendants(..)));
        let later = Place { is_tolerant: place.is_tolerant || is_descent, ..place };
        let next: Sink<'_> = &mut |item| self.access(item, rest, later, sink);
        let takes_arrays = is_descent
            || matches!(
                first,
                Accessor::AllElements | Accessor::Elements(_) | Accessor::Method("size" | "type")
            );
        match &item {
            Item::Json(Jsonb::Array(elements)) if !self.is_strict && !takes_arrays => {
                for_each(elements.iter(), &mut |element| self.select(element, first, place, next))
            }
            _ => self.select(item, first, place, next),
        }
    }

    fn select(&self, item: Item, accessor: &Accessor, place: Place<'_>, sink: Sink<'_>) -> Outcome {
        let elements = match &item {
            Item::Json(Jsonb::Array(elements)) => Some(&elements[..]),
            Item::Json(single) if !self.is_strict => Some(std::slice::from_ref(single)),
            _ => None,
        };
        match (accessor, &item, elements) {
            (Accessor::Member(name), Item::Json(Jsonb::Object(members)), _)
                if let Some(value) = members.value(name) =>
            {
                for_each([value], sink)
            }
            (Accessor::Member(name), ..) => place.missing(
                SqlState::SQL_JSON_MEMBER_NOT_FOUND,
                &format!("JSON object does not contain key \"{name}\""),
            ),
            (Accessor::AllMembers, Item::Json(Jsonb::Object(members)), _) => {
                for_each(members.iter().map(|(_, value)| value), sink)
            }
            (Accessor::AllMembers, ..) => place.missing(
                SqlState::SQL_JSON_OBJECT_NOT_FOUND,
                "jsonpath wildcard member accessor can only be applied to an object",
            ),
            (Accessor::AllElements, _, Some(elements)) => for_each(elements, sink),
            (Accessor::Elements(subscripts), _, Some(elements)) => {
                self.select_elements(elements, subscripts, place, sink)
            }
            (Accessor::Method("size"), _, Some(elements)) => {
                sink(Item::Json(Jsonb::Number((elements.len() as i64).into())))
            }
            (Accessor::AllElements | Accessor::Elements(_) | Accessor::Method("size"), ..) => place.missing(
                SqlState::SQL_JSON_ARRAY_NOT_FOUND,
                "jsonpath array accessor can only be applied to an array",
            ),
            (Accessor::Descendants(first, last), Item::Json(tree), _) => descend(tree, (*first, *last), sink),
            (Accessor::Descendants(0, _), ..) => sink(item),
            (Accessor::Filter(condition), ..)
                if self.truth(condition, Place { current: &item, ..place })? == Some(true) =>
            {
                sink(item)
            }
            (Accessor::Descendants(..) | Accessor::Filter(_), ..) => Ok(Continue(())),
            (Accessor::Method("keyvalue"), Item::Json(Jsonb::Object(members)), _) => {
                let id = self.objects.replace(self.objects.get() + 1);
                let pair = |(key, value): &(_, Jsonb)| {
                    Jsonb::object(vec![
                        ("id".into(), Jsonb::Number(id.into())),
                        ("key".into(), Jsonb::String(Clone::clone(key))),
                        ("value".into(), value.clone()),
                    ])
                };
                for_each(&Vec::from_iter(members.iter().map(pair)), sink)
            }
            (Accessor::Method(name), ..) => sink(apply_method(name, &item, self.environment)?),
        }
    }

    fn select_elements(
        &self,
        elements: &[Jsonb],
        subscripts: &[(PathExpr, Option<PathExpr>)],
        place: Place<'_>,
        sink: Sink<'_>,
    ) -> Outcome {
        let place = Place { last: elements.len() as i64 - 1, ..place };
        let invalid = |problem| {
            SqlError::new(
                SqlState::INVALID_SQL_JSON_SUBSCRIPT,
                format!("jsonpath array subscript is {problem}"),
            )
        };
        let subscript = |expr| match &self.collect(expr, place, false)?[..] {
            [Item::Json(Jsonb::Number(number))] => number
                .truncate(0)?
                .to_i64()
                .filter(|index| i32::try_from(*index).is_ok())
                .ok_or_else(|| invalid("out of integer range")),
            _ => Err(invalid("not a single numeric value")),
        };
        for (first, last) in subscripts {
            let first = subscript(first)?;
            let last = last.as_ref().map_or(Ok(first), subscript)?;
            if !place.is_tolerant && (first < 0 || first > last || last > place.last) {
                return Err(invalid("out of bounds"));
            } else if for_each(
                (first.max(0)..=last.min(place.last)).map(|index| &elements[index as usize]),
                sink,
            )?
            .is_break()
            {
                return Ok(Break(()));
            }
        }
        Ok(Continue(()))
    }

    /// Returns the value of a predicate, which is `None` if it is unknown.
    fn truth(&self, predicate: &PathExpr, place: Place<'_>) -> SqlResult<Option<bool>> {
        let place = place.deeper()?;
        let operand = |expr, unwraps| or_unknown(self.collect(expr, place, unwraps));
        Ok(match predicate {
            PathExpr::Logical(symbol, pair) => {
                let (decisive, left) = (Some(*symbol == "||"), self.truth(&pair[0], place)?);
                let right = if left == decisive { left } else { self.truth(&pair[1], place)? };
                if right == decisive { right } else { left.and(right) }
            }
            PathExpr::Not(condition) => self.truth(condition, place)?.map(|holds| !holds),
            PathExpr::IsUnknown(condition) => Some(self.truth(condition, place)?.is_none()),
            PathExpr::Exists(expr) => or_unknown(self.exists(expr, place))?,
            PathExpr::Compare(symbol, pair) => {
                let Some(left) = operand(&pair[0], true)? else { return Ok(None) };
                let Some(right) = operand(&pair[1], *symbol != "starts with")? else { return Ok(None) };
                self.holds_for_any(
                    left.iter()
                        .flat_map(|left| right.iter().map(move |right| self.test(symbol, left, right))),
                )?
            }
            PathExpr::LikeRegex { operand: expr, pattern, flags } => {
                let Some(items) = operand(expr, true)? else { return Ok(None) };
                let lines = match (flags.contains('s'), flags.contains('m')) {
                    (false, false) => 'p',
                    (false, true) => 'n',
                    (true, false) => 's',
                    (true, true) => 'w',
                };
                let letters = String::from_iter(
                    flags
                        .chars()
                        .filter(|flag| "iq".contains(*flag))
                        .chain((!flags.contains('q')).then_some(lines)),
                );
                // An invalid pattern is no error about the data.
                let test = |text| {
                    is_match(text, pattern, &letters).map_err(|mut error| {
                        error.code = if is_about_data(&error) { SqlState::SYNTAX_ERROR } else { error.code };
                        error
                    })
                };
                self.holds_for_any(items.iter().map(|item| item.as_str().map(test).transpose()))?
            }
            _ => return Err(SqlError::internal("the jsonpath expression is no predicate")),
        })
    }

    /// Combines the tests of several items. A true one decides in the lax mode, and an unknown one in the strict mode.
    fn holds_for_any(&self, tests: impl Iterator<Item = SqlResult<Option<bool>>>) -> SqlResult<Option<bool>> {
        let mut result = Some(false);
        for holds in tests {
            count_steps(4)?;
            match holds? {
                Some(false) => {}
                holds if holds.is_none() == self.is_strict => return Ok(holds),
                holds => result = holds,
            }
        }
        Ok(result)
    }

    fn test(&self, symbol: &str, left: &Item, right: &Item) -> SqlResult<Option<bool>> {
        count_steps(left.as_str().map_or(0, str::len) / 16)?;
        let is_null = |item: &Item| matches!(item, Item::Json(Jsonb::Null));
        let holds = match symbol {
            "starts with" => {
                return Ok(left.as_str().zip(right.as_str()).map(|(whole, start)| whole.starts_with(start)));
            }
            _ if is_null(left) != is_null(right) => return Ok(Some(symbol == "!=")),
            "==" => Ordering::is_eq,
            "!=" => Ordering::is_ne,
            "<" => Ordering::is_lt,
            "<=" => Ordering::is_le,
            ">" => Ordering::is_gt,
            _ => Ordering::is_ge,
        };
        Ok(compare(left, right, self.uses_zone, self.environment)?.map(holds))
    }
}
