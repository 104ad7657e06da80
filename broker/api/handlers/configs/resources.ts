// Shared by the config APIs: which broker a resource names, the checks that the broker makes before it asks the
// controller, and a result for each resource. Source: ConfigAdminManager.

import { type ApiError, apiError, invalidRequest } from '../../../../protocol/api-error.ts'
import type { ResponseInputOf } from '../../../../protocol/apis.ts'
import { CONTROLLER_ANNOTATIONS } from '../../../../protocol/controller-annotations.ts'
import { ErrorCode } from '../../../../protocol/error-codes.ts'
import { brokerConfigRow } from '../../../config/broker-configs.ts'
import { changedList, configFault, splitList } from '../../../config/config-row.ts'
import { perIpFault } from '../../../config/connections-per-ip.ts'
import { CORDONED_LOG_DIRS, cordonFault } from '../../../config/cordoned-log-dirs.ts'
import { baseOfListener, dynamicConfigRow, isListenerBound } from '../../../config/listener-configs.ts'
import { logDirPaths } from '../../../config/log-dir-path.ts'
import { threadCountFault } from '../../../config/thread-counts.ts'
import { ALTER } from '../../../controller/configs.ts'
import { RESOURCE } from '../../../metadata/image.ts'
import type { ControlServices } from '../../services.ts'
import type { RequestContext } from '../handler.ts'
import { TIMED_OUT } from '../topics/controller-request.ts'
import { fileOnlyProblem } from './file-only-settings.ts'
import { retryWithoutRemovedConfigs } from './removed-configs.ts'

export interface AlteredResource {
  readonly resourceType: number
  readonly resourceName: string
  readonly configs: readonly {
    readonly name: string
    readonly value: string | null
    readonly configOperation?: number
  }[]
}

/** The errors of malformed resources and of those that fail `check`. Resources without one go to the controller. */
export async function preliminaryFaults<R extends AlteredResource>(
  resources: readonly R[],
  check: (resource: R) => Promise<ApiError | null> | ApiError | null,
): Promise<Map<R, ApiError>> {
  const faults = new Map<R, ApiError>()
  const first = new Map<string, R>()
  for (const resource of resources) {
    const other = first.get(keyOf(resource))
    if (other === undefined) first.set(keyOf(resource), resource)
    else for (const one of [other, resource]) faults.set(one, invalidRequest('Each resource must appear at most once.'))
  }
  for (const resource of resources) {
    if (faults.has(resource)) continue
    const response = valuesFault(resource) ?? (await check(resource))
    if (response !== null) faults.set(resource, response)
  }
  return faults
}

type AlterResponse = ResponseInputOf<'AlterConfigs'>

/** `ask` sends the resources without an error to the controller, if there are any. */
export async function respondToEach<R extends AlteredResource>(
  { host }: ControlServices,
  resources: readonly R[],
  faults: ReadonlyMap<R, ApiError>,
  ask: (passed: R[], onNoResponse: (fault: ApiError) => AlterResponse) => Promise<AlterResponse>,
): Promise<AlterResponse> {
  const nothing = { throttleTimeMs: 0, responses: [] }
  let missing: ApiError = TIMED_OUT
  const onNoResponse = (fault: ApiError) => {
    missing = fault
    return nothing
  }
  const passed = resources.filter((resource) => !faults.has(resource))
  const send = async (some: R[]) => (some.length === 0 ? [] : (await ask(some, onNoResponse)).responses)
  const results = await retryWithoutRemovedConfigs(host.logger, passed, await send(passed), keyOf, send)
  const decided = new Map(results.map((one) => [keyOf(one), one]))
  const responses = resources.map((resource) => {
    const { errorCode, errorMessage } = faults.get(resource) ?? decided.get(keyOf(resource)) ?? missing
    const { resourceType, resourceName } = resource
    return { errorCode, errorMessage, resourceType, resourceName }
  })
  return { throttleTimeMs: 0, responses }
}

const keyOf = ({ resourceType, resourceName }: Pick<AlteredResource, 'resourceType' | 'resourceName'>): string =>
  `${resourceType}:${resourceName}`

function valuesFault({ configs }: AlteredResource): ApiError | null {
  if (new Set(configs.map(({ name }) => name)).size < configs.length) {
    return invalidRequest('Error due to duplicate config keys')
  }
  const nulls = configs.filter(({ value, configOperation }) => value === null && configOperation !== ALTER.delete)
  if (nulls.length === 0) return null
  return invalidRequest(`Null value not supported for : ${nulls.map(({ name }) => name).join(', ')}`)
}

export async function kindProblem(
  resource: AlteredResource,
  services: ControlServices,
  { isForwarded, listener }: RequestContext,
): Promise<ApiError | null> {
  const { config, nodeId, tls, httpsTls, sasl, metadata, controllerListeners } = services
  const { resourceType, resourceName } = resource
  const isAtController = controllerListeners.some(({ name }) => name === listener)
  switch (resourceType) {
    case RESOURCE.topic:
    case RESOURCE.clientMetrics:
      return null
    case RESOURCE.group:
      // The annotations grant access to records, and Kafka's controller may store any name.
      if (!resource.configs.some(({ name }) => name === CONTROLLER_ANNOTATIONS)) return null
      return apiError(ErrorCode.INVALID_CONFIG, `Only the controller can change ${CONTROLLER_ANNOTATIONS}.`)
    case RESOURCE.broker:
      // These checks depend on the broker that the client asked.
      if (isForwarded) return null
      // The controller also changes another node, which may be stopped. It cannot see that one's files or properties.
      if (isAtController && /^\d+$/.test(resourceName) && Number(resourceName) !== nodeId) {
        const own = metadata.image.configs.of(resourceType, resourceName)
        return brokerValuesFault(services, resource, own) ?? connectionsFault(resource)
      }
      return (
        (resourceName === '' ? null : nodeFault(resourceName, nodeId)) ??
        brokerValuesFault(
          services,
          resource,
          resourceName === '' ? config.dynamicDefaults() : config.dynamicValues(),
        ) ??
        connectionsFault(resource) ??
        perIpLockoutFault(resource, config) ??
        threadsFault(resource, config) ??
        cordonedFault(resource, config) ??
        saslFault(resource, config, sasl) ??
        tlsFault(resource, config, [tls, ...httpsTls])
      )
    default:
      return invalidRequest(`Unknown resource type ${resourceType}`)
  }
}

/** With no connections allowed, nobody could revert the setting, even after a restart. */
function connectionsFault({ configs }: AlteredResource): ApiError | null {
  for (const { name, value, configOperation } of configs) {
    if (configOperation !== ALTER.delete && isListenerBound(name) && Number(value) === 0)
      return invalidRequest(`Invalid ${name} ${value}`)
  }
  return null
}

function perIpLockoutFault(resource: AlteredResource, config: ControlServices['config']): ApiError | null {
  const wrong = perIpFault(textsAfter(resource, config))
  return wrong === null ? null : invalidRequest(wrong)
}

function threadsFault(resource: AlteredResource, config: ControlServices['config']): ApiError | null {
  const later = textsAfter(resource, config)
  for (const { name } of resource.configs) {
    const wrong = threadCountFault(name, Number(config.text(name)), Number(later(name)))
    if (wrong !== null) return invalidRequest(wrong)
  }
  return null
}

/** The values that will apply to a single-valued key after the change. */
function textsAfter({ resourceName, configs }: AlteredResource, config: ControlServices['config']) {
  const levels = [new Map(config.dynamicValues()), new Map(config.dynamicDefaults())] as const
  const changed = resourceName === '' ? levels[1] : levels[0]
  for (const { name, value, configOperation } of configs) {
    if (value === null || configOperation === ALTER.delete) changed.delete(name)
    else changed.set(name, value)
  }
  return (name: string): string | null =>
    levels[0].get(name) ??
    levels[1].get(name) ??
    config.staticValues.get(name) ??
    brokerConfigRow(name)?.default ??
    null
}

function cordonedFault({ configs }: AlteredResource, config: ControlServices['config']): ApiError | null {
  const one = configs.find(({ name }) => name === CORDONED_LOG_DIRS)
  if (one?.value === null || one === undefined || one.configOperation === ALTER.subtract) return null
  const logDirs = logDirPaths(config.get('log.dirs'))
  const wrong = cordonFault(splitList(one.value), logDirs)
  return wrong === null ? null : invalidRequest(wrong)
}

/** New stores are read and proved by handshakes before the change is accepted, as in Kafka. */
async function tlsFault(
  { resourceName, configs }: AlteredResource,
  config: ControlServices['config'],
  users: readonly ControlServices['tls'][],
): Promise<ApiError | null> {
  if (resourceName === '') return null
  const own = valuesAfter(config.dynamicValues(), configs)
  const names = configs.map(({ name }) => name)
  for (const tls of users) {
    const problem = await tls?.problemWith(names, (key) => own.get(key))
    if (problem) return invalidRequest(`The TLS settings cannot be changed: ${problem}`)
  }
  return null
}

/** SASL settings take effect at the next start, when a mistake would lock everybody out. */
function saslFault(
  { resourceName, configs }: AlteredResource,
  config: ControlServices['config'],
  sasl: ControlServices['sasl'],
): ApiError | null {
  if (sasl === null || !configs.some(({ name }) => /(^|\.)(sasl|reauth)\./.test(name))) return null
  const [own, defaults] = [config.dynamicValues(), config.dynamicDefaults()]
  const problem =
    resourceName === ''
      ? sasl.problemWith(own, valuesAfter(defaults, configs))
      : sasl.problemWith(valuesAfter(own, configs), defaults)
  return problem === null ? null : invalidRequest(`The SASL settings cannot be changed: ${problem}`)
}

function valuesAfter(before: ReadonlyMap<string, string>, configs: AlteredResource['configs']): Map<string, string> {
  const values = new Map(before)
  for (const { name, value, configOperation } of configs) {
    const isAdded = configOperation === ALTER.append
    if (value === null || configOperation === ALTER.delete) values.delete(name)
    else if (!isAdded && configOperation !== ALTER.subtract) values.set(name, value)
    else values.set(name, changedList(values.get(name) ?? dynamicConfigRow(name)?.default ?? '', value, isAdded))
  }
  return values
}

export function nodeFault(name: string, nodeId: number): ApiError | null {
  if (!/^[+-]?\d+$/.test(name)) return invalidRequest(`Node id must be an integer, but it is: ${name}`)
  if (Number(name) === nodeId) return null
  return invalidRequest(`Unexpected broker id, expected ${nodeId}, but received ${name}`)
}

/** Keys of TLS stores belong to a listener, so that a broker can have several. */
const LISTENER_ONLY = /^ssl\.(key(store\.(type|location|password|key|certificate\.chain)|\.password)|truststore\..+)$/

const isTlsOfListener = (name: string): boolean => baseOfListener(name)?.startsWith('ssl.') ?? false

/** `own` are the resource's present values. */
function brokerValuesFault(
  services: ControlServices,
  { resourceName, configs }: AlteredResource,
  own: ReadonlyMap<string, string>,
): ApiError | null {
  const values = new Map<string, string>()
  for (const { name, value, configOperation } of configs) {
    if (value === null || configOperation === ALTER.delete) continue
    const isAdded = configOperation === ALTER.append
    if (!isAdded && configOperation !== ALTER.subtract) {
      values.set(name, value)
      continue
    }
    const row = dynamicConfigRow(name)
    if (row?.type !== 'LIST') {
      const what = isAdded ? 'append' : 'subtract'
      return apiError(ErrorCode.INVALID_CONFIG, `Config value ${what} is not allowed for config key: ${name}`)
    }
    values.set(name, changedList(own.get(name) ?? row.default ?? '', value, isAdded))
  }
  const problem = fileOnlyProblem(services, own, values)
  return changedValuesFault(resourceName, values) ?? (problem === null ? null : invalidRequest(problem))
}

function changedValuesFault(resourceName: string, values: ReadonlyMap<string, string>): ApiError | null {
  const names = [...values.keys()]
  const listed = (matches: (name: string) => boolean) => names.filter(matches).join(', ')
  const fixed = listed((name) => brokerConfigRow(name) !== undefined && brokerConfigRow(name)?.dynamic === undefined)
  if (fixed !== '') return invalidRequest(`Cannot update these configs dynamically: [${fixed}]`)
  const listenerOnly = listed((name) => LISTENER_ONLY.test(name))
  if (listenerOnly !== '') {
    const how = 'can be dynamically updated only per-listener using the listener prefix'
    return invalidRequest(`These security configs ${how}: [${listenerOnly}]`)
  }
  const ownOnly =
    resourceName === '' ? listed((name) => brokerConfigRow(name)?.dynamic === 'broker' || isTlsOfListener(name)) : ''
  if (ownOnly !== '') {
    return invalidRequest(
      `Cannot update these configs at default cluster level, broker id must be specified: [${ownOnly}]`,
    )
  }
  for (const [name, value] of values) {
    const row = dynamicConfigRow(name)
    const wrong = row === undefined ? null : configFault(baseOfListener(name) ?? name, row, value)
    if (wrong !== null) return invalidRequest(wrong)
  }
  return null
}
