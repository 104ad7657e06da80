"""Reads a topic with kafka-python, as the `member` command of ../native.ts does."""

import sys

from kafka import KafkaConsumer

_, bootstrap, group, topic, _ = sys.argv[1:]
for record in KafkaConsumer(topic, bootstrap_servers=bootstrap.split(","), group_id=group, auto_offset_reset="earliest"):
    print(f"read {record.partition}:{record.offset}", flush=True)
