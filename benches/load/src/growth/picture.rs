//! SVG line chart of a sweep: two series on logarithmic axes.

use std::ops::Range;

use anyhow::anyhow;
use plotters::prelude::{
    BLACK, ChartBuilder, IntoDrawingArea as _, IntoLogRange as _, LineSeries, PathElement,
    RGBColor, SVGBackend, SeriesLabelPosition, WHITE,
};

/// In pixels.
const SIZE: (u32, u32) = (560, 320);
/// Readable on white, and apart for those who do not tell red from green.
const COLOURS: [RGBColor; 2] = [RGBColor(0, 90, 180), RGBColor(220, 120, 0)];

/// What one side showed.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Line {
    pub(super) name: &'static str,
    /// Both above zero.
    pub(super) points: Vec<(f64, f64)>,
}

/// A chart of one sweep.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Picture {
    pub(super) title: String,
    /// What the horizontal axis counts.
    pub(super) across: String,
    /// What the vertical axis counts.
    pub(super) up: String,
    pub(super) lines: [Line; 2],
}

impl Picture {
    /// The least and the greatest of a coordinate.
    fn range(&self, coordinate: fn(&(f64, f64)) -> f64) -> Range<f64> {
        let points = || self.lines.iter().flat_map(|line| &line.points);
        let least = points().map(coordinate).fold(f64::INFINITY, f64::min);
        let most = points().map(coordinate).fold(0.0, f64::max);
        least..most
    }

    /// Where no line is: below the end that is higher.
    fn corner(&self) -> SeriesLabelPosition {
        let points = &self.lines[0].points;
        let ends = points.first().zip(points.last());
        match ends.is_some_and(|(first, last)| last.1 < first.1 / 2.0) {
            true => SeriesLabelPosition::LowerLeft,
            false => SeriesLabelPosition::LowerRight,
        }
    }

    /// Draws it. There has to be a point.
    ///
    /// # Errors
    /// It cannot be drawn.
    pub(super) fn svg(&self) -> anyhow::Result<String> {
        let mut text = String::new();
        self.draw(&mut text)
            .map_err(|error| anyhow!("cannot draw {}: {error}", self.title))?;
        Ok(text)
    }

    fn draw(&self, text: &mut String) -> Result<(), Box<dyn std::error::Error>> {
        let area = SVGBackend::with_string(text, SIZE).into_drawing_area();
        area.fill(&WHITE)?;
        let across = self.range(|point| point.0);
        let across = (across.start / 1.1..across.end * 1.1).log_scale();
        // Whole decades, which alone are sure to have their numbers at the axis.
        let up = self.range(|point| point.1);
        let decade = |exponent: f64| 10_f64.powf(exponent);
        let up = decade(up.start.log10().floor())..decade(up.end.log10().floor() + 1.0);
        let mut chart = ChartBuilder::on(&area)
            .caption(&self.title, ("sans-serif", 18))
            .margin(12)
            .x_label_area_size(40)
            .y_label_area_size(60)
            .build_cartesian_2d(across, up.log_scale())?;
        chart
            .configure_mesh()
            .x_desc(&self.across)
            .y_desc(&self.up)
            .x_label_formatter(&|count| format!("{count:.0}"))
            .y_label_formatter(&|figure| figure.to_string())
            .draw()?;
        for (line, colour) in self.lines.iter().zip(COLOURS) {
            let series = LineSeries::new(line.points.iter().copied(), colour).point_size(3);
            chart
                .draw_series(series)?
                .label(line.name)
                .legend(move |(x, y)| PathElement::new([(x, y), (x + 16, y)], colour));
        }
        chart
            .configure_series_labels()
            .position(self.corner())
            .border_style(BLACK)
            .background_style(WHITE)
            .draw()?;
        area.present()?;
        Ok(())
    }
}
