//! The paths from a variable to the values whose sizes a schema bounds.
//!
//! cel-go extends paths with Go's `append`, so two extensions of one path share storage unless its length is a power
//! of two, and the later overwrites the earlier. In `self.a.all(x, x.b.all(y, y == x.c))` the inner loop is thus
//! bounded by the size of `x.c`. The estimates that Kubernetes enforces depend on this, so it is reproduced.

#[derive(Clone, Copy, Default)]
pub(super) struct Path {
    buffer: usize,
    length: usize,
}

#[derive(Default)]
pub(super) struct Paths<'e> {
    buffers: Vec<Vec<&'e str>>,
}

impl<'e> Paths<'e> {
    pub(super) fn steps(&self, path: Path) -> &[&'e str] {
        if path.length == 0 {
            &[]
        } else {
            &self.buffers[path.buffer][..path.length]
        }
    }

    pub(super) fn extend(&mut self, mut path: Path, step: &'e str) -> Path {
        if path.length == 0 || path.length.is_power_of_two() {
            let mut grown = self.steps(path).to_vec();
            grown.resize((2 * path.length).max(1), "");
            path.buffer = self.buffers.len();
            self.buffers.push(grown);
        }
        self.buffers[path.buffer][path.length] = step;
        Path {
            length: path.length + 1,
            ..path
        }
    }
}
