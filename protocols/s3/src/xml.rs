//! Reads the XML of requests into a small tree, and writes that of responses.

use std::fmt::{Display, Write};

use quick_xml::{Reader, escape::unescape, events::Event};

use crate::error::{Outcome, malformed_xml};

/// Maximum nesting of elements.
const MAX_DEPTH: usize = 8;
/// Maximum number of elements. The completion of 10,000 parts with checksums has 40,001.
const MAX_ELEMENTS: usize = 50_000;

const DECLARATION: &str = "<?xml version=\"1.0\" encoding=\"UTF-8\"?>\n";
const NAMESPACE: &str = "http://s3.amazonaws.com/doc/2006-03-01/";

/// An element, without its attributes.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct Element {
    pub(crate) name: String,
    /// The text directly in the element, with all its spaces.
    pub(crate) text: String,
    pub(crate) children: Vec<Element>,
}

impl Element {
    /// Reads a document and returns its root. Entities that a document defines are errors.
    pub(crate) fn parse(document: &[u8]) -> Outcome<Element> {
        parse(std::str::from_utf8(document).map_err(|_| malformed_xml())?).ok_or_else(malformed_xml)
    }

    pub(crate) fn all(&self, name: &str) -> impl Iterator<Item = &Element> {
        self.children.iter().filter(move |child| child.name == name)
    }

    pub(crate) fn child(&self, name: &str) -> Option<&Element> {
        self.children.iter().find(|child| child.name == name)
    }

    pub(crate) fn text_of(&self, name: &str) -> Option<&str> {
        self.child(name).map(|child| child.text.as_str())
    }

    pub(crate) fn required(&self, name: &str) -> Outcome<&str> {
        self.text_of(name).ok_or_else(malformed_xml)
    }

    /// Reads the text of a child as a number or a truth value.
    pub(crate) fn value<T: std::str::FromStr>(&self, name: &str) -> Outcome<Option<T>> {
        self.text_of(name).map(|text| text.trim().parse().map_err(|_| malformed_xml())).transpose()
    }

    /// Fails if there is a child with another name. A setting must not seem to have an effect that it has not.
    pub(crate) fn allow_only(&self, names: &[&str]) -> Outcome<()> {
        if self.children.iter().all(|child| names.contains(&child.name.as_str())) {
            Ok(())
        } else {
            Err(malformed_xml())
        }
    }
}

fn parse(document: &str) -> Option<Element> {
    let (mut reader, mut open, mut count) = (Reader::from_str(document), vec![Element::default()], 0);
    reader.config_mut().expand_empty_elements = true;
    loop {
        match reader.read_event().ok()? {
            Event::Start(_) if open.len() > MAX_DEPTH || count == MAX_ELEMENTS => return None,
            Event::Start(start) => {
                count += 1;
                let name = String::from_utf8(start.local_name().as_ref().to_vec()).ok()?;
                open.push(Element { name, ..Element::default() });
            }
            Event::End(_) => {
                let closed = open.pop()?;
                open.last_mut()?.children.push(closed);
            }
            Event::Text(text) => open.last_mut()?.text += &text.decode().ok()?,
            Event::CData(text) => open.last_mut()?.text += &text.decode().ok()?,
            Event::GeneralRef(name) => {
                open.last_mut()?.text += &unescape(&format!("&{};", name.decode().ok()?)).ok()?
            }
            Event::DocType(_) => return None,
            Event::Eof => {
                let [mut outside] = <[Element; 1]>::try_from(open).ok()?;
                return outside.children.pop().filter(|_| outside.children.is_empty());
            }
            _ => {}
        }
    }
}

/// Writes a document.
pub(crate) struct Xml {
    text: String,
    root: &'static str,
}

impl Xml {
    /// Begins a document. Errors have no namespace, because some clients would not recognize them.
    pub(crate) fn new(root: &'static str) -> Xml {
        let namespace = if root == "Error" { String::new() } else { format!(" xmlns=\"{NAMESPACE}\"") };
        Xml { text: format!("{DECLARATION}<{root}{namespace}>"), root }
    }

    /// Adds an element with text.
    pub(crate) fn add(&mut self, name: &str, value: impl Display) -> &mut Xml {
        self.nest(name, |xml| _ = xml.text(value))
    }

    pub(crate) fn add_some(&mut self, name: &str, value: Option<impl Display>) -> &mut Xml {
        match value {
            Some(value) => self.add(name, value),
            None => self,
        }
    }

    /// Adds an element whose content `fill` writes. `tag` is the name, and may go on with attributes.
    pub(crate) fn nest(&mut self, tag: &str, fill: impl FnOnce(&mut Xml)) -> &mut Xml {
        self.text.extend(["<", tag, ">"]);
        fill(self);
        self.text.extend(["</", tag.split_once(' ').map_or(tag, |(name, _)| name), ">"]);
        self
    }

    pub(crate) fn text(&mut self, value: impl Display) -> &mut Xml {
        // Writing to a string cannot fail.
        let _ = write!(Escaping(&mut self.text), "{value}");
        self
    }

    /// Adds the children of `element`.
    pub(crate) fn copy(&mut self, element: &Element) -> &mut Xml {
        for child in &element.children {
            self.nest(&child.name, |xml| {
                _ = if child.children.is_empty() { xml.text(&child.text) } else { xml.copy(child) }
            });
        }
        self
    }

    pub(crate) fn finish(&mut self) -> String {
        self.text.extend(["</", self.root, ">"]);
        std::mem::take(&mut self.text)
    }
}

struct Escaping<'a>(&'a mut String);

impl Write for Escaping<'_> {
    fn write_str(&mut self, mut text: &str) -> std::fmt::Result {
        while let Some(at) = text.bytes().position(|byte| byte < b' ' || b"&<>\"".contains(&byte)) {
            self.0.push_str(&text[..at]);
            match text.as_bytes()[at] {
                b'&' => self.0.push_str("&amp;"),
                b'<' => self.0.push_str("&lt;"),
                b'>' => self.0.push_str("&gt;"),
                b'"' => self.0.push_str("&quot;"),
                control => write!(self.0, "&#x{control:x};")?,
            }
            text = &text[at + 1..];
        }
        self.0.push_str(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used)]

    use super::*;

    #[test]
    fn a_key_keeps_its_spaces_and_special_characters() {
        let key = " a&b <\"é\">\r\n ";
        let root = Element::parse(Xml::new("Delete").add("Key", key).finish().as_bytes()).unwrap();
        assert_eq!((root.name.as_str(), root.text_of("Key")), ("Delete", Some(key)));
    }

    #[test]
    fn deep_long_and_broken_documents_are_refused() {
        let deep = "<a>".repeat(MAX_DEPTH + 1) + &"</a>".repeat(MAX_DEPTH + 1);
        let long = format!("<a>{}</a>", "<b/>".repeat(MAX_ELEMENTS));
        for document in [&deep[..], &long, "", "<a>", "<a></b>", "<a/><b/>", "<a>&x;</a>", "<!DOCTYPE a><a/>"]
        {
            assert_eq!(Element::parse(document.as_bytes()), Err(malformed_xml()), "{document:.40}");
        }
    }
}
