// Prints an access key and the service's address as environment variables for an application.

import { dirname, join } from 'node:path'
import type { KeyView, NewKey } from '../../service/api/keystone/access-keys.ts'
import type { Context } from '../context.ts'
import { httpService, restClient } from './rest-client.ts'
import { readPrivateList, tokensPath, writePrivateList } from './token-file.ts'

const KEYS = '/v3.0/OS-CREDENTIAL/credentials'
const MAX_SAVED_KEYS = 100

type AccessKey = Pick<NewKey, 'access' | 'secret'>
type VariablesOf = (url: string, accessKey: string, secret: string) => Readonly<Record<string, string>>

/** `command` becomes the description of a key that has to be created. */
export async function printKeyVariables(context: Context, command: string, variablesOf: VariablesOf): Promise<void> {
  const settings = await context.settings()
  const { url } = httpService(settings)
  const { 'access-key': access, 'secret-key': secret } = settings
  const key = access !== undefined && secret !== undefined ? { access, secret } : await ownKey(context, url, command)
  const variables = variablesOf(url, key.access, key.secret)
  context.output.result(variables, () => {
    // The shell evaluates these lines, and the service has chosen some of the values.
    for (const [name, value] of Object.entries(variables)) {
      context.output.line(`export ${name}='${value.replaceAll("'", `'\\''`)}'`)
    }
  })
}

/** The service shows a secret only once, and a user may have few keys, so the key is saved beside the tokens. */
async function ownKey(context: Context, service: string, description: string): Promise<AccessKey> {
  const path = join(dirname(tokensPath()), 'sqs-keys.json')
  const saved = readPrivateList<AccessKey & { service: string }>(path, (one) =>
    [one?.service, one?.access, one?.secret].every((text) => typeof text === 'string'),
  )
  const rest = await restClient(context)
  const { credentials } = await rest.call<{ credentials: KeyView[] }>('GET', KEYS)
  const isActive = ({ access }: AccessKey) =>
    credentials.some((one) => one.access === access && one.status === 'active')
  const known = saved.find((key) => key.service === service && isActive(key))
  if (known !== undefined) return known
  const body = { credential: { description } }
  const { access, secret } = (await rest.call<{ credential: NewKey }>('POST', KEYS, { body })).credential
  writePrivateList(path, [{ service, access, secret }, ...saved].slice(0, MAX_SAVED_KEYS))
  context.output.note(`Created the access key ${access}, and saved it in ${path}.`)
  return { access, secret }
}
