//! Static bounds of the cost of an expression.
//!
//! These estimates decide whether a CRD is accepted, so they equal cel-go's even where those are too low or too high.

mod bounds;
mod calls;
mod paths;

use bounds::Bounds;
pub(crate) use bounds::CostEstimate;
use paths::{Path, Paths};

use crate::library::literals::Shape;
use crate::syntax::{ACCUMULATOR, Expr, Kind};
use crate::types::Type;

pub(crate) fn estimate(expr: &Expr, max_size: &dyn Fn(&[&str]) -> Option<u64>) -> CostEstimate {
    Estimator {
        max_size,
        paths: Paths::default(),
        locals: Vec::new(),
    }
    .estimate(expr)
    .cost
}

struct Estimator<'e, 'f> {
    max_size: &'f dyn Fn(&[&str]) -> Option<u64>,
    paths: Paths<'e>,
    locals: Vec<(&'e str, Origin)>,
}

/// What is known about an expression.
struct Estimate<'e> {
    expr: &'e Expr,
    cost: Bounds,
    /// The size, once it is derived or looked up.
    size: Option<Bounds>,
    origin: Origin,
}

/// What a variable inherits from the value that it is bound to.
#[derive(Clone, Copy, Default)]
struct Origin {
    path: Path,
    /// The size to assume if neither the path nor the type gives one.
    fallback_size: Option<Bounds>,
    entries: Option<Entries>,
}

/// The sizes of what a literal contains.
#[derive(Clone, Copy)]
struct Entries {
    is_list: bool,
    keys: Bounds,
    values: Bounds,
}

impl<'e> Estimator<'e, '_> {
    fn estimate(&mut self, expr: &'e Expr) -> Estimate<'e> {
        let mut node = Estimate {
            expr,
            cost: Bounds::exactly(0),
            size: None,
            origin: Origin::default(),
        };
        match &expr.kind {
            Kind::Literal(value) => {
                node.size = Some(Bounds::exactly(value.size().map_or(1, |size| size as u64)))
            }
            Kind::Ident(name) => self.ident(name, &mut node),
            Kind::Select(field) => self.select(field, &mut node),
            Kind::Has(_) => node.cost = self.estimate(&expr.children[0]).cost,
            Kind::Call { .. } => self.call(&mut node),
            Kind::List | Kind::Map | Kind::Struct { .. } => self.literal(&mut node),
            Kind::Fold { variables } => self.fold(variables, &mut node),
            Kind::Bind(variable) => self.bind(variable, &mut node),
            Kind::Invalid => {}
        }
        node
    }

    fn ident(&mut self, name: &'e str, node: &mut Estimate<'e>) {
        node.cost = Bounds::exactly(1);
        match self.locals.iter().rfind(|(local, _)| *local == name) {
            Some((_, origin)) => node.origin = *origin,
            None => {
                node.origin.path = self
                    .paths
                    .extend(Path::default(), name.trim_start_matches('.'))
            }
        }
    }

    fn select(&mut self, field: &'e str, node: &mut Estimate<'e>) {
        let operand = self.estimate(&node.expr.children[0]);
        node.cost =
            operand.cost + u64::from(matches!(operand.expr.ty, Type::Map(..) | Type::Object(_)));
        node.origin.path = self.paths.extend(operand.origin.path, field);
    }

    fn literal(&mut self, node: &mut Estimate<'e>) {
        let (shape, stride) = match &node.expr.kind {
            Kind::List => (Shape::List, 1),
            Kind::Map => (Shape::Map, 2),
            _ => (Shape::Struct("".into()), 1),
        };
        node.cost = Bounds::exactly(shape.cost());
        let mut sizes: [Option<Bounds>; 2] = [None; 2];
        for entry in node.expr.children.chunks(stride) {
            let parts: Vec<Estimate<'e>> = entry.iter().map(|part| self.estimate(part)).collect();
            for (mut part, so_far) in parts.into_iter().zip(&mut sizes) {
                let size = self.size_or_unknown(&mut part);
                node.cost = node.cost + part.cost;
                *so_far = Some(so_far.map_or(size, |so_far| so_far.union(size)));
            }
        }
        let [first, second] = sizes.map(|size| size.unwrap_or(Bounds::exactly(0)));
        node.origin.entries = match shape {
            Shape::List => Some(Entries {
                is_list: true,
                keys: Bounds::exactly(1),
                values: first,
            }),
            Shape::Map => Some(Entries {
                is_list: false,
                keys: first,
                values: second,
            }),
            Shape::Struct(_) => return,
        };
        node.size = Some(Bounds::exactly((node.expr.children.len() / stride) as u64));
    }

    fn fold(&mut self, variables: &'e [String], node: &mut Estimate<'e>) {
        let children = &node.expr.children;
        let mut range = self.estimate(&children[0]);
        let mut initial = self.estimate(&children[1]);
        let outer = self.locals.len();
        self.declare(ACCUMULATOR, &mut initial);
        self.declare_loop_variables(variables, &range);
        let condition = self.estimate(&children[2]);
        let step = self.estimate(&children[3]);
        let result = self.estimate(&children[4]);
        self.locals.truncate(outer);
        let iterations = self.size_or_unknown(&mut range);
        node.cost =
            range.cost + initial.cost + result.cost + iterations * (condition.cost + step.cost);
        if initial.expr.literal().is_some() {
            node.size = initial.size;
        } else {
            (node.size, node.origin.entries) = (Some(iterations), step.origin.entries);
        }
    }

    fn declare_loop_variables(&mut self, variables: &'e [String], range: &Estimate<'e>) {
        let entries = range.origin.entries;
        let (keys, values) = (
            entries.map(|entries| entries.keys),
            entries.map(|entries| entries.values),
        );
        let roles = match entries.map_or(matches!(range.expr.ty, Type::List(_)), |entries| {
            entries.is_list
        }) {
            true if variables.len() == 1 => [("@items", values); 2],
            true => [("@indices", keys), ("@items", values)],
            false => [("@keys", keys), ("@values", values)],
        };
        for (variable, (step, fallback_size)) in variables.iter().zip(roles) {
            let path = self.paths.extend(range.origin.path, step);
            self.locals.push((
                variable,
                Origin {
                    path,
                    fallback_size,
                    entries: None,
                },
            ));
        }
    }

    fn bind(&mut self, variable: &'e str, node: &mut Estimate<'e>) {
        let mut value = self.estimate(&node.expr.children[0]);
        self.declare(variable, &mut value);
        let mut body = self.estimate(&node.expr.children[1]);
        self.locals.pop();
        // cel-go binds by a loop over an empty list, and counts that list.
        node.cost = value.cost + body.cost + Shape::List.cost();
        if matches!(&body.expr.kind, Kind::Ident(name) if name == variable) {
            // Out of scope by now, the variable has kept its path and nothing else.
            body.origin = Origin {
                path: body.origin.path,
                ..Origin::default()
            };
        }
        (node.size, node.origin.entries) = (self.size(&mut body), body.origin.entries);
    }

    fn declare(&mut self, name: &'e str, value: &mut Estimate<'e>) {
        let fallback_size = self.size(value);
        self.locals.push((
            name,
            Origin {
                fallback_size,
                ..value.origin
            },
        ));
    }

    fn size(&self, node: &mut Estimate<'e>) -> Option<Bounds> {
        node.size = node
            .size
            .or_else(|| self.look_up(self.paths.steps(node.origin.path)));
        node.size
            .or(is_scalar(&node.expr.ty).then_some(Bounds::exactly(1)))
            .or(node.origin.fallback_size)
    }

    fn size_or_unknown(&self, node: &mut Estimate<'e>) -> Bounds {
        self.size(node).unwrap_or(Bounds::UNKNOWN)
    }

    fn look_up(&self, path: &[&str]) -> Option<Bounds> {
        if path.is_empty() {
            None
        } else {
            (self.max_size)(path).map(Bounds::up_to)
        }
    }
}

impl Entries {
    fn union(left: Option<Self>, right: Option<Self>) -> Option<Self> {
        let (left, right) = (left?, right?);
        Some(Self {
            keys: left.keys.union(right.keys),
            values: left.values.union(right.values),
            ..left
        })
    }
}

fn is_scalar(ty: &Type) -> bool {
    match ty {
        Type::Optional(inner) | Type::Wrapper(inner) => is_scalar(inner),
        _ => matches!(
            ty,
            Type::Bool | Type::Int | Type::Uint | Type::Double | Type::Duration | Type::Timestamp
        ),
    }
}
