// What clients look up before they order: zones, products, maintenance windows and a security group.

import { Type } from 'typebox'
import { jsonResponse } from '../../../http/json-response.ts'
import { type Route, route } from '../../../http/route.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { nodesByZone } from '../../../instances/placement.ts'
import { ENGINE_VERSIONS, MAX_BROKERS, MAX_STORAGE_GB, PRODUCTS, type Product } from '../../../instances/products.ts'
import { Label } from './schemas.ts'

const DISKS = [
  { kind: 'high', volume: 'SAS' },
  { kind: 'ultra', volume: 'SSD' },
]
const WINDOW_HOURS = [22, 2, 6, 10, 14, 18]
const DEFAULT_WINDOW_HOUR = 2
/** A zone's port is only a label. The example of Terraform's provider selects the first zone by this one. */
const FIRST_ZONE_PORT = 8002

const List = Type.Array(Type.Object({}))
const Zone = Type.Object({
  id: Type.String(),
  code: Type.String(),
  name: Type.String(),
  port: Type.String({ description: 'A label; nothing listens there' }),
  resource_availability: Type.String({ description: 'true while a node of the zone is up; otherwise false' }),
  soldOut: Type.Boolean(),
  default_az: Type.Boolean(),
})
const Window = Type.Object({ seq: Type.Integer(), begin: Type.String(), end: Type.String(), default: Type.Boolean() })
const READ = { method: 'GET', access: 'authenticated', audit: null } as const

export const offerRoutes = ({ services }: InstanceContext): Route[] => {
  const zoneNames = () => [...nodesByZone(services).keys()]
  return [
    route({
      ...READ,
      paths: ['/v1.0/availableZones', '/v2/available-zones'],
      summary: "Lists the zones, which are the racks of the cluster's nodes",
      responses: {
        200: Type.Object({ region_id: Type.String(), regionId: Type.String(), available_zones: Type.Array(Zone) }),
      },
      handle: () => {
        const region = services.config.get('milena.service.region')
        const zones = [...nodesByZone(services)].map(([name, nodes], index) => ({
          id: name,
          code: name,
          name,
          port: String(FIRST_ZONE_PORT + index),
          resource_availability: String(nodes.some(({ fenced }) => !fenced)),
          soldOut: false,
          default_az: index === 0,
        }))
        return jsonResponse(200, { region_id: region, regionId: region, available_zones: zones })
      },
    }),
    route({
      ...READ,
      paths: ['/v1.0/products', '/v2/products'],
      summary: 'Lists the products whose limits are for a whole instance',
      query: Type.Object({ engine: Label }),
      responses: { 200: Type.Object({ Hourly: List, Monthly: List }) },
      handle: ({ query: { engine = 'kafka' } }) => {
        const zones = { available_zones: zoneNames(), unavailable_zones: [] }
        const detail = PRODUCTS.filter(({ isPerBroker }) => !isPerBroker).map((one) => showProduct(one, zones))
        const values = [{ name: 'cluster', ...zones, detail }]
        const versions = engine === 'kafka' ? ENGINE_VERSIONS : []
        return jsonResponse(200, {
          Hourly: versions.map((version) => ({ name: engine, version, values })),
          Monthly: [],
        })
      },
    }),
    route({
      ...READ,
      paths: ['/v2/kafka/products', '/v2/{project_id}/kafka/products'],
      summary: 'Lists the flavors, whose limits are for each broker',
      query: Type.Object({ product_id: Label }),
      responses: {
        200: Type.Object({ engine: Type.String(), versions: Type.Array(Type.String()), products: List }),
      },
      handle: ({ query }) => {
        const zones = { available_zones: zoneNames(), unavailable_zones: [] }
        const flavors = PRODUCTS.filter(({ id, isPerBroker }) => isPerBroker && (query.product_id ?? id) === id)
        const products = flavors.map((one) => showFlavor(one, zones))
        return jsonResponse(200, { engine: 'kafka', versions: ENGINE_VERSIONS, products })
      },
    }),
    route({
      ...READ,
      paths: ['/v1.0/instances/maintain-windows', '/v2/instances/maintain-windows'],
      summary: 'Lists the maintenance windows; an instance stores its window, and nothing happens in it',
      responses: { 200: Type.Object({ maintain_windows: Type.Array(Window) }) },
      handle: () => {
        const time = (hour: number) => `${String(hour % 24).padStart(2, '0')}:00:00`
        const windows = WINDOW_HOURS.map((hour, index) => ({
          seq: index + 1,
          begin: time(hour),
          end: time(hour + 4),
          default: hour === DEFAULT_WINDOW_HOUR,
        }))
        return jsonResponse(200, { maintain_windows: windows })
      },
    }),
    route({
      ...READ,
      paths: ['/compute/v2.1/{project_id}/os-security-groups'],
      summary: 'Lists one security group without rules, for clients that need its id to order an instance',
      responses: { 200: Type.Object({ security_groups: List }) },
      handle: () => {
        const description = 'Only a label: it filters no traffic'
        return jsonResponse(200, { security_groups: [{ id: 'default', name: 'default', description, rules: [] }] })
      },
    }),
  ]
}

const showProduct = (product: Product, zones: object) => ({
  product_id: product.id,
  spec_code: product.specCode,
  bandwidth: `${product.bandwidthMb}MB`,
  vm_specification: `${product.bandwidthMb}MB`,
  partition_num: String(product.partitions),
  storage: String(product.storageGb),
  tps: String(product.tps),
  ecs_flavor_id: '',
  arch_type: 'X86',
  ...zones,
  io: DISKS.map(({ kind, volume }) => ({
    io_type: kind,
    storage_spec_code: `dms.physical.storage.${kind}`,
    volume_type: volume,
    ...zones,
  })),
})

const showFlavor = (product: Product, zones: object) => ({
  type: product.id.endsWith('.small') ? 'cluster.small' : 'cluster',
  product_id: product.id,
  ecs_flavor_id: '',
  billing_code: '',
  arch_types: ['X86'],
  charging_mode: ['hourly'],
  ios: DISKS.map(({ kind }) => ({ io_spec: `dms.physical.storage.${kind}.v2`, type: 'evs', ...zones })),
  support_features: [],
  properties: {
    min_broker: '1',
    max_broker: String(MAX_BROKERS),
    max_partition_per_broker: String(product.partitions),
    max_consumer_per_broker: '1000',
    max_bandwidth_per_broker: String(product.bandwidthMb),
    max_tps_per_broker: String(product.tps),
    min_storage_per_node: '1',
    max_storage_per_node: String(MAX_STORAGE_GB / MAX_BROKERS),
    product_alias: product.id.replace(/^\w+/, 'kafka'),
  },
})
