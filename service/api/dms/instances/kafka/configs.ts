// The broker configs that a project may change. A dynamic one is set in the instance's metadata and applies at once. A
// static one is part of the definition, and applies from the next restart.

import { Type } from 'typebox'
import { liveBrokerIds } from '../../../../../client/admin/cluster.ts'
import { alterConfigs, type ConfigEntry, describeConfigs } from '../../../../../client/admin/configs.ts'
import { badRequest } from '../../../../http/failure.ts'
import { jsonResponse } from '../../../../http/json-response.ts'
import { type Route, route } from '../../../../http/route.ts'
import { type InstanceContext, openInstance } from '../../../../instances/context.ts'
import { type Instance, TENANT_PROPERTIES } from '../../../../instances/definition.ts'
import { INSTANCE_ERROR } from '../errors.ts'
import { auditedInstance, INSTANCE, InstanceParams, v2Paths } from '../schemas.ts'
import {
  ConfigChanges,
  type ConfigRule,
  ConfigView,
  checkedConfigs,
  configView,
  MAX_MESSAGE_SIZE,
} from './config-rules.ts'
import { recordFinishedTask } from './finished-task.ts'
import { HOUR_MS } from './topic-settings.ts'

const CONFIGS = `${INSTANCE}/configs`
const BOOLEAN = { choices: ['true', 'false'] }
/** Groups are always created by their first member, so this config has one value and no property. */
const CREATES_GROUPS = 'auto.create.groups.enable'
/** The broker can change its retention at run time only in milliseconds. */
const RETENTION_HOURS = 'log.retention.hours'
const RETENTION_MS = 'log.retention.ms'
const REPLICATION = 'default.replication.factor'

const isStatic = (name: string): boolean => Object.hasOwn(TENANT_PROPERTIES, name)
const staticRule = (name: string, values: { min: number; max: number } | typeof BOOLEAN): [string, ConfigRule] => [
  name,
  { ...values, defaultValue: TENANT_PROPERTIES[name]! },
]

const RULES = new Map<string, ConfigRule>([
  staticRule('allow.everyone.if.no.acl.found', BOOLEAN),
  [CREATES_GROUPS, { choices: ['true'], defaultValue: 'true' }],
  staticRule('connections.max.idle.ms', { min: 5000, max: 600_000 }),
  staticRule(REPLICATION, { min: 1, max: 3 }),
  staticRule('group.max.session.timeout.ms', { min: 6000, max: 1_800_000 }),
  staticRule('group.min.session.timeout.ms', { min: 6000, max: 300_000 }),
  [RETENTION_HOURS, { min: 1, max: 168, defaultValue: '72' }],
  ['max.connections.per.ip', { min: 100, max: 20_000, defaultValue: '1000' }],
  ['message.max.bytes', { min: 0, max: MAX_MESSAGE_SIZE, defaultValue: String(MAX_MESSAGE_SIZE) }],
  ['min.insync.replicas', { min: 1, max: 3, defaultValue: '1' }],
  staticRule('num.partitions', { min: 1, max: 200 }),
  staticRule('offsets.retention.minutes', { min: 1440, max: 30_240 }),
  ['unclean.leader.election.enable', { ...BOOLEAN, defaultValue: 'false' }],
])

const Config = Type.Object({
  ...ConfigView.properties,
  effective_value: Type.String({ description: 'What a running broker uses' }),
  restart_required: Type.Boolean(),
})

const Changed = Type.Object({
  job_id: Type.String(),
  dynamic_config: Type.Integer({ description: 'The changes that apply already' }),
  static_config: Type.Integer({ description: 'The changes that apply from the next restart' }),
})

export const configRoutes = (context: InstanceContext): Route[] => [
  route({
    method: 'GET',
    paths: v2Paths(CONFIGS),
    summary: 'Lists the broker configs of an instance',
    access: 'read-only',
    params: InstanceParams,
    responses: { 200: Type.Object({ kafka_configs: Type.Array(Config) }) },
    audit: null,
    handle: async ({ caller, params }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const [brokerId = 0] = await liveBrokerIds(client)
      const keys = [...RULES.keys(), RETENTION_MS]
      const running = await describeConfigs(client, { type: 'broker', name: String(brokerId) }, { keys })
      return jsonResponse(200, { kafka_configs: Array.from(RULES, (row) => viewOf(instance, running, row)) })
    },
  }),
  route({
    method: 'PUT',
    paths: v2Paths(CONFIGS),
    summary: 'Changes broker configs of an instance',
    access: 'full',
    params: InstanceParams,
    body: Type.Object({ kafka_configs: ConfigChanges }),
    responses: { 200: Changed },
    audit: { name: 'modifyDMSInstanceConfigs', resources: auditedInstance },
    handle: async ({ caller, params, body }) => {
      const { instance, client } = await openInstance(context, caller, params.instance_id)
      const changes = [...checkedConfigs(RULES, body.kafka_configs)]
      if (changes.length === 0) throw badRequest(INSTANCE_ERROR.configuration, 'kafka_configs is empty.')
      const statics = changes.filter(([name]) => isStatic(name))
      const dynamics = changes.filter(([name]) => !isStatic(name))
      checkMinIsr(instance, new Map(dynamics).get('min.insync.replicas'))
      if (statics.length > 0) await context.store.update(instance.id, (current) => withConfigs(current, statics))
      const properties = dynamics.flatMap(propertiesOf)
      if (properties.length > 0)
        await alterConfigs(client, { type: 'broker', name: '' }, Object.fromEntries(properties))
      const id = await recordFinishedTask(
        context,
        caller,
        instance.id,
        'kafkaConfigModify',
        Object.fromEntries(changes),
      )
      return jsonResponse(200, { job_id: id, dynamic_config: dynamics.length, static_config: statics.length })
    },
  }),
]

function propertiesOf([name, value]: readonly [string, string]): [string, string][] {
  if (name === CREATES_GROUPS) return []
  return [name === RETENTION_HOURS ? [RETENTION_MS, String(Number(value) * HOUR_MS)] : [name, value]]
}

function checkMinIsr({ brokers }: Instance, value: string | undefined): void {
  if (value === undefined || Number(value) <= brokers.length) return
  const message = `min.insync.replicas cannot exceed the number of the instance's brokers, which is ${brokers.length}.`
  throw badRequest(INSTANCE_ERROR.replicasExceedBrokers, message)
}

function withConfigs(instance: Instance, changes: readonly (readonly [string, string])[]): Instance {
  const configs = { ...instance.configs, ...Object.fromEntries(changes) }
  const all = { ...TENANT_PROPERTIES, ...configs }
  if (Number(all['group.min.session.timeout.ms']) > Number(all['group.max.session.timeout.ms'])) {
    const message = 'group.min.session.timeout.ms cannot exceed group.max.session.timeout.ms.'
    throw badRequest(INSTANCE_ERROR.configuration, message)
  }
  return { ...instance, configs }
}

function viewOf(instance: Instance, running: readonly ConfigEntry[], [name, rule]: readonly [string, ConfigRule]) {
  const runningValue = (key: string) => running.find((entry) => entry.name === key)?.value ?? null
  const retentionMs = name === RETENTION_HOURS ? runningValue(RETENTION_MS) : null
  const effective =
    retentionMs === null ? (runningValue(name) ?? rule.defaultValue) : `${Number(retentionMs) / HOUR_MS}`
  const value = isStatic(name) ? (instance.configs[name] ?? rule.defaultValue) : effective
  const afterRestart = name === REPLICATION ? String(Math.min(Number(value), instance.brokers.length)) : value
  return {
    ...configView(name, value, rule, isStatic(name) ? 'static' : 'dynamic'),
    effective_value: effective,
    restart_required: afterRestart !== effective,
  }
}
