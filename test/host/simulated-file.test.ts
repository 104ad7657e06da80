import t from 'tap'
import { FileContent } from '../../host/simulated/file.ts'
import { SeededRandom } from '../../host/simulated/random.ts'

const SIZE = 16_384

t.test('pages that were written as zeros take space, and change independently', async (t) => {
  const file = new FileContent()
  file.write(new Uint8Array(SIZE).fill(9), 0)
  file.write(new Uint8Array(SIZE - 1), 1)
  const sync = file.beginSync()
  const writeDurably = (position: number) => {
    file.write(Uint8Array.of(7), position)
    file.persist(Uint8Array.of(7), position)
  }
  writeDurably(5000)
  file.completeSync(sync)
  writeDurably(9000)
  file.crash(new SeededRandom(1))
  const bytes = new Uint8Array(SIZE)
  file.read(bytes, 0)
  const positions = [...bytes.keys()].filter((position) => bytes[position] !== 0)
  t.strictSame(positions, [0, 5000, 9000])
  t.equal(file.allocatedSize, SIZE)
})
