"""confluent-kafka gets its own tokens from the provider, and produces until it is refused."""

import sys
import time

from confluent_kafka import Producer

bootstrap, token_url, topic = sys.argv[1:]
producer = Producer({
    'bootstrap.servers': bootstrap,
    'security.protocol': 'SASL_PLAINTEXT',
    'sasl.mechanism': 'OAUTHBEARER',
    'sasl.oauthbearer.method': 'oidc',
    'sasl.oauthbearer.token.endpoint.url': token_url,
    'sasl.oauthbearer.client.id': 'brief',
    'sasl.oauthbearer.client.secret': 'brief-secret',
})
for _ in range(600):
    errors = []
    producer.produce(topic, 'record', on_delivery=lambda error, _: errors.append(error))
    producer.flush()
    if errors[0] is not None:
        print('refused', errors[0].name(), flush=True)
        break
    print('accepted', flush=True)
    time.sleep(0.2)
