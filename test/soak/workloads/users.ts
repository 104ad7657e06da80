// Each round has a new Kafka user, with ACLs, a quota and a delegation token that is left to expire. The user writes
// and reads, is denied something, and is removed.

import assert from 'node:assert/strict'
import { createAcls, deleteAcls } from '../../../client/admin/acls.ts'
import { alterQuotas } from '../../../client/admin/quotas.ts'
import { deleteScramUser, setScramPassword } from '../../../client/admin/scram.ts'
import { createTopic, deleteTopic } from '../../../client/admin/topics.ts'
import { checked } from '../../../client/errors.ts'
import { produceRecords } from '../../../client/records/producer.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { eventually } from '../../harness/until.ts'
import { readUpTo } from '../clients.ts'
import type { Workload } from '../workload.ts'

const topic = 'visits'
const MECHANISMS = ['SCRAM-SHA-256'] as const

export const users: Workload = {
  name: 'users',
  periodMs: 8000,
  async start(cluster) {
    const { admin, asAdmin } = cluster
    await createTopic(admin, { name: topic, partitions: 1 })
    return async (number) => {
      const [user, password] = [`visitor-${number}`, `secret-${number}`]
      const allowed = { principal: `User:${user}`, host: '*', permission: 'allow', patternType: 'literal' } as const
      await createAcls(admin, [
        { ...allowed, operation: 'all', resourceType: 'group', resourceName: user },
        { ...allowed, operation: 'read', resourceType: 'topic', resourceName: topic },
        { ...allowed, operation: 'write', resourceType: 'topic', resourceName: topic },
      ])
      await alterQuotas(admin, { user }, { producer_byte_rate: 1_000_000, consumer_byte_rate: 1_000_000 })
      await setScramPassword(admin, user, password, { mechanisms: MECHANISMS })
      const owner = { ownerPrincipalType: 'User', ownerPrincipalName: user, renewers: [], maxLifetimeMs: -1n }
      const { tokenId, hmac } = checked(await admin.send('CreateDelegationToken', owner), 'the token')

      const client = cluster.connect({ user: tokenId, password: Buffer.from(hmac).toString('base64'), isToken: true })
      try {
        // The token is the last of these changes, so a node that accepts it has them all.
        for (const { id } of cluster.nodes) {
          await eventually(`node ${id} accepts the token`, () => client.toBroker(id, 'Metadata', { topics: [] }))
        }
        await assert.rejects(deleteTopic(client, topic), { errorCode: ErrorCode.TOPIC_AUTHORIZATION_FAILED })
        const [stored] = await produceRecords(client, topic, [{ key: Buffer.from('user'), value: Buffer.from(user) }])
        const access = { ...asAdmin, credentials: { ...asAdmin.credentials, username: user, password } }
        assert.deepEqual((await readUpTo(access, topic, user, stored!.offset)).at(-1), { key: 'user', value: user })
      } finally {
        client.close()
      }
      await cluster.abandonGroup(user, topic)
      await deleteScramUser(admin, user, MECHANISMS)
      await alterQuotas(admin, { user }, { producer_byte_rate: null, consumer_byte_rate: null })
      await deleteAcls(admin, [{ principal: allowed.principal }])
    }
  },
}
