//! Classifies keywords, for the parser and for quoting.

/// Says where a word may stand without quotes. The classes are those of `pg_get_keywords()`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum WordClass {
    /// Names anything. Unreserved keywords are in this class too.
    Plain,
    /// Names a column or a table, but no function or type.
    ColumnName,
    /// Names a function or a type, but no column or table.
    FunctionName,
    Reserved,
}

/// Returns the class of a word in lower case.
pub fn classify_word(word: &str) -> WordClass {
    match word {
        "all" | "analyse" | "analyze" | "and" | "any" | "array" | "as" | "asc" | "asymmetric" | "both"
        | "case" | "cast" | "check" | "collate" | "column" | "constraint" | "create" | "current_catalog"
        | "current_date" | "current_role" | "current_time" | "current_timestamp" | "current_user"
        | "default" | "deferrable" | "desc" | "distinct" | "do" | "else" | "end" | "except" | "false"
        | "fetch" | "for" | "foreign" | "from" | "grant" | "group" | "having" | "in" | "initially"
        | "intersect" | "into" | "lateral" | "leading" | "limit" | "localtime" | "localtimestamp" | "not"
        | "null" | "offset" | "on" | "only" | "or" | "order" | "placing" | "primary" | "references"
        | "returning" | "select" | "session_user" | "some" | "symmetric" | "table" | "then" | "to"
        | "trailing" | "true" | "union" | "unique" | "user" | "using" | "variadic" | "when" | "where"
        | "window" | "with" => WordClass::Reserved,
        "authorization" | "binary" | "collation" | "concurrently" | "cross" | "current_schema" | "freeze"
        | "full" | "ilike" | "inner" | "is" | "isnull" | "join" | "left" | "like" | "natural" | "notnull"
        | "outer" | "overlaps" | "right" | "similar" | "tablesample" | "verbose" => WordClass::FunctionName,
        "between" | "bigint" | "bit" | "boolean" | "char" | "character" | "coalesce" | "dec" | "decimal"
        | "exists" | "extract" | "float" | "greatest" | "grouping" | "inout" | "int" | "integer"
        | "interval" | "least" | "national" | "nchar" | "none" | "normalize" | "nullif" | "numeric"
        | "out" | "overlay" | "position" | "precision" | "real" | "row" | "setof" | "smallint"
        | "substring" | "time" | "timestamp" | "treat" | "trim" | "values" | "varchar" | "xmlattributes"
        | "xmlconcat" | "xmlelement" | "xmlexists" | "xmlforest" | "xmlnamespaces" | "xmlparse" | "xmlpi"
        | "xmlroot" | "xmlserialize" | "xmltable" => WordClass::ColumnName,
        _ => WordClass::Plain,
    }
}

/// Returns true if the word can name a result column only after `AS`.
#[rustfmt::skip]
pub fn needs_as(word: &str) -> bool {
    matches!(
        word,
        "array" | "as" | "char" | "character" | "create" | "day" | "except" | "fetch" | "filter" | "for"
        | "from" | "grant" | "group" | "having" | "hour" | "intersect" | "into" | "isnull" | "limit"
        | "minute" | "month" | "notnull" | "offset" | "on" | "order" | "over" | "overlaps" | "precision"
        | "returning" | "second" | "to" | "union" | "varying" | "where" | "window" | "with" | "within"
        | "without" | "year"
    )
}
