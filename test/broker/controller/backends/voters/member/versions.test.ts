import t from 'tap'
import { storedQuorumVersion } from '../../../../../../broker/controller/backends/voters/member/database-file.ts'
import { ProgramChoice } from '../../../../../../broker/controller/backends/voters/member/program-choice.ts'
import {
  isForTrials,
  quorumVersionIn,
  refusalOf,
} from '../../../../../../broker/controller/backends/voters/member/versions.ts'
import { simulate } from '../../../../../../host/simulated/simulation.ts'
import { writeFile } from '../../../../../../storage/checkpoint.ts'
import { seed } from '../../../../../host/implementations.ts'

const VERSIONS = ['3.4.23', '3.5.16', '3.6.11', '3.7.5', '3.10.0', '4.6.0']
const refusal = (version, quorum, others = []) =>
  refusalOf({ version, path: '/bin/etcd' }, { quorum, others: new Map(others) })
const allowed = (...known) => VERSIONS.filter((version) => refusal(version, ...known) === null)

t.test("a member has the quorum's minor version or the next", async (t) => {
  t.strictSame(allowed('3.4.0'), ['3.4.23', '3.5.16'])
  t.strictSame(allowed('3.6.0'), ['3.6.11', '3.7.5'])
  t.strictSame(allowed('3.9.0'), ['3.10.0'])
})

t.test('a voter with the wrong etcd does not hold back the members of an existing quorum', async (t) => {
  t.strictSame(allowed('3.4.0', [[2, '3.7.5']]), ['3.4.23', '3.5.16'])
})

/** The version that a voter chooses among `installed`, in a quorum of etcd 3.6 whose other voter has `other`. */
async function chosen(installed: string[], other: string) {
  const { host } = simulate(seed).node('voter')
  const body = Buffer.from(JSON.stringify({ etcdcluster: '3.6.0' }))
  const programs = installed.map((version) => ({ version, path: '/bin/etcd' }))
  const choice = new ProgramChoice({
    host: { ...host, http: { clientOn: () => ({ get: async () => ({ body }), close() {} }) } },
    etcd: { findProgram: async (fits) => programs.find(({ version }) => fits(version)) ?? programs[0] },
    program: programs[0],
    dataPath: '/etcd',
    voters: { others: () => [{ nodeId: 2 }], openTunnel: async () => null, etcdVersionOf: async () => other },
  })
  await choice.choose()
  return choice.program.version
}

t.test('a voter keeps its older etcd until the others have the patch that etcd asks for', async (t) => {
  t.equal(await chosen(['3.7.5', '3.6.8'], '3.6.8'), '3.6.8')
  t.equal(await chosen(['3.7.5', '3.6.8'], '3.6.11'), '3.7.5')
  t.equal(await chosen(['3.7.5', '3.6.8'], '3.7.5'), '3.7.5')
  t.equal(await chosen(['3.7.5', '3.4.23'], '3.6.8'), '3.7.5', 'without one it runs, since the quorum may need it')
})

t.test('the initial voters of a quorum differ by at most one minor version', async (t) => {
  t.strictSame(allowed(null), VERSIONS)
  t.strictSame(allowed(null, [[2, '3.6.11']]), ['3.5.16', '3.6.11', '3.7.5'])
})

t.test('a refusal names both versions and the remedy', async (t) => {
  t.match(refusal('3.7.5', '3.4.0'), /etcd 3\.7\.5 \(\/bin\/etcd\) is too new .* etcd 3\.4: install etcd 3\.4 .*\.md/)
  t.match(refusal('3.4.23', '3.7.0'), /etcd 3\.4\.23 .* too old .* etcd 3\.7: run this node from the archive/)
  t.match(refusal('3.7.5', null, [[2, '3.4.23']]), /3\.7\.5 .* etcd 3\.4\.23 of voter 2: run all voters from/)
})

t.test('a quorum that has not heard from all members has no version', async (t) => {
  t.strictSame(['3.0.0', 'not_decided', undefined, '3.4.0'].map(quorumVersionIn), [null, null, null, '3.4.0'])
})

t.test("Debian's releases are for trials", async (t) => {
  t.strictSame(VERSIONS.filter(isForTrials), ['3.4.23', '3.5.16'])
})

// test/clients/voters/versions.ts reads real databases.
t.test('a missing or damaged database has no version', async (t) => {
  const { disk } = simulate(seed).node('voter').host
  t.equal(storedQuorumVersion(disk, '/etcd'), null)
  disk.makeDirectory('/etcd/member/snap')
  const withMagic = (fill) => {
    const bytes = Buffer.alloc(16_384, fill)
    bytes.writeUInt32LE(0xed0cdaed, 16)
    bytes.writeUInt32LE(4096, 24)
    return bytes
  }
  for (const bytes of [Buffer.alloc(0), Buffer.alloc(16_384), withMagic(0), withMagic(1), withMagic(255)]) {
    writeFile(disk, '/etcd/member/snap/db', bytes)
    t.equal(storedQuorumVersion(disk, '/etcd'), null)
  }
})
