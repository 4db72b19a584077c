"""Lay out the demo's results as one HTML page, and its tables as text."""

from html import escape
from pathlib import Path
from string import Template

Table = list[list[str]]  # the first row is the header

TEMPLATE = Path(__file__).with_name("page.html")


def render_page(images: Table, video: Table, videos: dict[str, str], notes: list[str]) -> str:
    """Return the page. videos: file names by caption."""
    figures = (
        f'<figure><figcaption>{escape(caption)}</figcaption><video src="{file}" autoplay loop muted controls></video>'
        "</figure>"
        for caption, file in videos.items()
    )
    return Template(TEMPLATE.read_text(encoding="utf-8")).substitute(
        notes="\n".join(f"<p>{escape(note)}</p>" for note in notes),
        images=_render_table(images),
        video=_render_table(video),
        videos="\n".join(figures),
    )


def _render_table(table: Table) -> str:
    rows = [_render_row(table[0], "th"), *(_render_row(row, "td") for row in table[1:])]
    return "<table>\n" + "\n".join(rows) + "\n</table>"


def _render_row(cells: list[str], tag: str) -> str:
    return "<tr>" + "".join(f"<{tag}>{escape(cell)}</{tag}>" for cell in cells) + "</tr>"


def format_table(table: Table) -> list[str]:
    """Return the lines of a table for the terminal."""
    width = max(len(row[0]) for row in table)
    return [name.ljust(width) + "".join(cell.rjust(16) for cell in cells) for name, *cells in table]
