"""Define the click types of option values: frame rates, times, segment ranges and encoder options."""

from fractions import Fraction
from typing import Any

import click

from osediff_video.options import parse_rate, parse_segments, parse_time


class FrameRate(click.ParamType):
    name = "rate"

    def convert(self, value: Any, param: click.Parameter | None, ctx: click.Context | None) -> Fraction:
        try:
            rate = value if isinstance(value, Fraction) else parse_rate(str(value))
        except ValueError:
            rate = Fraction(0)
        if not 0 < rate <= 1000:
            self.fail(f"expected a rate such as 25 or 30000/1001, got {value!r}", param, ctx)
        return rate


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
