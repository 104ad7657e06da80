"""Checks that print `ok - NAME` or `not ok - NAME`. A failure does not end the suite."""

import time
import traceback


def check(name):
    def run(body):
        try:
            body()
            print("ok -", name)
        except Exception:
            print("not ok -", name)
            print(traceback.format_exc())

    return run


def equal(actual, expected):
    assert actual == expected, f"{actual!r}, not {expected!r}"


def raises(kind, action):
    try:
        action()
    except kind as error:
        return error
    raise AssertionError(f"no {kind.__name__}")


def eventually(read, expected):
    """For counters and dead letters, which follow an acknowledgement by a moment."""
    end = time.monotonic() + 60
    while (actual := read()) != expected and time.monotonic() < end:
        time.sleep(0.2)
    equal(actual, expected)
