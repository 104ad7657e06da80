// What the metadata log keeps of a password.

import { createHash, createHmac, pbkdf2Sync } from 'node:crypto'
import t from 'tap'
import type { ControllerState } from '../../../broker/controller/decision.ts'
import { alterScramCredentials } from '../../../broker/controller/security/scram.ts'
import { TooManyRecords } from '../../../broker/metadata/controller-channel.ts'
import { credentialsOf } from '../../../broker/metadata/keyed-records.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { seed } from '../../host/implementations.ts'
import { MetadataMachine } from './harness.ts'

t.test('of a SCRAM credential the keys of RFC 5802 are kept, and never the salted password', async (t) => {
  const machine = new MetadataMachine(seed)
  let running = await machine.start()
  const salt = Buffer.from('salt')
  const saltedPassword = pbkdf2Sync('pencil', salt, 4096, 64, 'sha512')
  const upsertion = { name: 'u', mechanism: 2, iterations: 4096, salt, saltedPassword }
  const request = { deletions: [], upsertions: [upsertion] }
  const response = await machine.simulation.complete(running.channel.send('AlterUserScramCredentials', request))
  t.match(response.results, [{ user: 'u', errorCode: 0 }])
  await machine.stop(running)
  running = await machine.start()
  const [kept] = credentialsOf(running.metadata.image)
  const key = (text: string) => createHmac('sha512', saltedPassword).update(text).digest()
  t.same(Buffer.from(kept?.storedKey ?? []), createHash('sha512').update(key('Client Key')).digest())
  t.same(Buffer.from(kept?.serverKey ?? []), key('Server Key'))
  t.notMatch(JSON.stringify(kept), saltedPassword.toString('base64'))
  await machine.stop(running)
})

t.test('a cluster whose metadata has no room for credentials keeps none', async (t) => {
  const state = { image: { metadataVersion: 10 } } as ControllerState
  const deletions = [{ name: 'u', mechanism: 1 }]
  const { records, response } = alterScramCredentials(state, { deletions, upsertions: [] })
  t.same(records, [])
  t.match(response.results, [{ user: 'u', errorCode: ErrorCode.UNSUPPORTED_VERSION }])
})

t.test('more credentials than a batch of records holds are refused before any is worked out', async (t) => {
  const upsertion = {
    name: 'u',
    mechanism: 2,
    iterations: 4096,
    salt: new Uint8Array(),
    saltedPassword: new Uint8Array(),
  }
  const upsertions = new Array(10_001).fill(upsertion)
  t.throws(() => alterScramCredentials({} as ControllerState, { deletions: [], upsertions }), TooManyRecords)
})
