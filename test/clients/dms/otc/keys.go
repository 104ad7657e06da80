// The provider's resource and data sources for keys, and what it is refused.
package main

import (
	"fmt"
	"strings"

	"github.com/opentelekomcloud/gophertelekomcloud/openstack/common/tags"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/kms/v1/grants"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/kms/v1/keys"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/networking/v2/extensions/security/groups"
)

const enabled, disabled, pendingDeletion = "2", "3", "4"

// manageKey has the realm of the provider's documented example. Reading back another one would replace the key.
func manageKey(c clients, login string) {
	wanted := keys.CreateOpts{KeyAlias: "key_" + login, KeyDescription: "first", Realm: "eu-de-01"}
	id := must(keys.Create(c.kms, wanted).ExtractKeyInfo()).KeyID
	readKey(c, id, wanted, enabled, []tags.ResourceTag{})
	succeeds(tags.Create(c.kms, "kms", id, initialTags).ExtractErr())
	readKey(c, id, wanted, enabled, initialTags)

	listed := must(keys.List(c.kms, keys.ListOpts{KeyState: enabled}).ExtractListKey()).KeyDetails
	equal(first(listed, func(key keys.Key) bool { return key.KeyAlias == wanted.KeyAlias }).KeyID, id)
	asked := keys.DataEncryptOpts{KeyID: id, DatakeyLength: "512", EncryptionContext: `{"Key1":"Value1"}`}
	equal(len(must(keys.DataEncryptGet(c.kms, asked).ExtractDataKey()).PlainText), 128)

	wanted.KeyAlias, wanted.KeyDescription = "renamed_"+login, "second"
	must(keys.UpdateAlias(c.kms, keys.UpdateAliasOpts{KeyID: id, KeyAlias: wanted.KeyAlias}).ExtractKeyInfo())
	must(keys.UpdateDes(c.kms, keys.UpdateDesOpts{KeyID: id, KeyDescription: wanted.KeyDescription}).ExtractKeyInfo())
	equal(must(keys.DisableKey(c.kms, id).ExtractKeyInfo()).KeyState, disabled)
	succeeds(tags.Delete(c.kms, "kms", id, initialTags).ExtractErr())
	succeeds(tags.Create(c.kms, "kms", id, initialTags[:1]).ExtractErr())
	readKey(c, id, wanted, disabled, initialTags[:1])

	refused(keys.EnableKeyRotation(c.kms, keys.RotationOpts{KeyID: id}).ExtractErr(), "is not supported")
	destroyKey(c, id)
	refused(keys.Create(c.kms, wanted).Err, "scheduled for deletion")
}

// readKey is also all that an import does.
func readKey(c clients, id string, wanted keys.CreateOpts, state string, wantedTags []tags.ResourceTag) {
	key := must(keys.Get(c.kms, id).ExtractKeyInfo())
	equal(keys.CreateOpts{KeyAlias: key.KeyAlias, KeyDescription: key.KeyDescription, Realm: key.Realm}, wanted)
	equal(key.KeyState, state)
	equal(must(tags.Get(c.kms, "kms", id).Extract()), wantedTags)
	equal(isRotated(c, id), false)
}

func isRotated(c clients, id string) bool {
	return must(keys.GetKeyRotationStatus(c.kms, keys.RotationOpts{KeyID: id}).ExtractResult()).Enabled
}

func destroyKey(c clients, id string) {
	equal(isRotated(c, id), false)
	equal(must(keys.Delete(c.kms, keys.DeleteOpts{KeyID: id, PendingDays: "7"}).Extract()).KeyState, pendingDeletion)
}

func refusals(c clients) {
	grant := grants.CreateOpts{KeyID: vpcID, GranteePrincipal: "someone", Operations: []string{"describe-key"}}
	refused(grants.Create(c.kms, grant).Err, "A grant is not supported")
	refused(groups.Create(c.network, groups.CreateOpts{Name: "secgroup_1"}).Err, "only labels")
}

// refused checks the text that the provider would print.
func refused(err error, reason string) {
	if err == nil || !strings.Contains(err.Error(), reason) {
		panic(fmt.Sprintf("%v, not a refusal with %q", err, reason))
	}
}
