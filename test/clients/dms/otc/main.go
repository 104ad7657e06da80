// The calls of Open Telekom Cloud's Terraform provider, through the SDK that it uses. What the provider reads back
// must equal what it wrote, or its next plan would not be empty.
package main

import (
	"fmt"
	"os"
	"reflect"
	"runtime/debug"
	"sync"

	sdk "github.com/opentelekomcloud/gophertelekomcloud"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack"
)

const region = "eu-de"

type clients struct{ v1, v11, v2, kms, network *sdk.ServiceClient }

func main() {
	url := os.Getenv("OS_AUTH_URL")
	domain := sdk.AuthOptions{
		IdentityEndpoint: url, DomainName: "default", Username: "admin", Password: os.Getenv("OS_PASSWORD"),
	}
	project := domain
	project.TenantName = "default"
	keyOfProject := sdk.AKSKAuthOptions{
		IdentityEndpoint: url, AccessKey: os.Getenv("DMS_ACCESS_KEY"), SecretKey: os.Getenv("DMS_SECRET_KEY"),
	}
	keyOfDomain := keyOfProject
	keyOfProject.ProjectName, keyOfDomain.Domain = "default", "default"

	var group sync.WaitGroup
	for login, scopes := range map[string][2]sdk.AuthOptionsProvider{
		"password":   {project, domain},
		"access-key": {keyOfProject, keyOfDomain},
	} {
		group.Go(func() {
			var c clients
			if check("logs in to the project and the domain by "+login, func() { c = logIn(scopes[0], scopes[1]) }) {
				check("instance_v2 with topics, users and permissions, by "+login, func() { instanceV2(c, login) })
				check("instance_v1, by "+login, func() { instanceV1(c, login) })
				check("dedicated_instance_v2, by "+login, func() { dedicatedInstance(c, login) })
				check("kms_key_v1 with its data sources, by "+login, func() { manageKey(c, login) })
				check("what Milena lacks is refused with a reason, by "+login, func() { refusals(c) })
			}
		})
	}
	check("logs in to the project and the domain by token", func() {
		token := must(openstack.AuthenticatedClient(project)).Token()
		tokenOfDomain := sdk.AuthOptions{IdentityEndpoint: url, DomainName: "default", TokenID: token}
		tokenOfProject := tokenOfDomain
		tokenOfProject.TenantName = "default"
		lookUpZone(logIn(tokenOfProject, tokenOfDomain))
	})
	group.Wait()
}

func logIn(project, domain sdk.AuthOptionsProvider) clients {
	provider := must(openstack.AuthenticatedClient(project))
	equal(provider.ProjectID, os.Getenv("DMS_PROJECT_ID"))
	ofDomain := must(openstack.AuthenticatedClient(domain))
	// The SDK keeps the id in one of these, and ignores a failure to look it up.
	equal(ofDomain.DomainID+ofDomain.AKSKAuthOptions.DomainID, "default")
	// Some versions of the provider replace the configured region with the one that the SDK derives from the project.
	equal(provider.RegionID, "default")
	must(openstack.NewDMSServiceV2(provider, sdk.EndpointOpts{Region: region}))
	where := sdk.EndpointOpts{Region: provider.RegionID}
	return clients{
		v1:      must(openstack.NewDMSServiceV1(provider, where)),
		v11:     must(openstack.NewDMSServiceV11(provider, where)),
		v2:      must(openstack.NewDMSServiceV2(provider, where)),
		kms:     must(openstack.NewKMSV1(provider, where)),
		network: must(openstack.NewNetworkV2(provider, where)),
	}
}

func check(name string, body func()) (passed bool) {
	defer func() {
		if reason := recover(); reason != nil {
			fmt.Printf("not ok - %s\n%v\n%s", name, reason, debug.Stack())
		}
	}()
	body()
	fmt.Println("ok -", name)
	return true
}

func must[T any](value T, err error) T {
	succeeds(err)
	return value
}

func succeeds(err error) {
	if err != nil {
		panic(err)
	}
}

func equal[T any](actual, expected T) {
	if !reflect.DeepEqual(actual, expected) {
		panic(fmt.Sprintf("%+v, not %+v", actual, expected))
	}
}
