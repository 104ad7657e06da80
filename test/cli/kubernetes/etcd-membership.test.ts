// The decisions alone. test/deploy/kubernetes/life-cycle.ts runs them against a real etcd.

import t from 'tap'
import { CommandFailure } from '../../../cli/failure.ts'
import { type EtcdMember, findMembership, peerUrl } from '../../../cli/kubernetes/etcd-membership.ts'

const HOSTS = ['a.etcd', 'b.etcd', 'c.etcd']
const started = (host: string): EtcdMember => ({ ID: `old ${host}`, name: host, peerURLs: [peerUrl(host)] })
const existing = (...names: string[]) => ({
  'initial-cluster-state': 'existing',
  'initial-cluster': names.map((name) => `${name}=https://${name}.etcd:2380`).join(','),
})

/** `states` has one entry for each host: empty, down, leaderless or serving. */
function world(states: readonly string[], members = HOSTS.map(started)) {
  const changes: string[] = []
  const stateOf = (host: string) => states[HOSTS.indexOf(host)]
  const peers = {
    async look(host: string) {
      if (stateOf(host) === 'down') throw new CommandFailure(`${host} is down`)
      return stateOf(host) === 'empty' ? ('empty' as const) : members
    },
    async call(host: string, verb: string, { ID, peerURLs }) {
      if (stateOf(host) !== 'serving') throw new CommandFailure(`${host} has no leader`)
      if (verb === 'remove') members = members.filter((member) => member.ID !== ID)
      if (verb === 'add') members = [...members, { ID: 'new', peerURLs }]
      if (verb !== 'list') changes.push(`${verb} ${ID ?? peerURLs}`)
      return { members }
    },
  }
  return { changes, start: (own: string) => findMembership(peers, HOSTS, own) }
}

t.test('only the first member founds a cluster, and only if all others are empty', async (t) => {
  const STATES = ['empty', 'down', 'leaderless', 'serving']
  const founded = []
  for (const [index, own] of HOSTS.entries()) {
    for (const others of STATES.flatMap((one) => STATES.map((other) => [one, other]))) {
      const states = others.toSpliced(index, 0, 'empty')
      const outcome = await world(states)
        .start(own)
        .catch((error) => error)
      if (outcome['initial-cluster-state'] === 'new') founded.push([own, states, outcome['initial-cluster']])
      else t.equal(outcome instanceof CommandFailure, !states.includes('serving'), `${own} waits among ${states}`)
    }
  }
  t.strictSame(founded, [['a.etcd', ['empty', 'empty', 'empty'], 'a=https://a.etcd:2380']])
})

t.test('a member that has lost its volume gives up its old identity', async (t) => {
  const { start, changes } = world(['empty', 'leaderless', 'serving'])
  t.strictSame(await start('a.etcd'), existing('b', 'c', 'a'))
  t.strictSame(changes, ['remove old a.etcd', 'add https://a.etcd:2380'])
})

t.test('the second member goes on with its addition, which has cost the first one its quorum', async (t) => {
  const added = { ID: 'new', name: '', peerURLs: [peerUrl('b.etcd')] }
  const states = ['leaderless', 'empty', 'empty']
  t.strictSame(await world(states, [started('a.etcd'), added]).start('b.etcd'), existing('a', 'b'))
  await t.rejects(world(states, [started('a.etcd'), added]).start('c.etcd'), /a.etcd has no leader; b is empty too/)
  await t.rejects(world(states, [started('a.etcd'), started('b.etcd')]).start('b.etcd'), /no etcd with a quorum/)
})
