//! Parses `COPY`, and checks that its options fit together.

use sql_types::{Charset, SqlError, SqlResult, SqlState};

use super::build::build_table_query;
use crate::ast::{CopyForce, CopyFormat, CopyOptions, Statement};
use crate::parser::{Parser, invalid, set_once};

/// The options `FORCE_…`, each with its name in parentheses and with its words in the older syntax.
const FORCES: [(CopyForce, &str, &str); 3] = [
    (CopyForce::Quote, "force_quote", "force quote"),
    (CopyForce::NotNull, "force_not_null", "force not null"),
    (CopyForce::Null, "force_null", "force null"),
];

/// Holds the options as the statement gives them.
#[derive(Default)]
struct GivenOptions {
    format: Option<CopyFormat>,
    delimiter: Option<String>,
    null: Option<String>,
    header: Option<bool>,
    quote: Option<String>,
    escape: Option<String>,
    matches_header: bool,
    freezes: Option<bool>,
    charset: Option<Option<Charset>>,
    forced: Vec<(CopyForce, Vec<String>)>,
}

fn invalid_value(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message)
}

fn not_available(message: impl Into<String>) -> SqlError {
    SqlError::new(SqlState::FEATURE_NOT_SUPPORTED, message)
}

fn read_byte(option: &str, value: Option<String>, default: u8) -> SqlResult<u8> {
    match value.as_deref().map(str::as_bytes) {
        None => Ok(default),
        Some([byte]) => Ok(*byte),
        Some(_) => Err(not_available(format!("COPY {option} must be a single one-byte character"))),
    }
}

impl GivenOptions {
    fn set(&mut self, name: &str, value: Option<String>, position: usize) -> SqlResult<()> {
        let text = || value.clone().ok_or_else(|| invalid(format!("{name} requires a parameter"), position));
        let flag = || match value.as_deref().map(str::to_ascii_lowercase).as_deref() {
            None | Some("true" | "on" | "1") => Ok(true),
            Some("false" | "off" | "0") => Ok(false),
            Some("match") if name == "header" => Ok(true),
            Some(_) => Err(invalid(format!("{name} requires a Boolean value"), position)),
        };
        match name {
            "format" => {
                let format = match text()?.as_str() {
                    "text" => CopyFormat::Text,
                    "csv" => CopyFormat::Csv,
                    "binary" => CopyFormat::Binary,
                    other => {
                        return Err(
                            invalid_value(format!("COPY format \"{other}\" not recognized")).at(position)
                        );
                    }
                };
                set_once(&mut self.format, format, position)
            }
            "delimiter" => set_once(&mut self.delimiter, text()?, position),
            "null" => set_once(&mut self.null, text()?, position),
            "header" => {
                self.matches_header = value.as_ref().is_some_and(|value| value.eq_ignore_ascii_case("match"));
                set_once(&mut self.header, flag()?, position)
            }
            "quote" => set_once(&mut self.quote, text()?, position),
            "escape" => set_once(&mut self.escape, text()?, position),
            // `FREEZE` only saves PostgreSQL a later vacuum.
            "freeze" => set_once(&mut self.freezes, flag()?, position),
            "encoding" => {
                let charset = Charset::named(&text()?).map_err(|error| error.at(position))?;
                set_once(&mut self.charset, charset, position)
            }
            _ => Err(invalid(format!("option \"{name}\" not recognized"), position)),
        }
    }

    fn force(&mut self, force: CopyForce, columns: Vec<String>, position: usize) -> SqlResult<()> {
        let mut earlier = self.forced.iter().find(|(known, _)| *known == force).map(drop);
        set_once(&mut earlier, (), position).map(|()| self.forced.push((force, columns)))
    }

    /// Fails if an option does not fit the direction, or needs CSV.
    fn check_direction(&self, is_input: bool) -> SqlResult<()> {
        if self.matches_header && !is_input {
            return Err(not_available("cannot use \"match\" with HEADER in COPY TO"));
        }
        for (force, _) in &self.forced {
            let name = force.name().to_lowercase().replace('_', " ");
            if self.format != Some(CopyFormat::Csv) {
                return Err(not_available(format!("COPY {name} available only in CSV mode")));
            } else if is_input == (*force == CopyForce::Quote) {
                let direction = if is_input { "TO" } else { "FROM" };
                return Err(not_available(format!("COPY {name} only available using COPY {direction}")));
            }
        }
        Ok(())
    }

    fn complete(self, is_input: bool) -> SqlResult<CopyOptions> {
        self.check_direction(is_input)?;
        let format = self.format.unwrap_or(CopyFormat::Text);
        let is_csv = format == CopyFormat::Csv;
        let header = self.header.unwrap_or(false);
        if format == CopyFormat::Binary {
            if self.delimiter.is_some() || self.null.is_some() {
                let option = if self.delimiter.is_some() { "DELIMITER" } else { "NULL" };
                let message = format!("cannot specify {option} in BINARY mode");
                return Err(SqlError::new(SqlState::SYNTAX_ERROR, message));
            }
            if header {
                return Err(not_available("cannot specify HEADER in BINARY mode"));
            }
        }
        if !is_csv && (self.quote.is_some() || self.escape.is_some()) {
            let option = if self.quote.is_some() { "quote" } else { "escape" };
            return Err(not_available(format!("COPY {option} available only in CSV mode")));
        }
        let delimiter = read_byte("delimiter", self.delimiter, if is_csv { b',' } else { b'\t' })?;
        let quote = read_byte("quote", self.quote, b'"')?;
        let escape = read_byte("escape", self.escape, quote)?;
        let null = self.null.unwrap_or_else(|| if is_csv { "" } else { "\\N" }.to_owned());
        // The format `binary` has its texts in the client's encoding.
        let charset = self.charset.flatten().filter(|_| format != CopyFormat::Binary);
        let (matches_header, forced) = (self.matches_header, self.forced);
        let options =
            CopyOptions { format, delimiter, null, header, quote, escape, matches_header, charset, forced };
        check_unambiguous(&options)?;
        Ok(options)
    }
}

/// Rejects options with which a reader could not tell data from separators.
fn check_unambiguous(options: &CopyOptions) -> SqlResult<()> {
    let CopyOptions { delimiter, quote, ref null, .. } = *options;
    let is_csv = options.format == CopyFormat::Csv;
    Err(if matches!(delimiter, b'\r' | b'\n') {
        invalid_value("COPY delimiter cannot be newline or carriage return")
    } else if null.contains(['\r', '\n']) {
        invalid_value("COPY null representation cannot use newline or carriage return")
    } else if !is_csv && matches!(delimiter, b'\\' | b'.' | b'a'..=b'z' | b'0'..=b'9') {
        invalid_value(format!("COPY delimiter cannot be \"{}\"", char::from(delimiter)))
    } else if is_csv && delimiter == quote {
        invalid_value("COPY delimiter and quote must be different")
    } else if null.as_bytes().contains(&delimiter) {
        not_available("COPY delimiter must not appear in the NULL specification")
    } else if is_csv && null.as_bytes().contains(&quote) {
        not_available("CSV quote character must not appear in the NULL specification")
    } else {
        return Ok(());
    })
}

impl Parser<'_> {
    pub(super) fn parse_copy(&mut self) -> SqlResult<Statement> {
        self.expect("copy")?;
        let mut given = GivenOptions::default();
        if self.eat("(") {
            self.refuse_any("COPY of ", &["insert", "update", "delete", "merge"])?;
            let query = self.parse_query()?;
            self.expect_phrase(") to")?;
            let options = self.parse_copy_options(given, false)?;
            return Ok(Statement::CopyTo { query, options, table: None, is_whole_table: false });
        }
        given.format = self.eat("binary").then_some(CopyFormat::Binary);
        let table = self.parse_table_or_topic()?;
        let columns = self.parse_optional_names()?;
        if self.eat("to") {
            let options = self.parse_copy_options(given, false)?;
            let is_whole_table = columns.is_empty();
            return Ok(Statement::CopyTo {
                query: build_table_query(table.clone(), columns),
                table: Some(table),
                options,
                is_whole_table,
            });
        }
        self.expect("from")?;
        let options = self.parse_copy_options(given, true)?;
        let filter = self.eat("where").then(|| self.parse_expr()).transpose()?.map(Box::new);
        Ok(Statement::CopyFrom { table, columns, options, filter })
    }

    /// Parses what follows `FROM` or `TO`. As in PostgreSQL, `STDIN` and `STDOUT` both mean the client.
    fn parse_copy_options(&mut self, mut given: GivenOptions, is_input: bool) -> SqlResult<CopyOptions> {
        if self.is_string_at(0) || self.peek() == "program" {
            return Err(self.unsupported("COPY with a file or a program on the server"));
        }
        if !self.eat("stdin") {
            self.expect("stdout")?;
        }
        if self.eat_clause("using", "delimiters")? || self.eat("delimiters") {
            given.delimiter = Some(self.parse_string()?);
        }
        self.eat("with");
        if self.peek() == "(" {
            self.parse_enclosed_list(|parser| {
                let position = parser.position();
                let name = parser.parse_label()?;
                if let Some((force, ..)) = FORCES.iter().find(|(_, known, _)| *known == name) {
                    let columns = if parser.eat("*") {
                        Vec::new()
                    } else {
                        parser.parse_enclosed_list(Self::parse_name)?
                    };
                    return given.force(*force, columns, position);
                }
                let has_value = !matches!(parser.peek(), "," | ")");
                given.set(&name, if has_value { Some(parser.parse_option_value()?) } else { None }, position)
            })?;
        } else {
            self.parse_copy_keywords(&mut given)?;
        }
        given.complete(is_input)
    }

    /// Parses the older syntax of the options, which has no parentheses and no commas.
    fn parse_copy_keywords(&mut self, given: &mut GivenOptions) -> SqlResult<()> {
        loop {
            let position = self.position();
            match self.peek() {
                "binary" | "csv" => given.set("format", Some(self.advance().to_owned()), position)?,
                "header" | "freeze" => given.set(self.advance(), None, position)?,
                "delimiter" | "null" | "quote" | "escape" | "encoding" => {
                    let name = self.advance();
                    self.eat("as");
                    given.set(name, Some(self.parse_string()?), position)?;
                }
                _ => {
                    let Some((force, ..)) = FORCES.iter().find(|(.., words)| self.eat_phrase(words)) else {
                        return Ok(());
                    };
                    let columns = if self.eat("*") { Vec::new() } else { self.parse_list(Self::parse_name)? };
                    given.force(*force, columns, position)?;
                }
            }
        }
    }
}
