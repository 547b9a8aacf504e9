"""Draws the tables of the manual's benchmarks page as SVG charts, into the directory `charts` beside it."""

import argparse
import re
import sys
from pathlib import Path
from typing import Any

# The linters' environment does not have this package.
import vl_convert  # type: ignore[import-not-found, unused-ignore]

Row = dict[str, str]
Spec = dict[str, Any]

# These stay distinct with red-green colour blindness.
BLUE = "#005ab4"
ORANGE = "#dc7800"
STYLE = {
    # An opaque background keeps the text readable on a dark page.
    "background": "white",
    "padding": 16,
    # The renderer includes the first font, and Arial has the same widths.
    "font": "Liberation Sans, Arial, sans-serif",
    "aria": False,
    "title": {"offset": 12},
    "view": {"stroke": None},
    "mark": {"color": BLUE},
    "axis": {"title": None, "labelFontSize": 12, "labelLimit": 0},
}
# Each panel's title, and the start of its row's name. Of "a / b", it shows the greater.
SIZE_PANELS = {
    "Peak RSS, MiB": "peak RSS, before / after the kill, MiB",
    "CPU to start a pod, ms": "CPU to start a pod, ms",
    "Idle CPU per node, millicores": "idle CPU per node, without / with",
    "From a kill until a Deployment runs, s": "from the kill until",
}


def read_table(page: str, heading: str) -> list[Row]:
    """The first table in the section with this heading."""
    section = page.partition(f"# {heading}\n")[2].partition("\n#")[0]
    table = re.search(r"(^\|.*\|\n){3,}", section + "\n", re.MULTILINE)
    if not table:
        raise ValueError(f"no table under {heading!r}")
    header, _, *rows = (
        [cell.strip(" *") for cell in line.split("|")[1:-1]]
        for line in table[0].splitlines()
    )
    return [dict(zip(header, row, strict=True)) for row in rows]


def number(text: str) -> float:
    return float(text.replace(",", ""))


def store_chart(rows: list[Row]) -> Spec:
    rates = []
    costs = []
    workload = ""
    for row in rows:
        workload = row["workload"] or workload
        figure = row["figure"].partition(",")[0]
        ratio = number(row["ratio"])
        bar = {
            "name": f"{workload}: {figure}",
            "ratio": ratio,
            # The dashed line would cross the label of a bar that ends just before it.
            "label_at": 1 if 0.7 < ratio < 1 else ratio,
            "label": row["ratio"],
        }
        if figure.endswith("/s"):
            rates.append(bar)
        else:
            costs.append(bar)
    return {
        "title": "The store with one member, relative to etcd (dashed line)",
        "vconcat": [
            ratio_panel("Throughput: more is better", rates, "datum.ratio < 1"),
            ratio_panel("Cost and latency: less is better", costs, "datum.ratio > 1"),
        ],
        "resolve": {"scale": {"x": "shared"}},
    }


def ratio_panel(title: str, bars: list[Spec], worse_if: str) -> Spec:
    position: dict[str, Spec] = {
        "x": {"field": "ratio", "type": "quantitative", "axis": None},
        "y": {"field": "name", "sort": None},
    }
    colour = {"value": BLUE, "condition": {"test": worse_if, "value": ORANGE}}
    return {
        "title": title,
        "width": 400,
        "data": {"values": bars},
        "layer": [
            {"mark": "bar", "encoding": {**position, "color": colour}},
            {
                "data": {"values": [{"ratio": 1}]},
                "mark": {"type": "rule", "color": "black", "strokeDash": [4, 3]},
                "encoding": {"x": position["x"]},
            },
            {
                "mark": {"type": "text", "color": "black", "align": "left", "dx": 4},
                "encoding": {
                    "x": {**position["x"], "field": "label_at"},
                    "y": position["y"],
                    "text": {"field": "label"},
                },
            },
        ],
    }


def size_chart(rows: list[Row]) -> Spec:
    panels = []
    for title, start in SIZE_PANELS.items():
        matches = [row for row in rows if row["figure"].startswith(start)]
        if len(matches) != 1:
            raise ValueError(f"{len(matches)} rows start with {start!r}")
        panels.append(size_panel(title, matches[0]))
    return {
        "title": "The server's cost by cluster size",
        "columns": 2,
        "concat": panels,
    }


def size_panel(title: str, row: Row) -> Spec:
    points = [
        {
            "nodes": number(column.removesuffix(" nodes")),
            "value": max(number(part) for part in cell.split("/")),
        }
        for column, cell in row.items()
        if column != "figure" and cell
    ]
    from_zero = {"type": "quantitative", "scale": {"zero": True}}
    ticks = {"tickCount": 5}
    return {
        "title": title,
        "width": 300,
        "height": 150,
        "data": {"values": points},
        "mark": {"type": "line", "point": True},
        "encoding": {
            "x": {"field": "nodes", **from_zero, "axis": {"title": "nodes", **ticks}},
            "y": {"field": "value", **from_zero, "axis": ticks},
        },
    }


def draw(path: Path) -> None:
    page = path.read_text(encoding="utf-8")
    charts = {"store.svg": store_chart(read_table(page, "Store, one member"))}
    sizes = read_table(page, "Cost by cluster size")
    if len(sizes[0]) > 2:
        charts["cluster-size.svg"] = size_chart(sizes)
    else:
        print("not drawn: cost by cluster size, whose table has only one size")
    directory = path.with_name("charts")
    directory.mkdir(exist_ok=True)
    for name, chart in charts.items():
        svg = vl_convert.vegalite_to_svg({**chart, "config": STYLE})
        (directory / name).write_text(svg + "\n", encoding="utf-8")


if __name__ == "__main__":
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("page", type=Path, help="docs/reference/benchmarks.md")
    path = parser.parse_args().page
    try:
        draw(path)
    except KeyError as column:
        sys.exit(f"failed to draw {path}: a table has no column {column}")
    except (OSError, ValueError) as error:
        sys.exit(f"failed to draw {path}: {error}")
