// Checks that untrusted JSON has the shape of a StoredLogin. A message names the member, and never quotes the input.

import { createPrivateKey, X509Certificate } from 'node:crypto'
import { LoginError } from './login-error.ts'
import { MECHANISMS } from './sasl/mechanisms.ts'

/** Java's own trust store, with some 150 authorities, has about 230 KB as PEM. */
export const MAX_LOGIN_SIZE = 512 * 1024
const MAX_TEXT_LENGTH = 32 * 1024
const MAX_LIST_LENGTH = 500
/** One for each type of key. */
const MAX_IDENTITIES = 8

type Check = (value: unknown, path: string) => void

function demand(holds: boolean, path: string, what: string): asserts holds {
  if (!holds) throw new LoginError(`${path} must be ${what}`)
}

function text(what: string, form: { test(text: string): boolean }): Check {
  return (value, path) => {
    demand(typeof value === 'string' && value.isWellFormed(), path, what)
    demand(value.length <= MAX_TEXT_LENGTH, path, `at most ${MAX_TEXT_LENGTH} characters long`)
    demand(form.test(value), path, what)
  }
}

function pem(what: string, decode: (text: string) => unknown): Check {
  return text(`${what} in PEM, not the name of a file`, {
    test(value) {
      try {
        return Boolean(decode(value))
      } catch {
        return false // The message says what is expected, which OpenSSL's does not.
      }
    },
  })
}

function oneOf(...choices: readonly unknown[]): Check {
  return (value, path) => demand(choices.includes(value), path, `one of ${choices.join(', ')}`)
}

function list(element: Check, least = 0, most = MAX_LIST_LENGTH): Check {
  return (value, path) => {
    const what = `a list of ${least} to ${most} entries`
    demand(Array.isArray(value) && value.length >= least && value.length <= most, path, what)
    for (const [index, one] of value.entries()) element(one, `${path}[${index}]`)
  }
}

function orNull(check: Check): Check {
  return (value, path) => (value === null ? undefined : check(value, path))
}

/** An unknown member is refused, because a misspelled `tls` would otherwise send the password in the clear. */
function object(required: Record<string, Check>, optional: Record<string, Check> = {}): Check {
  const checks = new Map(Object.entries({ ...required, ...optional }))
  return (value, path) => {
    demand(typeof value === 'object' && value !== null && !Array.isArray(value), path, 'an object')
    const members = new Map(Object.entries(value))
    const areKnown = Object.keys(value).every((name) => checks.has(name))
    demand(areKnown, path, `an object without other members than ${[...checks.keys()].join(', ')}`)
    for (const [name, check] of checks) {
      if (name in required || members.get(name) !== undefined) check(members.get(name), `${path}.${name}`)
    }
  }
}

const flag = oneOf(true, false)
const line = text('a text without control characters', /^\P{Cc}+$/u)
const word = text('a text of visible ASCII characters', /^[!-~]+$/)
const secret = text('a text without NUL characters', /^[^\0]+$/)
const certificates = list(
  pem('a certificate', (value) => new X509Certificate(value)),
  1,
)
const key = pem('an unencrypted private key', createPrivateKey)
const tlsVersion = oneOf('TLSv1.2', 'TLSv1.3')
const tls = object(
  {},
  {
    identities: list(object({ key, chain: certificates }), 0, MAX_IDENTITIES),
    trusted: orNull(certificates),
    minVersion: tlsVersion,
    maxVersion: tlsVersion,
    ciphers: orNull(list(text("OpenSSL's name of a cipher suite", /^\w[\w-]*$/), 1)),
    verifiesHostName: flag,
  },
)
const mechanism = oneOf(...MECHANISMS)
const extensions = list(text('NAME=VALUE', /^(?!auth=)[A-Za-z]+=[ -~]+$/))
const tokenUrl = text('an https or http URL without a user or password', {
  test(value) {
    const url = URL.parse(value)
    return url !== null && /^https?:$/.test(url.protocol) && url.username + url.password === ''
  },
})

const byPassword = object({ mechanism, user: line, password: secret }, { isToken: flag })
const byToken = object({ mechanism, token: word }, { extensions })
const byEndpoint = object(
  { mechanism, tokenUrl, clientId: line, clientSecret: secret },
  { scope: line, encodesCredentials: flag, extensions, tls },
)
const byIam = object(
  { mechanism },
  {
    region: text('an AWS region', /^[a-z\d-]{1,63}$/),
    keys: object({ accessKey: word, secretKey: word }, { sessionToken: word }),
    profile: line,
    role: object({ arn: word }, { sessionName: word, externalId: word }),
  },
)

const sasl: Check = (value, path) => {
  const { mechanism: name, token } = Object(value)
  mechanism(name, `${path}.mechanism`)
  const byOAuth = token === undefined ? byEndpoint : byToken
  const check = name === 'AWS_MSK_IAM' ? byIam : name === 'OAUTHBEARER' ? byOAuth : byPassword
  check(value, path)
}

/** The login as JSON. Throws LoginError. */
export function checkedLoginText(value: unknown): string {
  object({}, { tls, sasl })(value, 'login')
  const json = JSON.stringify(value)
  demand(Buffer.byteLength(json) <= MAX_LOGIN_SIZE, 'login', `at most ${MAX_LOGIN_SIZE} bytes as JSON`)
  return json
}
