"""Runs the functional tests for queues and messages that otcextensions ships."""

import unittest

MODULES = [f"otcextensions.tests.functional.sdk.dms.v1.test_{name}" for name in ("queue", "message")]


class Result(unittest.TestResult):
    def addSuccess(self, test):
        print("ok -", test.id())


result = Result()
unittest.defaultTestLoader.loadTestsFromNames(MODULES).run(result)
for test, reason in result.errors + result.failures + result.skipped:
    print("not ok -", test.id())
    print(reason)
