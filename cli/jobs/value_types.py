"""Define the click types of option values: times, segment ranges and encoder options."""

from fractions import Fraction
from typing import Any

import click

from osediff_video.options.parsing import parse_segments, parse_time


class Time(click.ParamType):
    name = "time"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Fraction:
        try:
            return value if isinstance(value, Fraction) else parse_time(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


class Segments(click.ParamType):
    name = "segments"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> range:
        try:
            return value if isinstance(value, range) else parse_segments(value)
        except ValueError as error:
            self.fail(str(error), param, ctx)


class EncoderOption(click.ParamType):
    name = "key=value"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> tuple[str, str]:
        key, equals, setting = str(value).partition("=")
        if not key or not equals:
            self.fail(f"expected key=value, got {value!r}", param, ctx)
        return key, setting
