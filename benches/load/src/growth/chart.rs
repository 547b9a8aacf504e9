//! SVG line chart of a sweep: two series on logarithmic axes.

use std::ops::Range;

use anyhow::anyhow;
use plotters::prelude::{
    BLACK, ChartBuilder, IntoDrawingArea as _, IntoLogRange as _, LineSeries, PathElement,
    RGBColor, SVGBackend, SeriesLabelPosition, WHITE,
};

/// In pixels.
const SIZE: (u32, u32) = (560, 320);
/// Readable on white, and with red-green colour blindness.
const COLOURS: [RGBColor; 2] = [RGBColor(0, 90, 180), RGBColor(220, 120, 0)];

/// One side's data series.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Line {
    pub(super) name: &'static str,
    /// Both above zero.
    pub(super) points: Vec<(f64, f64)>,
}

/// A chart of one sweep.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct Chart {
    pub(super) title: String,
    /// The x axis label.
    pub(super) x_axis: String,
    /// The y axis label.
    pub(super) y_axis: String,
    pub(super) lines: [Line; 2],
}

impl Chart {
    /// The least and the greatest of a coordinate.
    fn range(&self, coordinate: fn(&(f64, f64)) -> f64) -> Range<f64> {
        let points = || self.lines.iter().flat_map(|line| &line.points);
        let least = points().map(coordinate).fold(f64::INFINITY, f64::min);
        let most = points().map(coordinate).fold(0.0, f64::max);
        least..most
    }

    /// A free corner for the legend: below the higher end of the lines.
    fn corner(&self) -> SeriesLabelPosition {
        let points = &self.lines[0].points;
        let ends = points.first().zip(points.last());
        match ends.is_some_and(|(first, last)| last.1 < first.1 / 2.0) {
            true => SeriesLabelPosition::LowerLeft,
            false => SeriesLabelPosition::LowerRight,
        }
    }

    /// Renders the chart, which must have at least one point.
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
        let x_axis = self.range(|point| point.0);
        let x_axis = (x_axis.start / 1.1..x_axis.end * 1.1).log_scale();
        // Round to powers of ten, since only they are sure to get axis labels.
        let y_axis = self.range(|point| point.1);
        let decade = |exponent: f64| 10_f64.powf(exponent);
        let y_axis = decade(y_axis.start.log10().floor())..decade(y_axis.end.log10().floor() + 1.0);
        let mut chart = ChartBuilder::on(&area)
            .caption(&self.title, ("sans-serif", 18))
            .margin(12)
            .x_label_area_size(40)
            .y_label_area_size(60)
            .build_cartesian_2d(x_axis, y_axis.log_scale())?;
        chart
            .configure_mesh()
            .x_desc(&self.x_axis)
            .y_desc(&self.y_axis)
            .x_label_formatter(&|count| format!("{count:.0}"))
            .y_label_formatter(&|value| value.to_string())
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
