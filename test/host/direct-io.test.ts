// Direct writes on the real and on the simulated disk.

import t from 'tap'
import { simulate } from '../../host/simulated/simulation.ts'
import { subjects } from './implementations.ts'

const BLOCK = 4096

t.test('a real file shows direct writes between buffered ones', async (t) => {
  const { host, directory } = subjects(t).find(({ name }) => name === 'real')
  const { disk } = host
  const file = disk.open(`${directory}/file`, 'write')
  t.teardown(() => file.close())
  const expected: Uint8Array[] = []
  for (const mode of ['plain', 'durable'] as const) {
    const direct = file.openDirect?.(mode)
    if (!direct) return t.pass(mode, { skip: 'the file system has no direct I/O' })
    const head = Buffer.alloc(BLOCK, mode)
    file.writeSync([head], file.size())
    const memory = disk.direct.allocate(3 * BLOCK).fill(mode.length)
    const chunks = [memory.subarray(BLOCK), memory.subarray(0, BLOCK).fill(1)]
    t.equal(await new Promise((resolve) => direct.write(chunks, file.size(), resolve)), null)
    direct.close()
    expected.push(head, ...chunks)
  }
  const content = Buffer.alloc(file.size())
  t.equal(file.readSync(content, 0), 8 * BLOCK)
  t.ok(content.equals(Buffer.concat(expected)))
})

function simulated(seed = 1) {
  const node = simulate(seed).node('a', { disk: { directBlockSize: BLOCK } })
  const { disk } = node.host
  const file = disk.open('/data/file', 'write')
  file.writeSync([new Uint8Array(100).fill(1)], 0)
  file.syncSync()
  disk.syncDirectory('/data')
  return { node, file, direct: file.openDirect('plain'), block: disk.direct.allocate(BLOCK).fill(1) }
}

t.test('the simulated disk refuses misaligned and mixed writes', async (t) => {
  const { file, direct, block } = simulated()
  t.throws(() => direct.writeSync([block], 512), /misaligned/)
  t.throws(() => direct.writeSync([block.subarray(0, 512)], 0), /misaligned/)
  t.throws(() => direct.writeSync([new Uint8Array(BLOCK)], 0), /misaligned/)
  direct.write([block], BLOCK, () => {})
  t.throws(() => file.writeSync([block], 1), /overlaps/)
  t.throws(() => file.truncate(0), /overlaps/)
})

t.test('a simulated power failure can destroy the durable bytes in a block that is being written', async (t) => {
  const firstBytes = Array.from({ length: 20 }, (_, seed) => {
    const { node, direct, block } = simulated(seed)
    direct.write([block], 0, () => {})
    node.crash()
    return node.disk.bytes('/data/file')[0]
  })
  t.equal(new Set(firstBytes).size, 2)
})
