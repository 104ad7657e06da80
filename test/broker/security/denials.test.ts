// A denial is either applied or refused.

import t from 'tap'
import { BROKER } from '../../../broker/api/local-client/local-client.ts'
import { Access } from '../../../broker/security/acl/access.ts'
import { createTopic } from '../../../client/admin/topics.ts'
import { PERMISSION } from '../../../protocol/acl.ts'
import { ErrorCode } from '../../../protocol/error-codes.ts'
import { Nodes } from '../../harness/nodes.ts'
import { allow } from './secured.ts'

const nodes = await Nodes.start(1, {
  'authorizer.class.name': 'org.apache.kafka.metadata.authorizer.StandardAuthorizer',
  'super.users': 'User:ANONYMOUS',
})
const connection = await nodes.connect(1)
const deny = (...what) => ({ ...allow(...what), permissionType: PERMISSION.deny })
const create = async (...creations) => {
  const { results } = await connection.request('CreateAcls', 3, { creations })
  await nodes.simulation.run(500)
  return results
}
const may = (...request) =>
  new Access(nodes.services(1), { ...BROKER, principal: 'User:alice' }, 'Fetch').allows(...request)

await t.test('a denial that would stop nobody fails with the rights that it was to limit', async (t) => {
  for (const [mistake, reason] of [
    [{ principal: 'user:alice' }, /has the type 'user'/],
    [{ principal: 'Role:interns' }, /has the type 'Role'/],
    [{ principal: 'Group:interns' }, /until the brokers have milena.acl.groups.claim.name/],
    [{ host: 'laptop.example.com' }, /names are not resolved/],
    [{ resourceName: 'pay*' }, /wildcard only by itself/],
  ]) {
    const results = await create(allow('read', 'topic', 'pay'), { ...deny('read', 'topic', 'pay'), ...mistake })
    const refusal = { errorCode: ErrorCode.INVALID_REQUEST, errorMessage: reason }
    t.match(results, [refusal, refusal])
  }
  t.notOk(may('read', 'topic', 'pay'))
})

await t.test("the denial of an inlet or of a subscriber's id applies to it alone", async (t) => {
  const topic = { name: 'orders', configs: { 'milena.delay.enable': 'true' } }
  await nodes.simulation.complete(createTopic(nodes.localClient(1).as(BROKER), topic))
  await create(allow('read', 'topic', 'orders'), allow('read', 'group', 'g'))
  const rights = () => [
    ...['orders', 'orders.delayed'].map((name) => may('read', 'topic', name)),
    ...['g', 'g#subscriber=a'].map((name) => may('read', 'group', name)),
  ]
  t.strictSame(rights(), [true, true, true, true])
  await create(deny('read', 'topic', 'orders.delayed'), deny('read', 'group', 'g#subscriber=a'))
  t.strictSame(rights(), [true, false, true, false])
})
