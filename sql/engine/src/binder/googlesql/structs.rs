//! Binds the structs and arrays of GoogleSQL, the queries that yield them, and arrays as relations.

use sql_functions::googlesql::{resolve_function, type_name};
use sql_syntax::ast::{Expr, SelectItem, ValueQuery};
use sql_types::{BaseType, Datum, RecordField, SqlError, SqlResult, SqlState, SqlType, TypeTree};

use super::constant;
use crate::{
    binder::{Binder, Output, Typed, error_at, query::BoundQuery, scope::NamedRelation},
    plan::{Call, Expand, Node, NodeKind, Rows, Scalar, SpecialFunction, SubqueryKind},
};

fn refuse_array(element: SqlType, at: usize) -> SqlResult<()> {
    if element.is_array {
        Err(error_at(SqlState::DATATYPE_MISMATCH, "an array cannot have arrays as elements", at))
    } else {
        Ok(())
    }
}

impl Binder<'_> {
    /// Returns the modifier by which the binder knows the fields of a type.
    pub(super) fn modifier_of(&mut self, tree: &TypeTree) -> SqlResult<i32> {
        if tree.sql_type.base != BaseType::Record {
            return Ok(-1);
        }
        let field = |(name, tree): &(String, TypeTree)| {
            Ok(RecordField {
                name: name.clone(),
                collation: None,
                sql_type: tree.sql_type,
                modifier: self.modifier_of(tree)?,
            })
        };
        let fields = tree.fields.iter().map(field).collect::<SqlResult<_>>()?;
        self.add_row_type(fields)
    }

    /// Returns the fields that a client gets to know for a column of a result. As in Spanner, only an array may have structs.
    pub(in crate::binder) fn result_fields(
        &self,
        (sql_type, modifier): (SqlType, i32),
        at: usize,
    ) -> SqlResult<Vec<(String, TypeTree)>> {
        match sql_type {
            _ if !self.is_googlesql() => Ok(Vec::new()),
            SqlType::RECORD => Err(SqlError::unsupported("a struct as a column of a result").at(at)),
            _ => self.field_trees(sql_type, modifier),
        }
    }

    fn field_trees(&self, sql_type: SqlType, modifier: i32) -> SqlResult<Vec<(String, TypeTree)>> {
        if sql_type.base != BaseType::Record {
            return Ok(Vec::new());
        }
        self.stack.check()?;
        let fields = &self
            .row_type(modifier)
            .ok_or_else(|| SqlError::unsupported("a struct whose fields are not known"))?
            .fields;
        self.count_work(16 * fields.len())?;
        let describe = |RecordField { name, sql_type, modifier, .. }: &RecordField| {
            Ok((
                name.clone(),
                TypeTree { sql_type: *sql_type, fields: self.field_trees(*sql_type, *modifier)? },
            ))
        };
        fields.iter().map(describe).collect()
    }

    /// Binds a parameter, which may be a struct or an array of them.
    pub(super) fn struct_parameter(&mut self, number: usize, at: usize) -> SqlResult<Typed> {
        let (value, declared) = (self.parameter(number, at)?, self.declared);
        let tree = declared.get(number - 1).and_then(Option::as_ref);
        Ok(Typed { modifier: tree.map_or(Ok(-1), |tree| self.modifier_of(tree))?, ..value })
    }

    pub(super) fn struct_of(
        &mut self,
        items: &[SelectItem],
        declared: Option<&TypeTree>,
        at: usize,
    ) -> SqlResult<Typed> {
        let mut fields = self.outputs(items)?;
        if let Some(declared) = declared {
            if declared.fields.len() != fields.len() {
                return Err(error_at(
                    SqlState::DATATYPE_MISMATCH,
                    "the struct needs one value for each field of its type",
                    at,
                ));
            }
            for (field, (name, tree)) in fields.iter_mut().zip(&declared.fields) {
                let target = (tree.sql_type, self.modifier_of(tree)?);
                *field = Output {
                    name: name.clone(),
                    value: self.coerce(field.value.clone(), target, false)?,
                    origin: (0, 0),
                };
            }
        }
        self.row(fields, None, at)
    }

    pub(super) fn array_of(
        &mut self,
        items: &[Expr],
        declared: Option<&TypeTree>,
        at: usize,
    ) -> SqlResult<Typed> {
        let values = self.expressions(items)?;
        let (elements, (element, modifier)) = match declared {
            None => self.unify(values, "an array")?,
            Some(tree) => {
                let target = (tree.sql_type.base.into(), self.modifier_of(tree)?);
                (
                    values
                        .into_iter()
                        .map(|value| Ok(self.coerce(value, target, false)?.scalar))
                        .collect::<SqlResult<_>>()?,
                    target,
                )
            }
        };
        refuse_array(element, at)?;
        let literal =
            |scalar: &Scalar| if let Scalar::Constant(value) = scalar { Some(value.clone()) } else { None };
        let literals = elements.iter().map(literal).collect::<Option<_>>().filter(|_| declared.is_none());
        let scalar = literals.map_or_else(
            || Scalar::Special(SpecialFunction::Array, elements),
            |values| Scalar::Constant(Datum::array(values)),
        );
        Ok(Typed { modifier, ..Typed::new(scalar, element.array(), at) })
    }

    /// Binds a query in an expression. Returns its last step, the value of each row, and the outer slots that it reads.
    pub(super) fn rows_as_values(
        &mut self,
        query: &ValueQuery,
        at: usize,
    ) -> SqlResult<(Node, Typed, Vec<usize>)> {
        let (BoundQuery { node, mut outputs }, outer_slots) = self.inner_query(&query.query, at)?;
        let value = match outputs.len() {
            _ if query.is_struct => self.row(outputs, None, at)?,
            1 => self.known(outputs.remove(0).value)?,
            _ => {
                return Err(error_at(
                    SqlState::SYNTAX_ERROR,
                    "the subquery must have one column, or SELECT AS STRUCT",
                    at,
                ));
            }
        };
        Ok((node, value, outer_slots))
    }

    pub(super) fn value_of_query(
        &mut self,
        query: &ValueQuery,
        is_array: bool,
        at: usize,
    ) -> SqlResult<Typed> {
        let (node, Typed { scalar, sql_type, modifier, .. }, outer_slots) = self.rows_as_values(query, at)?;
        let (kind, sql_type) = match is_array {
            true => refuse_array(sql_type, at).map(|()| (SubqueryKind::Array, sql_type.array()))?,
            false => (SubqueryKind::Value, sql_type),
        };
        let scalar = self.add_subquery(Rows { node, outputs: vec![scalar] }, outer_slots, kind);
        Ok(Typed { modifier, ..Typed::new(scalar, sql_type, at) })
    }

    /// Returns a step with one row for each element of an array, the element, and if asked the slot of its number from 1.
    pub(super) fn elements(
        &mut self,
        array: Typed,
        is_counted: bool,
    ) -> SqlResult<(Node, Typed, Option<usize>)> {
        let Typed { sql_type, modifier, position: at, .. } = array;
        let sql_type = if sql_type == SqlType::UNKNOWN { SqlType::INT8.array() } else { sql_type };
        let no_array = || {
            error_at(
                SqlState::DATATYPE_MISMATCH,
                format!("UNNEST needs an array, but has {}", type_name(sql_type)),
                at,
            )
        };
        let element = sql_type.element().ok_or_else(no_array)?;
        let call = Call {
            function: resolve_function("unnest", &[sql_type])?,
            arguments: vec![self.convert(array, sql_type)?],
        };
        let slot = self.allocate(1 + usize::from(is_counted))?.start;
        let ordinality = is_counted.then_some(slot + 1);
        let step = Expand { input: Node::default(), calls: vec![(call, slot..slot + 1)], ordinality };
        Ok((
            NodeKind::Expand(Box::new(step)).into(),
            Typed { modifier, ..Typed::new(Scalar::Slot(slot), element, at) },
            ordinality,
        ))
    }

    /// Binds `UNNEST` in `FROM`. The fields of structs become columns. `offset` names the column for the position.
    pub(in crate::binder) fn array_source(
        &mut self,
        array: &Expr,
        name: &str,
        offset: Option<&String>,
    ) -> SqlResult<Node> {
        self.level().clause = "UNNEST";
        let (array, at) = (self.expression(array)?, array.position);
        let (mut node, element, ordinality) = self.elements(array, offset.is_some())?;
        let column = |name: &str, value| Output { name: name.to_owned(), value, origin: (0, 0) };
        let is_scalar = element.sql_type != SqlType::RECORD;
        let mut columns =
            if is_scalar { vec![column(name, element.clone())] } else { self.field_values(&element)? };
        let mut counters = Vec::new();
        if let Some((name, slot)) = offset.zip(ordinality) {
            let operands =
                vec![Typed::new(Scalar::Slot(slot), SqlType::INT8, at), constant(1, SqlType::INT8, at)];
            counters.push(column(name, self.googlesql_operator("-", operands, at)?));
        }
        // Subqueries and groups can only refer to whole slots.
        let mut values = Vec::new();
        for column in
            columns.iter_mut().chain(&mut counters).filter(|column| !column.value.scalar.is_simple())
        {
            let slot = self.allocate(1)?.start;
            values.push((slot, std::mem::replace(&mut column.value.scalar, Scalar::Slot(slot))));
        }
        node = node.computing(values);
        self.add_relation(NamedRelation {
            element: Some(element),
            is_scalar,
            position: at,
            ..NamedRelation::new(name, columns)
        })?;
        self.level().names.columns.extend(counters);
        Ok(node)
    }
}
