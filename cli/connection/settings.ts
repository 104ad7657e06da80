// The settings that say where a cluster is and how to log in. A profile, an environment variable or `-X` gives each.

import { parseBootstrap } from '../../client/connection/bootstrap.ts'
import { MECHANISMS, mechanismNamed } from '../../client/connection/sasl/mechanisms.ts'
import { normalUrl, normalUrls } from '../../jobs/variables.ts'
import { UsageError } from '../arguments.ts'
import { DEFAULT_BOOTSTRAP, DEFAULT_REGISTRY } from '../option-table.ts'

/** A `secret` is never taken from the command line, where other users can see it, and never printed. */
type Kind = 'text' | 'flag' | 'file' | 'secret'

export const settingRows = {
  bootstrap: { kind: 'text', summary: 'Kafka addresses: HOST:PORT, separated by commas' },
  'command-config': { kind: 'file', summary: "A Kafka client's .properties file" },
  tls: { kind: 'flag', summary: 'Connect to Kafka listeners with TLS; implied by ca and cert, unless false' },
  ca: { kind: 'file', summary: 'PEM file of the certificate authorities to trust' },
  cert: { kind: 'file', summary: 'PEM file of the client certificate' },
  key: { kind: 'file', summary: "PEM file of the client certificate's private key" },
  mechanism: { kind: 'text', summary: `Log in to Kafka listeners by SASL: ${MECHANISMS.join(', ')}` },
  user: { kind: 'text', summary: 'User name, for SASL and the REST API' },
  password: { kind: 'secret', summary: "The user's password" },
  'oauth-token': { kind: 'secret', summary: 'Access token for OAUTHBEARER' },
  service: { kind: 'text', summary: 'URL of the REST API, or those of several nodes with commas' },
  project: { kind: 'text', summary: 'Project of the REST API' },
  token: { kind: 'secret', summary: 'Token for the REST API, instead of a password' },
  'access-key': { kind: 'text', summary: 'Access key for the REST API, instead of a password' },
  'secret-key': { kind: 'secret', summary: "The access key's secret" },
  registry: { kind: 'text', summary: 'URL of the schema registry' },
  'registry-user': { kind: 'text', summary: 'User name for the schema registry' },
  'registry-password': { kind: 'secret', summary: "That user's password" },
  'registry-token': { kind: 'secret', summary: 'Bearer token for the schema registry, instead of a password' },
  'registry-ca': {
    kind: 'file',
    summary: 'PEM file of the authorities to trust for the schema registry, instead of ca',
  },
} as const satisfies Record<string, { kind: Kind; summary: string }>

export type SettingName = keyof typeof settingRows
export type Settings = { [Name in SettingName]?: string }

export const settingNames = Object.keys(settingRows) as SettingName[]

export const isSettingName = (name: string): name is SettingName => Object.hasOwn(settingRows, name)

export const variableOf = (name: SettingName): string => `MILENA_${name.toUpperCase().replaceAll('-', '_')}`

/** The value in its normal form. `source` names where it was given. Throws UsageError. */
export function checkSetting(name: SettingName, value: string, source: string): string {
  const refuse = (advice: string) => new UsageError(`${source}: '${value}' is not valid; ${advice}`)
  if (value === '') throw new UsageError(`${source}: the value is empty`)
  if (name === 'bootstrap' && parseBootstrap(value) === null) {
    const http = /^https?:/i.test(value) ? '; the URL of the REST API belongs in --service' : ''
    throw refuse(`write HOST:PORT, for example ${DEFAULT_BOOTSTRAP}${http}`)
  }
  if (name === 'tls' && value !== 'true' && value !== 'false') throw refuse('write true or false')
  if (name === 'mechanism') {
    if (mechanismNamed(value) === undefined) throw refuse(`write one of ${MECHANISMS.join(', ')}`)
    return value.toUpperCase()
  }
  if (name !== 'service' && name !== 'registry') return value
  try {
    return name === 'service' ? normalUrls(value).join() : normalUrl(value, DEFAULT_REGISTRY)
  } catch (error) {
    throw error instanceof TypeError ? new UsageError(`${source}: ${error.message}`) : error
  }
}

/** Takes the setting service in its normal form. */
export const serviceUrls = (service: string): string[] => service.split(',')

/** Whether the addresses are those of the broker that `npm start` runs. */
export const isLocalBootstrap = (bootstrap: string): boolean =>
  (parseBootstrap(bootstrap) ?? []).every(
    ({ host, port }) => port === 9092 && ['127.0.0.1', 'localhost'].includes(host),
  )
