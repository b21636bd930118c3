//! Parses the `FROM` clause: tables, subqueries, functions and joins.

use sql_types::{SqlError, SqlResult, WordClass};

use crate::ast::{ExprKind, FromItem, Join, JoinCondition, JoinKind, QueryBody, TableAlias};
use crate::lexer::TokenKind;
use crate::parser::{Parser, invalid};

impl Parser<'_> {
    /// Parses the list after the keyword, if that is next. Each comma counts as a join.
    pub(super) fn parse_from_list(&mut self, keyword: &str) -> SqlResult<Vec<FromItem>> {
        if !self.eat(keyword) {
            return Ok(Vec::new());
        }
        self.nest(0, |parser| {
            parser.parse_list(|parser| {
                let item = parser.parse_joins()?;
                if parser.peek() == "," {
                    parser.push_down(1)?;
                }
                Ok(item)
            })
        })
    }

    fn parse_joins(&mut self) -> SqlResult<FromItem> {
        self.nest(1, |parser| {
            let mut left = parser.parse_from_item()?;
            while matches!(parser.peek(), "join" | "inner" | "left" | "right" | "full" | "cross" | "natural")
            {
                parser.push_down(1)?;
                left = parser.parse_join(left)?;
            }
            Ok(left)
        })
    }

    fn parse_join(&mut self, left: FromItem) -> SqlResult<FromItem> {
        let is_cross = self.eat("cross");
        let is_natural = !is_cross && self.eat("natural");
        let kind = if is_cross { JoinKind::Inner } else { self.parse_join_kind() };
        self.expect("join")?;
        // A join that needs a condition takes all joins before that condition as its right side.
        let right =
            if is_cross || is_natural { self.nest(1, Self::parse_from_item) } else { self.parse_joins() }?;
        let condition = match (is_cross, is_natural) {
            (true, _) => JoinCondition::Cross,
            (_, true) => JoinCondition::Natural,
            _ => self.parse_join_condition()?,
        };
        Ok(FromItem::Join(Box::new(Join { kind, left, right, condition })))
    }

    pub(crate) fn parse_join_kind(&mut self) -> JoinKind {
        let kind = match self.peek() {
            "left" => JoinKind::Left,
            "right" => JoinKind::Right,
            "full" => JoinKind::Full,
            _ => {
                self.eat("inner");
                return JoinKind::Inner;
            }
        };
        self.skip(1);
        self.eat("outer");
        kind
    }

    fn parse_join_condition(&mut self) -> SqlResult<JoinCondition> {
        if self.eat("on") {
            return self.parse_expr().map(JoinCondition::On);
        }
        self.expect("using")?;
        let columns = self.parse_enclosed_list(Self::parse_name)?;
        self.refuse("as", "an alias for the columns of USING")?;
        Ok(JoinCondition::Using(columns))
    }

    fn parse_from_item(&mut self) -> SqlResult<FromItem> {
        let is_lateral = self.eat("lateral");
        if self.peek() != "(" {
            self.parse_table_or_function(is_lateral)
        } else if is_lateral || self.is_at_enclosed_query() {
            self.parse_from_subquery(is_lateral)
        } else {
            self.parse_enclosed_join()
        }
    }

    fn parse_from_subquery(&mut self, is_lateral: bool) -> SqlResult<FromItem> {
        let position = self.position();
        let query = self.parse_enclosed_query()?;
        let Some(alias) = self.parse_alias()? else {
            let kind = if matches!(query.body, QueryBody::Values(_)) { "VALUES" } else { "subquery" };
            return Err(invalid(format!("{kind} in FROM must have an alias"), position));
        };
        Ok(FromItem::Subquery { query, alias, is_lateral })
    }

    fn parse_enclosed_join(&mut self) -> SqlResult<FromItem> {
        self.expect("(")?;
        let item = self.parse_joins()?;
        if !matches!(item, FromItem::Join(_)) {
            return Err(self.syntax_error());
        }
        self.expect(")")?;
        self.pull_up();
        if self.peek() == "as" || self.is_name_at(0) {
            return Err(self.unsupported("an alias for a join"));
        }
        Ok(item)
    }

    fn parse_table_or_function(&mut self, is_lateral: bool) -> SqlResult<FromItem> {
        self.refuse("rows from", "ROWS FROM")?;
        self.refuse("xmltable (", "XMLTABLE")?;
        let dots = (0..).take_while(|dot| self.peek_at(2 * dot + 1) == ".").count();
        let is_function = match self.kind() {
            TokenKind::Word(WordClass::FunctionName) => true,
            TokenKind::Word(WordClass::Plain) | TokenKind::Quoted(_) => self.peek_at(2 * dots + 1) == "(",
            _ => self.peek() == "cast" || self.is_at_keyword_call(),
        };
        if is_function {
            return self.parse_from_function();
        }
        let name = self.parse_table_name()?;
        if is_lateral {
            return Err(self.syntax_error());
        }
        let alias = self.parse_alias()?;
        self.refuse("tablesample", "TABLESAMPLE")?;
        Ok(FromItem::Table { name, alias, forced_index: None })
    }

    fn parse_from_function(&mut self) -> SqlResult<FromItem> {
        let position = self.position();
        let ExprKind::Call(call) = self.nest(1, Self::parse_operand)?.kind else {
            return Err(SqlError::unsupported("a cast in FROM").at(position));
        };
        if call.filter.is_some() || call.over.is_some() {
            return Err(invalid("FILTER and OVER are not allowed for a function in FROM", position));
        }
        let with_ordinality = self.eat_phrase("with ordinality");
        // The alias is `AS (column type, ..)` or `[AS] name (column type, ..)` if a type follows the column.
        let after_as = usize::from(self.peek() == "as");
        let list = after_as + usize::from(self.is_name_at(after_as));
        let has_type = matches!(self.token(list + 2).kind, TokenKind::Word(_) | TokenKind::Quoted(_));
        if list > 0 && self.peek_at(list) == "(" && self.is_name_at(list + 1) && has_type {
            self.eat("as");
            let position = self.position();
            let name = if self.peek() == "(" { call.name.name.clone() } else { self.parse_name()? };
            let (columns, types) = self
                .parse_enclosed_list(|parser| Ok((parser.parse_name()?, parser.parse_type()?)))?
                .into_iter()
                .unzip();
            return Ok(FromItem::Function {
                call,
                alias: Some(TableAlias { name, columns, types, position }),
                with_ordinality,
            });
        }
        Ok(FromItem::Function { call, alias: self.parse_alias()?, with_ordinality })
    }

    fn parse_alias(&mut self) -> SqlResult<Option<TableAlias>> {
        if !self.eat("as") && !self.is_name_at(0) {
            return Ok(None);
        }
        let position = self.position();
        Ok(Some(TableAlias {
            name: self.parse_name()?,
            columns: self.parse_optional_names()?,
            types: Vec::new(),
            position,
        }))
    }
}
