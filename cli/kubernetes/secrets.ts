// Fills the Secrets that the Helm chart renders empty when it cannot read them back from a cluster.
//
// A Secret that has data keeps it, because volumes and clients depend on it. The one exception is the certificate for
// clients, which is issued again if it lacks a name or is not from the kept CA. It keeps its earlier names, because the
// finished Job of an earlier rendering does not run again when a change is reverted.

import { randomBytes, X509Certificate } from 'node:crypto'
import type { Host } from '../../host/host.ts'
import {
  type Issued,
  newAuthority,
  newPeerCertificate,
  newServerCertificate,
} from '../../service/instances/certificates.ts'
import { CommandFailure } from '../failure.ts'
import type { PatchObject, ReadObject } from './api.ts'

export interface WantedSecrets {
  readonly credentials?: boolean
  readonly internalHosts?: readonly string[]
  readonly clientHosts?: readonly string[]
}

export interface SecretSurroundings {
  readonly host: Pick<Host, 'clock' | 'random'>
  readonly read: ReadObject
  readonly patch: PatchObject
  note(text: string): void
}

type Data = Readonly<Record<string, string>>

/** The internal certificate cannot be renewed, and its expiry would only stop the cluster. */
const INTERNAL_LIFETIME_MS = 36_500 * 86_400_000

/** The Secrets' names begin with `prefix`. Rejects with CommandFailure, and can then be repeated. */
export async function fillSecrets(around: SecretSurroundings, prefix: string, wanted: WantedSecrets): Promise<void> {
  const { host } = around
  const { credentials, internalHosts, clientHosts } = wanted
  if (credentials) {
    await fill(around, `${prefix}-credentials`, async () => ({
      'admin-password': randomBytes(16).toString('hex'),
      'master-key': randomBytes(32).toString('base64'),
    }))
  }
  if (internalHosts) {
    // The CA's key is discarded, so that no further certificate can be issued.
    await fill(around, `${prefix}-internal-tls`, async () => {
      const authority = await newAuthority(host, 'Milena internal CA', INTERNAL_LIFETIME_MS)
      const peer = { name: 'milena-node', hosts: internalHosts, lifetimeMs: INTERNAL_LIFETIME_MS }
      return tlsData(authority, await newPeerCertificate(host, authority, peer))
    })
  }
  if (clientHosts) {
    const { 'ca.crt': certificate, 'ca.key': key } = await fill(around, `${prefix}-ca`, async () => {
      const created = await newAuthority(host, `Milena CA of ${prefix}`)
      return { 'ca.crt': created.certificate, 'ca.key': created.key }
    })
    if (!certificate || !key) throw new CommandFailure(`secrets/${prefix}-ca lacks ca.crt or ca.key`)
    const authority = { certificate, key }
    const issue = async (found: Data) => {
      const hosts = [...new Set([...clientHosts, ...namesIn(found, authority)])]
      return tlsData(authority, await newServerCertificate(host, authority, hosts, prefix))
    }
    const hasAll = (found: Data) => clientHosts.every((name) => namesIn(found, authority).includes(name))
    await fill(around, `${prefix}-tls`, issue, hasAll)
  }
}

/** Resolves to the Secret's data. Without `isValid`, any data is kept, and new data is made immutable. */
async function fill(
  { read, patch, note }: SecretSurroundings,
  name: string,
  generate: (found: Data) => Promise<Data>,
  isValid?: (data: Data) => boolean,
): Promise<Data> {
  const secret = await read('secrets', name)
  if (secret === null) throw new CommandFailure(`secrets/${name} does not exist`)
  const found = recode(secret.data ?? {}, 'base64', 'utf8')
  const isKept = Object.keys(found).length > 0 && (isValid?.(found) ?? true)
  const data = isKept ? found : await generate(found)
  if (!isKept) {
    // With the version, the patch fails if another Job has filled the Secret since it was read.
    const metadata = { resourceVersion: secret.metadata.resourceVersion }
    await patch('secrets', name, { metadata, data: recode(data, 'utf8', 'base64'), immutable: isValid === undefined })
  }
  note(`${isKept ? 'Kept' : 'Generated'} the Secret ${name}.`)
  return data
}

/** The host names and IP addresses of a certificate from `authority`, and none of any other. */
function namesIn({ 'tls.crt': pem }: Data, authority: Issued): string[] {
  if (!pem) return []
  const certificate = new X509Certificate(pem)
  if (!certificate.verify(new X509Certificate(authority.certificate).publicKey)) return []
  return (certificate.subjectAltName?.split(', ') ?? []).map((name) => name.replace(/^(DNS|IP Address):/, ''))
}

function tlsData(authority: Issued, own: Issued): Data {
  return { 'ca.crt': authority.certificate, 'tls.crt': own.certificate, 'tls.key': own.key }
}

function recode(data: Data, from: BufferEncoding, to: BufferEncoding): Data {
  return Object.fromEntries(Object.entries(data).map(([key, value]) => [key, Buffer.from(value, from).toString(to)]))
}
