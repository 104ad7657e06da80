// From a Kafka client's properties to a login that a broker can store, with the contents of the files that they name.

import { LoginError } from '../../../client/connection/login-error.ts'
import { MAX_LOGIN_SIZE } from '../../../client/connection/login-shape.ts'
import { EndpointError } from '../../../client/connection/sasl/endpoint.ts'
import { parseStoredLogin, type StoredLogin, type StoredSasl } from '../../../client/connection/stored-login.ts'
import type { Host } from '../../../host/host.ts'
import { PropertiesSyntaxError, parseEntries } from '../../../storage/java-properties.ts'
import { configuredTokens, extensionsOf } from '../sasl/configured-client.ts'
import { hasTlsOptions } from '../sasl/configured-endpoint.ts'
import { clientCredentialsOf } from '../sasl/token-request.ts'
import { underPrefix } from '../tls/settings.ts'
import { isLibrdkafkaFile } from './librdkafka.ts'
import { ClientProperties, fileRefusal } from './properties.ts'
import { clientSasl, EndpointSettings, TOKEN_OPTION, TOKEN_URL } from './sasl.ts'
import { clientTls, loadStores } from './tls.ts'

const SOURCE = 'the client configuration'
const ADVICE = {
  password: 'set sasl.jaas.config, or sasl.username and sasl.password',
  token: `set ${TOKEN_URL}, or the option ${TOKEN_OPTION} in sasl.jaas.config`,
}

/** For the text of a remote caller, which may name no file and no variable of this machine. Rejects with LoginError. */
export async function storedLoginOfText(host: Host, text: string): Promise<{ login: StoredLogin; warnings: string[] }> {
  if (text.length > MAX_LOGIN_SIZE) throw new LoginError(`${SOURCE} has more than ${MAX_LOGIN_SIZE} characters`)
  const warnings: string[] = []
  const properties = new RemoteProperties(SOURCE, parse(text), (warning) => warnings.push(warning))
  if (properties.get('config.providers')) {
    throw new LoginError('only the command line resolves config.providers; write the values themselves')
  }
  return { login: await storedLoginOfProperties(host, properties), warnings }
}

/** Rejects with LoginError. */
export async function storedLoginOfProperties(host: Host, file: ClientProperties): Promise<StoredLogin> {
  const unused = file.unusedSecurity()
  if (unused !== undefined) throw new LoginError(`${file.path}: ${unused}`)
  const tls = file.protocol()?.endsWith('SSL') ? await clientTls(host, file) : undefined
  const sasl = file.protocol()?.startsWith('SASL') ? clientSasl(file, { advice: ADVICE }) : undefined
  return parseStoredLogin({ tls, sasl: sasl instanceof EndpointSettings ? await ofEndpoint(host, file, sasl) : sasl })
}

async function ofEndpoint(host: Host, file: ClientProperties, settings: EndpointSettings): Promise<StoredSasl> {
  const { options } = settings
  const common = { mechanism: 'OAUTHBEARER', extensions: extensionsOf(options) } as const
  const tokenUrl = file.get(TOKEN_URL) ?? ''
  if (URL.parse(tokenUrl)?.protocol === 'file:') return { ...common, token: await tokenInFile(host, file, settings) }
  const credentials = clientCredentialsOf(settings, options)
  if (credentials === null) throw settings.error('a stored login takes a client id and secret, but no assertion')
  const stores = underPrefix((key) => options.get(key), '')
  const tls = hasTlsOptions(options) && (await loadStores(host, file, stores))
  return { ...common, tokenUrl, ...credentials, ...(tls && { tls }) }
}

async function tokenInFile(host: Host, file: ClientProperties, settings: EndpointSettings): Promise<string> {
  if (!file.mayNameFiles) throw fileRefusal(TOKEN_URL, `the token in the JAAS option ${TOKEN_OPTION}`)
  file.warn("the token's file is read only now, so the login ends when that token expires")
  try {
    return await configuredTokens(host, settings, settings.options).get()
  } catch (error) {
    throw error instanceof EndpointError ? settings.error(error.message) : error
  }
}

function parse(text: string): Record<string, string> {
  const escaped = isLibrdkafkaFile(text) ? text.replaceAll('\\', '\\\\') : text
  try {
    return Object.fromEntries(parseEntries(escaped.replace(/^\ufeff/, '')).map(({ key, value }) => [key, value]))
  } catch (error) {
    throw error instanceof PropertiesSyntaxError ? new LoginError(`${SOURCE}, ${error.message}`) : error
  }
}

class RemoteProperties extends ClientProperties {
  readonly mayNameFiles = false

  protected expand(key: string, written: string): string | undefined {
    const value = written.trim()
    if (!/^ssl\.(ca|certificate|key)\.location$/.test(key)) return value
    if (key === 'ssl.ca.location' && value === 'probe') return undefined
    throw fileRefusal(key, `PEM text in ${key.replace('location', 'pem')}`)
  }
}
