// The SASL login that a Kafka client's properties describe.

import type { MskIamLogin } from '../../../client/aws/msk-iam.ts'
import { LoginError } from '../../../client/connection/login-error.ts'
import type { UserPassword } from '../../../client/connection/sasl/client.ts'
import { MECHANISMS, mechanismNamed } from '../../../client/connection/sasl/mechanisms.ts'
import type { StoredSasl } from '../../../client/connection/stored-login.ts'
import { extensionsOf } from '../sasl/configured-client.ts'
import type { JaasEntry } from '../sasl/jaas.ts'
import { SaslSettings } from '../sasl/settings.ts'
import { clientJaas, type Jaas } from './jaas.ts'
import type { ClientProperties } from './properties.ts'

export const TOKEN_URL = 'sasl.oauthbearer.token.endpoint.url'
/** Kafka has no property for a fixed token. This is the JAAS option of Strimzi's client. */
export const TOKEN_OPTION = 'oauth.access.token'
const IAM_HANDLER = 'software.amazon.msk.auth.iam.IAMOAuthBearerLoginCallbackHandler'

/** What a command knows beside the properties. */
export interface GivenSasl {
  readonly mechanism?: string | undefined
  readonly user?: string | undefined
  readonly password?: string | undefined
  readonly token?: string | undefined
  /** Counts if the properties have no JAAS entry. */
  readonly jaas?: () => Jaas | null
  /** How to give what is missing. */
  readonly advice: { readonly password: string; readonly token: string }
}

/** The login, or the settings of the endpoint that its tokens come from. Throws LoginError. */
export function clientSasl(file: ClientProperties, given: GivenSasl): StoredSasl | EndpointSettings {
  const mechanism = mechanismOf(file, given)
  const jaas = () => clientJaas(file) ?? given.jaas?.() ?? null
  if (mechanism !== 'OAUTHBEARER' && mechanism !== 'AWS_MSK_IAM') {
    return { mechanism, ...credentialsOf(mechanism, given, jaas) }
  }
  if (mechanism === 'OAUTHBEARER' && given.token !== undefined) return { mechanism, token: given.token }
  const options = jaas()?.entries[0]?.options ?? new Map<string, string>()
  if (mechanism === 'AWS_MSK_IAM' || file.get('sasl.login.callback.handler.class') === IAM_HANDLER)
    return iamOf(options)
  if (file.get(TOKEN_URL)) return new EndpointSettings(file, options)
  const token = options.get(TOKEN_OPTION)
  if (token) return { mechanism, token, extensions: extensionsOf(options) }
  const advice = `${given.advice.token}. Java's callback handlers cannot be run`
  throw new LoginError(`a login by OAUTHBEARER needs a token: ${advice}`)
}

function mechanismOf(file: ClientProperties, given: GivenSasl) {
  const named = given.mechanism ?? file.get('sasl.mechanism')
  const choices = MECHANISMS.join(', ')
  if (!named) {
    throw new LoginError(`${file.path} asks for SASL, but names no mechanism; set sasl.mechanism to one of ${choices}`)
  }
  const mechanism = mechanismNamed(named)
  if (mechanism !== undefined) return mechanism
  // Where line breaks were lost, the value goes on with the password.
  const shown = /^[\w-]{1,20}$/.test(named) ? `'${named}'` : 'the value'
  const problem = /^gssapi$/i.test(named) ? 'Kerberos is not supported' : `${shown} is not valid`
  throw new LoginError(`${file.path}: ${file.keyOf('sasl.mechanism')}: ${problem}; write one of ${choices}`)
}

/** Half a given pair only completes the file's, because a password alone may be for the REST API. */
function credentialsOf(mechanism: string, given: GivenSasl, readJaas: () => Jaas | null): UserPassword {
  if (given.user !== undefined && given.password !== undefined) return { user: given.user, password: given.password }
  const jaas = readJaas()
  const { options } = jaas?.entries.find((entry) => entry.options.has('username')) ?? jaas?.entries[0] ?? {}
  const user = options?.get('username') || given.user
  const password = options?.get('password') || given.password
  const isToken = options?.get('tokenauth')?.toLowerCase() === 'true'
  if (user && password) return { user, password, ...(isToken && { isToken }) }
  const lack = jaas === null ? '' : `, but ${jaas.source} has no ${user ? 'password' : 'user name'}`
  throw new LoginError(`a login by ${mechanism} needs a user and a password${lack}: ${given.advice.password}`)
}

/** The options of aws-msk-iam-auth's MSKCredentialProvider, and ours for a region and for keys without a role. */
function iamOf(options: ReadonlyMap<string, string>): MskIamLogin {
  const option = (name: string) => options.get(`aws${name}`) || undefined
  const [accessKey, secretKey, sessionToken] = ['AccessKeyId', 'SecretAccessKey', 'SessionToken'].map(
    (name) => option(name) ?? option(`Role${name}`),
  )
  const keys = accessKey && secretKey ? { accessKey, secretKey, sessionToken } : undefined
  if (keys === undefined && (accessKey ?? secretKey ?? sessionToken) !== undefined) {
    throw new LoginError('the JAAS options awsAccessKeyId and awsSecretAccessKey belong together')
  }
  const arn = option('RoleArn')
  const role = arn ? { arn, sessionName: option('RoleSessionName'), externalId: option('RoleExternalId') } : undefined
  return { mechanism: 'AWS_MSK_IAM', region: option('Region'), keys, profile: option('ProfileName'), role }
}

/** A client's properties have no listener, so messages name none. Methods throw LoginError. */
export class EndpointSettings extends SaslSettings {
  /** Those of the JAAS entry. */
  readonly options: ReadonlyMap<string, string>
  readonly #path: string | undefined

  constructor(file: ClientProperties, options: ReadonlyMap<string, string>) {
    super(file.section('sasl.'), 'client', 'OAUTHBEARER')
    this.options = options
    this.#path = file.path
  }

  override jaasEntries(): JaasEntry[] {
    return [{ module: '', options: this.options }]
  }

  override fullKeyOf(name: string): string {
    return name
  }

  override error(problem: string): LoginError {
    return new LoginError(`${this.#path}: ${problem}`)
  }
}
