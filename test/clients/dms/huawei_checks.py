"""Every operation of huaweicloudsdkdms, which signs its requests with an access key."""

import os
import time

from huaweicloudsdkcore.auth.credentials import BasicCredentials
from huaweicloudsdkcore.exceptions.exceptions import ClientRequestException
from huaweicloudsdkdms import v2 as dms

from checks import check, equal, eventually, raises


def connect(secret):
    credentials = BasicCredentials(os.environ["DMS_ACCESS_KEY"], secret, os.environ["DMS_PROJECT_ID"])
    credentials.with_iam_endpoint(os.environ["DMS_URL"])
    return dms.DmsClient.new_builder().with_credentials(credentials).with_endpoints([os.environ["DMS_URL"]]).build()


client = connect(os.environ["DMS_SECRET_KEY"])
definition = dms.CreateQueueReq("huawei", "NORMAL", "a description", "enable", 1)
queue = client.create_queue(dms.CreateQueueRequest(definition)).id
names = dms.CreateConsumerGroupReq([dms.GroupEntity("all"), dms.GroupEntity("red")])
group, red = [each.id for each in client.create_consumer_group(dms.CreateConsumerGroupRequest(queue, names)).groups]


def send(*messages):
    results = client.send_messages(dms.SendMessagesRequest(queue, dms.SendMessagesReq(True, list(messages)))).messages
    equal([(result.state, bool(result.id)) for result in results], [(0, True)] * len(messages))


def consume(group_id, **query):
    return client.consume_messages(dms.ConsumeMessagesRequest(queue, group_id, 1, 60, 300, **query)).body[0]


def confirm(consumed, status):
    body = dms.ConfirmConsumptionMessagesReq([dms.ConfirmMessageEntity(consumed.handler, status)])
    result = client.confirm_consumption_messages(dms.ConfirmConsumptionMessagesRequest(queue, group, body))
    return result.success, result.fail


def failure(action):
    error = raises(ClientRequestException, action)
    return error.status_code, error.error_code


@check("shows and lists a queue, and the quota")
def _():
    shown = client.show_queue(dms.ShowQueueRequest(queue, True))
    equal((shown.name, shown.description), ("huawei", "a description"))
    equal((shown.max_consume_count, shown.group_count), (1, 2))
    listed = client.list_queues(dms.ListQueuesRequest(False)).queues
    equal([each.id for each in listed if each.name == "huawei"], [queue])
    (quota,) = [each for each in client.show_quotas(dms.ShowQuotasRequest()).quotas.resources if each.type == "queue"]
    equal(quota.quota, 30)


@check("a message comes back as sent, and is confirmed once")
def _():
    body = {"text": "é ✓ 😀", "large": 2**70 + 1}
    send(dms.SendMessageEntity(body, {"n": 2}, ["blue"]))
    consumed = consume(group)
    equal((consumed.message.body, consumed.message.attributes, consumed.message.tags), (body, {"n": 2}, ["blue"]))
    equal(confirm(consumed, "success"), (1, 0))
    equal(failure(lambda: confirm(consumed, "success")), (400, "DMS.10542209"))


@check("a delayed message reaches the group with its label, and not early")
def _():
    sent_at = time.time()
    send(dms.SendMessageEntity("late", None, ["red"], 1500))
    equal(consume(red, tag="red", tag_type="or").message.body, "late")
    assert time.time() - sent_at >= 1.499


@check("a failed message becomes a dead letter, which is confirmed")
def _():
    equal(confirm(consume(group), "fail"), (0, 1))
    (letter,) = client.consume_deadletters_message(dms.ConsumeDeadlettersMessageRequest(queue, group, 1, 60, 300)).body
    equal(letter.message.body, "late")
    body = dms.ConfirmDeadLettersMessagesReq([dms.ConfirmMessageEntity(letter.handler, "success")])
    equal(client.confirm_dead_letters_messages(dms.ConfirmDeadLettersMessagesRequest(queue, group, body)).success, 1)

    def counters():
        groups = client.list_consumer_groups(dms.ListConsumerGroupsRequest(queue, True, True, 10, 1)).groups
        (one,) = [each for each in groups if each.id == group]
        return one.produced_messages, one.available_messages, one.produced_deadletters, one.available_deadletters

    eventually(counters, (2, 0, 1, 0))


@check("tags a queue")
def _():
    def act(action):
        body = dms.BatchCreateOrDeleteTagReq(action, [dms.BatchCreateOrDeleteTagReqTags("team", "a")])
        client.batch_create_or_delete_queue_tag(dms.BatchCreateOrDeleteQueueTagRequest(queue, body))
        return [(tag.key, tag.value) for tag in client.show_queue_tags(dms.ShowQueueTagsRequest(queue)).tags]

    equal(act("create"), [("team", "a")])
    tags = client.show_queue_project_tags(dms.ShowQueueProjectTagsRequest()).tags
    equal([(tag.key, tag.values) for tag in tags], [("team", ["a"])])
    equal(act("delete"), [])


@check("reads the errors for a taken name and a wrong secret key")
def _():
    equal(failure(lambda: client.create_queue(dms.CreateQueueRequest(definition))), (400, "DMS.10240017"))
    equal(failure(lambda: connect("wrong").list_queues(dms.ListQueuesRequest()))[0], 401)


@check("deletes a group and the queue")
def _():
    client.delete_specified_consumer_group(dms.DeleteSpecifiedConsumerGroupRequest(queue, red))
    equal([each.id for each in client.list_consumer_groups(dms.ListConsumerGroupsRequest(queue)).groups], [group])
    client.delete_queue(dms.DeleteQueueRequest(queue))
    equal(failure(lambda: client.show_queue(dms.ShowQueueRequest(queue))), (404, "DMS.10240401"))
