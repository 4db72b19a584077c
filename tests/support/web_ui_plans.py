"""Describe a source as the web UI does an image sequence: with the given controls and no automatic settings."""


def describe_plan(actions, source, controls):
    looked = actions.look(source, controls)
    return actions.describe(looked, controls.preset, looked.request.words())
