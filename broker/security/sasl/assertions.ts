// The signed assertion (RFC 7523) that stands in for a client secret at a token endpoint: from a file that somebody
// else keeps fresh, or made with a private key. The files are read for each request. Source: AssertionSupplierFactory.

import { CompactSign, errors } from 'jose'
import { EndpointError, jsonObject } from '../../../client/connection/sasl/endpoint.ts'
import { newNonce } from '../../../client/connection/sasl/scram-messages.ts'
import { type ConfigFileHost, readConfigFile } from '../../../host/config-file.ts'
import { DiskError } from '../../../host/disk.ts'
import type { Host } from '../../../host/host.ts'
import { StoreError } from '../tls/stores/format.ts'
import { pem } from '../tls/stores/pem.ts'
import { reasonOf } from '../tls/stores/read-stores.ts'
import type { SaslSettings } from './settings.ts'

const PREFIX = 'sasl.oauthbearer.assertion'
/** A key, a template or an assertion is a few kilobytes. */
const MAX_FILE_SIZE = 1024 * 1024

type AssertionHost = ConfigFileHost & Pick<Host, 'clock' | 'random'>
type FileKey = `${typeof PREFIX}.${'file' | 'private.key.file' | 'template.file'}`

/** Rejects with EndpointError. */
export async function assertionOf(host: AssertionHost, settings: SaslSettings): Promise<string> {
  const ready = readFile(host, settings, `${PREFIX}.file`)
  if (ready !== null) return ready.toString().trim()
  const template = templateOf(host, settings)
  const iat = Math.floor(host.clock.now() / 1000)
  const claims = {
    aud: settings.get(`${PREFIX}.claim.aud`) || undefined,
    iss: settings.get(`${PREFIX}.claim.iss`) || undefined,
    sub: settings.get(`${PREFIX}.claim.sub`) || undefined,
    ...Object(template['payload']),
    iat,
    exp: iat + settings.get(`${PREFIX}.claim.exp.seconds`),
    nbf: iat - settings.get(`${PREFIX}.claim.nbf.seconds`),
    ...(settings.get(`${PREFIX}.claim.jti.include`) && { jti: newNonce(host) }),
  }
  const alg = settings.get(`${PREFIX}.algorithm`).toUpperCase()
  const signer = new CompactSign(Buffer.from(JSON.stringify(claims)))
  const key = privateKeyOf(host, settings)
  try {
    return await signer.setProtectedHeader({ ...Object(template['header']), alg, typ: 'JWT' }).sign(key)
  } catch (error) {
    if (!(error instanceof errors.JOSEError || error instanceof TypeError || error instanceof DOMException)) throw error
    throw new EndpointError(`the key does not fit ${settings.keyOf(`${PREFIX}.algorithm`)}=${alg}: ${error.message}`)
  }
}

function templateOf(host: ConfigFileHost, settings: SaslSettings): Readonly<Record<string, unknown>> {
  const bytes = readFile(host, settings, `${PREFIX}.template.file`)
  const template = jsonObject(bytes?.toString() ?? '{}')
  if (bytes === null || 'header' in template || 'payload' in template || /^\s*{\s*}\s*$/.test(String(bytes))) {
    return template
  }
  throw new EndpointError(`${settings.keyOf(`${PREFIX}.template.file`)} is no JSON object with a header or a payload`)
}

function privateKeyOf(host: ConfigFileHost, settings: SaslSettings) {
  const [file, passphrase] = [`${PREFIX}.private.key.file`, `${PREFIX}.private.key.passphrase`] as const
  const bytes = readFile(host, settings, file) ?? Buffer.alloc(0)
  try {
    const [entry] = pem.keys(bytes, undefined, settings.get(passphrase) ?? undefined)
    if (entry === undefined) throw new StoreError('it has no private key in PEM')
    return entry.key
  } catch (error) {
    const reason = reasonOf(error, pem).replace('ssl.key.password', settings.keyOf(passphrase))
    throw new EndpointError(`${settings.keyOf(file)}: ${reason}`)
  }
}

/** null if the property is not set. */
function readFile(host: ConfigFileHost, settings: SaslSettings, key: FileKey): Buffer | null {
  const path = settings.get(key)
  try {
    return path ? readConfigFile(host, path, MAX_FILE_SIZE) : null
  } catch (error) {
    if (!(error instanceof DiskError)) throw error
    throw new EndpointError(`${settings.keyOf(key)} cannot be read: ${error.message}`)
  }
}
