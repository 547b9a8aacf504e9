//! Random expressions from the typed grammar in `grammar.txt`.

use std::collections::HashMap;
use std::sync::LazyLock;

use rand::rngs::StdRng;
use rand::seq::IndexedRandom;
use rand::{Rng, SeedableRng};

/// The alternatives of each section.
static GRAMMAR: LazyLock<HashMap<&str, Vec<&str>>> = LazyLock::new(|| {
    let mut sections = HashMap::<&str, Vec<&str>>::new();
    let mut section = "";
    for line in include_str!("grammar.txt")
        .lines()
        .filter(|line| !line.is_empty() && !line.starts_with("//"))
    {
        match line.strip_prefix("  ") {
            Some(alternatives) => sections
                .entry(section)
                .or_default()
                .extend(alternatives.split(" ¦ ")),
            None => section = line,
        }
    }
    sections
});

/// How faulty an expression may be.
#[derive(Clone, Copy)]
pub(crate) enum Faults {
    /// A third of the expressions have operands of the wrong type or of type `dyn`.
    Types,
    /// A character is inserted or removed.
    Syntax,
}

/// The same seed and index give the same expression.
pub(crate) fn expression(seed: u64, index: u64, faults: Faults) -> String {
    let mut rng = StdRng::seed_from_u64((seed << 32) | index);
    let fault_rate = if rng.random_ratio(1, 3) { 0.15 } else { 0.0 };
    let mut generator = Generator {
        rng,
        fault_rate,
        scope: Vec::new(),
    };
    let ty = generator.any_type();
    let depth = generator.rng.random_range(1..=4);
    let text = generator.of_type(&ty, depth);
    match faults {
        Faults::Types => text,
        Faults::Syntax => generator.damage(&text),
    }
}

struct Generator {
    rng: StdRng,
    fault_rate: f64,
    /// The types of the variables `v0`, `v1` and so on.
    scope: Vec<String>,
}

impl Generator {
    fn any_type(&mut self) -> String {
        let container = self
            .pick(&["containers".to_owned()])
            .trim_start_matches('-');
        let element = if container.is_empty() {
            self.pick(&["types".to_owned()]).to_owned()
        } else {
            self.any_type()
        };
        format!("{container}{element}")
    }

    fn of_type(&mut self, ty: &str, depth: u32) -> String {
        let variables: Vec<usize> = (0..self.scope.len())
            .filter(|index| self.scope[*index] == ty)
            .collect();
        if let Some(index) = variables
            .choose(&mut self.rng)
            .filter(|_| self.rng.random_ratio(1, 2))
        {
            return format!("v{index}");
        }
        if !GRAMMAR.contains_key(format!("{ty} leaves").as_str()) && !ty.contains('_') {
            let token = self.pick(&[ty.to_owned()]);
            return self.fill(token, "", depth);
        }
        let (container, element) = ty.split_once('_').unwrap_or(("", ty));
        let generic = format!("{container}_T");
        let (sections, parameter) = match depth {
            1.. if self.rng.random_ratio(1, 4) => (vec!["T".to_owned()], ty),
            1.. => (vec![ty.to_owned(), generic], element),
            0 => (
                vec![format!("{ty} leaves"), format!("{generic} leaves")],
                element,
            ),
        };
        let template = self.pick(&sections);
        self.fill(template, parameter, depth.saturating_sub(1))
    }

    fn fill(&mut self, template: &str, parameter: &str, depth: u32) -> String {
        let (other, outer) = (self.any_type(), self.scope.len());
        let mut text = String::new();
        let mut rest = template;
        while let Some(at) = rest.find(['#', '§']) {
            text.push_str(&rest[..at]);
            let hole = rest[at..].trim_start_matches(['#', '§']);
            let end = hole
                .find(|c: char| !c.is_ascii_alphabetic() && c != '_')
                .unwrap_or(hole.len());
            let ty = hole[..end].replace('U', &other).replace('T', parameter);
            if rest[at..].starts_with('§') {
                text.push_str(&format!("v{}", self.scope.len()));
                self.scope.push(ty);
            } else {
                text.push_str(&self.operand(&ty, depth));
            }
            rest = &hole[end..];
        }
        self.scope.truncate(outer);
        (text + rest).replace('♯', "#").replace('∅', "")
    }

    fn operand(&mut self, ty: &str, depth: u32) -> String {
        let depth = if self.rng.random_ratio(1, 4) {
            0
        } else {
            depth
        };
        let is_expression =
            ty.contains('_') || GRAMMAR.contains_key(format!("{ty} leaves").as_str());
        if !is_expression || !self.rng.random_bool(self.fault_rate) {
            return self.of_type(ty, depth);
        }
        let other = self.any_type();
        match self.rng.random_range(0..4) {
            0 => self.of_type(&other, depth),
            1 => format!("dyn({})", self.of_type(&other, depth)),
            _ => format!("dyn({})", self.of_type(ty, depth)),
        }
    }

    fn pick(&mut self, sections: &[String]) -> &'static str {
        let alternatives: Vec<&str> = sections
            .iter()
            .filter_map(|section| GRAMMAR.get(section.as_str()))
            .flatten()
            .copied()
            .collect();
        alternatives
            .choose(&mut self.rng)
            .unwrap_or_else(|| panic!("the grammar has none of {sections:?}"))
    }

    fn damage(&mut self, text: &str) -> String {
        let mut characters: Vec<char> = text.chars().collect();
        let at = self.rng.random_range(0..characters.len());
        match self.rng.random_range(0..5) {
            0 => characters.truncate(at),
            1 | 2 => drop(characters.remove(at)),
            _ => characters.insert(
                at,
                (*b"()[]{}.,?:!-+*=&|<'\"\\`$ \na1"
                    .choose(&mut self.rng)
                    .expect("not empty"))
                .into(),
            ),
        }
        characters.into_iter().collect()
    }
}
