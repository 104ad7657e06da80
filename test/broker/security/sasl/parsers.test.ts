// What is parsed before a login, and the JAAS parser: known texts, and seeded mutations of them.

import t from 'tap'
import { parseBootstrapUsers } from '../../../../broker/config/scram-bootstrap.ts'
import { JaasError, parseJaasFile, parseJaasProperty } from '../../../../broker/security/sasl/jaas.ts'
import { oauthBearerServer } from '../../../../broker/security/sasl/oauthbearer-server.ts'
import { plainServer } from '../../../../broker/security/sasl/plain.ts'
import { scramServer } from '../../../../broker/security/sasl/scram-server.ts'
import { readEnvironment } from '../../../../cli/environment.ts'
import {
  clientKeyOf,
  hmac,
  keysOf,
  SCRAM_HASHES,
  saltPasswordSync,
} from '../../../../client/connection/sasl/scram-keys.ts'
import { base64, xor } from '../../../../client/connection/sasl/scram-messages.ts'
import { SeededRandom } from '../../../../host/simulated/random.ts'
import { SimulatedBroker } from '../../../harness/broker.ts'
import { logIn, plainListener } from '../../../harness/sasl-client.ts'
import { seed } from '../../../host/implementations.ts'

const ROUNDS = Number(process.env['FUZZ_ROUNDS'] ?? 2000)
const random = new SeededRandom(seed)
t.comment(`seed ${seed}`)

const MARKS = Buffer.from('\0\x01,=;"\'\\{}/*\n []\x7f')

/** One to three edits: a byte replaced, inserted or removed, a part repeated, or the end cut off. */
function mutate(original: Uint8Array | string): Buffer {
  let bytes = Buffer.from(original)
  for (let edits = 1 + random.below(3); edits > 0; edits--) {
    const at = random.below(bytes.length + 1)
    const byte = Buffer.of(random.below(2) === 0 ? random.below(256) : MARKS[random.below(MARKS.length)]!)
    const [head, tail] = [bytes.subarray(0, at), bytes.subarray(at)]
    const edited = [[byte, tail.subarray(1)], [byte, tail], [tail.subarray(1)], [tail.subarray(0, 9), tail], []]
    bytes = Buffer.concat([head, ...edited[random.below(edited.length)]!])
  }
  return bytes
}

// The example of RFC 7677, section 3.
const HASH = SCRAM_HASHES[0]!
const SALTING = { salt: Buffer.from('W22ZaJ0SNY7soEsUEjb6gQ==', 'base64'), iterations: 4096 }
const SALTED = saltPasswordSync(HASH, 'pencil', SALTING)
const [CLIENT_NONCE, SERVER_NONCE] = ['rOprNGfwEbeRWgbNEkqO', '%hvYDpWUa2RaTCAfuxFIlj)hNlF$k0']
const FIRST = `n,,n=user,r=${CLIENT_NONCE}`
const CHALLENGE = `r=${CLIENT_NONCE}${SERVER_NONCE},s=W22ZaJ0SNY7soEsUEjb6gQ==,i=4096`
const FINAL = `c=biws,r=${CLIENT_NONCE}${SERVER_NONCE},p=dHzbZapWIk4jUhN+Ute9ytag9zjfMHgsqmmiz7AndVQ=`
const ACCOUNT = { credential: { ...SALTING, ...keysOf(HASH, SALTED) }, identity: { principal: 'User:user' } }

async function scram(first: string, final: string) {
  const exchange = scramServer(HASH, async (_hash, name) => (name === 'user' ? ACCOUNT : null), SERVER_NONCE)
  const challenge = await exchange(first)
  return challenge.kind === 'challenge' ? exchange(final) : challenge
}

t.test("SCRAM follows the RFC's example, and accepts the repeated nonce of an old librdkafka", async (t) => {
  t.match(await scram(FIRST, FINAL), { kind: 'accepted', token: 'v=6rriTRBi23WpRR/wtup+mMhUZUn/dB5nLTJRsjl95G4=' })
  const proved = async (withoutProof: string, first = FIRST) => {
    const signature = hmac(HASH, ACCOUNT.credential.storedKey, `${FIRST.slice(3)},${CHALLENGE},${withoutProof}`)
    return (await scram(first, `${withoutProof},p=${base64(xor(clientKeyOf(HASH, SALTED), signature))}`)).kind
  }
  t.equal(await proved(`c=biws,r=${CLIENT_NONCE}${CLIENT_NONCE}${SERVER_NONCE}`), 'accepted')
  t.equal(await proved(`c=biws,r=${CLIENT_NONCE}other`), 'refused')
  t.equal(await proved(`c=eSws,r=${CLIENT_NONCE}${SERVER_NONCE}`), 'refused')
  const couldBind = `y${FIRST.slice(1)}`
  t.equal(await proved(`c=eSws,r=${CLIENT_NONCE}${SERVER_NONCE}`, couldBind), 'accepted')
  t.equal(await proved(`c=biws,r=${CLIENT_NONCE}${SERVER_NONCE}`, couldBind), 'refused')
  t.match(await scram(`p=tls-exporter${FIRST.slice(1)}`, FINAL), { message: /channel binding is not supported/ })
})

t.test("OAUTHBEARER takes the RFC's messages, except for channel binding", async (t) => {
  const bearer = oauthBearerServer(async () => ({ principal: 'User:alice' }))
  const message = (flag: string) => `${flag},,\x01host=a.test\x01qs=\x01auth=bearer a.b.c\x01\x01`
  for (const flag of ['n', 'y']) t.equal((await bearer(message(flag))).kind, 'accepted')
  t.match(await bearer(message('p=tls-unique')), { message: /channel binding is not supported/ })
})

t.test('no mutated token throws, or logs in without the secret', async (t) => {
  const plain = plainServer(new Map([['alice', 'password']]))
  const bearer = oauthBearerServer(async (token) => (token === 'a.b.c' ? { principal: 'User:alice' } : 'invalid'))
  const wrong: string[] = []
  const check = (step: { kind: string }, text: string, isValid: boolean) => {
    if (step.kind === 'accepted' && !isValid) wrong.push(text)
  }
  for (let round = 0; round < ROUNDS; round++) {
    const originals = ['alice\0alice\0password', 'n,a=alice,\x01auth=Bearer a.b.c\x01x=y\x01\x01', FIRST, FINAL]
    const [ofPlain = '', ofBearer = '', first = '', final = ''] = originals.map((text) => mutate(text).toString())
    check(await plain(ofPlain), ofPlain, ofPlain.endsWith('\0alice\0password'))
    check(await bearer(ofBearer), ofBearer, ofBearer.includes(' a.b.c\x01'))
    check(await scram(first, FINAL), first, first === FIRST)
    // Base64 has several spellings of the last bits.
    check(await scram(FIRST, final), final, final.startsWith(FINAL.slice(0, -2)))
  }
  t.strictSame(wrong, [])
})

t.test('no mutated conversation gets a request served, or harms the broker', async (t) => {
  const mechanisms = { 'sasl.enabled.mechanisms': 'PLAIN,SCRAM-SHA-256' }
  const users = { 'milena.scram.bootstrap.users': 'SCRAM-SHA-256=[name=user,password=other]' }
  const world = await SimulatedBroker.start(t, { ...plainListener('alice'), ...mechanisms, ...users })
  const admin = await logIn(await world.connect(), 'alice')
  const token = (text: string) => admin.frame('SaslAuthenticate', random.below(3), { authBytes: Buffer.from(text) })
  const topics = [{ name: 'made', numPartitions: 1, replicationFactor: 1, assignments: [], configs: [] }]
  const { network } = world.simulation.node('client').host
  let open = 0
  for (let round = 0; round < ROUNDS / 5; round++) {
    const isPlain = random.below(2) === 0
    const frames = [
      admin.frame('ApiVersions', random.below(5), { clientSoftwareName: 'fuzz', clientSoftwareVersion: '1' }),
      admin.frame('SaslHandshake', random.below(2), { mechanism: isPlain ? 'PLAIN' : 'SCRAM-SHA-256' }),
      ...(isPlain ? [token('\0alice\0guess')] : [token(FIRST), token(FINAL)]),
      admin.frame('CreateTopics', 7, { topics, timeoutMs: 1000, validateOnly: false }),
    ]
    const index = random.below(frames.length - 1)
    const mutated = mutate(frames[index]!)
    if (mutated.length >= 4 && random.below(4) > 0) mutated.writeInt32BE(mutated.length - 4)
    frames[index] = new Uint8Array(mutated)
    const socket = await world.simulation.complete(network.connect({ host: 'broker', port: 9092 }))
    open++
    socket.start({ onBytes: () => {}, onDrain: () => {}, onClose: () => open-- })
    socket.write(frames)
  }
  await world.simulation.run(35_000)
  t.equal(open, 0)
  t.strictSame((await admin.request('Metadata', 12, { topics: null })).topics, [])
  t.notMatch(world.logLines(), /ERROR|internal error/)
})

t.test('JAAS text is read as Java reads it', async (t) => {
  const [entry] = parseJaasProperty(String.raw`a.B$c REQUIRED /* ; */ k=v-1 "user_a b"='x"y' e="\t\"\\\101;" ; // end`)
  t.strictSame(entry, {
    module: 'a.B$c',
    options: new Map([
      ['k', 'v-1'],
      ['user_a b', 'x"y'],
      ['e', '\t"\\A;'],
    ]),
  })
  for (const text of ['', 'M;', 'M needed;', 'M required', 'M required a;', 'M required a=;', 'M required a="b\n";']) {
    t.throws(() => parseJaasProperty(text), /^expected .* near line 1/, text)
  }
  t.throws(() => parseJaasFile('A { };\nA { };'), /not used twice near line 2/)
  const { variables } = readEnvironment({ KAFKA_OPTS: '-Xmx1G -Djava.security.auth.login.config=/etc/jaas.conf -Da=b' })
  t.strictSame(variables, [{ variable: 'KAFKA_OPTS', property: 'milena.sasl.jaas.file', value: '/etc/jaas.conf' }])
})

t.test('a mutated JAAS text or list of users is read, or refused without being quoted', async (t) => {
  const entry = 'a.Module required /* c */ username=zzzz password="zz\\"zz"; // zzzz\n'
  const errors = new Set<string>()
  for (let round = 0; round < ROUNDS; round++) {
    const users = parseBootstrapUsers(mutate('SCRAM-SHA-256=[name=zz,password=zzzz,iterations=8192]').toString())
    if (typeof users === 'string') errors.add(users)
    try {
      if (round % 2 === 0) parseJaasProperty(mutate(entry).toString())
      else parseJaasFile(mutate(`KafkaServer { ${entry} ${entry} };`).toString())
    } catch (error) {
      if (!(error instanceof JaasError)) throw error
      errors.add(error.message)
    }
  }
  t.ok(errors.size > 10)
  t.notMatch([...errors].join(), /zz/)
})
