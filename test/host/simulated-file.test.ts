import t from 'tap'
import { FileContent } from '../../host/simulated/file.ts'
import { SeededRandom } from '../../host/simulated/random.ts'

const SIZE = 16_384

t.test('pages that were written as zeros take space, and change independently', async (t) => {
  const file = new FileContent()
  file.write(new Uint8Array(SIZE).fill(9), 0)
  file.write(new Uint8Array(SIZE - 1), 1)
  for (const position of [5000, 9000]) {
    file.write(Uint8Array.of(7), position)
    file.completeSync(file.beginSync())
  }
  file.crash(new SeededRandom(1))
  const bytes = new Uint8Array(SIZE)
  file.read(bytes, 0)
  const positions = [...bytes.keys()].filter((position) => bytes[position] !== 0)
  t.strictSame(positions, [0, 5000, 9000])
  t.equal(file.allocatedSize, SIZE)
})
