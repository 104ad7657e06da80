"""A Celery worker with two processes, which creates its own queue."""

import os
import subprocess
import sys
import tempfile

import boto3
from checks import check, equal, eventually

task_log = tempfile.NamedTemporaryFile()
worker_log = tempfile.TemporaryFile("w+")
os.environ["TASK_LOG"] = task_log.name

from celery_tasks import app, crash_once, flaky, note

sqs = boto3.client("sqs")
# SQS has no fan-out, which Celery's workers need to talk to each other.
options = ["--concurrency=2", "--without-mingle", "--without-gossip", "--without-heartbeat"]
command = [sys.executable, "-m", "celery", "--app=celery_tasks", "worker", *options]
worker = subprocess.Popen(command, cwd=os.path.dirname(__file__), stdout=worker_log, stderr=worker_log)


def runs(name):
    with open(task_log.name) as file:
        return [line.split()[1] for line in file if line.startswith(f"{name} ")]


def size():
    url = sqs.get_queue_url(QueueName="celery-celery")["QueueUrl"]
    names = ["ApproximateNumberOfMessages", "ApproximateNumberOfMessagesNotVisible"]
    return sum(map(int, sqs.get_queue_attributes(QueueUrl=url, AttributeNames=names)["Attributes"].values()))


@check("each of 30 tasks runs once")
def _():
    for number in range(30):
        note.delay(number)
    eventually(lambda: sorted(map(int, runs("note"))), list(range(30)))


@check("a task is retried until it succeeds or has no retries left")
def _():
    flaky.delay("recovers", 1)
    flaky.delay("fails", 10)
    eventually(lambda: (runs("recovers"), runs("fails")), (["0", "1"], ["0", "1", "2"]))


@check("a task runs again after its process was killed")
def _():
    crash_once.delay()
    eventually(lambda: runs("crash"), ["before", "after"])


@check("the worker deletes every message and stops")
def _():
    eventually(size, 0)
    worker.terminate()
    equal(worker.wait(120), 0)


if worker.returncode != 0:
    worker.kill()
    worker_log.seek(0)
    print(worker_log.read()[-5000:])


@check("a purge removes the tasks that wait")
def _():
    for number in range(3):
        note.delay(number)
    equal(size(), 3)
    app.control.purge()
    eventually(size, 0)
