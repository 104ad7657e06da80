"""The Celery application of restarts.ts. Run as a script, it sends tasks until SIGTERM."""

import os
import signal
import threading
import time
from urllib.parse import urlparse

from celery import Celery

app = Celery(broker=f"sqs://{urlparse(os.environ['AWS_ENDPOINT_URL_SQS']).netloc}")
app.conf.broker_transport_options = {
    "region": os.environ["AWS_REGION"],
    "polling_interval": 0.1,
    # A retry would hide a failed call.
    "client-config": {"retries": {"total_max_attempts": 1}},
}
app.conf.task_publish_retry = False
exec(os.environ["SETTINGS_OF_MANUAL"])


def say(line):
    os.write(1, f"{line}\n".encode())


@app.task(name="job", acks_late=True)
def job(number):
    time.sleep(0.02)
    say(f"ran {number}")


if __name__ == "__main__":
    stop = threading.Event()
    signal.signal(signal.SIGTERM, lambda *_: stop.set())
    for number in range(100_000):
        if stop.is_set():
            break
        job.delay(number)
        say(f"sent {number}")
        time.sleep(0.1)
