"""Splits a script of psql into the statements that psql would send."""

import re
from pathlib import Path
from typing import NamedTuple

TOKEN = re.compile(
    r"""--[^\n]*|/\*.*?\*/|[eE]'(?:[^'\\]|\\.|'')*'|'(?:[^']|'')*'|"(?:[^"]|"")*"|(\$\w*\$)(?<!\d\$).*?\1"""
    r"""|::|:'\w+'|:"\w+"|:[a-zA-Z_]\w*|\\;|\\[^\n]*|[\w$]+|.""",
    re.DOTALL,
)
ARGUMENT = re.compile(r"'((?:[^']|'')*)'|:(\w+)|(\S+)")
COPY_FILE = re.compile(r"(?is)^(\s*copy\b.*?\bfrom\s+)'(/[^']*)'")
COPY_INPUT = re.compile(r"(?is)^\s*copy\b.*\bfrom\s+stdin")


class Statement(NamedTuple):
    """Holds the text of a statement, and the data for its `COPY FROM`. An empty text stands for a new connection."""

    line: int
    text: str
    data: bytes = b""


def statements(path, variables):
    """Yields the statements of a script. Leaves out those that use a variable which only a query could set."""
    script = path.read_text(errors="surrogateescape")
    position, parts, depth, start = 0, [], 0, 0
    while token := TOKEN.match(script, position):
        text, position = token.group(), token.end()
        is_end = (text == ";" and depth <= 0) or text.startswith("\\g") and not text.startswith("\\getenv")
        if text.startswith(("--", "/*")) or (not parts and text.isspace()):
            continue
        if text.startswith("\\") and text != "\\;" and not is_end:
            name, *arguments = [quoted or variables.get(name, word) for quoted, name, word in ARGUMENT.findall(text)]
            if name == "\\set" and arguments:
                variables[arguments[0]] = "".join(arguments[1:])
            elif name == "\\c":
                yield Statement(script.count("\n", 0, position) + 1, "")
            continue
        if not parts:
            start = position
        if not is_end:
            parts.append(substitute(text, variables))
            depth += nesting(text.lower(), parts)
            continue
        statement, data = "".join(part or "" for part in parts).strip(), b""
        if file := COPY_FILE.match(statement):
            if Path(file[2]).is_file():
                statement, data = file[1] + "STDIN" + statement[file.end() :], Path(file[2]).read_bytes()
        elif COPY_INPUT.match(statement):
            data, position = inline_data(script, position)
        if statement and None not in parts:
            yield Statement(script.count("\n", 0, start) + 1, statement, data)
        parts, depth = [], 0


def substitute(token, variables):
    """Replaces a variable by its value. Returns `None` for a quoted variable without a value."""
    if token.startswith((":'", ':"')) and len(token) > 3:
        value = variables.get(token[2:-1])
        return None if value is None else token[1] + value.replace(token[1], 2 * token[1]) + token[1]
    if token.startswith(":") and token[1:] in variables:
        return variables[token[1:]]
    return ";" if token == "\\;" else token


def nesting(word, parts):
    """Returns by how much a word changes the depth of parentheses and of `BEGIN ATOMIC` blocks."""
    if word in ("(", ")"):
        return 1 if word == "(" else -1
    if word in ("atomic", "case", "end") and any(part and part.lower() == "atomic" for part in parts):
        return -1 if word == "end" else 1
    return 0


def inline_data(script, position):
    """Returns the rows after a `COPY FROM STDIN`, and the position after them. A `COPY` that must fail has no rows."""
    start = script.find("\n", position) + 1
    end = re.compile(r"(?m)^\\\.$").search(script, start)
    if not end or re.search(r"(?im)^copy\b.*;", script[start : end.start()]):
        return b"", position
    return script[start : end.start()].encode(errors="surrogateescape"), end.end()
