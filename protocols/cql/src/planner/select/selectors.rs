//! Plans the SELECT clause.

use super::{
    operand::{Entry, Operand, frozen, unsupported_list},
    result_name::result_name,
};
use crate::{
    cql_error::CqlError,
    messages::ColumnSpec,
    planner::{
        BindScope, JSON_COLUMN, Value,
        functions::{self, Aggregate, Argument, Callee, Function},
        part_term::PartTerm,
        value::MarkerBinder,
        where_clause::wrong_token_order,
    },
    syntax::{Select, Selector, Term},
    table_metadata::{ColumnMetadata, TableMetadata},
    types::{CqlType, Native},
};

/// A column of the query result.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum SelectedColumn {
    /// The table column with this index.
    Column(usize),
    /// The value of a map for this key, or this element of a set: `collection[key]`. Null if the collection does not
    /// contain the key. `ty` is the type of the collection.
    Element {
        collection: Box<SelectedColumn>,
        ty: CqlType,
        key: Value,
    },
    /// The part of a set or map between two keys, which are both optional and inclusive: `collection[from..to]`.
    Slice {
        collection: Box<SelectedColumn>,
        ty: CqlType,
        from: Option<Value>,
        to: Option<Value>,
    },
    /// The field with this index in a value of a user-defined type.
    Field(Box<SelectedColumn>, usize),
    /// A collection, tuple, vector or value of a user-defined type that consists of these parts. In a map, keys and
    /// values alternate.
    Composite {
        ty: CqlType,
        parts: Vec<SelectedColumn>,
    },
    /// Write timestamps of a column, or of an element, a slice or a field of it. This is a list if the value consists
    /// of separate elements.
    Writetime(Box<SelectedColumn>),
    /// The highest write timestamp of a column, or of an element, a slice or a field of it.
    MaxWritetime(Box<SelectedColumn>),
    /// Remaining times to live of a column, or of an element, a slice or a field of it. This is a list in the same
    /// cases as [`SelectedColumn::Writetime`].
    Ttl(Box<SelectedColumn>),
    /// Token of the row's partition key.
    Token,
    Value(Value),
    Call {
        function: Function,
        args: Vec<SelectedColumn>,
    },
    /// The result of the aggregate with this index in [`super::SelectPlan::aggregates`].
    Aggregate(usize),
    /// A JSON object with these columns, for SELECT JSON.
    Json(Vec<(ColumnSpec, SelectedColumn)>),
}

/// An aggregate in the SELECT clause. `argument` selects the value that each row adds to the aggregate. It is `None`
/// for `count(*)`, which counts rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct AggregateCall {
    pub(crate) aggregate: Aggregate,
    pub(crate) argument: Option<SelectedColumn>,
}

pub(super) struct SelectClause {
    pub(super) selected: Vec<SelectedColumn>,
    /// Names and types of the result columns.
    pub(super) specs: Vec<ColumnSpec>,
    pub(super) aggregates: Vec<AggregateCall>,
}

impl SelectClause {
    /// Returns the indexes of the table columns on which the result depends.
    pub(super) fn columns(&self) -> Vec<usize> {
        let mut indexes = Vec::new();
        let arguments = self.aggregates.iter().filter_map(|call| call.argument.as_ref());
        self.selected.iter().chain(arguments).for_each(|one| one.columns(&mut indexes));
        indexes
    }

    /// Combines all columns of the result into one column, which contains a JSON object.
    pub(super) fn into_json(self) -> SelectClause {
        let columns = self.specs.into_iter().zip(self.selected).collect();
        let spec = ColumnSpec { name: JSON_COLUMN.into(), ty: CqlType::Native(Native::Text) };
        SelectClause {
            selected: vec![SelectedColumn::Json(columns)],
            specs: vec![spec],
            aggregates: self.aggregates,
        }
    }
}

impl SelectedColumn {
    fn is_cast(&self) -> bool {
        use Function as F;
        matches!(self, SelectedColumn::Call { function: F::Cast { .. } | F::Time(_) | F::Unchanged, .. })
    }

    /// Appends the indexes of the table columns that this result column depends on.
    pub(super) fn columns(&self, out: &mut Vec<usize>) {
        match self {
            SelectedColumn::Column(index) => out.push(*index),
            SelectedColumn::Element { collection: inner, .. }
            | SelectedColumn::Slice { collection: inner, .. }
            | SelectedColumn::Field(inner, _)
            | SelectedColumn::Writetime(inner)
            | SelectedColumn::MaxWritetime(inner)
            | SelectedColumn::Ttl(inner) => inner.columns(out),
            SelectedColumn::Call { args: parts, .. } | SelectedColumn::Composite { parts, .. } => {
                parts.iter().for_each(|part| part.columns(out));
            }
            SelectedColumn::Json(columns) => columns.iter().for_each(|(_, column)| column.columns(out)),
            SelectedColumn::Token | SelectedColumn::Value(_) | SelectedColumn::Aggregate(_) => {}
        }
    }
}

/// Plans the SELECT clause of `select`.
pub(super) fn bind(
    select: &Select,
    metadata: &TableMetadata,
    scope: &BindScope<'_>,
    marker_binder: &mut MarkerBinder,
) -> Result<SelectClause, CqlError> {
    let Some(selectors) = &select.selectors else {
        let (selected, specs) = all_columns(metadata);
        return Ok(SelectClause { selected, specs, aggregates: Vec::new() });
    };
    let mut binder = SelectorBinder { metadata, scope, marker_binder, aggregates: Vec::new() };
    let mut selected = Vec::with_capacity(selectors.len());
    let mut specs = Vec::with_capacity(selectors.len());
    for (selector, alias) in selectors {
        let (one, ty) = binder.bind(selector)?;
        let name = alias.clone().unwrap_or_else(|| match selector {
            // A cast to the same type has no effect, not even on the name.
            Selector::Cast(value, _) if !one.is_cast() => binder.name(value),
            _ => binder.name(selector),
        });
        selected.push(one);
        specs.push(ColumnSpec { name: name.into(), ty });
    }
    Ok(SelectClause { selected, specs, aggregates: binder.aggregates })
}

fn all_columns(metadata: &TableMetadata) -> (Vec<SelectedColumn>, Vec<ColumnSpec>) {
    let spec = |(index, column): (usize, &ColumnMetadata)| {
        (SelectedColumn::Column(index), ColumnSpec { name: column.name.clone(), ty: column.ty.clone() })
    };
    metadata.columns.iter().enumerate().map(spec).unzip()
}

/// Plans the items of a SELECT clause.
pub(super) struct SelectorBinder<'a, 'm> {
    pub(super) metadata: &'a TableMetadata,
    pub(super) scope: &'a BindScope<'a>,
    pub(super) marker_binder: &'m mut MarkerBinder,
    /// The aggregates that were found so far.
    pub(super) aggregates: Vec<AggregateCall>,
}

impl SelectorBinder<'_, '_> {
    /// Plans one item of the SELECT clause. Returns the result column and its data type.
    pub(super) fn bind(&mut self, selector: &Selector) -> Result<(SelectedColumn, CqlType), CqlError> {
        Ok(match selector {
            Selector::Column(name) => {
                let index = self.metadata.column(name)?;
                (SelectedColumn::Column(index), self.metadata.columns[index].ty.clone())
            }
            Selector::Element(collection, key) => self.element(collection, key)?,
            Selector::Slice(collection, from, to) => self.slice(collection, from.as_ref(), to.as_ref())?,
            Selector::Field(value, field) => self.field(value, field)?,
            Selector::Writetime(value) => {
                let (value, ty) = self.cells(value, "writetime")?;
                (SelectedColumn::Writetime(value), for_each_cell(CqlType::BIGINT, &ty))
            }
            Selector::MaxWritetime(value) => {
                (SelectedColumn::MaxWritetime(self.cells(value, "maxwritetime")?.0), CqlType::BIGINT)
            }
            Selector::Ttl(value) => {
                let (value, ty) = self.cells(value, "ttl")?;
                (SelectedColumn::Ttl(value), for_each_cell(CqlType::INT, &ty))
            }
            Selector::CountRows => (self.aggregate(Aggregate::Count, None), CqlType::BIGINT),
            Selector::Literal(_)
            | Selector::List(_)
            | Selector::Set(_)
            | Selector::Map(_)
            | Selector::Tuple(_) => self.composed(selector)?,
            Selector::TypeHint { ty, selector: hinted } => {
                let ty = frozen(self.scope.resolve_type(&self.metadata.keyspace, ty)?);
                let operand = self.operand(hinted)?;
                if !operand.is_assignable(&ty)? {
                    let name = self.name(selector);
                    return Err(CqlError::Invalid(format!(
                        "Cannot assign value {name} to {name} of type {ty}"
                    )));
                }
                (self.finish(operand, &ty)?, ty)
            }
            Selector::Cast(value, ty) => self.cast(value, &CqlType::from_expr(ty)?)?,
            Selector::Call { name, args } if name == "token" => {
                (select_token(args, self.metadata)?, CqlType::BIGINT)
            }
            Selector::Call { name, args } => self.call(name, args)?,
        })
    }

    /// Plans the parts of a selector whose type may depend on its context.
    fn operand<'s>(&mut self, selector: &'s Selector) -> Result<Operand<'s>, CqlError> {
        let mut all = |items: &'s [Selector]| -> Result<Vec<Operand<'s>>, CqlError> {
            items.iter().map(|item| self.operand(item)).collect()
        };
        Ok(match selector {
            Selector::Literal(term) => Operand::Term(term),
            Selector::List(items) => Operand::List(all(items)?),
            Selector::Set(items) => Operand::Set(all(items)?),
            Selector::Tuple(items) => Operand::Tuple(all(items)?),
            Selector::Map(entries) => {
                let mut planned = Vec::with_capacity(entries.len());
                for (key, value) in entries {
                    let field = match key {
                        Selector::Column(name) => Some(name.as_str()),
                        _ => None,
                    };
                    planned.push(Entry { field, key: self.operand(key), value: self.operand(value)? });
                }
                Operand::Entries(planned)
            }
            selector => {
                let (column, ty) = self.bind(selector)?;
                Operand::Typed(Box::new(column), ty)
            }
        })
    }

    /// Plans a constant, or a selector that is composed of others, in a place that does not determine its type.
    fn composed(&mut self, selector: &Selector) -> Result<(SelectedColumn, CqlType), CqlError> {
        let operand = self.operand(selector)?;
        let Some(ty) = operand.exact_type() else {
            return Err(CqlError::Invalid(format!(
                "Cannot infer type for term {} in selection clause (try using a cast to force a type)",
                self.name(selector)
            )));
        };
        Ok((self.finish(operand, &ty)?, ty))
    }

    /// Plans an operand as a value of the type `ty`.
    ///
    /// # Errors
    /// Fails if the operand cannot have this type. Cassandra returns some of these values with the wrong type instead.
    fn finish(&mut self, operand: Operand<'_>, ty: &CqlType) -> Result<SelectedColumn, CqlError> {
        let parts = match (operand, ty.unfrozen()) {
            (Operand::Typed(column, own), expected) if expected.accepts(own.unfrozen()) => {
                return Ok(*column);
            }
            (Operand::Typed(_, own), _) => return Err(wrong_type(&own, ty)),
            (Operand::Term(term), _) => {
                return Ok(SelectedColumn::Value(self.marker_binder.value(term, "[selection]", ty)?));
            }
            (Operand::List(items), CqlType::List(element)) => self.finish_all(items, element)?,
            (Operand::List(items), CqlType::Vector(element, len)) => {
                if items.len() != *len as usize {
                    return Err(CqlError::Invalid(format!(
                        "Unable to create a vector selector of type {ty} from {} elements",
                        items.len()
                    )));
                }
                self.finish_all(items, element)?
            }
            (Operand::List(_), _) => return Err(unsupported_list(ty)),
            (Operand::Set(_), CqlType::Set(element)) if element.native() == Some(Native::Duration) => {
                return Err(CqlError::Invalid(format!("Durations are not allowed inside sets: {ty}")));
            }
            (Operand::Set(items), CqlType::Set(element)) => self.finish_all(items, element)?,
            // `{}` is also an empty map.
            (Operand::Set(items), CqlType::Map(..)) if items.is_empty() => Vec::new(),
            (Operand::Entries(entries), CqlType::Map(key_type, value_type)) => {
                let mut parts = Vec::with_capacity(2 * entries.len());
                for Entry { key, value, .. } in entries {
                    parts.push(self.finish(key?, key_type)?);
                    parts.push(self.finish(value, value_type)?);
                }
                parts
            }
            (Operand::Entries(entries), CqlType::Udt(udt)) => {
                let mut parts = vec![SelectedColumn::Value(Value::Constant(None)); udt.fields.len()];
                for entry in entries {
                    let field = entry.field_index(ty)?;
                    parts[field] = self.finish(entry.value, &udt.fields[field].1)?;
                }
                parts
            }
            (Operand::Tuple(items), CqlType::Tuple(_) | CqlType::Udt(_)) => {
                let types = ty.unfrozen().parts();
                if items.len() > types.len() {
                    return Err(CqlError::Invalid(format!(
                        "Invalid tuple literal: too many elements. Type {ty} expects {} but got {}",
                        types.len(),
                        items.len()
                    )));
                }
                let components = items.into_iter().zip(types);
                components.map(|(item, ty)| self.finish(item, ty)).collect::<Result<_, _>>()?
            }
            (Operand::Tuple(mut items), _) if items.len() == 1 => return self.finish(items.remove(0), ty),
            (Operand::Set(_) | Operand::Entries(_) | Operand::Tuple(_), _) => {
                return Err(CqlError::Invalid(format!(
                    "A literal in the selection clause is not of type {ty}"
                )));
            }
        };
        Ok(SelectedColumn::Composite { ty: ty.clone(), parts })
    }

    /// Plans operands as values of the type `ty`.
    fn finish_all(&mut self, items: Vec<Operand<'_>>, ty: &CqlType) -> Result<Vec<SelectedColumn>, CqlError> {
        items.into_iter().map(|item| self.finish(item, ty)).collect()
    }

    /// Returns the name of a result column for which the statement defines no alias.
    fn name(&self, selector: &Selector) -> String {
        result_name(selector, &self.metadata.keyspace)
    }

    fn aggregate(&mut self, aggregate: Aggregate, argument: Option<SelectedColumn>) -> SelectedColumn {
        self.aggregates.push(AggregateCall { aggregate, argument });
        SelectedColumn::Aggregate(self.aggregates.len() - 1)
    }

    fn cast(&mut self, value: &Selector, to: &CqlType) -> Result<(SelectedColumn, CqlType), CqlError> {
        let (planned, from) = self.bind(value)?;
        if from == *to {
            return Ok((planned, from));
        }
        let function = format!("cast_as_{to}");
        let signature = functions::resolve(&function, &[Argument::Typed(from)], None, &|_| self.name(value))?;
        match signature.map(|signature| signature.function) {
            Some(Callee::Scalar(function)) => {
                Ok((SelectedColumn::Call { function, args: vec![planned] }, to.clone()))
            }
            _ => Err(CqlError::Invalid(format!("{} cannot be cast to {to}", self.name(value)))),
        }
    }

    fn call(&mut self, name: &str, args: &[Selector]) -> Result<(SelectedColumn, CqlType), CqlError> {
        if name == "count" && matches!(args, [Selector::Literal(Term::Literal(_))]) {
            return self.bind(&Selector::CountRows);
        }
        let aggregates = self.aggregates.len();
        let mut operands = Vec::with_capacity(args.len());
        for arg in args {
            operands.push(self.operand(without_parentheses(arg))?);
        }
        let signature = {
            let arguments: Vec<Argument<'_>> = operands.iter().map(Operand::as_argument).collect();
            functions::resolve(name, &arguments, None, &|i| self.name(&args[i]))?
        };
        let Some(signature) = signature else {
            return Err(CqlError::Invalid(format!("Unknown function '{name}'")));
        };
        let mut bound = Vec::with_capacity(args.len());
        for (operand, ty) in operands.into_iter().zip(&signature.arguments) {
            bound.push(match operand {
                Operand::Typed(column, _) => *column,
                operand => self.finish(operand, ty)?,
            });
        }
        let call = match signature.function {
            Callee::Scalar(function) => SelectedColumn::Call { function, args: bound },
            Callee::Aggregate(_) if self.aggregates.len() > aggregates => {
                return Err(CqlError::invalid(
                    "aggregate functions cannot be used as arguments of aggregate functions",
                ));
            }
            Callee::Aggregate(aggregate) => self.aggregate(aggregate, bound.pop()),
        };
        Ok((call, signature.result))
    }

    fn element(&mut self, collection: &Selector, key: &Term) -> Result<(SelectedColumn, CqlType), CqlError> {
        let shown = self.name(collection);
        let (collection, ty) = self.bind(collection)?;
        reject_list("Element", &shown, &ty)?;
        let (Some(key_part), Some(element)) = (PartTerm::key(&shown, &ty), PartTerm::element(&shown, &ty))
        else {
            return Err(CqlError::Invalid(format!(
                "Invalid element selection: {shown} is of type {ty} is not a collection"
            )));
        };
        let key = key_part.bind(key, self.marker_binder)?;
        Ok((SelectedColumn::Element { collection: Box::new(collection), ty, key }, frozen(element.ty)))
    }

    fn slice(
        &mut self,
        collection: &Selector,
        from: Option<&Term>,
        to: Option<&Term>,
    ) -> Result<(SelectedColumn, CqlType), CqlError> {
        let shown = self.name(collection);
        let (collection, ty) = self.bind(collection)?;
        reject_list("Slice", &shown, &ty)?;
        let Some(key_part) = PartTerm::key(&shown, &ty) else {
            return Err(CqlError::Invalid(format!(
                "Invalid slice selection: {shown} of type {ty} is not a collection"
            )));
        };
        let mut bound =
            |term: Option<&Term>| term.map(|term| key_part.bind(term, self.marker_binder)).transpose();
        let (from, to) = (bound(from)?, bound(to)?);
        let slice = SelectedColumn::Slice { collection: Box::new(collection), ty: ty.clone(), from, to };
        Ok((slice, ty))
    }

    fn field(&mut self, value: &Selector, field: &str) -> Result<(SelectedColumn, CqlType), CqlError> {
        let shown = self.name(value);
        let (value, ty) = match value {
            // A value in parentheses cannot be a tuple here, because tuples have no fields.
            Selector::Tuple(items) if items.len() == 1 => self.bind(&items[0])?,
            value => self.bind(value)?,
        };
        let CqlType::Udt(udt) = ty.unfrozen() else {
            return Err(CqlError::Invalid(format!(
                "Invalid field selection: {shown} of type {ty} is not a user type"
            )));
        };
        match udt.fields.iter().position(|(name, _)| name == field) {
            Some(index) => {
                let field_type = frozen(udt.fields[index].1.clone());
                Ok((SelectedColumn::Field(Box::new(value), index), field_type))
            }
            None => Err(CqlError::Invalid(format!("{shown} of type {ty} has no field {field}"))),
        }
    }

    /// Plans the argument of a function that returns the times of cells, such as `writetime`. Fails for primary key
    /// columns, which have neither a write timestamp nor a time to live.
    fn cells(
        &mut self,
        value: &Selector,
        function: &str,
    ) -> Result<(Box<SelectedColumn>, CqlType), CqlError> {
        let (planned, ty) = self.bind(value)?;
        let mut indexes = Vec::new();
        planned.columns(&mut indexes);
        let mut columns = indexes.iter().map(|index| &self.metadata.columns[*index]);
        match columns.find(|column| column.is_key()) {
            Some(column) => Err(CqlError::Invalid(format!(
                "Cannot use selection function {function} on PRIMARY KEY part {}",
                column.name
            ))),
            None => Ok((Box::new(planned), ty)),
        }
    }
}

/// Returns the error for a part of a collection whose type `own` differs from the type of the collection's parts.
fn wrong_type(own: &CqlType, expected: &CqlType) -> CqlError {
    CqlError::Invalid(format!("A value of type {own} is not of the expected type: {expected}"))
}

/// Returns the type of a result that has one value of the type `one` for each cell of a value of the type `ty`.
fn for_each_cell(one: CqlType, ty: &CqlType) -> CqlType {
    // A counter has several cells too, but they have no meaning for clients.
    let has_several = ty.is_multi_cell() && ty.native().is_none();
    if has_several { CqlType::List(Box::new(one)) } else { one }
}

/// Returns an error if `ty` is a list, because parts of a list cannot be selected. `shown` is the text of the selected
/// value.
fn reject_list(part: &str, shown: &str, ty: &CqlType) -> Result<(), CqlError> {
    match ty.unfrozen() {
        CqlType::List(_) => Err(CqlError::Invalid(format!(
            "{part} selection is only allowed on sets and maps, but {shown} is a list"
        ))),
        _ => Ok(()),
    }
}

fn select_token(args: &[Selector], metadata: &TableMetadata) -> Result<SelectedColumn, CqlError> {
    let whole = args.len() == metadata.partition_len
        && args
            .iter()
            .zip(metadata.partition())
            .all(|(arg, column)| matches!(arg, Selector::Column(name) if **name == *column.name));
    if whole {
        return Ok(SelectedColumn::Token);
    }
    functions::check_arity("token", metadata.partition_len, args.len())?;
    for (i, (arg, wanted)) in args.iter().zip(metadata.partition()).enumerate() {
        if let Selector::Column(name) = arg
            && metadata.columns[metadata.column(name)?].ty != wanted.ty
        {
            return Err(functions::wrong_argument("token", i, name, &wanted.ty));
        }
    }
    Err(CqlError::Invalid(wrong_token_order(metadata)))
}

fn without_parentheses(mut selector: &Selector) -> &Selector {
    while let Selector::Tuple(items) = selector
        && let [inner] = items.as_slice()
    {
        selector = inner;
    }
    selector
}
