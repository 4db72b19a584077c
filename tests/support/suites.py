"""Sort the tests into suites, and keep the quick one quick. A pytest plugin; CONTRIBUTING.md lists the suites."""

import os
import subprocess
import sys
from pathlib import Path

import pytest

QUICK = "not gpu and not weights and not integration and not slow and not browser"
OTHER_SUITES = ("gpu", "weights", "integration", "slow", "browser", "smoke")

COSTLY = {
    "runs a video through the chain": ("osediff_video.pipeline.pipeline", "Pipeline.frames"),
    "trains a model": ("train.loop", "build_stage"),
}
"""What a quick test must not do, and the function that every such test calls."""

IS_LINUX = sys.platform == "linux"  # read once: tests pretend other platforms

STARTED = pytest.StashKey[set]()


def pytest_configure(config):
    """Run the integration tests too where files or folders are named."""
    if config.option.markexpr == QUICK and [Path(path).name for path in config.args] != ["tests"]:
        config.option.markexpr = QUICK.replace(" and not integration", "")


@pytest.hookimpl(tryfirst=True)
def pytest_collection_modifyitems(config, items):
    """Mark the cases of a test as slow that its `ci_cases` does not name."""
    unmatched = {}
    for item in items:
        if marker := item.get_closest_marker("ci_cases"):
            test = item.nodeid.partition("[")[0]
            unmatched.setdefault(test, set(marker.args)).discard(item.callspec.id)
            if item.callspec.id not in marker.args:
                item.add_marker("slow")
    names_a_case = any("[" in argument for argument in config.args)
    stale = {test: sorted(names) for test, names in unmatched.items() if names}
    if stale and not (names_a_case or config.getoption("lf", False)):
        raise pytest.UsageError(f"ci_cases names cases that do not exist: {stale}")


@pytest.hookimpl(wrapper=True)
def pytest_runtest_protocol(item):
    """Note what a quick test and its fixtures start. This counts calls, so a slow machine fails nothing."""
    item.stash[STARTED] = started = set()

    def watch(patch, owner, name, describe):
        function = getattr(owner, name)
        patch.setattr(owner, name, lambda *given, **named: started.add(describe(*given)) or function(*given, **named))

    with pytest.MonkeyPatch.context() as patch:
        if not any(map(item.get_closest_marker, OTHER_SUITES)):
            watch(patch, subprocess.Popen, "__init__", describe_process)
            for cost, (module, path) in COSTLY.items():
                if owner := sys.modules.get(module):
                    *classes, name = path.split(".")
                    watch(patch, getattr(owner, classes[0]) if classes else owner, name, lambda *_, cost=cost: cost)
        return (yield)


def describe_process(_, command=(), *__):
    is_ours = isinstance(command, list | tuple) and (command[0] == sys.executable or "osediff" in Path(command[0]).name)
    is_probe = is_ours and str(command[-1]).endswith("list_devices.py")  # once a session, by whichever test is first
    return "starts a Python process" if is_ours and not is_probe else None


@pytest.hookimpl(wrapper=True)
def pytest_runtest_call(item):
    policy = get_scheduling_policy()
    result = yield
    if (left := get_scheduling_policy()) != policy:
        os.sched_setscheduler(0, policy, os.sched_param(0))
        assert left == os.SCHED_BATCH, "the test has left its process at real-time priority"  # the command sets batch
    if started := item.stash[STARTED] - {None}:
        pytest.fail(f"a quick test {' and '.join(sorted(started))}: mark it with pytest.mark.integration", False)
    return result


def get_scheduling_policy():
    return os.sched_getscheduler(0) if IS_LINUX else None
