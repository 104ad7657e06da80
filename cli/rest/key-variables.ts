// Prints an access key and the service's address as environment variables for an application.

import { dirname, join } from 'node:path'
import type { KeyView, NewKey } from '../../service/api/keystone/access-keys.ts'
import type { Context } from '../context.ts'
import { RestFailure } from './http.ts'
import { httpService, keySource, type RestClient, restClient } from './rest-client.ts'
import { readPrivateList, tokensPath, writePrivateList } from './token-file.ts'

const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const MAX_SAVED_KEYS = 100

type AccessKey = Pick<NewKey, 'access' | 'secret'>
type VariablesOf = (key: AccessKey, rest: RestClient) => Promise<Readonly<Record<string, string>>>

/** `command` becomes the description of a key that has to be created. */
export async function printKeyVariables(context: Context, command: string, variablesOf: VariablesOf): Promise<void> {
  const variables = await variablesOf(...(await workingKey(context, command)))
  context.output.result(variables, () => {
    // The shell evaluates these lines, and the service has chosen some of the values.
    for (const [name, value] of Object.entries(variables)) {
      context.output.line(`export ${name}='${value.replaceAll("'", `'\\''`)}'`)
    }
  })
}

/** The key of the settings may be from an earlier call, and for a cluster that has been replaced since. */
async function workingKey(context: Context, description: string): Promise<[AccessKey, RestClient]> {
  const settings = await context.settings()
  const { 'access-key': access, 'secret-key': secret, ...withoutKey } = settings
  const withKey = await restClient(context)
  if (access !== undefined && secret !== undefined) {
    try {
      await withKey.call('GET', '/v3/auth/projects')
      return [{ access, secret }, withKey]
    } catch (error) {
      if (!(error instanceof RestFailure) || error.status !== 401) throw error
      const refusal = `the service refuses the access key ${keySource(settings)}`
      context.output.warn(`${refusal}, so this command logs in without it: ${error.message}`)
    }
  }
  const rest = await restClient(context, withoutKey)
  return [await ownKey(context, rest, description), rest]
}

/** The service shows a secret only once, and a user may have few keys, so the key is saved beside the tokens. */
async function ownKey(context: Context, rest: RestClient, description: string): Promise<AccessKey> {
  const http = httpService(await context.settings())
  const path = join(dirname(tokensPath()), 'sqs-keys.json')
  const saved = readPrivateList<AccessKey & { service: string }>(path, (one) =>
    [one?.service, one?.access, one?.secret].every((text) => typeof text === 'string'),
  )
  const { credentials } = await rest.call<{ credentials: KeyView[] }>('GET', KEYS)
  const isActive = ({ access }: AccessKey) =>
    credentials.some((one) => one.access === access && one.status === 'active')
  const known = saved.find((key) => http.sharesNodeWith(key.service) && isActive(key))
  if (known !== undefined) return known
  const body = { credential: { description } }
  const { access, secret } = (await rest.call<{ credential: NewKey }>('POST', KEYS, { body })).credential
  writePrivateList(path, [{ service: http.url, access, secret }, ...saved].slice(0, MAX_SAVED_KEYS))
  context.output.note(`Created the access key ${access}, and saved it in ${path}.`)
  return { access, secret }
}
