// ACLs that a broker would store, and that match no request.

import t from 'tap'
import { aclMistake } from '../../../client/admin/acl-mistakes.ts'
import type { AclQuery } from '../../../client/admin/acls.ts'

const topic = (resourceName: string): AclQuery => ({ resourceType: 'topic', resourceName })

t.test('an entry that can match nobody has a reason with the remedy', async (t) => {
  const cases: [AclQuery, RegExp][] = [
    [{ principal: 'system:serviceaccount:shop:intern' }, /write User:system:serviceaccount:shop:intern$/],
    [{ principal: 'user:ada' }, /write User:ada$/],
    [{ principal: 'Role:admins' }, /type 'Role'/],
    [{ principal: 'group:admins' }, /write Group:admins/],
    [{ principal: 'Group:team-*' }, /no wildcard/],
    [{ principal: 'Group:a,Group:b' }, /is a list/],
    [{ principal: 'Group:a', permission: 'allow', operation: 'clusterAction', resourceType: 'cluster' }, /only a user/],
    [{ principal: 'User:User:ada' }, /leave that out/],
    [{ principal: 'User: ada' }, /blank/],
    [{ principal: 'User:ada\r' }, /blank/],
    [{ principal: 'User:a\u200bda' }, /invisible/],
    [{ principal: 'User:"ada"' }, /quotes/],
    [{ principal: 'User:team-*' }, /no wildcard/],
    [{ principal: 'User:ada,bob' }, /list/],
    [{ principal: 'User:CN=ada;User:CN=bob' }, /list/],
    ...['CN=ada, O=Shop', 'CN = ada', '/O=Shop/CN=ada'].map((name): [AclQuery, RegExp] => [
      { principal: `User:${name}` },
      /RFC2253/,
    ]),
    ...['localhost', '10.0.0.*', '10.0.0.1:9092', '[::1]', '10.0.0.1,10.0.0.2', '10.0.0.0/33', ''].map(
      (host): [AclQuery, RegExp] => [{ host }, /not an IP address/],
    ),
    [{ host: '0.0.0.0' }, /every host/],
    [{ host: '10.0.0.01' }, /leading zeros/],
    [{ host: '::ffff:10.0.0.1' }, /leave out/],
    ...['a,b', 'a b', '..', 'x'.repeat(250)].map((name): [AclQuery, RegExp] => [topic(name), /cannot be a topic's/]),
    [topic('*.orders'), /only by itself/],
    [{ ...topic('*'), patternType: 'prefixed' }, /not a prefix/],
    [{ resourceType: 'group', resourceName: 'shop-*' }, /as a prefix/],
    [{ resourceType: 'transactionalId', resourceName: 'tx ' }, /blank/],
    [{ resourceType: 'user', resourceName: 'User:*' }, /as a resource, write \*/],
  ]
  for (const [query, reason] of cases) t.match(aclMistake(query), reason, JSON.stringify(query))
})

t.test('unusual names that logins and resources do have are no mistakes', async (t) => {
  const users = ['*', 'system:serviceaccount:a:b', 'Ada King', 'CN=*.shop.example,O=Shop\\, Inc.', 'ada@shop.example']
  const queries: AclQuery[] = [
    ...users.map((name) => ({ principal: `User:${name}` })),
    ...['*', '10.0.0.1', '0.0.0.0/0', '::1', '2001:db8:0:0:0:0:0:01', 'fe80::1%eth0'].map((host) => ({ host })),
    topic('*'),
    { ...topic('.'), patternType: 'prefixed' },
    { resourceType: 'group', resourceName: 'shop:billing v2' },
    { resourceType: 'user', resourceName: '*' },
    { resourceType: 'user', resourceName: 'User:', patternType: 'prefixed' },
    { principal: 'User:cn=*.shop.example' },
  ]
  for (const query of queries) t.equal(aclMistake(query), null, JSON.stringify(query))
})
