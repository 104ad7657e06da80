// The value of milena.scram.bootstrap.users: the arguments of Kafka's `kafka-storage format --add-scram`, separated by
// commas. It holds passwords, so an error never quotes it. Source: ScramParser.
//
//   SCRAM-SHA-256=[name=admin,password=secret],SCRAM-SHA-512=[name=ops,salt=BASE64,saltedpassword=BASE64]

export const SCRAM_BOOTSTRAP_USERS = 'milena.scram.bootstrap.users'

export interface BootstrapUser {
  readonly mechanism: string
  readonly name: string
  /** Absent: the least that is allowed. */
  readonly iterations: number | undefined
  /** Absent: a random one. */
  readonly salt: Uint8Array | undefined
  /** A password, or the bytes of a salted one. */
  readonly secret: string | Uint8Array
}

const FORM = 'write SCRAM-SHA-256=[name=NAME,password=PASSWORD], and separate several by commas'
const FIELDS = ['name', 'password', 'iterations', 'salt', 'saltedpassword']
const BASE64 = /^[A-Za-z0-9+/]+={0,2}$/

/** The users, or what is wrong with the text. */
export function parseBootstrapUsers(text: string): BootstrapUser[] | string {
  const users: BootstrapUser[] = []
  for (const entry of text.trim() === '' ? [] : text.split(/(?<=\])\s*,(?=\s*SCRAM-)/)) {
    const user = parseUser(entry.trim())
    if (typeof user === 'string') return `entry ${users.length + 1}: ${user}`
    if (users.some(({ mechanism, name }) => mechanism === user.mechanism && name === user.name)) {
      return `entry ${users.length + 1} repeats an earlier one`
    }
    users.push(user)
  }
  return users
}

function parseUser(entry: string): BootstrapUser | string {
  const [, mechanism, bits, list] = /^(SCRAM-SHA-(256|512))=\[(.*)\]$/.exec(entry) ?? []
  if (mechanism === undefined || list === undefined) return FORM
  const fields = new Map<string, string>()
  for (const field of list.split(',')) {
    const [, key = '', value = ''] = /^\s*(\w+)=(.+)$/.exec(field) ?? []
    if (!FIELDS.includes(key) || fields.has(key))
      return `its fields are ${FIELDS.join(', ')}, each once and without commas`
    fields.set(key, value.replace(/^"(.*)"$/, '$1'))
  }
  const [name, password, count, salt, salted] = FIELDS.map((key) => fields.get(key))
  const iterations = count === undefined ? undefined : Number(count)
  if (iterations !== undefined && !(Number.isInteger(iterations) && iterations >= 4096 && iterations <= 16_384)) {
    return 'iterations must be from 4096 to 16384'
  }
  if ([salt, salted].some((one) => one !== undefined && !BASE64.test(one))) return 'salt and saltedpassword are base64'
  const secret = salted === undefined ? password : Buffer.from(salted, 'base64')
  if (!name || !secret || (salted !== undefined && (password !== undefined || salt === undefined))) {
    return 'it needs a name, and either a password or a saltedpassword with its salt'
  }
  if (typeof secret !== 'string' && secret.length * 8 !== Number(bits)) return `saltedpassword must have ${bits} bits`
  return { mechanism, name, iterations, salt: salt === undefined ? undefined : Buffer.from(salt, 'base64'), secret }
}
