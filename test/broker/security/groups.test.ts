// How groups are read from a token, and how their ACLs decide. test/clients/security/groups.ts has real clients.

import t from 'tap'
import { BrokerConfig } from '../../../broker/config/broker-config.ts'
import { checkProperties } from '../../../broker/config/properties.ts'
import { MetadataDelta } from '../../../broker/metadata/delta.ts'
import { MetadataImage, RESOURCE } from '../../../broker/metadata/image.ts'
import { newRecord } from '../../../broker/metadata/records.ts'
import { Authorizer } from '../../../broker/security/acl/authorizer.ts'
import { deadLetterDenial } from '../../../broker/security/acl/dead-letter-access.ts'
import { groupsIn, MAX_GROUPS_SIZE } from '../../../broker/security/token-groups.ts'
import { aclMistake } from '../../../client/admin/acl-mistakes.ts'
import { CLUSTER_NAME, GROUPS_CLAIM, PERMISSION } from '../../../protocol/acl.ts'
import { annotationsText, CONTROLLER_ANNOTATIONS } from '../../../protocol/controller-annotations.ts'
import { allow, SECURED } from './secured.ts'

const ON = { [GROUPS_CLAIM]: 'groups' }
const allowing = (principal, ...what) => ({ ...allow(...what), principal })
const denying = (...what) => ({ ...allowing(...what), permissionType: PERMISSION.deny })
const alice = (groups) => ({ principal: 'User:alice', groups, clientHost: '127.0.0.1' })

function servicesOf(acls, properties = ON, records = []) {
  const delta = new MetadataDelta(MetadataImage.empty)
  for (const [index, acl] of acls.entries()) {
    const id = `${index}AAAAAAAAAAAAAAAAAAAAA`
    delta.apply(newRecord('AccessControlEntryRecord', 33, { ...acl, patternType: acl.resourcePatternType, id }))
  }
  for (const record of records) delta.apply(record)
  const metadata = { image: delta.finish(2, 0, 0) }
  return { metadata, authorizer: new Authorizer(new BrokerConfig({ ...SECURED, ...properties }), metadata) }
}

/** Whether alice may read `orders` in the group dev, in another, in none, and with unknown groups. */
function readers(acls, properties = ON) {
  const { authorizer } = servicesOf(acls, properties)
  const memberships = [['Group:other', 'Group:dev'], ['Group:other'], [], null]
  return memberships
    .map((groups) => Number(authorizer.decide(alice(groups), 'read', 'topic', 'orders').isAllowed))
    .join('')
}

t.test('a claim gives groups only if it leaves no doubt', async (t) => {
  t.strictSame(groupsIn({ groups: ['a', 'CN=b, O=c', 'a'] }, 'groups'), ['Group:a', 'Group:CN=b, O=c'])
  t.strictSame(groupsIn({ groups: 'a' }, 'groups'), ['Group:a'])
  t.strictSame(groupsIn({ groups: '/eu/team:a' }, 'groups'), ['Group:/eu/team:a'])
  t.strictSame(groupsIn({ groups: [] }, 'groups'), [])
  t.strictSame(groupsIn({ realm: { roles: ['a'] } }, 'realm.roles'), ['Group:a'])
  const longest = 'x'.repeat(MAX_GROUPS_SIZE - 'Group:'.length)
  t.equal(groupsIn({ groups: [longest] }, 'groups').length, 1)
  for (const groups of [
    undefined,
    null,
    '',
    'a b',
    'a,b',
    'a|b',
    '["a"]',
    '[a]',
    7,
    { a: true },
    ['a', 7],
    ['a', ''],
    [['a']],
    [longest, 'a'],
  ]) {
    t.equal(groupsIn({ groups }, 'groups'), null, JSON.stringify(groups)?.slice(0, 20))
  }
  t.equal(groupsIn({ groups: ['a'], _claim_names: { groups: 'source' } }, 'groups'), null)
  t.equal(groupsIn({}, 'constructor'), null)
  t.equal(groupsIn({ groups: ['a'] }, null), null)
})

t.test('a path finds a claim through names with dots, with or without the escape', async (t) => {
  const claims = {
    resource_access: { kafka: { roles: ['plain'] }, 'kafka.example.com': { roles: ['dotted'] } },
    'https://example.com/claims': { 'my.groups': ['nested'] },
  }
  t.strictSame(groupsIn(claims, 'resource_access.kafka.roles'), ['Group:plain'])
  t.strictSame(groupsIn(claims, 'resource_access.kafka.example.com.roles'), ['Group:dotted'])
  t.strictSame(groupsIn(claims, 'resource_access.kafka\\.example\\.com.roles'), ['Group:dotted'])
  t.strictSame(groupsIn(claims, 'https://example.com/claims.my.groups'), ['Group:nested'])
  t.equal(groupsIn(claims, 'resource_access.kafka.example.roles'), null)
})

t.test('an optional claim that is missing means no groups, unless the provider has moved it', async (t) => {
  t.strictSame(groupsIn({}, 'groups', true), [])
  t.strictSame(groupsIn({ resource_access: { account: {} } }, 'resource_access.kafka.roles', true), [])
  for (const claims of [{ groups: null }, { _claim_names: { groups: 'source' } }, { hasgroups: true }]) {
    t.equal(groupsIn(claims, 'groups', true), null)
  }
  t.equal(groupsIn({ _claim_names: { realm: 'source' } }, 'realm.roles', true), null)
})

t.test('unknown groups have the denials of all groups, and the rights of none', async (t) => {
  const ofAlice = allowing('User:alice', 'read', 'topic', 'orders')
  for (const name of ['orders', 'ord*', '*']) {
    t.equal(readers([allowing('Group:dev', 'read', 'topic', name)]), '1000')
    t.equal(readers([allowing('Group:*', 'read', 'topic', name)]), '1100')
    t.equal(readers([ofAlice, denying('Group:dev', 'all', 'topic', name)]), '0110')
    t.equal(readers([ofAlice, denying('Group:*', 'read', 'topic', name)]), '0010')
    for (const denied of ['User:alice', 'User:*', 'Group:other']) {
      t.equal(
        readers([allowing('Group:dev', 'read', 'topic', 'orders'), denying(denied, 'read', 'topic', name)]),
        '0000',
      )
    }
  }
  t.equal(readers([ofAlice, { ...denying('Group:dev', 'read', 'topic', 'orders'), host: '10.0.0.1' }]), '1111')
})

t.test('a path has the rights of its own group, and the denials of every group that it may be in', async (t) => {
  const NAMES = ['interns', '/interns', 'staff', '/staff', 'staff/interns', '/staff/interns', 'intern', '/sta']
  const everybody = allowing('User:*', 'read', 'topic', 'orders')
  const mayRead = (acls, group) =>
    servicesOf(acls).authorizer.decide(alice([`Group:${group}`]), 'read', 'topic', 'orders').isAllowed
  const matches = (group) => [
    NAMES.filter((name) => mayRead([allowing(`Group:${name}`, 'read', 'topic', 'orders')], group)).join(),
    NAMES.filter((name) => !mayRead([everybody, denying(`Group:${name}`, 'read', 'topic', 'orders')], group)).join(),
  ]
  t.strictSame(matches('/interns'), ['interns,/interns', 'interns,/interns'])
  t.strictSame(matches('/staff/interns'), [
    'staff/interns,/staff/interns',
    'interns,staff,/staff,staff/interns,/staff/interns',
  ])
  t.strictSame(matches('interns'), ['interns', 'interns,/interns,/staff/interns'])
})

t.test(
  "without the property, a group's denial still applies to unknown groups, and the refusal says why",
  async (t) => {
    const acls = [allowing('User:*', 'read', 'topic', '*'), denying('Group:dev', 'read', 'topic', '*')]
    t.equal(readers([allowing('Group:dev', 'read', 'topic', 'orders')], {}), '0000')
    t.equal(readers(acls, {}), '0110')
    t.match(
      servicesOf(acls, {}).authorizer.groupsNote(alice(null)),
      /unknown because the node has no milena.acl.groups/,
    )
    t.match(servicesOf(acls).authorizer.groupsNote(alice(null)), /unknown because its token has no usable claim groups/)
    t.equal(servicesOf(acls).authorizer.groupsNote(alice([])), '')
    t.match(aclMistake({ principal: 'Group:dev' }, false), /matches nobody/)
    t.equal(aclMistake({ principal: 'Group:Domain Users' }, true), null)
  },
)

t.test("the claim with a listener's prefix stops the start", async (t) => {
  for (const prefix of ['listener.name.clients.', 'listener.name.clients.oauthbearer.']) {
    for (const others of [{}, ON]) {
      t.match(checkProperties({ ...others, [prefix + GROUPS_CLAIM]: 'roles' }).errors.join(), /without a prefix/)
    }
  }
})

t.test("a group's ACL ends allow.everyone.if.no.acl.found for its resource, as any ACL does", async (t) => {
  const open = { ...ON, 'allow.everyone.if.no.acl.found': 'true' }
  t.equal(readers([denying('Group:dev', 'read', 'topic', 'other')], open), '1111')
  t.equal(readers([denying('Group:dev', 'read', 'topic', 'orders')], open), '0000')
  t.equal(readers([allowing('Group:dev', 'read', 'topic', 'orders')], open), '1000')
})

t.test('no group makes its members nodes, super users or holders of tokens', async (t) => {
  const { authorizer } = servicesOf(
    ['cluster', 'user', 'delegationToken'].map((type) => allowing('Group:dev', 'all', type, '*')),
  )
  const may = (...request) => authorizer.decide(alice(['Group:dev']), ...request).isAllowed
  t.ok(may('alter', 'cluster', CLUSTER_NAME))
  t.notOk(may('clusterAction', 'cluster', CLUSTER_NAME))
  t.notOk(may('createTokens', 'user', 'User:bob'))
  t.notOk(may('describeTokens', 'user', 'User:bob'))
  t.notOk(may('describe', 'delegationToken', 'id'))
  const superUsers = { 'super.users': 'User:a;Group:ops' }
  t.strictSame(checkProperties(superUsers).errors, [])
  t.match(checkProperties({ ...superUsers, ...ON }).errors.join(), /only users can be super users/)
})

t.test("a group's right to write entitles to a producer id", async (t) => {
  const { authorizer } = servicesOf([allowing('Group:dev', 'write', 'topic', 'ord*')])
  t.strictSame(
    [['Group:dev'], [], null].map((groups) => authorizer.mayWriteSomeTopic(alice(groups))),
    [true, false, false],
  )
})

t.test("dead letters neither use a group's right nor escape its denial", async (t) => {
  const route = { groupId: 'g', source: 'orders', target: 'dlq', prefix: '' }
  const value = annotationsText({ deadLetterTopicBy: { principal: 'User:alice', clientHost: '127.0.0.1' } })
  const annotation = newRecord('ConfigRecord', 33, {
    resourceType: RESOURCE.group,
    resourceName: 'g',
    name: CONTROLLER_ANNOTATIONS,
    value,
  })
  const denialOf = (acls, records = [annotation]) => deadLetterDenial(servicesOf(acls, ON, records), route)
  const ofAlice = allowing('User:alice', 'read', 'topic', 'orders')
  t.equal(denialOf([ofAlice]), null)
  t.match(denialOf([allowing('Group:dev', 'read', 'topic', 'orders')]), /may not read orders/)
  t.match(denialOf([ofAlice, denying('Group:dev', 'read', 'topic', 'orders')]), /a Group principal is denied/)
  const setup = [allowing('Group:dev', 'alterConfigs', 'group', 'g'), allowing('Group:ops', 'read', 'topic', 'dlq')]
  t.match(denialOf(setup, []), /may configure the group and read dlq/, 'the setter is unknown')
  t.equal(denialOf([...setup, allowing('User:*', 'read', 'topic', 'orders')], []), null)
})
