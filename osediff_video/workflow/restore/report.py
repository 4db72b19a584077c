"""Write the report: a local HTML page with each result before and after."""

import os
import re
from collections.abc import Iterator, Sequence
from html import escape
from itertools import filterfalse
from pathlib import Path
from urllib.parse import quote

from image_core.errors import OutputError
from image_core.models.catalogue import advise_best
from image_core.storage.files import replacing
from osediff_video.files.privacy import find_guards
from osediff_video.job.result_record import Restored, ResultRecord
from osediff_video.job.result_store import REPORT_FOLDER, locate_part
from osediff_video.options.control_wording import UNUSED_CRF, name_controls
from osediff_video.options.model_labels import label_model
from osediff_video.options.quoting import join_arguments
from osediff_video.sources.frame_list import natural_order
from osediff_video.workflow.batch.restore_item import RestoreItem
from osediff_video.workflow.restore.matching import find_root, follow_results
from osediff_video.workflow.restore.pictures import BROWSER_IMAGES
from osediff_video.workflow.restore.records import (
    AFTER,
    BEFORE,
    CLIP,
    FULL_AFTER,
    FULL_BEFORE,
    get_restored,
    label_used_model,
    read_records,
)
from osediff_video.workflow.restore.redo import OUTPUT, build_report_command, group_words, list_options
from osediff_video.workflow.restore.remedies import Remedy, list_remedies
from osediff_video.workflow.restore.settings import DEFAULT_MODEL, SPECS
from osediff_video.workflow.restore.suggestions import list_downloads

NAME = "restore-report.html"
STATIC = Path(__file__).parent / "static"
MOST_UNFOLDED = 8
HOW_TO_REDO = "<p>To follow a suggestion, open the file in the web UI and accept its hint, or run the command.</p>\n"


def write_page(output: Path, others: Sequence[RestoreItem]) -> Path | None:
    """Write the report if there are results. others: the files without one. Raises OutputError."""
    records: list[ResultRecord] = []
    moved_or_gone: list[ResultRecord] = []
    for record in read_records(output):
        is_there = (output / get_restored(record).target).exists()
        (records if is_there else moved_or_gone).append(record)
    try:
        records += follow_results(output, moved_or_gone)
        records.sort(key=order_in_report)
        if moved_or_gone and not records:
            (output / NAME).unlink(missing_ok=True)
        return write_records(output, records, others) if records else None
    except OSError as error:
        raise OutputError(f"{output / NAME}: cannot be written ({error.strerror})") from error


def write_records(output: Path, records: Sequence[ResultRecord], others: Sequence[RestoreItem]) -> Path:
    count = "1 file" if len(records) == 1 else f"{len(records)} files"
    advice = format_advice([get_restored(record) for record in records])
    if any(get_restored(record).suggestions for record in records):
        advice = HOW_TO_REDO + advice
    head = (STATIC / "head.html").read_text(encoding="utf-8")
    for name in ("style.css", "viewer.js"):
        (output / REPORT_FOLDER / name).write_bytes((STATIC / name).read_bytes())
    guards = list_guards(output, records, others)
    # a name may not be valid UTF-8
    with replacing(output / NAME, guards) as part, part.open("w", encoding="utf-8", errors="replace") as file:
        file.write(head.format(title=escape(output.name), folder=REPORT_FOLDER, count=count, advice=advice))
        file.writelines(format_others(output, others))
        for record in records:
            file.writelines(format_record(output, record))
    return output / NAME


def list_guards(output: Path, records: Sequence[ResultRecord], others: Sequence[RestoreItem]) -> list[Path]:
    """Return the closed subfolders whose files the report names."""
    folders = {((output / get_restored(record).target).parent, output) for record in records}
    folders |= {(item.source.parent, find_root(item)) for item in others}
    return [guard for folder, top in folders for guard in find_guards(folder, top / NAME)]


def order_in_report(record: ResultRecord) -> tuple[Path, object]:
    target = Path(get_restored(record).target)
    return target.parent, natural_order(target)


def format_advice(records: Sequence[Restored]) -> str:
    """Return a paragraph that names the model `best`, if the standard model made a result."""
    standard = label_model(DEFAULT_MODEL)
    if not any(label_used_model(record) == standard for record in records):
        return ""
    steps = re.sub("`(.*)`", r"<code>\1</code>", escape(advise_best()))
    advice = f"<p>For more detail than {standard} gives, choose the model Best.</p>\n"
    return advice + fold_for_terminal(f"In a terminal, {steps} --overwrite.")


def format_command(*commands: Sequence[str]) -> str:
    codes = (f"<code>{escape(join_arguments(words))}</code>" for words in commands)
    return fold_for_terminal(f"Run in this folder: {' and then '.join(codes)}")


def fold_for_terminal(html: str) -> str:
    """Return instructions for the command line folded, since users of the web UI read the report too."""
    return f'<details class="command"><summary>Command</summary>{html}</details>\n'


def format_others(output: Path, items: Sequence[RestoreItem]) -> Iterator[str]:
    if not items:
        return
    yield "<details open>" if len(items) <= MOST_UNFOLDED else "<details>"
    yield f"<summary>{len(items)} not restored</summary><ul>\n"
    for item in items:
        name = (Path(item.name).parent / item.source.name).as_posix()
        reason = "not finished; repeat the command to resume" if item.state == "planned" else item.summary
        reason = name_controls(drop_folders(reason, [find_root(item), output]))
        advice = ""
        if item.needs_overwrite:
            target = Path(item.redo[OUTPUT]).relative_to(output).as_posix()
            command = build_report_command(name, target, list_options(item.redo))
            advice = f". It is kept unless you replace it.{format_command(command)}"
        yield f'<li class="{item.state}">{escape(name)}: <span>{escape(reason)}</span>{advice}</li>\n'
    yield "</ul></details>\n"


def drop_folders(text: str, folders: Sequence[Path]) -> str:
    """Return a message without the folders above these, and without the user's home folder."""
    above = {parent for folder in (*folders, Path.home() / "any") for parent in folder.parents[:-1]}
    for folder in sorted(map(str, above), key=len, reverse=True):
        text = text.replace(folder + os.sep, "")
    return text


def format_record(output: Path, record: ResultRecord) -> Iterator[str]:
    restored = get_restored(record)
    yield f'<article><h2><a href="{link_result(restored)}">{escape(restored.target)}</a></h2>\n'
    model = f" Model: {escape(label_used_model(restored))}." if restored.model else ""
    yield f"<p>{escape(restored.summary)}.{model}</p>\n"
    yield from format_pair(output, restored, record.result.size)
    yield format_clip(output, restored)
    source_path = restored.source_path or (Path(restored.target).parent / record.source_name).as_posix()
    command = build_report_command(source_path, restored.target, restored.options or ())
    for option, reason in restored.suggestions:
        yield f'<p class="suggestion">{escape(reason)}. Try {escape(name_controls(option))}.</p>\n'
        yield format_command(*list_downloads(option), [*command, *option.split()])
    for question, remedies in list_remedies(restored).items():
        if advice := "".join(format_remedy(restored, source_path, remedy) for remedy in remedies):
            yield f'<details class="softer"><summary>{question}</summary>{advice}</details>\n'
    for note in filterfalse(UNUSED_CRF.match, restored.notes):
        yield f'<p class="note">{escape(name_controls(note))}</p>\n'
    yield "</article>\n"


def format_remedy(restored: Restored, source_path: str, remedy: Remedy) -> str:
    replaced = {SPECS[name].flag for name in (remedy.name, *remedy.dropped)}
    kept = [
        word for flag, words in group_words(restored.options or ()).items() if flag not in replaced for word in words
    ]
    command = build_report_command(source_path, restored.target, kept)
    advice = f"Try {name_controls(' '.join(remedy.words))} {remedy.purpose}".rstrip()
    return f"<p>{escape(advice)}.</p>\n" + format_command([*command, *remedy.words])


def format_clip(output: Path, record: Restored) -> str:
    """Return the moving before and after; nothing for a photograph, or a result of an earlier release."""
    path = locate_part(output, output / record.target, CLIP)
    if not path.is_file():
        return ""
    video = f'<video src="{REPORT_FOLDER}/{path.name}" preload="none" controls muted loop playsinline></video>'
    caption = "<figcaption><span>Before</span> <span>After</span></figcaption>"
    return f'<figure class="clip">{video}{caption}</figure>\n'


def format_pair(output: Path, record: Restored, size: int) -> Iterator[str]:
    """Yield the previews of a result, each with the address of its full picture for the zoom."""
    target = output / record.target

    def link(part: str) -> str:
        path = locate_part(output, target, part)
        return f"{REPORT_FOLDER}/{path.name}" if path.is_file() else ""

    full_before = link(FULL_BEFORE)
    full_after = link(FULL_AFTER)
    is_shown = target.suffix.lower() in BROWSER_IMAGES
    if not full_after and is_shown and target.stat().st_size == size:  # an edit may have cropped it
        full_after = link_result(record)
    is_shifted = not full_before and SPECS["stabilize"].stage in record.summary  # as earlier releases stored it
    yield '<div class="pair apart">\n' if is_shifted else '<div class="pair">\n'
    for caption, preview, full in (("Before", link(BEFORE), full_before), ("After", link(AFTER), full_after)):
        if preview:
            zoom = f' data-full="{full}"' if full else ""
            image = f'<img loading="lazy" src="{preview}"{zoom} alt="{caption}">'
            yield f'<figure class="{caption.lower()}">{image}<figcaption>{caption}</figcaption></figure>\n'
    yield "</div>\n"


def link_result(record: Restored) -> str:
    return f"./{quote(os.fsencode(record.target))}"
