"""huaweicloudsdkkafka, from the creation of an instance to its deletion. Request bodies are given as dictionaries."""

import json
import os
from urllib.parse import urlsplit

import requests
from huaweicloudsdkcore.auth.credentials import BasicCredentials
from huaweicloudsdkcore.exceptions.exceptions import ClientRequestException
from huaweicloudsdkcore.sdk_request import SdkRequest
from huaweicloudsdkcore.signer.signer import Signer
from huaweicloudsdkkafka import v2 as kafka

from checks import check, equal, eventually, raises

PASSWORD = "Some-secret-1"

credentials = BasicCredentials(os.environ["DMS_ACCESS_KEY"], os.environ["DMS_SECRET_KEY"], os.environ["DMS_PROJECT_ID"])
credentials.with_iam_endpoint(os.environ["DMS_URL"])
client = kafka.KafkaClient.new_builder().with_credentials(credentials).with_endpoints([os.environ["DMS_URL"]]).build()

product = client.list_engine_products(kafka.ListEngineProductsRequest("kafka")).products[0]
zone = client.list_available_zones(kafka.ListAvailableZonesRequest()).available_zones[0]
order = {"name": "huawei", "engine": "kafka", "engine_version": "2.7", "product_id": product.product_id}
order |= {"broker_num": 3, "storage_space": 300, "available_zones": [zone.id]}
order |= {"ssl_enable": True, "access_user": "root", "password": PASSWORD}
instance = client.create_instance_by_engine(kafka.CreateInstanceByEngineRequest("kafka", order)).instance_id


def call(operation, **members):
    request = getattr(kafka, f"{operation.title().replace('_', '')}Request")
    return getattr(client, operation)(request(instance_id=instance, **members))


def failure(operation, **members):
    error = raises(ClientRequestException, lambda: call(operation, **members))
    return error.status_code, error.error_code


def signed(method, path, body=None):
    url = urlsplit(f"{call('show_instance').rest_connect_address}/v1/topic/orders/{path}")
    headers = {"Content-Type": "application/json"}
    request = SdkRequest(method, url.scheme, url.netloc, url.path, None, [], headers, body and json.dumps(body))
    Signer(BasicCredentials("shop", PASSWORD)).sign(request)
    return requests.request(method, url.geturl(), headers=request.header_params, data=request.body, timeout=120).json()


eventually(lambda: call("show_instance").status, "RUNNING")


@check("creates, changes and shows a topic")
def _():
    equal(call("create_instance_topic", body={"id": "orders", "partition": 1, "topic_desc": "Ours"}).name, "orders")
    change = {"id": "orders", "new_partition_numbers": 2, "sync_message_flush": True}
    call("update_instance_topic", body={"topics": [change]})
    (topic,) = call("list_instance_topics").topics
    equal((topic.name, topic.partition, topic.topic_desc), ("orders", 2, "Ours"))
    equal((topic.sync_message_flush, topic.sync_replication), (True, False))
    equal([each.leader for each in call("show_instance_topic_detail", topic="orders").partitions], [0, 0])
    equal(call("list_topic_partitions", topic="orders").total, 2)
    equal(call("list_topic_producers", topic="orders").producers, [])
    equal(len(call("show_kafka_topic_partition_diskusage", top="1").broker_list[0].topic_list), 1)
    equal(call("show_cluster").cluster.partitions_count, 2)
    equal(failure("create_instance_topic", body={"id": "orders"}), (400, "DMS.00400101"))


@check("sends, finds and deletes a message")
def _():
    message = {"topic": "orders", "body": "é ✓", "property_list": [{"name": "PARTITION", "value": "1"}]}
    equal(call("send_kafka_message", action_id="send", body=message).body, "é ✓")
    (found,) = call("show_instance_messages", topic="orders", keyword="✓", asc=True).messages
    equal((found.value, found.partition, found.message_offset), ("é ✓", 1, 0))
    equal(call("show_partition_message", topic="orders", partition=1, message_offset="0").message[0].value, "é ✓")
    equal(call("show_messages", topic="orders").messages_count, 1)
    equal(call("show_partition_end_message", topic="orders", partition=1).timestamp, found.timestamp)
    deleted = call("delete_kafka_topic_messages", topic="orders", body={"partitions": [{"partition": 1, "offset": -1}]})
    equal(deleted.partitions[0].result, "success")
    equal(call("show_partition_beginning_message", topic="orders", partition=1).offset, 1)


@check("creates, resets and deletes a group")
def _():
    call("create_kafka_consumer_group", body={"group_name": "billing", "group_desc": "Invoices"})
    call("reset_message_offset_with_engine", group="billing", body={"topic": "orders", "message_offset": 0})
    equal([(each.group_id, each.lag) for each in call("list_instance_consumer_groups").groups], [("billing", 0)])
    equal(call("show_group", group="billing").group.group_desc, "Invoices")
    offsets = call("show_groups", group="billing").group.group_message_offsets
    equal([each.message_current_offset for each in offsets], [0, 1])
    equal(call("show_coordinators").coordinators[0].group_id, "billing")
    call("batch_delete_group", body={"group_ids": ["billing"]})
    equal(failure("delete_group", group="billing"), (404, "DMS.00404001"))


@check("a user with a policy signs for HTTP access with the SDK's signer")
def _():
    call("create_instance_user", body={"user_name": "shop", "user_passwd": f"{PASSWORD}0"})
    call("reset_user_passwrod", user_name="shop", body={"new_password": PASSWORD})
    equal([user.user_name for user in call("show_instance_users").users], ["root", "shop"])
    policies = [{"user_name": "shop", "access_policy": "all"}]
    call("update_topic_access_policy", body={"topics": [{"name": "orders", "policies": policies}]})
    equal(call("show_topic_access_policy", topic_name="orders").policies[0].access_policy, "all")
    equal(signed("POST", "messages", {"messages": [{"content": "hello", "id": "1"}]})[0]["state"], "success")
    received = []
    eventually(lambda: received.extend(signed("GET", "group/shops/messages")) or len(received), 1)
    equal(received[0]["message"], {"content": "hello"})
    confirmation = {"messages": [{"handler": received[0]["handler"], "status": "success"}]}
    equal(signed("POST", "group/shops/messages", confirmation), {"success": 1, "fail": 0})
    call("batch_delete_instance_users", body={"action": "delete", "users": ["shop"]})


@check("changes configs and quotas, and reassigns, each with a task")
def _():
    job = call("modify_instance_configs", body={"kafka_configs": [{"name": "log.retention.hours", "value": "5"}]}).job_id
    equal(call("show_background_task", task_id=job).tasks[0].status, "SUCCESS")
    equal({each.name: each.value for each in call("show_instance_configs").kafka_configs}["log.retention.hours"], "5")
    call("create_kafka_user_client_quota_task", body={"client_default": True, "producer_byte_rate": 1048576})
    (quota,) = call("show_kafka_user_client_quota").quotas
    equal((quota.client_default, quota.producer_byte_rate), (True, 1048576))
    call("delete_kafka_user_client_quota_task", body={"client_default": True})
    equal(failure("create_kafka_topic_quota", body={"topic": "orders"}), (400, "DMS.00400800"))
    job = call("create_kafka_reassignment_task", body={"reassignments": [{"topic": "orders", "brokers": [0]}]}).job_id
    eventually(lambda: call("show_background_task", task_id=job).tasks[0].status, "SUCCESS")


@check("deletes the topic and the instance")
def _():
    equal(call("batch_delete_instance_topic", body={"topics": ["orders"]}).topics[0].success, True)
    call("delete_instance")
    eventually(lambda: client.list_instances(kafka.ListInstancesRequest("kafka", "huawei")).instances, [])
    equal(failure("show_instance"), (404, "DMS.00404022"))
