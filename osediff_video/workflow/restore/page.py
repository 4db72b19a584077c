"""Write the report: a local HTML page without scripts, with each result before and after."""

import os
import re
from collections.abc import Iterator, Sequence
from html import escape
from pathlib import Path
from urllib.parse import quote

from image_core.errors import OutputError
from image_core.models.catalogue import advise_best
from image_core.storage.files import replacing
from osediff_video.quoting import join_arguments
from osediff_video.sources.folder import natural_order
from osediff_video.workflow.restore.item import RestoreItem
from osediff_video.workflow.restore.records import FOLDER, Record, locate_part, read_records
from osediff_video.workflow.restore.redo import aim_at_result

NAME = "restore-report.html"
MOST_UNFOLDED = 8
STYLE = """\
:root { color-scheme: dark; }
body { max-width: 1160px; margin: 0 auto; padding: 24px 16px; background: #161718; color: #e8eaec;
  font: 15px/1.45 system-ui, sans-serif; overflow-wrap: anywhere; }
h1 { margin: 0; font-size: 24px; }
h2 { margin: 0; font-size: 17px; }
p, ul { margin: 4px 0; }
a { color: #2dd4bf; }
code { padding: 1px 5px; border-radius: 4px; background: #303336; color: #e8eaec; }
article, details { margin-top: 16px; padding: 12px 16px; border-radius: 8px; background: #202224; }
summary { cursor: pointer; font-weight: 600; }
article p::first-letter { text-transform: uppercase; }
.note, header p, .skipped span { color: #a3a9af; }
.suggestion { color: #f5c451; }
.failed span { color: #ff9385; }
.pair { display: grid; grid-template-columns: 1fr 1fr; gap: 8px; margin: 10px 0 4px; }
figure { position: relative; margin: 0; }
img { display: block; width: 100%; aspect-ratio: 4 / 3; object-fit: contain; border-radius: 4px; background: #000; }
figcaption { position: absolute; top: 8px; left: 8px; padding: 0 8px; border-radius: 4px; background: #000b; }
@media (max-width: 640px) { .pair { grid-template-columns: 1fr; } }
"""
HEAD = """\
<!doctype html>
<html lang="en">
<meta charset="utf-8">
<meta name="viewport" content="width=device-width, initial-scale=1">
<title>{title}</title>
<link rel="icon" href="data:,">
<link rel="stylesheet" href="{folder}/style.css">
<header>
<h1>{title}</h1>
<p>{count} restored. Click a name to open the result; the sources are unchanged.</p>
<p>A suggested command redoes one file; run it in this folder, or accept the same hint in the web UI.</p>
{advice}</header>
"""


def write_page(output: Path, others: Sequence[RestoreItem]) -> Path | None:
    """Write the report if there are results. others: the files without one. Raises OutputError."""
    records = [record for record in read_records(output) if (output / record.target).exists()]
    records.sort(key=lambda one: (Path(one.target).parent, natural_order(Path(one.target))))
    if not records:
        return None
    count = "1 file" if len(records) == 1 else f"{len(records)} files"
    advice = format_advice(records)
    try:
        (output / FOLDER / "style.css").write_text(STYLE, encoding="utf-8")
        # a name may not be valid UTF-8
        with replacing(output / NAME) as part, part.open("w", encoding="utf-8", errors="replace") as file:
            file.write(HEAD.format(title=escape(output.name), folder=FOLDER, count=count, advice=advice))
            file.writelines(format_others(others))
            for record in records:
                file.writelines(format_record(output, record))
        return output / NAME
    except OSError as error:
        raise OutputError(f"{output / NAME}: cannot be written ({error.strerror})") from error


def format_advice(records: Sequence[Record]) -> str:
    """Return a paragraph that names the model `best`, if the standard model made a result."""
    if not any(record.model.startswith("standard") for record in records):
        return ""
    steps = re.sub("`(.*)`", r"<code>\1</code>", escape(advise_best()))
    return f"<p>For more detail than the standard model gives, {steps} --overwrite, or choose Best in the web UI.</p>\n"


def format_others(items: Sequence[RestoreItem]) -> Iterator[str]:
    if not items:
        return
    yield "<details open>" if len(items) <= MOST_UNFOLDED else "<details>"
    yield f"<summary>{len(items)} not restored</summary><ul>\n"
    for item in items:
        reason = "not finished; repeat the command to resume" if item.state == "planned" else item.summary
        advice = f". To replace it: <code>{escape(join_arguments(item.redo))}</code>" if item.needs_overwrite else ""
        yield f'<li class="{item.state}">{escape(item.name)}: <span>{escape(reason)}</span>{advice}</li>\n'
    yield "</ul></details>\n"


def format_record(output: Path, record: Record) -> Iterator[str]:
    yield f'<article><h2><a href="./{quote(os.fsencode(record.target))}">{escape(record.target)}</a></h2>\n'
    model = f" Model: {escape(record.model)}." if record.model else ""
    yield f"<p>{escape(record.summary)}.{model}</p>\n"
    for option, reason in record.suggestions:
        command = join_arguments([*aim_at_result(record), *option.split()])
        yield f'<p class="suggestion">{escape(reason)}. Try <code>{escape(command)}</code></p>\n'
    for note in record.notes:
        yield f'<p class="note">{escape(note)}</p>\n'
    yield '<div class="pair">\n'
    for caption in ("Before", "After"):
        picture = locate_part(output, output / record.target, f"{caption.lower()}.jpg")
        if picture.is_file():
            image = f'<img loading="lazy" src="{FOLDER}/{picture.name}" alt="{caption}">'
            yield f"<figure>{image}<figcaption>{caption}</figcaption></figure>\n"
    yield "</div></article>\n"
