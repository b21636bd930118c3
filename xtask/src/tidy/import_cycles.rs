//! Finds modules of a crate that import each other in a cycle. None of them can be understood without the others.
//!
//! A module counts together with its submodules. Only paths that begin with `crate::` are imports here, and tests are
//! left out. A name that `lib.rs` re-exports counts for the module that defines it.

use std::collections::{BTreeMap, BTreeSet};

use super::sources::{Package, Sources};

/// The file that lists the cycles that are left. Each line contains the folder of a crate and the modules of a cycle.
const KNOWN_CYCLES: &str = "xtask/import_cycles.txt";

/// Modules that only tests and fuzzers use.
const TEST_MODULES: [&str; 2] = ["testing", "fuzzing"];

/// For each module, the modules that it imports.
type Imports<'s> = BTreeMap<&'s str, BTreeSet<String>>;

/// Checks that the product has exactly the import cycles in [`KNOWN_CYCLES`]. A listed cycle that no longer exists is a
/// violation too.
pub(super) fn cycles(sources: &Sources) -> Vec<String> {
    let text = sources.file(KNOWN_CYCLES).map_or("", |file| &file.text);
    let known: BTreeSet<&str> =
        text.lines().filter(|line| !line.is_empty() && !line.starts_with('#')).collect();
    let found = describe_all(sources);
    let is_found = |line: &str| found.iter().any(|(cycle, _)| cycle == line);
    let new = found.iter().filter(|(cycle, _)| !known.contains(cycle.as_str()));
    let new = new.map(|(cycle, lines)| format!("{cycle} import each other ({lines} lines)"));
    let gone = known.iter().filter(|line| !is_found(line));
    new.chain(gone.map(|line| format!("{KNOWN_CYCLES}: this is no longer a cycle: {line}"))).collect()
}

/// Returns each cycle of the product as `FOLDER: MODULE MODULE...`, with the number of its lines of code.
pub(super) fn describe_all(sources: &Sources) -> Vec<(String, usize)> {
    let mut all = Vec::new();
    for package in sources.packages().filter(|package| super::layers::is_product(*package)) {
        let (imports, lines) = read_modules(sources, package);
        for cycle in find_cycles(&imports) {
            let size = cycle.iter().map(|module| lines[module]).sum();
            all.push((format!("{}: {}", package.folder, cycle.join(" ")), size));
        }
    }
    all
}

/// Returns what each module of a crate imports, and the number of its lines of code.
fn read_modules<'s>(sources: &'s Sources, package: Package<'_>) -> (Imports<'s>, BTreeMap<&'s str, usize>) {
    let (mut imports, mut lines) = (Imports::new(), BTreeMap::new());
    let folder = format!("{}/src/", package.folder);
    let exported = reexports(sources.file(&format!("{folder}lib.rs")).map_or("", |file| &file.text));
    let resolve = |name: String| exported.get(&*name).map_or(name, |module| (*module).to_owned());
    for file in sources.rust() {
        let Some(module) = file.path.strip_prefix(&folder).and_then(|path| path.split(['/', '.']).next())
        else {
            continue;
        };
        if TEST_MODULES.contains(&module) {
            continue;
        }
        let code: Vec<&str> = file.shipped().map(|(_, code)| code).collect();
        *lines.entry(module).or_default() += code.len();
        imports.entry(module).or_default().extend(imported_names(&code.join(" ")).into_iter().map(resolve));
    }
    (imports, lines)
}

/// Returns the module of each name that the root of a crate imports.
fn reexports(root: &str) -> BTreeMap<&str, &str> {
    let is_separator = |letter: char| !letter.is_alphanumeric() && letter != '_';
    let starts = ["\nuse ", "\npub use ", "\npub(crate) use "];
    let mut exported = BTreeMap::new();
    for tree in starts.into_iter().flat_map(|start| root.split(start).skip(1)) {
        let tree = tree.split(';').next().unwrap_or_default();
        let tree = tree.trim_start_matches("crate::").trim_start_matches("self::").trim_start_matches('{');
        let (mut module, mut depth) = ("", 0);
        for path in tree.split(',') {
            let mut names = path.split(is_separator).filter(|name| !name.is_empty());
            if depth == 0 {
                module = names.next().unwrap_or_default();
            }
            exported.extend(names.next_back().map(|name| (name, module)));
            depth = (depth + path.matches('{').count()).saturating_sub(path.matches('}').count());
        }
    }
    // A function may have the name of a module.
    exported.retain(|name, _| !root.contains(&format!("mod {name};")));
    exported
}

/// Returns the first name of each path that begins with `crate::`.
fn imported_names(code: &str) -> Vec<String> {
    let first_name = |path: &str| -> String {
        path.trim_start().chars().take_while(|letter| letter.is_alphanumeric() || *letter == '_').collect()
    };
    let mut names = Vec::new();
    for path in code.split("crate::").skip(1) {
        names.push(first_name(path));
        let mut depth = 0;
        for (at, letter) in path.char_indices() {
            depth += i32::from(letter == '{') - i32::from(letter == '}');
            match (depth, letter) {
                (..=0, _) => break,
                (1, '{' | ',') => names.push(first_name(&path[at + 1..])),
                _ => {}
            }
        }
    }
    names.retain(|name| !name.is_empty());
    names
}

/// Returns the sets of several modules in which each one reaches all others. Each set is sorted.
fn find_cycles<'s>(imports: &Imports<'s>) -> BTreeSet<Vec<&'s str>> {
    let reached: BTreeMap<&str, _> =
        imports.keys().map(|module| (*module, reached_from(imports, module))).collect();
    let cycle_of = |module: &&str| -> Vec<&'s str> {
        reached[module].iter().copied().filter(|other| reached[other].contains(module)).collect()
    };
    imports.keys().map(cycle_of).filter(|cycle| cycle.len() > 1).collect()
}

/// Returns the modules that `start` imports, directly or through others.
fn reached_from<'s>(imports: &Imports<'s>, start: &str) -> BTreeSet<&'s str> {
    let (mut reached, mut next) = (BTreeSet::new(), vec![&imports[start]]);
    while let Some(names) = next.pop() {
        for (module, further) in names.iter().filter_map(|name| imports.get_key_value(name.as_str())) {
            if reached.insert(*module) {
                next.push(further);
            }
        }
    }
    reached
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_first_name_of_a_path_counts() {
        let code = "use crate::{a::{b, c}, D, e::f,}; use std::{x, y}; crate::g::h(i, j);";
        assert_eq!(imported_names(code), ["a", "D", "e", "g"]);
    }

    #[test]
    fn a_reexported_name_belongs_to_its_module() {
        let root = "mod f;\npub use a::{A, x::{B as C}};\npub use self::{\nd::D, e::{E, f},\n};";
        assert_eq!(reexports(root), [("A", "a"), ("C", "a"), ("D", "d"), ("E", "e")].into());
    }

    #[test]
    fn modules_that_only_use_a_cycle_are_not_part_of_it() {
        let uses = [("a", "b"), ("b", "c d"), ("c", "a Type"), ("d", "d"), ("e", "a f"), ("f", "e")];
        let imports =
            uses.map(|(module, names)| (module, names.split(' ').map(str::to_owned).collect())).into();
        assert_eq!(find_cycles(&imports), [vec!["a", "b", "c"], vec!["e", "f"]].into());
    }
}
