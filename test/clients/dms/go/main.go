// Every queue and group operation of gophertelekomcloud v0.5.0, by password and by access key. That SDK has no calls
// for messages.
package main

import (
	"errors"
	"fmt"
	"os"
	"slices"

	sdk "github.com/opentelekomcloud/gophertelekomcloud"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/groups"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/queues"
)

func main() {
	url := os.Getenv("OS_AUTH_URL")
	check("password", sdk.AuthOptions{
		IdentityEndpoint: url, DomainName: "default", TenantName: "default",
		Username: "admin", Password: os.Getenv("OS_PASSWORD"),
	})
	check("access key", sdk.AKSKAuthOptions{
		IdentityEndpoint: url, ProjectName: "default",
		AccessKey: os.Getenv("DMS_ACCESS_KEY"), SecretKey: os.Getenv("DMS_SECRET_KEY"),
	})
}

func check(login string, options sdk.AuthOptionsProvider) {
	name := "creates, reads and deletes queues and groups by " + login
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("not ok - %s\n%v\n", name, reason)
		}
	}()
	provider := must(openstack.AuthenticatedClient(options))
	client := must(openstack.NewDMSServiceV1(provider, sdk.EndpointOpts{Region: "eu-de"}))
	manage(client, queues.CreateOps{Name: "go-fifo", QueueMode: "FIFO", Description: "Orders & refunds", RedrivePolicy: "enable", MaxConsumeCount: 3}, 72)
	manage(client, queues.CreateOps{Name: "go-kafka", QueueMode: "KAFKA_HA", RedrivePolicy: "disable", RetentionHours: 24}, 24)
	fmt.Println("ok -", name)
}

func manage(client *sdk.ServiceClient, definition queues.CreateOps, retentionHours int) {
	created := must(queues.Create(client, definition).Extract())
	equal(created.KafkaTopic, "k-"+client.ProjectID+"-"+created.ID)
	names := groups.CreateOps{Groups: []groups.GroupOps{{Name: "a"}, {Name: "b"}}}
	pair := must(groups.Create(client, created.ID, names).Extract())

	queue := must(queues.Get(client, created.ID, true).Extract())
	equal(queue.Name, definition.Name)
	equal(queue.Description, definition.Description)
	equal(queue.RedrivePolicy, definition.RedrivePolicy)
	equal(queue.QueueMode, definition.QueueMode)
	equal(queue.MaxConsumeCount, definition.MaxConsumeCount)
	equal(queue.Reservation, retentionHours*60)
	equal(queue.GroupCount, 2)
	equal(slices.Contains(must(queues.ExtractQueues(must(queues.List(client, true).AllPages()))), *queue), true)

	equal(groups.Delete(client, created.ID, pair[0].ID).ExtractErr(), nil)
	left := must(groups.ExtractGroups(must(groups.List(client, created.ID, true).AllPages())))
	equal(len(left), 1)
	equal(slices.Equal(must(groups.ExtractGroups(must(groups.List(client, created.ID, false).AllPages()))), left), true)
	equal(left[0], groups.Group{ID: pair[1].ID, Name: "b"})

	equal(queues.Delete(client, created.ID).ExtractErr(), nil)
	equal(errors.As(queues.Get(client, created.ID, false).Err, &sdk.ErrDefault404{}), true)
}

func must[T any](value T, err error) T {
	equal(err, nil)
	return value
}

func equal[T comparable](actual, expected T) {
	if actual != expected {
		panic(fmt.Sprintf("%v, not %v", actual, expected))
	}
}
