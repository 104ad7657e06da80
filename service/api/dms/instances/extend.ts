// Gives an instance more storage, more brokers or a larger product. Its brokers keep running.

import { type Static, Type } from 'typebox'
import { badRequest } from '../../../http/failure.ts'
import { jsonResponse } from '../../../http/json-response.ts'
import { oneOf } from '../../../http/one-of.ts'
import { failsWith, type Route, route } from '../../../http/route.ts'
import { beginChange } from '../../../instances/changes.ts'
import type { InstanceContext } from '../../../instances/context.ts'
import { type Instance, leavingOf } from '../../../instances/definition.ts'
import { maxBrokerCount, type PlacementServices, place, withoutSilentNodes } from '../../../instances/placement.ts'
import { MAX_BROKERS, MAX_STORAGE_GB, PRODUCTS, productOf, sizesOf } from '../../../instances/products.ts'
import { INSTANCE_ERROR, notSupported } from './errors.ts'
import { allPaths, auditedInstance, INSTANCE, InstanceParams, Label } from './schemas.ts'

const MAX_STORAGE_EXTENSIONS = 20
const TASK_NAME = 'extendInstance'

const Extension = Type.Object(
  {
    oper_type: Type.Optional(oneOf(['storage', 'horizontal', 'vertical'], INSTANCE_ERROR.parameter)),
    new_storage_space: Type.Optional(
      Type.Integer({ minimum: 1, maximum: MAX_STORAGE_GB, ...failsWith(INSTANCE_ERROR.diskSpace) }),
    ),
    new_broker_num: Type.Optional(Type.Integer({ minimum: 1, maximum: MAX_BROKERS })),
    new_product_id: Label,
    new_spec_code: Label,
  },
  failsWith(INSTANCE_ERROR.parameter),
)
type Extension = Static<typeof Extension>

export const extendRoute = (context: InstanceContext): Route =>
  route({
    method: 'POST',
    paths: allPaths(`${INSTANCE}/extend`),
    summary: 'Extends the storage, the brokers or the product of an instance',
    access: 'full',
    params: InstanceParams,
    body: Extension,
    responses: { 200: Type.Object({ job_id: Type.String() }) },
    audit: { name: 'extendDMSInstance', resources: auditedInstance },
    handle: async ({ caller, params, body }) => {
      const { id, zones } = await context.store.require(caller.project.id, params.instance_id)
      const { oper_type, new_storage_space, new_broker_num, new_product_id, new_spec_code } = body
      const live = new_broker_num === undefined ? context.services : await withoutSilentNodes(context.services, zones)
      const taskId = await beginChange(context, caller, id, {
        state: 'extending',
        taskName: TASK_NAME,
        params: { oper_type, new_storage_space, new_broker_num, new_product_id, new_spec_code },
        change: (current) => extended({ services: live, store: context.store }, current, body),
      })
      return jsonResponse(200, { job_id: taskId })
    },
  })

type Placement = Pick<InstanceContext, 'store'> & { readonly services: PlacementServices }

/** Older clients name no operation. */
function extended(context: Placement, instance: Instance, body: Extension): Instance {
  const { new_storage_space: storageGb, new_broker_num: count = 0 } = body
  const productId = body.new_product_id || PRODUCTS.find(({ specCode }) => specCode === body.new_spec_code)?.id
  const implied = productId !== undefined && productId !== instance.productId ? 'vertical' : 'storage'
  const operation = body.oper_type ?? (count > 0 ? 'horizontal' : implied)
  if (operation === 'storage') return withStorage(instance, storageGb ?? 0)
  if ((storageGb ?? instance.storageGb) < instance.storageGb) throw cannotShrink(instance)
  if (operation === 'horizontal') return withBrokers(context, instance, count, storageGb)
  return { ...withProduct(instance, productId ?? ''), storageGb: storageGb ?? instance.storageGb }
}

function cannotShrink({ storageGb }: Instance) {
  const rule = 'the storage never shrinks, and grows in proportion when brokers are added'
  return badRequest(INSTANCE_ERROR.diskSpace, `new_storage_space must be more than ${storageGb}: ${rule}.`)
}

function hasJustGainedBrokers({ tasks }: Instance): boolean {
  const last = tasks.at(-1)
  return last?.name === TASK_NAME && JSON.parse(last.params).new_broker_num !== undefined
}

function withStorage(instance: Instance, storageGb: number): Instance {
  // Terraform adds brokers in one call, and asks in a second one for the storage that they have brought.
  if (storageGb === instance.storageGb && hasJustGainedBrokers(instance)) return instance
  if (storageGb <= instance.storageGb) throw cannotShrink(instance)
  if (instance.storageExtensionCount >= MAX_STORAGE_EXTENSIONS) {
    throw badRequest(INSTANCE_ERROR.tooManyExtensions, `The storage can be extended ${MAX_STORAGE_EXTENSIONS} times.`)
  }
  return { ...instance, storageGb, storageExtensionCount: instance.storageExtensionCount + 1 }
}

function withProduct(instance: Instance, productId: string): Instance {
  const { bandwidthMb, partitionLimit } = sizesOf(productOf(productId), instance.brokerCount)
  const isSmaller = bandwidthMb < instance.bandwidthMb || partitionLimit < instance.partitionLimit
  if (isSmaller || (bandwidthMb === instance.bandwidthMb && partitionLimit === instance.partitionLimit)) {
    throw badRequest(INSTANCE_ERROR.specification, `The product ${productId} is not larger than what the instance has.`)
  }
  return { ...instance, productId, bandwidthMb, partitionLimit }
}

/** No broker's share of the storage shrinks, since that could delete its records. */
function withBrokers({ services, store }: Placement, instance: Instance, count: number, askedGb?: number) {
  const { brokers, brokerCount, zones } = instance
  if (instance.etcdName === null)
    throw notSupported('A second broker', 'the instance was not created in a cluster with voters')
  const most = maxBrokerCount(services, zones)
  if (count <= brokers.length || count > most) {
    const bounds = `more than its ${brokers.length} brokers, and at most the ${most} nodes of its zones`
    throw badRequest(INSTANCE_ERROR.parameter, `new_broker_num must be ${bounds}.`)
  }
  const leastGb = Math.ceil((instance.storageGb * count) / brokers.length)
  if ((askedGb ?? leastGb) < leastGb) {
    throw badRequest(INSTANCE_ERROR.diskSpace, `${count} brokers need a new_storage_space of at least ${leastGb}.`)
  }
  const factor = productOf(instance.productId).isPerBroker ? Math.max(1, count / brokerCount) : 1
  return {
    ...instance,
    brokerCount: count,
    brokers: place(services, store.all(), { zones, count, existing: brokers, leaving: leavingOf(instance) }),
    storageGb: askedGb ?? leastGb,
    bandwidthMb: Math.round(instance.bandwidthMb * factor),
    partitionLimit: Math.round(instance.partitionLimit * factor),
  }
}
