// The due times of cron expressions, above all at the changes of daylight saving time.

import t from 'tap'
import { cronMistake, dueTimes, latestDueMs, timeZoneMistake } from '../../../service/queues/schedules/due-times.ts'

const BERLIN = 'Europe/Berlin'
/** Berlin's clocks change at 01:00 UTC on the following days. */
const [SPRING, AUTUMN] = [Date.parse('2027-03-27T23:50Z'), Date.parse('2027-10-30T23:50Z')]
const MINUTE_MS = 60_000

function timesOf(cron: string, afterMs: number, count: number, timeZone = BERLIN): number[] {
  const next = dueTimes({ cron, timeZone })
  const times = [next(afterMs)]
  while (times.length < count) times.push(next(times.at(-1)!))
  return times
}

const inUtc = (times: number[]) => times.map((ms) => new Date(ms).toISOString().slice(8, 16)).join(' ')

await t.test('a fixed time is due once on the day that skips it, and on the day that repeats it', async (t) => {
  t.equal(inUtc(timesOf('30 2 * * *', SPRING, 2)), '28T01:00 29T00:30')
  t.equal(inUtc(timesOf('30 2 * * *', AUTUMN, 2)), '31T00:30 01T01:30')
  t.equal(inUtc(timesOf('30 2,14 * * *', SPRING, 2)), '28T01:00 28T12:30')
  t.equal(inUtc(timesOf('30 2,14 * * *', AUTUMN, 2)), '31T00:30 31T13:30')
  t.equal(inUtc(timesOf('@daily', Date.parse('2027-09-04T12:00Z'), 2, 'America/Santiago')), '05T04:00 06T03:00')
})

await t.test('an interval keeps its pace through both changes', async (t) => {
  t.equal(inUtc(timesOf('*/30 * * * *', SPRING, 5)), '28T00:00 28T00:30 28T01:00 28T01:30 28T02:00')
  t.equal(inUtc(timesOf('*/30 * * * *', AUTUMN, 5)), '31T00:00 31T00:30 31T01:00 31T01:30 31T02:00')
})

await t.test('the latest missed time is the one that a running schedule would have sent last', async (t) => {
  for (const cron of ['30 2 * * *', '15,45 1-3 * * *', '*/20 * * * *', '*/20 2 * * *']) {
    for (const startMs of [SPRING, AUTUMN]) {
      const times = timesOf(cron, startMs - 1500 * MINUTE_MS, 90)
      const ends = Array.from({ length: 18 }, (_, at) => startMs + at * 10 * MINUTE_MS)
      const found = ends.map((nowMs) => latestDueMs({ cron, timeZone: BERLIN }, times[0]!, nowMs))
      t.strictSame(
        found,
        ends.map((nowMs) => times.findLast((ms) => ms <= nowMs)),
        cron,
      )
    }
  }
  t.equal(latestDueMs({ cron: '* * * * * *', timeZone: BERLIN }, SPRING, AUTUMN + 999), AUTUMN)
})

await t.test('an expression is refused unless it can be read and is ever due', async (t) => {
  const mistake = (cron: string) => cronMistake({ cron, timeZone: BERLIN }, SPRING)
  for (const cron of ['@daily', '@annually', ' 0  0 29 2 * ', '0 9 L JUL *', '0 9 * * MON#2', '0 9 * * 5L']) {
    t.equal(mistake(cron), null, cron)
  }
  for (const cron of ['0 0 30 2 *', '* * * 31 4,6 *']) t.match(mistake(cron), /never due/, cron)
  for (const cron of [' ', '* * * *', '0 0 0 1 1 * 2030', '2030-01-01T00:00:00', '* 2 25-31 3 +0']) {
    t.match(mistake(cron), /has the fields/, cron)
  }
  for (const cron of ['60 * * * *', '*/0 * * * *', '@reboot', 'a b c d e'])
    t.match(mistake(cron), /cannot be read/, cron)
  t.match(mistake('* * 2 * 3 0L'), /single number/)
  t.match(timeZoneMistake('Europe/Atlantis'), /no time zone/)
})

await t.test('what means something else in AWS or Quartz is refused', async (t) => {
  const mistake = (cron: string) => cronMistake({ cron, timeZone: BERLIN }, SPRING)
  for (const cron of ['0 12 * * ? *', '15 10 ? * * *', '*/5 * * * ? *', '0 9 ? * MON *', '? * * * *']) {
    t.match(mistake(cron), /from AWS/, cron)
  }
  for (const cron of ['0 0 12 ? * 2', '0 12 ? * 2-6', '0 12 ? * MON,6', '0 15 10 ? * 6L', '0 12 ? * 2#1']) {
    t.match(mistake(cron), /as a name/, cron)
  }
  for (const cron of ['0 0 12 * * ?', '0 12 * * ?', '0 12 ? * MON-FRI', '0 12 ? * MON#2', '0 12 * * 2']) {
    t.equal(mistake(cron), null, cron)
  }
  for (const zone of ['BST', 'ist', 'EST']) t.match(timeZoneMistake(zone), /does not name one/, zone)
  for (const zone of ['utc', 'CET', 'Japan']) t.equal(timeZoneMistake(zone), null, zone)
})
