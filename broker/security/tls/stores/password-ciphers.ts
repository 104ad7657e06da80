// The password-based encryption and MACs of PKCS5 (RFC 8018) and PKCS12 (RFC 7292). The OpenSSL in Node.js has no
// public functions for these schemes, and lacks RC2, so they are put together from its primitives and node-forge's.

import { createDecipheriv, createHash, createHmac, getCipherInfo, pbkdf2Sync } from 'node:crypto'
import type Forge from 'node-forge'
import { at, bytesOf, childrenOf, forge, integerOf, type Node, oidOf } from './asn1.ts'
import { StoreError, UnsupportedAlgorithm } from './format.ts'

/** Ten times the count of any keytool. Key derivation blocks the broker while it runs. */
const MAX_ITERATIONS = 1_000_000
/** That of the longest hash. */
const MAX_MAC_KEY_SIZE = 64

const PKCS5 = '1.2.840.113549.1.5'
const PKCS12 = '1.2.840.113549.1.12.1'
const NIST = '2.16.840.1.101.3.4'
const [PBKDF2, PBES2, PBMAC1] = [`${PKCS5}.12`, `${PKCS5}.13`, `${PKCS5}.14`]
/** What PKCS12's derivation is to produce. */
const PURPOSE = { key: 1, iv: 2, mac: 3 } as const

/** With the identifiers of the hash and of its HMAC. */
const HASHES = [
  { name: 'md5', blockSize: 64, oids: ['1.2.840.113549.2.5', '1.2.840.113549.2.6'] },
  { name: 'sha1', blockSize: 64, oids: ['1.3.14.3.2.26', '1.2.840.113549.2.7'] },
  { name: 'sha224', blockSize: 64, oids: [`${NIST}.2.4`, '1.2.840.113549.2.8'] },
  { name: 'sha256', blockSize: 64, oids: [`${NIST}.2.1`, '1.2.840.113549.2.9'] },
  { name: 'sha384', blockSize: 128, oids: [`${NIST}.2.2`, '1.2.840.113549.2.10'] },
  { name: 'sha512', blockSize: 128, oids: [`${NIST}.2.3`, '1.2.840.113549.2.11'] },
  { name: 'sha512-224', blockSize: 128, oids: [`${NIST}.2.5`, '1.2.840.113549.2.12'] },
  { name: 'sha512-256', blockSize: 128, oids: [`${NIST}.2.6`, '1.2.840.113549.2.13'] },
  { name: 'sha3-224', blockSize: 144, oids: [`${NIST}.2.7`, `${NIST}.2.13`] },
  { name: 'sha3-256', blockSize: 136, oids: [`${NIST}.2.8`, `${NIST}.2.14`] },
  { name: 'sha3-384', blockSize: 104, oids: [`${NIST}.2.9`, `${NIST}.2.15`] },
  { name: 'sha3-512', blockSize: 72, oids: [`${NIST}.2.10`, `${NIST}.2.16`] },
]
type Hash = (typeof HASHES)[number]
const SHA1 = HASHES[1]!

interface Cipher {
  /** OpenSSL's name. */
  readonly name: string
  readonly keySize: number
}

const DES: Cipher = { name: 'des-cbc', keySize: 8 }
const rc2 = (keySize: number): Cipher => ({ name: 'rc2-cbc', keySize })

const PBES1_SCHEMES: Readonly<Record<string, { readonly hash: string; readonly cipher: Cipher }>> = {
  [`${PKCS5}.3`]: { hash: 'md5', cipher: DES },
  [`${PKCS5}.6`]: { hash: 'md5', cipher: rc2(8) },
  [`${PKCS5}.10`]: { hash: 'sha1', cipher: DES },
  [`${PKCS5}.11`]: { hash: 'sha1', cipher: rc2(8) },
}

const PKCS12_CIPHERS: Readonly<Record<string, Cipher>> = {
  [`${PKCS12}.3`]: { name: 'des-ede3-cbc', keySize: 24 },
  [`${PKCS12}.4`]: { name: 'des-ede-cbc', keySize: 16 },
  [`${PKCS12}.5`]: rc2(16),
  [`${PKCS12}.6`]: rc2(5),
}

const PBES2_CIPHERS: Readonly<Record<string, string>> = {
  '1.3.14.3.2.7': DES.name,
  '1.2.840.113549.3.7': 'des-ede3-cbc',
  [`${NIST}.1.2`]: 'aes-128-cbc',
  [`${NIST}.1.22`]: 'aes-192-cbc',
  [`${NIST}.1.42`]: 'aes-256-cbc',
  '1.2.392.200011.61.1.1.1.2': 'camellia-128-cbc',
  '1.2.392.200011.61.1.1.1.3': 'camellia-192-cbc',
  '1.2.392.200011.61.1.1.1.4': 'camellia-256-cbc',
}

/** For messages. */
const UNSUPPORTED_NAMES: Readonly<Record<string, string>> = {
  [`${PKCS12}.1`]: 'PBE-SHA1-RC4-128',
  [`${PKCS12}.2`]: 'PBE-SHA1-RC4-40',
  [`${PKCS5}.1`]: 'PBE-MD2-DES',
  [`${PKCS5}.4`]: 'PBE-MD2-RC2-64',
  '1.2.840.113549.3.2': 'PBES2 with RC2',
  '1.3.6.1.4.1.42.2.19.1': 'PBEWithMD5AndTripleDES',
  '1.3.6.1.4.1.11591.4.11': 'scrypt',
}

function unsupported(oid: string): never {
  throw new UnsupportedAlgorithm(UNSUPPORTED_NAMES[oid] ?? `the algorithm ${oid}`)
}

function hashOf(algorithm: Node): Hash {
  const oid = oidOf(at(algorithm, 0))
  return HASHES.find(({ oids }) => oids.includes(oid)) ?? unsupported(oid)
}

interface Salting {
  readonly salt: Buffer
  readonly iterations: number
}

function saltingOf(salt: Node, count: Node | undefined): Salting {
  const iterations = count === undefined ? 1 : integerOf(count)
  if (!(iterations <= MAX_ITERATIONS)) throw new StoreError(`it asks for over ${MAX_ITERATIONS} iterations`)
  return { salt: bytesOf(salt), iterations }
}

/** node-forge's derivation, on hashes of Node.js: these are faster, and node-forge lacks SHA-224. */
function pkcs12Key(password: string, { salt, iterations }: Salting, hash: Hash, purpose: number, size?: number) {
  const { pkcs12, util } = forge()
  let state = createHash(hash.name)
  const digest = {
    blockLength: hash.blockSize,
    digestLength: state.digest().length,
    start: () => (state = createHash(hash.name)),
    update: (octets: string) => state.update(octets, 'latin1'),
    digest: () => util.createBuffer(state.digest('binary')),
  }
  const saltBuffer = util.createBuffer(salt.toString('latin1'))
  const md = digest as unknown as Forge.md.MessageDigest
  const key = pkcs12.generateKey(password, saltBuffer, purpose, iterations, size ?? digest.digestLength, md)
  return Buffer.from(key.getBytes(), 'latin1')
}

/** Without `keySize`, the parameters give it. */
function pbkdf2Key(password: string, derivation: Node, keySize?: number): Buffer {
  const oid = oidOf(at(derivation, 0))
  if (oid !== PBKDF2) unsupported(oid)
  const parameters = at(derivation, 1)
  const { salt, iterations } = saltingOf(at(parameters, 0), at(parameters, 1))
  const algorithm = childrenOf(parameters).find((field, index) => index > 1 && field.constructed)
  const size = keySize ?? Math.min(MAX_MAC_KEY_SIZE, integerOf(at(parameters, 2)))
  return pbkdf2Sync(password, salt, iterations, size, (algorithm === undefined ? SHA1 : hashOf(algorithm)).name)
}

function keyingOf(algorithm: Node, password: string): { cipher: string; key: Buffer; iv: Buffer } {
  const [oid, parameters] = [oidOf(at(algorithm, 0)), at(algorithm, 1)]
  if (oid === PBES2) {
    const cipherOid = oidOf(at(parameters, 1, 0))
    const cipher = PBES2_CIPHERS[cipherOid] ?? unsupported(cipherOid)
    const keySize = cipher === DES.name ? DES.keySize : getCipherInfo(cipher)!.keyLength
    return { cipher, key: pbkdf2Key(password, at(parameters, 0), keySize), iv: bytesOf(at(parameters, 1, 1)) }
  }
  const pbes1 = PBES1_SCHEMES[oid]
  const { name: cipher, keySize } = pbes1?.cipher ?? PKCS12_CIPHERS[oid] ?? unsupported(oid)
  const salting = saltingOf(at(parameters, 0), at(parameters, 1))
  if (pbes1 === undefined) {
    const key = pkcs12Key(password, salting, SHA1, PURPOSE.key, keySize)
    return { cipher, key, iv: pkcs12Key(password, salting, SHA1, PURPOSE.iv, 8) }
  }
  // PBKDF1.
  let derived = Buffer.concat([Buffer.from(password), salting.salt])
  for (let round = 0; round < salting.iterations; round++) derived = createHash(pbes1.hash).update(derived).digest()
  return { cipher, key: derived.subarray(0, 8), iv: derived.subarray(8, 16) }
}

/** null if the padding is wrong, as it mostly is with a wrong password. Throws StoreError. */
export function decrypt(algorithm: Node, encrypted: Buffer, password: string): Buffer | null {
  const { cipher, key, iv } = keyingOf(algorithm, password)
  if (cipher === 'rc2-cbc') return decryptRc2(key, iv, encrypted)
  // Triple DES with three equal keys is DES, which Node.js does not offer by its own name.
  const decipher =
    cipher === DES.name
      ? createDecipheriv('des-ede3-cbc', Buffer.concat([key, key, key]), iv)
      : createDecipheriv(cipher, key, iv)
  try {
    return Buffer.concat([decipher.update(encrypted), decipher.final()])
  } catch (error) {
    if (Object(error).code !== 'ERR_OSSL_BAD_DECRYPT') throw error
    return null
  }
}

function decryptRc2(key: Buffer, iv: Buffer, encrypted: Buffer): Buffer | null {
  const { rc2, util } = forge()
  const decipher = rc2.createDecryptionCipher(key.toString('latin1'), key.length * 8)
  decipher.start(iv.toString('latin1'))
  decipher.update(util.createBuffer(encrypted.toString('latin1')))
  return decipher.finish() ? Buffer.from(decipher.output.getBytes(), 'latin1') : null
}

/** Whether the MacData of a PKCS12 store fits its contents and the password. Throws StoreError. */
export function hasValidMac(mac: Node, contents: Buffer, password: string): boolean {
  const algorithm = at(mac, 0, 0)
  // RFC 9579.
  const isPbmac1 = oidOf(at(algorithm, 0)) === PBMAC1
  const hash = hashOf(isPbmac1 ? at(algorithm, 1, 1) : algorithm)
  const key = isPbmac1
    ? pbkdf2Key(password, at(algorithm, 1, 0))
    : pkcs12Key(password, saltingOf(at(mac, 1), childrenOf(mac)[2]), hash, PURPOSE.mac)
  // An empty key would give the same MAC for every password.
  return (
    key.length > 0 &&
    createHmac(hash.name, key)
      .update(contents)
      .digest()
      .equals(bytesOf(at(mac, 0, 1)))
  )
}
