"""A Celery application on SQS. Each run of a task appends a line to the file that TASK_LOG names."""

import os
import signal
from urllib.parse import urlparse

from celery import Celery

# Celery takes the endpoint from this URL, and the keys from the environment.
app = Celery(broker=f"sqs://{urlparse(os.environ['AWS_ENDPOINT_URL_SQS']).netloc}")
app.conf.broker_transport_options = {
    "region": os.environ["AWS_REGION"],
    "queue_name_prefix": "celery-",
    "polling_interval": 0.1,
    "wait_time_seconds": 1,
}


def log(line):
    with open(os.environ["TASK_LOG"], "a") as file:
        print(line, file=file)


@app.task
def note(text):
    log(f"note {text}")


@app.task(bind=True, autoretry_for=(ConnectionError,), max_retries=2, default_retry_delay=0.2)
def flaky(self, name, failures):
    log(f"{name} {self.request.retries}")
    if self.request.retries < failures:
        raise ConnectionError()


@app.task(acks_late=True, reject_on_worker_lost=True)
def crash_once():
    with open(os.environ["TASK_LOG"]) as file:
        has_crashed = "crash before" in file.read()
    log("crash after" if has_crashed else "crash before")
    if not has_crashed:
        os.kill(os.getpid(), signal.SIGKILL)
