import { setImmediate as nextTurn } from 'node:timers/promises'
import { test } from 'tap'
import { FairScheduler, type ScheduledTask } from '../../host/real/fair-scheduler.ts'
import { realTimers } from '../../host/real/time.ts'

test('a reader that has used up the time budget resumes in a later iteration, after those that wait', async (t) => {
  let now = 1
  const scheduler = new FairScheduler({ clock: { now: () => now, monotonic: () => now }, timers: realTimers }, 'resume')
  const heard: string[] = []
  const reader = (name: string, reads: number): ScheduledTask => {
    let left = reads
    const own: ScheduledTask = {
      proceed() {
        while (left-- > 0) {
          heard.push(name)
          now++ // a read takes a millisecond
          if (!scheduler.mayProceed(own)) return
        }
      },
    }
    return own
  }
  const turns: string[] = []
  const waiting: string[] = []
  const readers = [reader('a', 8), reader('b', 5), reader('c', 1)]
  for (const each of readers) each.proceed()
  for (let count = 0; count < 6; count++) {
    turns.push(heard.splice(0).join(''))
    waiting.push(readers.flatMap((each, index) => (scheduler.isInterrupted(each) ? ['abc'[index]] : [])).join(''))
    await nextTurn()
  }
  t.strictSame(turns, ['aaabc', 'aaa', 'bbb', '', 'aa', 'b'])
  t.strictSame(waiting, ['abc', 'abc', 'abc', 'ab', 'b', ''], 'until then nobody else makes them read')
})

test('interrupted workers resume in the next iteration, as many as fit in the time budget', async (t) => {
  let now = 1
  const scheduler = new FairScheduler({ clock: { now: () => now, monotonic: () => now }, timers: realTimers }, 'work')
  const heard: string[] = []
  const worker = (name: string, pieces: number): ScheduledTask => {
    let left = pieces
    const own: ScheduledTask = {
      proceed() {
        for (; left > 0 && scheduler.mayProceed(own); left--) {
          heard.push(name)
          now += 0.5
        }
      },
    }
    return own
  }
  scheduler.mayProceed({ proceed: () => t.fail('it was not interrupted') })
  now += 5 // others were busy
  for (const each of [worker('a', 6), worker('b', 1), worker('c', 2), worker('d', 1)]) each.proceed()
  const turns: string[] = []
  for (let count = 0; count < 5; count++) {
    turns.push(heard.splice(0).join(''))
    await nextTurn()
  }
  t.strictSame(turns, ['', 'aaaa', 'bccd', 'aa', ''])
})
