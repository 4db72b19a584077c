"""Run commands with recorders in the place of the library."""

from dataclasses import fields, is_dataclass

import click
from click.testing import CliRunner

from cli.main import cli
from osediff_video.planning.order import Order


def commands(group, words=()):
    """Yield the words and the command of every leaf."""
    for name in group.list_commands(click.Context(group)):
        command = group.get_command(click.Context(group), name)
        if isinstance(command, click.Group):
            yield from commands(command, (*words, name))
        else:
            yield " ".join((*words, name)), command


OPTIONS = {
    words: {max(one.opts, key=len) for one in command.params if isinstance(one, click.Option)}
    for words, command in commands(cli)
}


class WorkBeginsError(Exception):
    """Ends a command where its work would begin."""


def flat(value, name=""):
    """Return every plain value in a call by its dotted name."""
    if is_dataclass(value) and not isinstance(value, type):
        return {
            key: one
            for field in fields(value)
            for key, one in flat(getattr(value, field.name), f"{name}.{field.name}").items()
        }
    return {name: value}


def recorder(calls, label, names, ends=False, result=None):
    """Return a function that records its arguments, the positional ones under `names`; of an order what it holds."""

    def function(*arguments, **named):
        given = dict(zip(names, arguments, strict=False)) | named
        for key, value in given.items():
            if not callable(value):
                calls.update(flat(value, label if isinstance(value, Order) else f"{label}.{key}"))
        if ends:
            raise WorkBeginsError
        return result

    return function


def invoke(*words, code=None):
    outcome = CliRunner().invoke(cli, [str(word) for word in words])
    if code is not None:
        assert outcome.exit_code == code, outcome.output or repr(outcome.exception)
    elif not isinstance(outcome.exception, WorkBeginsError):
        raise AssertionError(outcome.output) from outcome.exception
    return outcome.output


def difference(before, after):
    return {key: after.get(key) for key in before.keys() | after.keys() if before.get(key) != after.get(key)}
