import t from 'tap'
import { findPlacement } from '../../../cli/kubernetes/placement.ts'

const INTERNAL = { type: 'InternalIP', address: 'fd00::7' }
const balancer = (...ingress: object[]) => ({
  spec: { type: 'LoadBalancer', ports: [{ port: 9094, nodePort: 31000 }] },
  status: { loadBalancer: { ingress } },
})
const OBJECTS = {
  'nodes/public': {
    metadata: { labels: { zone: 'a' } },
    status: { addresses: [INTERNAL, { type: 'ExternalIP', address: '192.0.2.1' }] },
  },
  'nodes/private': { metadata: {}, status: { addresses: [INTERNAL] } },
  'services/port': { spec: { type: 'NodePort', ports: [{ port: 9094, nodePort: 31000 }] } },
  'services/named': balancer({ hostname: 'lb.example' }),
  'services/numbered': balancer({ ip: '192.0.2.9' }),
  'services/pending': balancer(),
}
const find = (options) => findPlacement(async (kind, name) => OBJECTS[`${kind}/${name}`] ?? null, options)

t.test("the rack is the node's label, or else its name", async (t) => {
  t.strictSame(await find({ node: 'public', rackLabel: 'zone' }), { rack: 'a' })
  t.strictSame(await find({ node: 'private', rackLabel: 'zone' }), { rack: 'private' })
  await t.rejects(find({ node: 'gone', rackLabel: 'zone' }), /nodes\/gone does not exist/)
})

t.test('the outside address is that of the load balancer or the node, unless a host is given', async (t) => {
  const outside = async (node: string, outsideService: string, outsideHost?: string) =>
    (await find({ node, outsideService, outsideHost }))['outside']
  t.equal(await outside('public', 'port'), '192.0.2.1:31000')
  t.equal(await outside('private', 'port'), '[fd00::7]:31000')
  t.equal(await outside('private', 'port', 'own.example'), 'own.example:31000')
  t.equal(await outside('public', 'named'), 'lb.example:9094')
  t.equal(await outside('public', 'numbered'), '192.0.2.9:9094')
  t.equal(await outside('public', 'pending', 'own.example'), 'own.example:9094')
  await t.rejects(outside('public', 'pending'), /has no address yet/)
})
