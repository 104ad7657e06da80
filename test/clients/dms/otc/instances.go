// The provider's three resources for instances: creation, update and deletion.
package main

import (
	"slices"
	"strconv"
	"strings"
	"time"

	sdk "github.com/opentelekomcloud/gophertelekomcloud"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/common/tags"
	instancesV1 "github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/instances"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v2/instances"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/kms/v1/keys"
)

const (
	vpcID        = "00000000-0000-4000-8000-000000000001"
	subnetID     = "00000000-0000-4000-8000-000000000002"
	groupID      = "00000000-0000-4000-8000-000000000003"
	otherGroupID = "00000000-0000-4000-8000-000000000004"
	waitLimit    = 3 * time.Minute
)

var initialTags = []tags.ResourceTag{{Key: "team", Value: "shop"}, {Key: "stage", Value: ""}}

func instanceV2(c clients, login string) {
	yes := true
	window := lookUpWindow(c, 1)
	product := lookUpProduct(c, "2.7", "300MB")
	key := must(keys.Create(c.kms, keys.CreateOpts{KeyAlias: "disk-" + login}).ExtractKeyInfo())
	order := instances.CreateOpts{
		Name: "v2-" + login, Description: "Orders & refunds", Engine: "kafka", EngineVersion: "2.7",
		ProductID: product.ProductID, Specification: product.Bandwidth,
		PartitionNum: must(strconv.Atoi(product.PartitionNum)),
		StorageSpace: must(strconv.Atoi(product.Storage)), StorageSpecCode: product.IOs[0].StorageSpecCode,
		AccessUser: "root", Password: "Secret-pass-1", SslEnable: &yes,
		VpcID: vpcID, SubnetID: subnetID, SecurityGroupID: groupID, AvailableZones: []string{lookUpZone(c)},
		MaintainBegin: window.Begin, MaintainEnd: window.End, RetentionPolicy: "time_base",
		DiskEncryptedEnable: &yes, DiskEncryptedKey: key.KeyID,
	}
	id := must(instances.Create(c.v2, order)).InstanceID
	await(c, id, "RUNNING", "CREATING")
	succeeds(tags.Create(c.v2, "kafka", id, initialTags).ExtractErr())
	equal(readBack(c, id, order).Specification, order.Specification)

	manageContents(c, id)

	order.Name, order.Description, order.SecurityGroupID = "renamed-"+login, "", otherGroupID
	order.MaintainBegin, order.MaintainEnd = "06:00", "10:00"
	must(instances.Update(c.v2, id, instances.UpdateOpts{
		Name: order.Name, Description: &order.Description, SecurityGroupID: order.SecurityGroupID,
		MaintainBegin: order.MaintainBegin, MaintainEnd: order.MaintainEnd,
	}))
	readBack(c, id, order)
	changeTags(c, id)

	// This resource counts as destroyed as soon as it is DELETING, and its key is next.
	deleted := make(chan error, 1)
	go func() { deleted <- instances.Delete(c.v2, id) }()
	for end := time.Now().Add(waitLimit); statusOf(c, id) == "RUNNING" && time.Now().Before(end); {
		time.Sleep(10 * time.Millisecond)
	}
	destroyKey(c, key.KeyID)
	succeeds(<-deleted)
	await(c, id, "DELETED", "DELETING")
}

// instanceV1 has the values of the provider's documented example.
func instanceV1(c clients, login string) {
	product := lookUpProduct(c, "2.3.0", "100MB")
	equal([]string{product.Storage, product.IOs[0].StorageSpecCode}, []string{"600", "dms.physical.storage.high"})
	order := instancesV1.CreateOpts{
		Name: "v1-" + login, Engine: "kafka", EngineVersion: "2.3.0", ProductID: product.ProductID,
		Specification: product.Bandwidth, PartitionNum: 300, StorageSpace: 600,
		StorageSpecCode: product.IOs[0].StorageSpecCode, AccessUser: "root", Password: "Secret-pass-1", SslEnable: true,
		VpcID: vpcID, SubnetID: subnetID, SecurityGroupID: groupID, AvailableZones: []string{lookUpZone(c)},
	}
	id := must(instancesV1.Create(c.v1, order).Extract()).InstanceID
	await(c, id, "RUNNING", "CREATING")
	order.Description, order.SecurityGroupID = "Changed", otherGroupID
	change := instancesV1.UpdateOpts{Description: &order.Description, SecurityGroupID: order.SecurityGroupID}
	succeeds(instancesV1.Update(c.v1, id, change).Err)

	shown := must(instancesV1.Get(c.v1, id).Extract())
	read := order
	read.Name, read.Description, read.AccessUser = shown.Name, shown.Description, shown.AccessUser
	read.Engine, read.EngineVersion, read.ProductID = shown.Engine, shown.EngineVersion, shown.ProductID
	read.Specification, read.StorageSpace = shown.Specification, shown.TotalStorageSpace
	read.VpcID, read.SubnetID, read.SecurityGroupID = shown.VpcID, shown.SubnetID, shown.SecurityGroupID
	equal(read, order)
	succeeds(instancesV1.Delete(c.v1, id).ExtractErr())
	await(c, id, "DELETED", "RUNNING", "DELETING")
}

// v0.9.3 lacks the creation and the extension of this resource, so its client sends the bodies of later versions.
func dedicatedInstance(c clients, login string) {
	const flavor = "c6.2u4g.cluster"
	yes, zone := true, lookUpZone(c)
	order := instances.CreateOpts{
		Name: "dedicated-" + login, Engine: "kafka", EngineVersion: "3.x", ProductID: flavor,
		StorageSpace: 300, StorageSpecCode: lookUpFlavor(c, flavor, "3.x", zone),
		AccessUser: "root", Password: "Secret-pass-1", SslEnable: &yes,
		VpcID: vpcID, SubnetID: subnetID, SecurityGroupID: groupID, AvailableZones: []string{zone},
		MaintainBegin: "22:00:00", MaintainEnd: "02:00:00", RetentionPolicy: "produce_reject", Tags: initialTags,
	}
	body := must(sdk.BuildRequestBody(order, ""))
	body["broker_num"], body["arch_type"] = 3, "X86"
	body["kafka_security_protocol"], body["sasl_enabled_mechanisms"] = "SASL_PLAINTEXT", []string{"SCRAM-SHA-512"}
	url := strings.Replace(c.v2.Endpoint, "v2", "v2/kafka", 1) + "instances"
	var created instances.InstanceCreate
	must(c.v2.Post(url, body, &created, only200()))
	id := created.InstanceID
	await(c, id, "RUNNING", "CREATING")
	shown := readBack(c, id, order)
	equal(shown.BrokerNum, 3)
	equal(shown.AvailableZones, order.AvailableZones)

	order.Description, order.RetentionPolicy, order.StorageSpace = "larger", "time_base", 600
	must(instances.Update(c.v2, id, instances.UpdateOpts{
		Description: &order.Description, SecurityGroupID: order.SecurityGroupID, RetentionPolicy: order.RetentionPolicy,
		MaintainBegin: order.MaintainBegin, MaintainEnd: order.MaintainEnd,
	}))
	extension := map[string]any{"oper_type": "storage", "new_storage_space": order.StorageSpace}
	must(c.v2.Post(url+"/"+id+"/extend", extension, nil, only200()))
	await(c, id, "RUNNING", "EXTENDING")
	succeeds(instances.ChangePassword(c.v2, id, instances.PasswordOpts{NewPassword: "Secret-pass-2"}))
	readBack(c, id, order)
	changeTags(c, id)
	_, err := c.v2.Post(c.v2.ServiceURL("instances", id, "connector"), map[string]any{}, nil, nil)
	refused(err, "Smart Connect is not supported")
	succeeds(instances.Delete(c.v2, id))
	await(c, id, "DELETED", "RUNNING", "DELETING")
}

func only200() *sdk.RequestOpts { return &sdk.RequestOpts{OkCodes: []int{200}} }

// readBack compares what both resources of v2 read.
func readBack(c clients, id string, order instances.CreateOpts) *instances.Instance {
	shown := must(instances.Get(c.v2, id))
	read := order
	read.Name, read.Description = shown.Name, shown.Description
	read.Engine, read.EngineVersion, read.ProductID = shown.Engine, shown.EngineVersion, shown.ProductID
	read.StorageSpace, read.StorageSpecCode = shown.TotalStorageSpace, shown.StorageSpecCode
	read.VpcID, read.SubnetID, read.SecurityGroupID = shown.VPCID, shown.SubnetID, shown.SecurityGroupID
	read.MaintainBegin, read.MaintainEnd = shown.MaintainBegin, shown.MaintainEnd
	read.AccessUser, read.SslEnable, read.RetentionPolicy = shown.AccessUser, &shown.SslEnable, shown.RetentionPolicy
	read.EnablePublicIP, read.DiskEncryptedKey = shown.EnablePublicIP, shown.DiskEncryptedKey
	equal(read, order)
	equal(shown.DiskEncrypted, order.DiskEncryptedEnable != nil)
	equal(shown.ConnectAddress+":"+strconv.Itoa(shown.Port), shown.KafkaPrivateConnectAddress)
	equal(must(tags.Get(c.v2, "kafka", id).Extract()), initialTags)
	return shown
}

func changeTags(c clients, id string) {
	changed := []tags.ResourceTag{{Key: "team", Value: "billing"}}
	succeeds(tags.Delete(c.v2, "kafka", id, initialTags).ExtractErr())
	succeeds(tags.Create(c.v2, "kafka", id, changed).ExtractErr())
	equal(must(tags.Get(c.v2, "kafka", id).Extract()), changed)
}

// await fails at any status that the provider does not expect.
func await(c clients, id, target string, pending ...string) {
	status := statusOf(c, id)
	for end := time.Now().Add(waitLimit); slices.Contains(pending, status) && time.Now().Before(end); {
		time.Sleep(200 * time.Millisecond)
		status = statusOf(c, id)
	}
	equal(status, target)
}

func statusOf(c clients, id string) string {
	shown, err := instances.Get(c.v2, id)
	if _, isGone := err.(sdk.ErrDefault404); isGone {
		return "DELETED"
	}
	return must(shown, err).Status
}
