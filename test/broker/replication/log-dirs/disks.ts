// A simulated cluster whose disks are unmounted and mounted again, with the topic `t`.

import { strict as assert } from 'node:assert'
import { loadOperatorCalls } from '../../../../broker/api/handlers/cluster/milena-call.ts'
import { describeWaits, endWaits } from '../../../../client/admin/waits.ts'
import { Balanced } from '../../controller/balance/balanced.ts'

await loadOperatorCalls()

export class Disks extends Balanced {
  /** For the next starts. */
  overrides: Record<string, string> = {}

  /** The errors about lost records, which fail other simulations, are intended here. */
  override launch(id: number) {
    this.node(id).logger.onEvent = () => {}
    return super.launch(id, this.overrides)
  }

  async down(...ids: number[]): Promise<void> {
    for (const id of ids) {
      this.takeDown(id, 'stop')
      await this.runUntil(() => this.stateOf(id) === 'down')
    }
  }

  async up(...ids: number[]): Promise<void> {
    await this.startAll(ids)
    await this.simulation.run(3000)
  }

  /** Exchanges a directory of a stopped node with the one that this call has last taken away, if there is one. */
  swap(id: number, path = '/data'): void {
    const node = this.node(id)
    const { disk } = node.restart()
    if (disk.exists(path)) node.disk.move(path, '/swapped')
    if (disk.exists('/away')) node.disk.move('/away', path)
    if (disk.exists('/swapped')) node.disk.move('/swapped', '/away')
  }

  async restartSwapped(id: number, path?: string): Promise<void> {
    await this.down(id)
    this.swap(id, path)
    await this.up(id)
  }

  async waits() {
    return (await this.runUntilSettled(describeWaits(this.client, await this.describe('t')))).waits
  }

  /** For each partition that waits, the states of its replicas. */
  async waiting(): Promise<string[]> {
    return (await this.waits()).map(({ replicas }) => replicas.map(({ state }) => state).join())
  }

  async acceptLoss(): Promise<void> {
    assert.deepEqual((await this.runUntilSettled(endWaits(this.client, await this.waits(), 10_000))).errors, [])
  }

  /** Writes to every partition. */
  override async fill(topic: string): Promise<void> {
    for (const { partition } of await this.describe(topic)) await super.fill(topic, partition)
  }

  async count(): Promise<number> {
    return (await this.read('t')).length
  }
}
