"""Compare the settings of an earlier result with those that are asked for now."""

from collections.abc import Iterator
from dataclasses import replace
from functools import cached_property
from typing import Any

from image_core.models.catalogue import BEST, BEST_FIRST, TIERS, installed, resolve_tier
from osediff_video.job.result_record import Restored
from osediff_video.migrations.preset_files import ADDED_IN_0_12_0
from osediff_video.options.model_labels import label_model
from osediff_video.options.quoting import hide_folders, join_arguments
from osediff_video.planning.image_model import UNNAMED
from osediff_video.workflow.restore.corrections import recall_corrections
from osediff_video.workflow.restore.records import label_used_model
from osediff_video.workflow.restore.redo import group_words
from osediff_video.workflow.restore.settings import DEFAULT_MODEL, MODEL, SPECS, Settings

NO_SETTINGS = ("--device", "--precision", "--engine", "--allow-damaged", "--format")
BLEND = ("temporal", "temporal_strength")


class Comparison:
    """Compare records with what the user gave. keeps_corrections: as in `Restorer`."""

    def __init__(self, asked: Settings, keeps_corrections: bool = True) -> None:
        self.asked = asked
        self.keeps_corrections = keeps_corrections
        self.fingerprints: dict[tuple[bool, bool, str], set[str]] = {}

    def has_settings(self, record: Restored, is_photo: bool) -> bool:
        """Return whether a result has the asked settings, apart from its corrections that they leave open."""
        if self._replaces_best(record):
            return False
        corrections = self.recall(record, is_photo)
        is_best = record.model_name == BEST == self.asked.model_name
        key = is_photo, is_best, repr(corrections)
        if key not in self.fingerprints:
            forms = [asked.keep(corrections, is_photo) for asked in list_stored_forms(self.asked)]
            models = self._model_names if forms[0].model == self.asked.model else {forms[0].model_name}
            if is_best:  # it may have been the default
                models = models | {DEFAULT_MODEL, UNNAMED}
            named = (replace(settings, model=name) for settings in forms for name in models)
            self.fingerprints[key] = {settings.compute_fingerprint(is_photo) for settings in named}
        return record.fingerprint in self.fingerprints[key]

    def list_differences(self, record: Restored, is_photo: bool) -> list[str]:
        """Return what an earlier result had or lacked, such as "model Fast" and "without --despot"."""
        if record.options is None:
            return []
        earlier = group_options(record.options, is_photo)
        given = self.asked.keep(self.recall(record, is_photo), is_photo).list_given()
        asked = group_options([*map(hide_folders, given)], is_photo)
        differences = []
        has_other_label = label_used_model(record) != label_model(self.asked.model_name)
        is_same_model = earlier.get("--model") == asked.get("--model") or self._has_model(earlier)
        if self._replaces_best(record) or (has_other_label and not is_same_model):
            differences.append(f"model {label_used_model(record)}")
        if has_other_label or is_same_model:  # else only the option tells the two models apart
            earlier.pop("--model", None)
            asked.pop("--model", None)
        differences += [join_arguments(words) for flag, words in earlier.items() if words != asked.get(flag)]
        differences += [f"without {join_arguments(words)}" for flag, words in asked.items() if flag not in earlier]
        return differences

    def _replaces_best(self, record: Restored) -> bool:
        """Return whether another model is named for a result of `best`, whose record may name the usual one."""
        is_named = self.asked.names(MODEL) and self.asked.model_name not in (BEST, UNNAMED)
        return is_named and record.model_name == BEST

    def _has_model(self, options: dict[str, list[str]]) -> bool:
        return options.get("--model", [DEFAULT_MODEL])[-1] in self._model_names

    def recall(self, record: Restored, is_photo: bool) -> dict[str, Any]:
        """Return the corrections of a result that count as given."""
        return recall_corrections(record, is_photo) if self.keeps_corrections else {}

    @cached_property
    def _model_names(self) -> set[str]:
        """Return the names of the asked model, since the web UI and the command use different ones."""
        models = {resolve_tier(self.asked.model_name)}
        automatic = {"auto", DEFAULT_MODEL}
        if models & automatic and BEST_FIRST[0] not in installed():
            models = automatic
        return {self.asked.model_name, *models, *(tier for tier in TIERS if resolve_tier(tier) in models)}


def list_stored_forms(asked: Settings) -> Iterator[Settings]:
    """Yield the settings, and the forms in which earlier releases recorded the same request."""
    yield asked
    if added := ADDED_IN_0_12_0.get(asked.preset.video.from_preset):
        given = {name: value for name, value in asked.preset.given.items() if name not in added}
        yield replace(asked, preset=replace(asked.preset, given=given))
    named = {**asked.preset.given, **asked.values}
    if named.get("strength") == "auto" and "auto" in (asked.preset.given.get("strength"), named.get("deblur")):
        yield from list_stored_forms(replace(asked, values={**asked.values, "strength": 1.0}))  # presets up to 0.12.0
    if asked.values.keys() & set(BLEND):  # the web UI could name both
        both = {**{name: getattr(asked.video, name) for name in BLEND}, **asked.values}
        yield replace(asked, values=both)
        if both["temporal"] == "auto":  # it named the default, which was pixel up to 0.12.0
            yield replace(asked, values=both | {"temporal": "pixel"})


def group_options(words: list[str], is_photo: bool) -> dict[str, list[str]]:
    """Return the words of each option that shapes this kind of result, by its flag."""
    ignored = {*NO_SETTINGS, *(spec.flag for spec in SPECS.values() if is_photo and not spec.images)}
    return {flag: group for flag, group in group_words(words).items() if flag not in ignored}
