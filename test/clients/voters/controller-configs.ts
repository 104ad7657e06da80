// Nodes that are only controllers take dynamic settings (KIP-919).

import assert from 'node:assert/strict'
import { eventually } from '../../harness/until.ts'
import { expect } from '../harness.ts'
import { KafkaTools } from '../java/kafka.ts'
import { type Site, WAIT } from './site.ts'

export const controllerConfigs = (site: Site) => {
  site.brokerIds = [4]
  site.settings = () => ({ 'default.replication.factor': '1', 'min.insync.replicas': '1' })
  const at = (id: number) => ['--bootstrap-controller', `127.0.0.1:${site.controllerPort(id)}`]
  const configs = (line: string, id = 1) => site.command(['configs', ...line.split(' '), ...at(id)])
  const shows = (line: string, pattern: RegExp) =>
    eventually(String(pattern), async () => pattern.test(await configs(`describe ${line}`)), WAIT)
  return {
    'milena configs changes and describes any controller through another one': async () => {
      await site.start(1, 2, 3, 4)
      await configs('set --broker 2 max.connections=800')
      await shows('--broker 2 max.connections', /^max\.connections +800 +broker/m)
      await shows('--broker 3 max.connections', /^max\.connections +\d+ +default/m)
      await configs('set --logger 3 root=DEBUG')
      await shows('--logger 3 root', /^root +DEBUG/m)
      await shows('--logger 1 root', /^root +INFO/m)
    },
    'a wrong id or address is refused with the reason': async () => {
      await assert.rejects(configs('set --broker 77 max.connections=5'), /No broker with id 77/)
      await assert.rejects(configs('describe --broker 4'), /node 4 is none of the controllers 1, 2, 3/)
      const atBroker = ['configs', 'set', '--broker', '2', 'max.connections=5', '-b', `127.0.0.1:${site.clientPort(4)}`]
      await assert.rejects(site.command(atBroker), /node 2 is a controller.*--bootstrap-controller/)
    },
    'a controller restarts with its settings, also with one that was set while it was down': async () => {
      await site.stop('SIGTERM', 2)
      await configs('set --broker 2 max.connections.per.ip=700')
      await site.start(2)
      await shows('--broker 2 --changed', /^max\.connections +800 .*^max\.connections\.per\.ip +700 /ms)
    },
    'kafka-configs does the same': async () => {
      const tools = await KafkaTools.resolve()
      const run = (type: string, ...words: string[]) =>
        tools.run('kafka-configs', [...at(1), '--entity-type', type, '--entity-name', '3', ...words])
      expect(await run('brokers', '--alter', '--add-config', 'max.connections=900'), /Completed updating/)
      expect(await run('brokers', '--describe'), /max\.connections=900/)
      expect(await run('broker-loggers', '--describe'), /root=DEBUG/)
    },
  }
}
