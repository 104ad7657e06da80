// The certificate authority in keys/, and its replacement by another. The files of two neighbouring states work
// together, so the servers can go from one to the next in any order.
//
//   files                      signs    trusted
//   ca                         old      old
//   ca, next-ca                old      old, new      after `prepare`
//   ca, previous-ca            new      old, new      after `activate`
//   ca                         new      new           after `dropPrevious`

import { createPrivateKey, randomBytes, X509Certificate } from 'node:crypto'
import { join } from 'node:path'
import type { Host } from '../../host/host.ts'
import { type Issued, newAuthority, newPeerCertificate } from '../../service/instances/certificates.ts'
import { UsageError } from '../arguments.ts'
import { certificatesIn } from './entries.ts'
import type { PrivateFiles } from './private-files.ts'

/** The first in the text; null if there is none, or if it is damaged. */
export function certificateOf(text: string | null | undefined): X509Certificate | null {
  try {
    return new X509Certificate(text ?? '')
  } catch {
    return null
  }
}

export function isIssuedBy(certificate: X509Certificate, authorities: string): boolean {
  const parsed = certificatesIn(authorities).flatMap((pem) => certificateOf(pem) ?? [])
  return parsed.some(({ publicKey }) => certificate.verify(publicKey))
}

type Stage = '' | 'next-' | 'previous-'

/** Methods throw UsageError. */
export class Authority {
  readonly #host: Host
  readonly #files: PrivateFiles

  constructor(host: Host, files: PrivateFiles) {
    this.#host = host
    this.#files = files
  }

  get certificate(): string {
    return this.#read('', 'pem')
  }

  get trusted(): string {
    const others = (['next-', 'previous-'] as const).map((stage) => this.#files.read(this.#path(stage, 'pem')) ?? '')
    return certificatesIn(this.certificate + others.join('')).join('')
  }

  get isChanging(): boolean {
    return this.#has('next-') || this.#has('previous-')
  }

  async create(stage: Stage = ''): Promise<void> {
    if (this.#has(stage)) throw new UsageError(`${join(this.#files.root, this.#path(stage, 'pem'))} exists already`)
    // The random name keeps the authorities of two clusters apart in one trust store.
    const { key, certificate } = await newAuthority(this.#host, `Milena cluster ${randomBytes(4).toString('hex')}`)
    this.#files.write(this.#path(stage, 'key'), key)
    this.#files.write(this.#path(stage, 'pem'), certificate)
  }

  async prepare(): Promise<void> {
    if (!this.isChanging) await this.create('next-')
  }

  activate(): void {
    if (!this.#has('next-')) return
    this.#files.write(this.#path('previous-', 'pem'), this.certificate)
    for (const kind of ['key', 'pem'] as const) {
      this.#files.write(this.#path('', kind), this.#read('next-', kind))
      this.#files.remove(this.#path('next-', kind))
    }
  }

  dropPrevious(): void {
    if (this.#has('previous-')) this.#files.remove(this.#path('previous-', 'pem'))
  }

  /** A key and its certificate share a file, so that no program can read the new one of the two with the old other. */
  async issue(name: string, host: string, lifetimeMs: number): Promise<string> {
    const issued = await newPeerCertificate(this.#host, this.#signer(), { name, hosts: [host], lifetimeMs })
    return issued.certificate + issued.key
  }

  #signer(): Issued {
    const [key, certificate] = [this.#read('', 'key'), this.certificate]
    let problem = 'it is the key of another certificate'
    try {
      const parsed = createPrivateKey(key)
      if (parsed.asymmetricKeyType !== 'rsa') problem = 'it is not an RSA key'
      else if (new X509Certificate(certificate).checkPrivateKey(parsed)) return { key, certificate }
    } catch (error) {
      problem = (error as Error).message
    }
    const keyPath = join(this.#files.root, this.#path('', 'key'))
    throw new UsageError(`${keyPath} cannot sign for ${this.#path('', 'pem')}: ${problem}`)
  }

  #has(stage: Stage): boolean {
    return this.#files.read(this.#path(stage, 'pem')) !== null
  }

  #read(stage: Stage, kind: 'key' | 'pem'): string {
    const text = this.#files.read(this.#path(stage, kind))
    if (text?.includes('-----END ')) return text
    throw new UsageError(`${join(this.#files.root, this.#path(stage, kind))} is missing, or is not PEM text`)
  }

  #path(stage: Stage, kind: 'key' | 'pem'): string {
    return `keys/${stage}ca.${kind}`
  }
}
