// The provider's data sources, with its filters.
package main

import (
	"slices"
	"strings"

	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/availablezones"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/maintainwindows"
	"github.com/opentelekomcloud/gophertelekomcloud/openstack/dms/v1/products"
)

func lookUpZone(c clients) string {
	found := must(availablezones.Get(c.v1).Extract())
	equal(found.RegionID, region)
	return first(found.AvailableZones, func(zone availablezones.AvailableZone) bool {
		return zone.ResourceAvailability == "true" && zone.Name == "eu-de-01" && zone.Port == "8002"
	}).ID
}

func lookUpWindow(c clients, sequence int) maintainwindows.MaintainWindow {
	windows := must(maintainwindows.Get(c.v1).Extract()).MaintainWindows
	return first(windows, func(window maintainwindows.MaintainWindow) bool {
		return window.ID == sequence && !window.Default
	})
}

func lookUpProduct(c clients, version, bandwidth string) products.Detail {
	hourly := must(products.Get(c.v1, "kafka").Extract()).Hourly
	offer := first(hourly, func(offer products.Parameter) bool { return offer.Version == version })
	cluster := first(offer.Values, func(value products.Value) bool { return value.Name == "cluster" })
	return first(cluster.Details, func(product products.Detail) bool { return product.Bandwidth == bandwidth })
}

// lookUpFlavor returns the flavor's first storage code. v0.9.3 has no function for this call.
func lookUpFlavor(c clients, id, version, zone string) string {
	var found struct {
		Versions []string
		Products []struct {
			ID  string `json:"product_id"`
			IOs []struct {
				Code  string   `json:"io_spec"`
				Zones []string `json:"available_zones"`
			}
			Properties map[string]string
		}
	}
	base, _, _ := strings.Cut(c.v2.Endpoint, "v2")
	must(c.v2.Get(base+"v2/kafka/products?product_id="+id, &found, nil))
	equal(slices.Contains(found.Versions, version), true)
	equal(len(found.Products), 1)
	flavor := found.Products[0]
	equal(flavor.ID, id)
	equal(flavor.IOs[0].Zones, []string{zone})
	return flavor.IOs[0].Code
}

func first[T any](values []T, matches func(T) bool) T {
	index := slices.IndexFunc(values, matches)
	if index < 0 {
		panic("nothing matches the filter")
	}
	return values[index]
}
