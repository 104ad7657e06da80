// The provider's resources inside an instance: topic_v1, topic_v2, user_v2, user_permission_v1 and
// reassign_partitions_v2.
package main

import (
	"strconv"

	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/permissions"
	topicsV1 "github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/topics"
	topicsV2 "github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v2/topics"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v2/users"
)

var (
	synced = topicsV2.CreateOpts{
		Name: "synced", Partition: 4, Replication: 3, RetentionTime: 168, SyncReplication: true, SyncMessageFlush: true,
	}
	unsynced = topicsV2.CreateOpts{Name: "unsynced", Partition: 1, Replication: 1, RetentionTime: 1}
)

func manageContents(c clients, id string) {
	together([]topicsV2.CreateOpts{synced, unsynced}, func(topic topicsV2.CreateOpts) {
		createTopicV1(c, id, topic)
		deleted := must(topicsV1.Delete(c.v1, topicsV1.DeleteOpts{Topics: []string{topic.Name}}, id).Extract())
		equal(deleted, []topicsV1.TopicDelete{{Name: topic.Name, Success: true}})
		createTopicV2(c, id, topic)
	})

	reassign(c, id)

	names := []string{"writer", "reader", "idler"}
	together(names, func(name string) {
		succeeds(users.Create(c.v2, id, users.CreateOpts{UserName: name, UserPasswd: "Secret-pass-3"}))
		read := first(must(users.List(c.v2, id)), func(user users.Users) bool { return user.UserName == name })
		equal(read.DefaultApp, false)
	})
	succeeds(users.ResetPassword(c.v2, id, "writer", "Secret-pass-4"))
	policy := func(user, access string) permissions.CreatePolicy {
		return permissions.CreatePolicy{UserName: user, AccessPolicy: access}
	}
	// Not in alphabetical order: the provider compares the policies as a list.
	setPolicies(c, id, []permissions.CreatePolicy{policy("writer", "pub"), policy("reader", "sub")})
	setPolicies(c, id, []permissions.CreatePolicy{policy("reader", "all"), policy("root", "all"), policy("writer", "pub")})
	setPolicies(c, id, []permissions.CreatePolicy{})

	together(names, func(name string) {
		succeeds(users.Delete(c.v2, id, users.DeleteOpts{Action: "delete", Users: []string{name}}))
	})
	equal(len(must(users.List(c.v2, id))), 1)
	together([]string{synced.Name, unsynced.Name}, func(name string) {
		equal(*must(topicsV2.Delete(c.v2, id, []string{name})), topicsV2.DeleteResponse{Name: name, Success: true})
	})
	equal(must(topicsV2.List(c.v2, id)).Total, 0)
}

// together works on independent resources at once, as Terraform does.
func together[T any](resources []T, work func(T)) {
	failures := make(chan any, len(resources))
	for _, resource := range resources {
		go func() {
			defer func() { failures <- recover() }()
			work(resource)
		}()
	}
	for range resources {
		equal(<-failures, nil)
	}
}

// reassign sends what later versions of the SDK do, some of which write the members that are not set.
func reassign(c clients, id string) {
	byPartition := []map[string]any{{"partition": 0, "partition_brokers": []int{0}}}
	plans := []map[string]any{
		{"topic": synced.Name, "brokers": []int{0}, "replication_factor": 0, "assignment": nil},
		{"topic": unsynced.Name, "brokers": []int{}, "replication_factor": 0, "assignment": byPartition},
	}
	for _, isEstimate := range []bool{true, false} {
		body := map[string]any{
			"reassignments": plans, "throttle": 0, "is_schedule": false, "execute_at": 0, "time_estimate": isEstimate,
		}
		var started struct {
			JobID string `json:"job_id"`
		}
		must(c.v2.Post(c.v2.ServiceURL("instances", id, "reassign"), body, &started, only200()))
		equal(started.JobID == "", isEstimate)
	}
}

func createTopicV1(c clients, id string, topic topicsV2.CreateOpts) {
	created := must(topicsV1.Create(c.v1, topicsV1.CreateOpts{
		Name: topic.Name, Partition: topic.Partition, Replication: topic.Replication, RetentionTime: topic.RetentionTime,
		SyncReplication: topic.SyncReplication, SyncMessageFlush: topic.SyncMessageFlush,
	}, id).Extract())
	listed := must(topicsV1.Get(c.v1, id).Extract()).Topics
	read := first(listed, func(one topicsV1.Parameters) bool { return one.Name == created.Name })
	equal(topicsV2.CreateOpts{
		Name: read.Name, Partition: read.Partition, Replication: read.Replication, RetentionTime: read.RetentionTime,
		SyncReplication:  must(strconv.ParseBool(read.SyncReplication)),
		SyncMessageFlush: must(strconv.ParseBool(read.SyncMessageFlush)),
	}, topic)
}

func createTopicV2(c clients, id string, topic topicsV2.CreateOpts) {
	created := must(topicsV2.Create(c.v2, id, topic))
	read := first(must(topicsV2.List(c.v2, id)).Topics, func(one topicsV2.Topic) bool { return one.Name == created.Name })
	equal(topicsV2.CreateOpts{
		Name: read.Name, Partition: read.Partition, Replication: read.Replication, RetentionTime: read.RetentionTime,
		SyncReplication: read.SyncReplication, SyncMessageFlush: read.SyncMessageFlush,
	}, topic)
}

func setPolicies(c clients, id string, policies []permissions.CreatePolicy) {
	succeeds(permissions.Create(c.v11, id, []permissions.CreateOpts{{Name: synced.Name, Policies: policies}}))
	shown := must(permissions.List(c.v11, id, synced.Name))
	read := []permissions.CreatePolicy{}
	for _, policy := range shown.Policies {
		read = append(read, permissions.CreatePolicy{UserName: policy.UserName, AccessPolicy: policy.AccessPolicy})
	}
	equal(shown.Name, synced.Name)
	equal(read, policies)
}
