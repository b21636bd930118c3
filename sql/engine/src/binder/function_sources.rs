//! Binds a function in a `FROM` clause. If its result is a row, each field becomes a column.

use sql_functions::{is_set_returning, resolve_function};
use sql_syntax::ast::{CallExpr, TableAlias};
use sql_types::{RecordField, SqlError, SqlResult, SqlState, SqlType};

use super::{
    Binder, Output, Typed,
    call::{call_value, check_form, fills_rows},
    collations::Derivation,
    defined_calls::DefinedCall,
    error_at,
    from::column_in_slot,
    resolve_type,
    scope::{NamedRelation, in_slots},
    types_of,
};
use crate::plan::{Call, Expand, Node, NodeKind, Scalar, SpecialFunction};

/// The parts of an item of `FROM` around its call.
#[derive(Clone, Copy)]
pub(super) struct FunctionItem<'a> {
    pub(super) name: &'a str,
    pub(super) alias: Option<&'a TableAlias>,
    pub(super) position: usize,
    pub(super) has_ordinality: bool,
}

/// Returns the function that does the work of `json_to_record` or one of its relatives.
fn row_filler(name: &str) -> Option<String> {
    let (document, rows) = name.split_once("_to_")?;
    (matches!(document, "json" | "jsonb") && matches!(rows, "record" | "recordset"))
        .then(|| format!("{document}_populate_{rows}"))
}

fn lacks_definitions(at: usize) -> SqlError {
    error_at(
        SqlState::SYNTAX_ERROR,
        "a column definition list is required for functions returning \"record\"",
        at,
    )
}

impl Binder<'_> {
    pub(super) fn function_source(&mut self, call: &CallExpr, item: FunctionItem<'_>) -> SqlResult<Node> {
        let (mut column, at) = (item.alias.map_or(item.name, |alias| &alias.name).to_owned(), item.position);
        self.level().clause = "functions in FROM";
        self.operand_collation = Derivation::Default;
        let candidates = self.defined_candidates(call);
        let value = if !candidates.is_empty() && (call.name.schema.is_some() || !is_set_returning(item.name))
        {
            let arguments = self.expressions(&call.arguments)?;
            match self.defined_call(call, &candidates, &arguments, false)? {
                Some(DefinedCall { function, call, modifier }) => {
                    let output = function
                        .parameters
                        .iter()
                        .find(|parameter| parameter.is_output() && !parameter.name.is_empty());
                    column = output.map_or(column, |parameter| parameter.name.clone());
                    if function.returns_set {
                        return self.set_source(vec![(call, modifier)], &column, item);
                    }
                    call_value(call, modifier, at)
                }
                None => check_form(&self.state.schema, call, at)
                    .and_then(|()| self.built_in_call(call, arguments, at))?,
            }
        } else if let Some(filler) = row_filler(item.name) {
            let (bound, modifier) = self.filling_call(&filler, call, item)?;
            if is_set_returning(&filler) {
                return self.set_source(vec![(bound, modifier)], &column, item);
            }
            call_value(bound, modifier, at)
        } else if is_set_returning(item.name) {
            let calls = self.built_in_set_calls(call, at)?;
            let column = if calls.len() > 1 { item.name } else { &column };
            return self.set_source(calls, column, item);
        } else {
            self.call(call, at)?
        };
        let slots = self.allocate(1 + usize::from(item.has_ordinality))?;
        let mut result = column_in_slot(&column, value.sql_type, slots.start);
        result.value.modifier = value.modifier;
        let row =
            [value.scalar].into_iter().chain(item.has_ordinality.then_some(Scalar::Constant(1i64.into())));
        let ordinality = item.has_ordinality.then_some(slots.start + 1);
        self.add_function(
            NodeKind::Values { rows: vec![row.collect()], slots }.into(),
            vec![result],
            ordinality,
            item,
        )
    }

    /// Binds a call of `filler` that fills a row of NULLs with the fields of the column definition list.
    fn filling_call(
        &mut self,
        filler: &str,
        call: &CallExpr,
        item: FunctionItem<'_>,
    ) -> SqlResult<(Call, i32)> {
        check_form(&self.state.schema, call, item.position)?;
        let alias = item
            .alias
            .filter(|alias| !alias.types.is_empty())
            .ok_or_else(|| lacks_definitions(item.position))?;
        let arguments = [vec![self.defined_row(alias)?], self.expressions(&call.arguments)?].concat();
        self.bind_arguments(
            resolve_function(filler, &types_of(&arguments)).map_err(|error| error.at(item.position))?,
            arguments,
        )
    }

    fn built_in_set_calls(&mut self, call: &CallExpr, at: usize) -> SqlResult<Vec<(Call, i32)>> {
        check_form(&self.state.schema, call, at)?;
        if call.over.is_some() {
            return Err(error_at(
                SqlState::WINDOWING_ERROR,
                "window functions are not allowed in functions in FROM",
                at,
            ));
        } else if call.name.name != "unnest" || call.arguments.len() < 2 {
            return Ok(vec![self.resolve_call(call, at)?]);
        }
        // Only in FROM, `unnest(a, b)` stands for `unnest(a)` beside `unnest(b)`.
        let bare = CallExpr { arguments: Vec::new(), ..call.clone() };
        call.arguments
            .iter()
            .map(|array| self.resolve_call(&CallExpr { arguments: vec![array.clone()], ..bare.clone() }, at))
            .collect()
    }

    /// Binds set-returning functions, each with the modifier of its result. A result without names becomes this `column`.
    pub(super) fn set_source(
        &mut self,
        calls: Vec<(Call, i32)>,
        column: &str,
        item: FunctionItem<'_>,
    ) -> SqlResult<Node> {
        let (mut columns, mut expand) =
            (Vec::new(), Expand { input: Node::default(), calls: Vec::new(), ordinality: None });
        for (call, modifier) in calls {
            let slots = self.allocate(call.function.columns.len().max(1))?;
            let named = call.function.columns.iter().zip(slots.clone());
            columns.extend(named.map(|((name, sql_type), slot)| column_in_slot(name, *sql_type, slot)));
            if call.function.columns.is_empty() {
                let only = column_in_slot(column, call.function.result, slots.start);
                columns.push(Output { value: Typed { modifier, ..only.value }, ..only });
            }
            expand.calls.push((call, slots));
        }
        let ordinality = item.has_ordinality.then(|| self.allocate(1)).transpose()?.map(|slots| slots.start);
        expand.ordinality = ordinality;
        self.add_function(NodeKind::Expand(Box::new(expand)).into(), columns, ordinality, item)
    }

    /// Makes the results of a function visible, and returns the step that also takes their rows apart.
    fn add_function(
        &mut self,
        mut node: Node,
        results: Vec<Output>,
        ordinality: Option<usize>,
        item: FunctionItem<'_>,
    ) -> SqlResult<Node> {
        let (mut columns, mut computed, mut is_scalar) = (Vec::new(), Vec::new(), true);
        for mut result in results {
            result.value.position = item.position;
            if fills_rows(item.name) {
                result.value = self.checked_row(result.value);
            }
            if let Some(alias) = item.alias.filter(|alias| !alias.types.is_empty()) {
                let (slot, row) = (self.allocate(1)?.start, self.reshaped(result.value, alias)?);
                result.value = Typed { scalar: Scalar::Slot(slot), ..row };
                node = node.computing(vec![(slot, row.scalar)]);
            }
            if !result.value.sql_type.is_row() {
                if result.value.sql_type.base.is_string() {
                    result.value.collation = self.operand_collation.checked()?.implicit();
                }
                columns.push(result);
                continue;
            } else if result.value.sql_type == SqlType::RECORD && result.value.modifier < 0 {
                return Err(lacks_definitions(item.position));
            }
            result.value.collation = self.operand_collation.checked()?.implicit();
            let mut fields = self.field_values(&result.value)?;
            for (field, type_name) in fields.iter_mut().zip(item.alias.iter().flat_map(|alias| &alias.types))
            {
                field.value = self.checked(field.value.clone(), resolve_type(self.state, type_name)?);
            }
            let slots = self.allocate(fields.len())?;
            columns.extend(in_slots(&fields, slots.start));
            computed.extend(slots.zip(fields.into_iter().map(|field| field.value.scalar)));
            is_scalar = false;
        }
        columns.extend(ordinality.map(|slot| column_in_slot("ordinality", SqlType::INT8, slot)));
        let relation = NamedRelation {
            is_scalar: is_scalar && columns.len() == 1,
            ..NamedRelation::new(item.name, columns)
        };
        self.add_aliased(relation, item.alias, (item.position, None)).map(|()| node.computing(computed))
    }

    /// Gives a `record` the fields of a column definition list.
    fn reshaped(&mut self, row: Typed, alias: &TableAlias) -> SqlResult<Typed> {
        if row.sql_type != SqlType::RECORD {
            return Err(SqlError::new(
                SqlState::SYNTAX_ERROR,
                "a column definition list is only allowed for functions returning \"record\"",
            )
            .at(alias.position));
        }
        let nulls = self.defined_row(alias)?;
        let types = |modifier| {
            Some(Vec::from_iter(self.row_type(modifier)?.fields.iter().map(|field| field.sql_type)))
        };
        if types(row.modifier).is_some_and(|own| Some(own) != types(nulls.modifier)) {
            let message = "function return row and query-specified return row do not match";
            return Err(error_at(SqlState::DATATYPE_MISMATCH, message, alias.position));
        }
        Ok(Typed {
            scalar: Scalar::Special(SpecialFunction::Reshape, vec![row.scalar, nulls.scalar]),
            modifier: nulls.modifier,
            ..row
        })
    }

    /// Returns a row of NULLs that has the fields of a column definition list.
    fn defined_row(&mut self, alias: &TableAlias) -> SqlResult<Typed> {
        let mut fields = Vec::new();
        for (name, type_name) in alias.columns.iter().zip(&alias.types) {
            let (sql_type, modifier) = resolve_type(self.state, type_name)?.target();
            fields.push(RecordField { name: name.clone(), sql_type, modifier, collation: None });
        }
        let (modifier, nulls) = (self.add_row_type(fields.clone().into())?, vec![Scalar::NULL; fields.len()]);
        Ok(Typed {
            modifier,
            ..Typed::new(Scalar::Row(fields.into(), nulls), SqlType::RECORD, alias.position)
        })
    }
}
