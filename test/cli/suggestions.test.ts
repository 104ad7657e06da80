// A suggested name never has another unit or meaning than the one that was written.

import t from 'tap'
import { readOptions } from '../../broker/assembly/options.ts'
import { brokerConfigs } from '../../broker/config/broker-configs.ts'
import { checkProperties } from '../../broker/config/properties.ts'
import { intendedProperty, isBrokerProperty } from '../../broker/config/unknown-keys.ts'
import { commandTree } from '../../cli/command-tree.ts'
import { Context } from '../../cli/context.ts'
import { readEnvironment } from '../../cli/environment.ts'

t.test('no property is suggested for a name with another unit or the opposite word', async (t) => {
  const others = {
    ms: ['', 's', 'm', 'mins', 'days', 'ns'],
    hours: ['days', 'years'],
    seconds: ['mseconds'],
    bytes: ['kbytes', 'mb', 'bits'],
    max: ['min'],
    min: ['max'],
    enable: ['disable'],
    unclean: ['clean'],
    ssl: ['sasl'],
  }
  const written = Object.keys(brokerConfigs).flatMap((name) => {
    const words = name.split('.')
    return words.flatMap((word, index) => (others[word] ?? []).map((other) => words.with(index, other).join('.')))
  })
  t.ok(written.length > 500)
  const suggested = [...written, 'kafka.logs.dir'].filter((name) => !isBrokerProperty(name) && intendedProperty(name))
  t.strictSame(suggested, [])
})

t.test('a file, a variable and an option of the library get the same care', async (t) => {
  t.match(checkProperties({ 'log.retention.days': '7' }).errors, [/days: remove it, which changes nothing/])
  t.match(readEnvironment({ KAFKA_LOG_RETENTION_MINS: '7' }).warnings, [/ignored: remove it, which changes nothing/])
  t.throws(() => readOptions({ 'log.retention.days': 7 }), /'num\.partitions': 3/)
})

t.test('a typo is corrected, with a caution if the property deletes records', async (t) => {
  for (const [written, meant] of Object.entries({
    'num.partiton': 'num.partitions',
    'lgo.dirs': 'log.dirs',
    'auto.create.topic.enabled': 'auto.create.topics.enable',
    'advertized.listeners': 'advertised.listeners',
  })) {
    t.strictSame(checkProperties({ [written]: '1' }).errors, [
      `Unknown configuration ${written}: did you mean ${meant}?`,
    ])
  }
  t.match(checkProperties({ 'log.retention.hour': '1' }).errors, [/log\.retention\.hours\? .*can delete/])
})

t.test('a command or an option is suggested only for a typo', async (t) => {
  const writes = t.capture(process.stderr, 'write', () => true)
  for (const [line, meant] of [
    ['topcs list', 'topics'],
    ['topics delete a --dryrun', '--dry-run'],
    ['topics undelete a'],
    ['queues nack a'],
    ['queues merge a'],
    ['mirrors promote a --no-force'],
    ['queues create a --retention-ms 5'],
  ]) {
    const words = line.split(' ')
    const tree = await commandTree(words[0], new Context())
    await t.rejects(tree.parseAsync(words, { from: 'user' }), /unknown (command|option)/)
    t.equal(/Did you mean (.*)\?/.exec(writes.args().join(''))?.[1], meant, line)
  }
})
