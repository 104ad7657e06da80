"""confluent-kafka (librdkafka) attempts the logins of cases.ts, which come on standard input."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from confluent_kafka import KafkaError, Producer


def settings_of(login):
    settings = {
        'bootstrap.servers': f"127.0.0.1:{login['port']}",
        'security.protocol': login['protocol'],
        'message.timeout.ms': login['timeoutMs'],
        'reconnect.backoff.ms': 1000,
        'log_level': 0,
    }
    if login['protocol'].endswith('SSL'):
        settings['ssl.ca.location'] = login['trusted']
    if 'identity' in login:
        settings['ssl.key.location'] = settings['ssl.certificate.location'] = login['identity']
    if 'mechanism' in login:
        settings['sasl.mechanism'] = login['mechanism']
    if 'user' in login:
        settings['sasl.username'] = login['user']
        settings['sasl.password'] = login['password']
    elif 'password' in login:
        settings['oauth_cb'] = lambda _: (Path(login['password']).read_text(), time.time() + 3000)
    return settings


def attempt(login):
    outcomes = []

    def on_error(error):
        if error.code() == KafkaError._AUTHENTICATION:
            outcomes.append(error)

    producer = Producer({**settings_of(login), 'error_cb': on_error})
    for index in range(int(login['count'])):
        time.sleep(0.5 if index > 0 else 0)
        producer.produce(login['topic'], login['name'], on_delivery=lambda error, _: outcomes.append(error))
        while not outcomes:
            producer.poll(0.1)
        error = outcomes.pop(0)
        if error is not None:
            producer.purge()
            return f"refused {login['name']} {error}"
    return f"accepted {login['name']}"


logins = [dict(field.split('=', 1) for field in line.split('\t')) for line in sys.stdin.read().splitlines()]
with ThreadPoolExecutor(len(logins)) as pool:
    print('\n'.join(pool.map(attempt, logins)))
