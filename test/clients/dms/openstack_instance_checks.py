"""The `openstack dms` commands for instances and their topics, and their traces, in one process."""

import io
import json

from openstackclient.shell import OpenStackShell

from checks import check, equal, eventually

shell = OpenStackShell()


def command(line, exit_code=0, run=shell.run_subcommand, service="dms"):
    """After the first command, the others run as they do in the shell's interactive mode."""
    shell.stdout = io.StringIO()
    equal(run([service, *line.split()]), exit_code)
    return json.loads(shell.stdout.getvalue() or "null")


def listed():
    return [row["status"] for row in command("instance list -f json") if row["name"] == "from-cli"]


zones = command("az list -f json", run=shell.run)
# `openstack dms instance create` fails inside the client, so its SDK creates the instance.
order = {"name": "from-cli", "engine_name": "kafka", "storage": 600, "availability_zones": [zones[0]["ID"]]}
instance = shell.client_manager.dms.create_instance(**order, is_ssl=False)


@check("dms instance list and show")
def _():
    eventually(listed, ["RUNNING"])
    shown = command("instance show from-cli -f json")
    equal([shown[key] for key in ("id", "name", "engine_name")], [instance.id, "from-cli", "kafka"])


@check("dms instance topic create, list and delete")
def _():
    options = "--partition 2 --replication 2 --retention-time 5 --enable-sync-flush --enable-sync-replication"
    equal(command(f"instance topic create from-cli synced {options} -f json")["id"], "synced")
    command(f"instance topic create {instance.id} plain -f json")
    command("instance topic create from-cli plain", exit_code=1)
    rows = [list(row.values()) for row in command("instance topic list from-cli -f json")]
    equal(rows, [["plain", 3, 3, 72, False, False], ["synced", 2, 2, 5, True, True]])
    command("instance topic delete from-cli plain synced")
    equal(command("instance topic list from-cli -f json"), [])


@check("dms instance restart and delete")
def _():
    command("instance restart from-cli")
    eventually(listed, ["RUNNING"])
    # The client does not look a name up for this command.
    command(f"instance delete {instance.id}")
    eventually(listed, [])


@check("cts trace list shows the instance's calls under DMS's names")
def _():
    def names(options=""):
        rows = command(f"trace list --resource_id {instance.id} {options} -f json", service="cts")
        return [row["name"] for row in reversed(rows)]

    topics = ["Kafka_create_topicSuccess"] * 2 + ["Kafka_create_topicFailure", "Kafka_delete_topicsSuccess"]
    eventually(names, [*topics, "batchRestartDMSInstanceSuccess", "deleteDMSInstanceTaskSuccess"])
    equal(names("--trace_name Kafka_create_topicFailure"), ["Kafka_create_topicFailure"])
    equal(names("--trace_name Kafka_create_topic"), topics[:3])
