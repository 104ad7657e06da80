"""Cloud Eye through `openstack ces` and the SDKs, over traffic of known size in a project of its own."""

import io
import json
import os
import time

from huaweicloudsdkcore.auth.credentials import BasicCredentials
from huaweicloudsdkkafka import v2 as kafka
from openstackclient.shell import OpenStackShell

from checks import check, equal, eventually

PERIOD_SECONDS = int(os.environ["DMS_METRICS_PERIOD_MS"]) / 1000
MESSAGE_SIZE = 10_000
# Batch and record headers.
OVERHEAD = 500

shell = OpenStackShell()


def listed(options="", run=shell.run_subcommand):
    shell.stdout = io.StringIO()
    equal(run(f"ces metric list {options} -f json".split()), 0)
    return json.loads(shell.stdout.getvalue())


before = listed(run=shell.run)
session = shell.client_manager.session
project = session.get_project_id()
url = os.environ["DMS_URL"]


def call(method, path, body=None):
    response = session.request(f"{url}/v2/{project}{path}", method, json=body)
    return response.json() if response.content else None


def ces(path, **query):
    return session.get(f"{url}/V1.0/{project}/{path}", params=query, raise_exc=False)


def data_query(metric, dimensions, **others):
    query = {"namespace": "SYS.DMS", "metric_name": metric, "period": 1, "filter": "average"}
    query |= {"from": 0, "to": int(time.time() + 3600) * 1000}
    return query | {f"dim.{index}": text for index, text in enumerate(dimensions)} | others


def values(metric, *dimensions):
    return [point["average"] for point in ces("metric-data", **data_query(metric, dimensions)).json()["datapoints"]]


def settles(expected, metric, *dimensions):
    eventually(lambda: values(metric, *dimensions)[-1:], [expected])


def total(metric, *dimensions):
    return round(sum(values(metric, *dimensions)) * PERIOD_SECONDS)


instance_id = call("POST", "/instances", {"name": "metered", "storage_space": 1, "ssl_enable": False})["instance_id"]
path = f"/instances/{instance_id}"
INSTANCE = f"kafka_instance_id,{instance_id}"
BROKER = [INSTANCE, "kafka_broker,0"]
TOPIC = [INSTANCE, "kafka_topics,orders"]
GROUP = [INSTANCE, "kafka_groups,billing"]
eventually(lambda: call("GET", path)["status"], "RUNNING")
call("POST", f"{path}/topics", {"id": "orders", "partition": 1})
for _ in range(5):
    call("POST", f"{path}/messages/action?action_id=send", {"topic": "orders", "body": "x" * MESSAGE_SIZE})
call("POST", f"{path}/group", {"group_name": "billing"})
call("POST", f"{path}/management/groups/billing/reset-message-offset", {"topic": "orders", "message_offset": 2})


@check("the rates of an instance add up to what was sent")
def _():
    settles(5, "topic_messages", *TOPIC)
    eventually(lambda: 5 * MESSAGE_SIZE < values("topic_data_size", *TOPIC)[-1] < 5 * (MESSAGE_SIZE + OVERHEAD), True)
    size = values("topic_data_size", *TOPIC)[-1]
    for level, dimensions in {"instance": [INSTANCE], "broker": BROKER, "topic": TOPIC}.items():
        eventually(lambda: total(f"{level}_messages_in_rate", *dimensions), 5)
        equal(total(f"{level}_bytes_in_rate", *dimensions), size)
    equal(total("topic_bytes_out_rate", *TOPIC), 0)
    call("GET", f"{path}/messages?topic=orders&partition=0&message_offset=4")
    eventually(lambda: total("topic_bytes_out_rate", *TOPIC) >= MESSAGE_SIZE, True)


@check("the counts of an instance and of its group")
def _():
    settles(3, "consumer_messages_remained", *GROUP)
    settles(2, "topic_messages_consumed", *GROUP, "kafka_groups_topics,orders")
    settles(3, "group_msgs", INSTANCE)
    settles(1, "current_partitions", INSTANCE)
    settles(1, "broker_alive", *BROKER)


queue_id = call("POST", "/queues", {"name": "metered", "redrive_policy": "enable", "max_consume_count": 1})["id"]
queue = f"/queues/{queue_id}"
group_id = call("POST", f"{queue}/groups", {"groups": [{"name": "workers"}]})["groups"][0]["id"]


@check("a queue, its group and its dead letters")
def _():
    own, group = f"queue_instance_id,{queue_id}", f"group_instance_id,{group_id}"
    eventually(lambda: values("message_size", own)[-1:], [0])
    call("POST", f"{queue}/messages", {"messages": [{"body": "x" * MESSAGE_SIZE}] * 4})
    (received,) = call("GET", f"{queue}/groups/{group_id}/messages?max_msgs=1&time_wait=60")
    call("POST", f"{queue}/groups/{group_id}/ack", {"message": [{"handler": received["handler"], "status": "fail"}]})
    settles(4, "queued_messages", own)
    settles(3, "accumulated_messages", group)
    settles(1, "dead_avail_messages", group)
    eventually(lambda: 4 * MESSAGE_SIZE < sum(values("message_size", own)) < 4 * (MESSAGE_SIZE + OVERHEAD), True)


@check("ces metric list has this project's series alone, and pages")
def _():
    equal(before, [])
    rows = listed("--namespace SYS.DMS")
    equal({row["dimensions.value"] for row in rows}, {instance_id, queue_id, group_id})
    equal(len(rows), 28)
    (row,) = listed("--metric-name current_topics")
    equal(list(row.values()), ["SYS.DMS", "kafka_instance_id", instance_id, "current_topics", "Count"])
    equal(listed("--namespace SYS.ECS"), [])
    first = ces("metrics", dim=TOPIC[1], limit=3, order="asc").json()
    rest = ces("metrics", dim=TOPIC[1], start=first["meta_data"]["marker"], order="asc").json()
    names = [metric["metric_name"].removeprefix("topic_") for metric in first["metrics"] + rest["metrics"]]
    equal(names, ["bytes_in_rate", "bytes_out_rate", "data_size", "messages", "messages_in_rate"])


@check("the SDK reads aggregated points, and bad queries are refused")
def _():
    query = data_query("group_msgs", [INSTANCE], period=86400, filter="max")
    (data,) = shell.client_manager.ces.metric_data(**query)
    point = data.datapoints[-1]
    equal((point.maximum, point.unit, point.timestamp % 86_400_000), (3, "Count", 0))
    for change in [{"period": 7}, {"metric_name": "broker_heap_usage"}, {"dim.0": "x"}, {"dim.1": BROKER[1]}, {"to": -1}]:
        equal(ces("metric-data", **query | change).status_code, 400)


@check("another project gets no points")
def _():
    credentials = {"X-Auth-Token": os.environ["DMS_OTHER_TOKEN"]}
    query = data_query("group_msgs", [INSTANCE])

    def read(project_id):
        target = f"{url}/V1.0/{project_id}/metric-data"
        return session.get(target, params=query, headers=credentials, authenticated=False, raise_exc=False)

    equal(read(os.environ["DMS_PROJECT_ID"]).json()["datapoints"], [])
    assert read(project).status_code in (401, 403)


@check("huaweicloudsdkkafka shows the hierarchy")
def _():
    credentials = BasicCredentials(os.environ["DMS_ACCESS_KEY"], os.environ["DMS_SECRET_KEY"], project)
    client = kafka.KafkaClient.new_builder().with_credentials(credentials.with_iam_endpoint(url))
    shown = client.with_endpoints([url]).build().show_ces_hierarchy(kafka.ShowCesHierarchyRequest(instance_id))
    equal([[each.name for each in part] for part in (shown.nodes, shown.queues)], [["0"], ["orders"]])
    equal([(group.name, [topic.name for topic in group.queues]) for group in shown.groups], [("billing", ["orders"])])
    equal(shown.dimensions[-1].children[0].dim_router, ["kafka_instance_id", "kafka_groups", "kafka_groups_topics"])


@check("the series end with their instance and their queue")
def _():
    call("DELETE", path)
    call("DELETE", queue)
    eventually(lambda: ces("metrics").json()["metrics"], [])
