import t from 'tap'
import { resetDurationMs } from '../../../../broker/config/config-row.ts'

t.test('durations are read as Java reads them', async (t) => {
  const read = (text: string) => resetDurationMs(`by_duration:${text}`)
  t.strictSame(['P1DT2H3M4.5S', 'pt30s', 'P2D', 'PT0S'].map(read), [93_784_500, 30_000, 172_800_000, 0])
  for (const text of ['', 'P', 'P1DT', '1h', 'P1W', 'P1M', 'P1Y', '-PT1S']) t.equal(read(text), null, text)
})
